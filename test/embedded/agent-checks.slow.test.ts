/** swarmkeep-lite at a simulated mesh: what it stores and publishes over a slow or hostile wire. */
import { generateKeyPairSync } from "node:crypto";
import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { Server } from "node:http";
import { join } from "node:path";

import { expect } from "chai";

import { FIRST, MESH, SECOND, seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { CROSS_1, CROSS_2, bundle, committeeAt, succession } from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../src/base/encoding/cbor.js";
import { meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../src/ca/core/x509/x509-crl.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { type Ran, run, withTool } from "../tools.js";
import { CLOCK_END_EXIT, hostAgent, quickClock } from "./built-agent.js";
import { LOST, type Response, type SimulatedMesh, ok, refusal } from "./simulated-mesh.js";
import { KEY, TOKEN, meshWithoutDriver, proxyTo } from "./simulated-proxy.js";

const [LIST, CERTIFICATE] = ["/crl/mesh.crl", "/v1/certificate"];
const HOUR = 3_600;
const NOBODY = 65_534;
const PEM = { format: "pem", type: "pkcs8" } as const;

withTool("cmake", "swarmkeep-lite", () =>
  describe("the checks of swarmkeep-lite", () => {
    let [program, work, proxy] = ["", "", ""];
    let mesh: SimulatedMesh;
    let clock: ReturnType<typeof quickClock>;
    let server: Server;

    const file = (name: string): string => join(work, name);
    const stored = (): Uint8Array => Uint8Array.from(readFileSync(file("data/crl.der")));
    const published = (): Uint8Array =>
      Uint8Array.from(Buffer.from(readFileSync(file("tls/crl.pem"), "utf8").replace(/-----.*-----/g, ""), "base64"));
    const lite = (words: string[], variables = clock(HOUR)): Promise<Ran> =>
      run("env", [...variables, program, ...words, `--data=${file("data")}`, `--proxy=${proxy}`]);
    const joining = (variables?: string[]): Promise<Ran> =>
      lite(["join", `--token-file=${file("token")}`, `--key=${file("key")}`], variables);
    const running = (words: string[], variables?: string[]): Promise<Ran> =>
      lite(["run", `--out=${file("tls")}`, ...words], variables);
    const replacing = (path: string, response: Response): void => {
      mesh.relay = (request, honest) => (request.path.startsWith(path) ? response : honest());
    };
    async function expectEnd(command: Promise<Ran>, exitCode: number, text = ""): Promise<Ran> {
      const ran = await command;
      expect(ran.code, ran.stderr).to.equal(exitCode);
      expect(ran.stderr).to.contain(text);
      return ran;
    }
    /** Runs one check some seconds later, in which the mesh serves its usual list or one with entries. */
    async function checkAfter(seconds: number, entries = 0): Promise<Uint8Array> {
      mesh.milliseconds += 1000 * seconds;
      const list = entries > 0 ? listWith(entries) : mesh.list();
      replacing(LIST, ok(list));
      await expectEnd(running(["--once"]), 0);
      expect(published()).to.deep.equal(list);
      return list;
    }
    function listWith(count: number): Uint8Array {
      const entries = Array.from({ length: count }, (_, at) => {
        return { serial: seed(`serial ${at}`).slice(0, 16).fill(64, 0, 1), revoked: mesh.now, reason: undefined };
      });
      const dates = { number: mesh.now, base: undefined, thisUpdate: mesh.now, nextUpdate: mesh.now + 24 * HOUR };
      const keys = { bls: FIRST.bls.publicKey, ed25519: FIRST.ed25519.publicKey };
      const tbs = crlToSign({ ...dates, entries }, meshAuthority({ meshId: MESH.meshId, keys }));
      return signedBySwarm(tbs, FIRST.ed25519.sign(tbs));
    }

    before(async function () {
      this.timeout(600_000);
      [program, clock] = [hostAgent(), quickClock(await scratchFolder())];
      ({ server, proxy } = await proxyTo(() => mesh));
    });
    beforeEach(async () => {
      [work, mesh] = [await scratchFolder(), meshWithoutDriver()];
      writeFileSync(file("token"), TOKEN);
      writeFileSync(file("key"), KEY);
    });
    after(() => void server.close());
    after(removeScratchFolders);

    it("joins with a warning if only its proof is withheld", async () => {
      replacing("/v1/drl/proof", LOST);
      expect((await expectEnd(joining(), 0, "warning: no validator has answered")).stdout).to.contain("joined as");
    });

    it("names a validator that has refused, and the status of a long error page", async () => {
      replacing(CERTIFICATE, refusal("code-used"));
      expect((await expectEnd(joining(), 4, "(code-used)")).stderr).to.match(/^error: \S+:\d+ has refused/);
      replacing(CERTIFICATE, { status: 502, body: new Uint8Array(1_000_000) });
      await expectEnd(joining(), 5, "(http-502)");
    });

    /** Answers the first `count` requests for a path in place of the mesh. Returns a function that counts all of them. */
    function failing(path: string, count: number, response: Response): () => number {
      let asked = 0;
      mesh.relay = (request, honest) => (request.path.startsWith(path) && ++asked <= count ? response : honest());
      return () => asked;
    }
    const busy = (code: string, seconds: number): Response => ({
      ...refusal(code),
      status: 503,
      headers: `retry-after: ${seconds}`,
    });

    for (const [cause, path, response] of [
      ["overloaded validators", CERTIFICATE, busy("overloaded", 5)],
      ["a limit of its address", "/v1/bundle", busy("too-many-requests", 5)],
      ["too few validators", CERTIFICATE, busy("too-few-validators", 2)],
      ["a lost lease", "/v1/time", refusal("place-in-doubt")],
      ["validators that have fallen silent", CERTIFICATE, LOST],
      ["a missing time", "/v1/time", LOST],
    ] as const) {
      it(`\`join\` waits and repeats after ${cause}, and says so once`, async () => {
        failing(path, 10, response);
        const { stdout, stderr } = await expectEnd(joining(), 0);
        expect(stdout).to.contain("joined as");
        expect(stderr).to.match(
          /^the validators are busy or not ready \([a-z-]+\); trying again for up to 5 minutes\n$/,
        );
      });
    }

    it("`join` sleeps for as long as Retry-After says, and ends with advice once five minutes do not suffice", async () => {
      const asked = failing(CERTIFICATE, Infinity, busy("overloaded", 200));
      await expectEnd(joining(clock(200)), CLOCK_END_EXIT);
      const round = asked();
      await expectEnd(joining(clock(300)), 5, "(overloaded)\n  The validators are busy.");
      expect(asked()).to.equal(3 * round);
    });

    it("`join` does not wait after a final refusal, or if it has reached no validator", async () => {
      replacing(CERTIFICATE, refusal("wrong-code"));
      await expectEnd(joining(clock(0)), 4, "(wrong-code)");
      for (const response of [LOST, { ...LOST, status: 503 }]) {
        replacing("/", response);
        await expectEnd(joining(clock(0)), 5);
      }
    });

    it("warns once that its fleet is said to expect the P-256 issuer", async () => {
      mesh.relay = ({ path }, honest) => {
        if (path !== CERTIFICATE) return honest();
        const items = decodeCbor(honest().body, "answer") as CborValue[];
        return ok(encodeCbor(items.map((item) => (item === "ed25519" ? "p256" : item))));
      };
      await expectEnd(joining(), 0, "(twins-missing)");
      mesh.milliseconds += 20 * HOUR * 1000;
      const { stderr } = await running(["--interval=10s"], clock(60));
      expect(stderr.match(/twins-missing/g)).to.have.length(1);
    });

    describe("after a join", () => {
      beforeEach(() => expectEnd(joining(), 0));

      it("writes its files although answers are so slow that something is always due", async () => {
        await expectEnd(running(["--interval=1s"], clock(150, 7)), CLOCK_END_EXIT);
        expect(published()).to.deep.equal(mesh.list());
      });

      it("ends a single check after five minutes", async () => {
        await expectEnd(running(["--once"], clock(600, 200)), 5, "(too-slow)");
      });

      it("stores a list only for new entries, or after half of the stored one's lifetime", async () => {
        const first = await checkAfter(0);
        await checkAfter(HOUR);
        expect(stored()).to.deep.equal(first);
        expect(await checkAfter(12 * HOUR)).to.deep.equal(stored());
        expect(await checkAfter(60, 1)).to.deep.equal(stored());
      });

      it("replaces its published list neither by the stored one nor by an older one from the wire", async () => {
        const [, older, newest] = [await checkAfter(0), await checkAfter(60), await checkAfter(60)];
        replacing(LIST, ok(older));
        await expectEnd(running(["--once"]), 0, "(head-rollback)");
        expect(published()).to.deep.equal(newest);
      });

      it("takes a list only up to --max-list", async () => {
        replacing(LIST, ok(listWith(40)));
        await expectEnd(running(["--once", "--max-list=1"]), 5, "more than 1 kB (list-too-long)");
        await expectEnd(running(["--once", "--max-list=2"]), 0);
      });

      it("leaves a server whose list trickles after a burst", async () => {
        let asked = 0;
        mesh.relay = ({ path }, honest) => (path === LIST && asked++ === 0 ? ok(new Uint8Array(400_000)) : honest());
        await expectEnd(running(["--once"], clock(60)), 0);
      });

      it("publishes a list of before a power cut or a re-key where there is none, and only there", async () => {
        const [older, newer] = [await checkAfter(0), await checkAfter(60, 1)];
        const since = mesh.now;
        replacing(LIST, LOST);
        for (const [cause, list] of Object.entries({ "power cut": older, "re-key": newer })) {
          await running(["--once"]);
          writeFileSync(file("data/crl.der"), list);
          rmSync(file("tls"), { recursive: true });
          await running(["--once"]);
          expect(published(), cause).to.deep.equal(list);
          writeFileSync(file("tls/crl.pem"), "another list");
          await running(["--once"]);
          expect(readFileSync(file("tls/crl.pem"), "utf8"), cause).to.equal("another list");
          Object.assign(mesh, { keys: SECOND, cross: CROSS_2, former: { keys: FIRST, since } });
          const successions = [succession(FIRST, SECOND, since)];
          mesh.bundle = bundle({ crosses: [CROSS_1, CROSS_2], list: committeeAt(SECOND, since), successions });
        }
      });

      it("refuses a key that is not the certified one, and leaves tls.key alone", async () => {
        await checkAfter(0);
        writeFileSync(file("data/key.pem"), generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export(PEM));
        await expectEnd(running(["--once"]), 3, "(key-changed)");
        expect(existsSync(file("tls/tls.key.old-1"))).to.equal(false);
      });

      it("does not advise removing its state if the kernel gives no random bytes", async () => {
        const { stderr } = await expectEnd(running(["--once"], [...clock(60), "NO_RANDOM=1"]), 3, "getrandom");
        expect(stderr).not.to.match(/remove|Restore/);
      });

      it("refuses another user's data folder, and their output folder in a shared place", async function () {
        if (process.getuid?.() !== 0) this.skip();
        mkdirSync(file("tls"));
        chownSync(file("tls"), NOBODY, NOBODY);
        await checkAfter(0);
        chmodSync(work, 0o1777);
        await expectEnd(running(["--once"]), 3, "tls belongs to another user");
        chownSync(file("data"), NOBODY, NOBODY);
        await expectEnd(running(["--once"]), 3, "another user can write to");
      });

      it("repeats a failing hook with pauses that double up to 15 minutes", async () => {
        // The hook runs at 0, 30, 90, 210, 450, 930, 1,830 and 2,730 s. Checks can delay each run by up to 30 s.
        await checkAfter(0);
        const { stderr } = await running(["--hook=false"], clock(3_000));
        expect(stderr.match(/hook-failed/g)).to.have.length(8);
      });

      it("restores a changed file between two checks", async () => {
        const hook = `[ -e ${file("done")} ] || { touch ${file("done")}; echo other > ${file("tls/crl.pem")}; }`;
        await running([`--hook=${hook}`], clock(100));
        expect(published()).to.deep.equal(mesh.list());
      });

      it("kills a hook that is late and ignores the request to end", async () => {
        const hook = "trap '' TERM; while kill -ALRM $PPID; do :; done";
        await expectEnd(running(["--once", `--hook=${hook}`]), 3, "the hook was stopped");
      });
    });
  }),
);
