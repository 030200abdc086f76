/** swarmkeep-lite with long revocation lists, on devices with little room or a slow link. */
import fs from "node:fs";

import { expect } from "chai";

import { FIRST, MESH } from "../../scripts/tooling/docs/vectors/keys.js";
import { meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { MAXIMUM_CRL_LENGTH, crlToSign } from "../../src/ca/core/x509/x509-crl.js";
import { IS_LONG_RUN } from "../long-run.js";
import { withTool } from "../tools.js";
import { CAN_MOUNT, Router, expectEnd } from "./router.js";
import { LOST, ok } from "./simulated-mesh.js";

const [LIST, CERTIFICATE] = ["/crl/mesh.crl", "/v1/certificate"];
const [HOUR, MB] = [3_600, 1_000_000];
const FAST = "export BYTES_PER_SECOND=100000000";
/** The agent's memory without a list, and more. */
const OWN_BYTES = 3 * MB;

const tmpfs = (folder: string, size: string): string =>
  `mkdir -p ${folder} && mount -t tmpfs -o size=${size},mode=755 memory ${folder}`;
const SMALL_FLASH = `cp -a data joined && ${tmpfs("data", "128k")} && cp -a joined/. data`;
const memory = (kB: number): string => `echo "MemAvailable: ${kB} kB" > meminfo && mount --bind meminfo /proc/meminfo`;

withTool("cmake", "swarmkeep-lite", () =>
  describe("long lists in swarmkeep-lite", function () {
    this.timeout(600_000);
    const router = Router.forEachTest();
    const count = (path: string): number => router.paths.filter((one) => one === path).length;
    const isPublished = (list: Uint8Array): boolean =>
      Buffer.from(fs.readFileSync(router.file("tls/crl.pem"), "utf8").replace(/-----.*-----/g, ""), "base64").equals(
        list,
      );
    const serve = (list: Uint8Array | undefined): void => {
      router.mesh.relay = ({ path }, honest) => (path !== LIST ? honest() : list ? ok(list) : LOST);
    };
    /** Serves a list of 35 bytes for each entry, which is a minute later than the last. */
    function serveEntries(length: number): Uint8Array {
      const { mesh } = router;
      mesh.milliseconds += 60_000;
      const revoked = mesh.now;
      const entries = Array.from({ length }, (_, at) => {
        const serial = Buffer.alloc(16, 64);
        serial.writeUInt32BE(at, 12);
        return { serial, revoked, reason: undefined };
      });
      const dates = { number: revoked, base: undefined, thisUpdate: revoked, nextUpdate: revoked + 24 * HOUR };
      const keys = { bls: FIRST.bls.publicKey, ed25519: FIRST.ed25519.publicKey };
      const tbs = crlToSign({ ...dates, entries }, meshAuthority({ meshId: MESH.meshId, keys }));
      const list = signedBySwarm(tbs, FIRST.ed25519.sign(tbs));
      serve(list);
      return list;
    }

    beforeEach(() => expectEnd(router.join(), 0));

    it("the agent replaces a list of 100,000 entries, or of the greatest size, with one copy in memory", async () => {
      const entries = IS_LONG_RUN ? Math.floor(MAXIMUM_CRL_LENGTH / 35) - 100 : 100_000;
      for (const length of [entries, entries + 1]) {
        const list = serveEntries(length);
        const script = `${FAST}; lite run --out tls --once --hook 'grep VmHWM /proc/$PPID/status'`;
        const { stdout } = await expectEnd(router.shell(script), 0);
        expect([isPublished(list), fs.readFileSync(router.file("data/crl.der")).equals(list)]).to.deep.equal([
          true,
          true,
        ]);
        expect(1024 * Number(/VmHWM:\s+(\d+)/.exec(stdout)?.[1])).to.be.below(list.length + OWN_BYTES);
      }
    });

    it("the agent renews and checks its standing although a list exceeds its address space", async () => {
      serve(new Uint8Array(20 * MB));
      router.mesh.milliseconds += 20 * HOUR * 1000;
      router.paths.length = 0;
      const { stderr } = await router.shell(`${FAST}; ulimit -v 16000; lite run --out tls --interval 1m`, 200);
      expect(stderr).to.match(/at least 20000 kB.*list-no-room/);
      expect([count(CERTIFICATE), fs.existsSync(router.file("tls/tls.crt"))]).to.deep.equal([1, true]);
      expect(router.paths.filter((path) => path.startsWith("/v1/drl/proof/"))).to.have.length.above(2);
    });

    it("the agent gives a slow link more time at each attempt, and checks its standing in between", async () => {
      // The list takes 1,050 s.
      const list = serveEntries(60_000);
      router.paths.length = 0;
      const hook = "'[ ! -e tls/crl.pem ] || kill $PPID'";
      await router.shell(`export BYTES_PER_SECOND=2000; lite run --out tls --interval 5m --hook ${hook}`, 2_000);
      expect(isPublished(list)).to.equal(true);
      const between = router.paths.slice(router.paths.indexOf(LIST) + 1);
      expect(between.slice(0, between.indexOf(LIST)).join()).to.contain("/v1/drl/proof/");
    });

    describe("with little room", () => {
      before(function () {
        if (!CAN_MOUNT) this.skip();
      });

      it("a list that is too long for the flash reaches --out, and outlasts a restart and a forged one", async () => {
        const list = serveEntries(20_000);
        const once = `${FAST}; ${SMALL_FLASH} && lite run --out tls --once`;
        const { stderr } = await expectEnd(router.mounted(`${once} && cp data/state.* joined`), 0, "(list-not-stored)");
        expect(stderr).not.to.contain("storage-failed");
        fs.cpSync(router.file("joined"), router.file("data"), { recursive: true });
        fs.rmSync(router.file("joined"), { recursive: true });
        serve(list.with(list.length - 1, (list.at(-1) as number) ^ 1));
        await expectEnd(router.mounted(once), 0, "(bad-signature)");
        expect(isPublished(list)).to.equal(true);
      });

      it("an agent repairs crl.pem after a download that has displaced its list and then failed", async () => {
        const list = serveEntries(20_000);
        await expectEnd(router.shell(`${FAST}; lite run --out tls --once`), 0);
        fs.rmSync(router.file("data/crl.der"));
        let forged = 0;
        router.mesh.relay = ({ path }, honest) => {
          if (path !== LIST) return honest();
          if (forged++ === 0) return ok(new Uint8Array(MB));
          if (forged === 2) fs.rmSync(router.file("tls/crl.pem"));
          return LOST;
        };
        await expectEnd(router.mounted(`${FAST}; ${SMALL_FLASH} && lite run --out tls --once`), 0);
        expect(isPublished(list)).to.equal(true);
      });

      it("a list that is too long for the memory goes through a disk, but not through a small flash", async () => {
        const list = serveEntries(20_000);
        const once = `${FAST}; ${memory(1_000)} && lite run --out tls --once`;
        await expectEnd(
          router.mounted(`${SMALL_FLASH} && ${tmpfs("tls", "10m")} && ${once}`),
          3,
          "lacks the memory (list-no-room)",
        );
        await expectEnd(router.mounted(once), 0);
        expect(isPublished(list)).to.equal(true);
        serve(undefined);
        fs.rmSync(router.file("tls"), { recursive: true });
        await expectEnd(router.mounted(once), 0);
        expect(isPublished(list)).to.equal(true);
      });

      it("the agent keeps within the memory of its control group", async function () {
        if (!/^0::/m.test(fs.readFileSync("/proc/self/cgroup", "utf8"))) this.skip();
        serveEntries(20_000);
        const group = `${tmpfs("/sys/fs/cgroup", "64k")} && echo 9000000 > /sys/fs/cgroup/memory.max`;
        const used = (bytes: number): string => `printf 'anon ${bytes}\\nfile 900000\\n' > /sys/fs/cgroup/memory.stat`;
        const script = (bytes: number): string =>
          `${FAST}; ${SMALL_FLASH} && ${tmpfs("tls", "10m")} && ${group} && ${used(bytes)} && lite run --out tls --once`;
        await expectEnd(router.mounted(script(8 * MB)), 3, "lacks the memory (list-no-room)");
        await expectEnd(router.mounted(script(7 * MB - MB / 2)), 0);
      });

      it("a list that is too long for --out holds back neither the certificate nor the hook", async () => {
        serveEntries(20_000);
        const script = `${FAST}; ${tmpfs("tls", "256k")} && lite run --out tls --once --hook 'ls -A tls > seen'`;
        await expectEnd(router.mounted(script), 3, "no room for a new crl.pem");
        expect(fs.readFileSync(router.file("seen"), "utf8")).to.equal("ca.crt\ntls.crt\ntls.key\n");
      });
    });
  }),
);
