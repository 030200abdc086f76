/** swarmkeep-lite at a simulated mesh, with a flash that is full or read-only, and with folders that are missing. */
import { X509Certificate } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { FIRST, SECOND } from "../../scripts/tooling/docs/vectors/keys.js";
import { CROSS_1, CROSS_2, bundle, committeeAt, succession } from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { withTool } from "../tools.js";
import { CLOCK_END_EXIT, POWER_CUT_EXIT, powerCut } from "./built-agent.js";
import { CAN_MOUNT, Router, expectEnd } from "./router.js";

const HOUR_MS = 3_600_000;
const NOBODY = 65_534;
const FILES = ["ca.crt", "crl.pem", "tls.crt", "tls.key"];

/** Each is a tmpfs at `data` with the device's files, and a command that makes it writable again. */
const BAD_FLASH = {
  "No space left on device": ["cat /dev/zero > data/log 2> /dev/null", "rm -f data/log"],
  "Read-only file system": ["mount -o remount,ro data", "mount -o remount,rw data"],
  "No space left": ["i=0; while touch data/log-$i 2> /dev/null; do i=$((i + 1)); done", "rm -f data/log-*"],
} as const;
const MOUNT = "mount -t tmpfs -o size=128k,nr_inodes=20,mode=700 flash data && cp -a joined/. data";
const READ_ONLY = "mount --bind data data && mount -o remount,bind,ro data";

withTool("cmake", "swarmkeep-lite", () =>
  describe("the storage of swarmkeep-lite", () => {
    const router = Router.forEachTest();
    const text = (name: string): string => fs.readFileSync(router.file(name), "latin1");
    const serial = (): string => new X509Certificate(text("tls/tls.crt")).serialNumber;
    const certificateRequests = (): number => router.paths.filter((path) => path === "/v1/certificate").length;
    const slots = (): string[] => ["data/state.0", "data/state.1"].map(text);

    beforeEach(() => expectEnd(router.join(), 0));

    describe("on a flash that cannot be written", () => {
      before(function () {
        if (!CAN_MOUNT) this.skip();
      });
      beforeEach(() => fs.cpSync(router.file("data"), router.file("joined"), { recursive: true }));

      for (const [cause, [spoil, mend]] of Object.entries(BAD_FLASH)) {
        it(`the agent renews once, runs its hook, warns at each check and stores its state later: ${cause}`, async () => {
          await expectEnd(router.once(), 0);
          const first = serial();
          router.mesh.milliseconds += 20 * HOUR_MS;
          router.paths.length = 0;
          const { stderr } = await router.mounted(
            `${MOUNT}; ${spoil}; lite run --out tls --interval 1m --hook 'echo $SWARMKEEP_CHANGED >> hooks'
            cp tls/tls.crt renewed.crt; ${mend}; lite run --out tls --once; cp data/state.* joined`,
            200,
          );
          expect(stderr.match(new RegExp(`${cause}.* a restart .* loses .*storage-failed`, "g"))).to.have.length.above(
            2,
          );
          expect(text("hooks")).to.contain("tls.crt");
          expect([serial() === first, text("renewed.crt"), certificateRequests()]).to.deep.equal([
            false,
            text("tls/tls.crt"),
            1,
          ]);
          expect(fs.readdirSync(router.file("tls"))).to.have.members(FILES);
          fs.cpSync(router.file("joined"), router.file("data"), { recursive: true });
          fs.rmSync(router.file("tls"), { recursive: true });
          await expectEnd(router.once(), 0);
          expect([text("tls/tls.crt"), certificateRequests()]).to.deep.equal([text("renewed.crt"), 1]);
        });
      }

      it("a running agent outlasts a flash that fills up, and stores its state when there is room", async () => {
        const [spoil, mend] = BAD_FLASH["No space left on device"];
        // The hook runs at the start, and after the list that has changed the state.
        const hook = `if [ -e full ]; then ${mend}; else touch full; ${spoil}; fi; true`;
        router.mesh.relay = (_, honest) => {
          if (fs.existsSync(router.file("full"))) Object.assign(router.mesh, { isListed: true, milliseconds: 60_000 });
          return honest();
        };
        const { stdout, stderr } = await router.mounted(
          `${MOUNT}; lite run --out tls --interval 1m --hook '${hook}'; "$LITE" status --data data`,
          200,
        );
        expect(stderr).to.contain("(storage-failed)");
        expect(stdout).to.contain("state is stored again").and.to.contain("revoked or held");
      });

      it("runs from a timer follow a re-key, and neither renew again nor bring back older files", async () => {
        const timer = (): Promise<unknown> =>
          expectEnd(
            router.mounted(`${READ_ONLY} && lite run --out tls --once --hook 'chmod -R g+w tls/.state.*'`),
            0,
            "(storage-failed)",
          );
        const { mesh } = router;
        const since = mesh.now;
        Object.assign(mesh, { keys: SECOND, cross: CROSS_2, former: { keys: FIRST, since } });
        const successions = [succession(FIRST, SECOND, since)];
        mesh.bundle = bundle({ crosses: [CROSS_1, CROSS_2], list: committeeAt(SECOND, since), successions });
        router.paths.length = 0;
        await timer();
        const files = FILES.map((name) => text(`tls/${name}`));
        expect(text("tls/ca.crt").match(/BEGIN/g), "the new anchor and its link").to.have.length(2);
        await timer();
        mesh.relay = () => ({ status: 0, body: new Uint8Array() });
        await timer();
        expect(FILES.map((name) => text(`tls/${name}`))).to.deep.equal(files);
        expect(certificateRequests()).to.equal(1);
      });

      it("a power cut at any point of the late write leaves a state that opens, and is no older", async () => {
        router.mesh.milliseconds += 20 * HOUR_MS;
        await expectEnd(router.mounted(`${READ_ONLY} && lite run --out tls --once`), 0);
        fs.cpSync(router.file("tls"), router.file("published"), { recursive: true });
        const cut = powerCut(router.file("."));
        const status = async (): Promise<string> => (await router.lite(["status"])).stdout;
        const end = async (): Promise<string> => /certificate +until (\S+)/.exec(await status())?.[1] ?? "none";
        const ends = [await end()];
        for (let step = 1, code = POWER_CUT_EXIT; code === POWER_CUT_EXIT; step++) {
          fs.cpSync(router.file("joined"), router.file("data"), { recursive: true });
          fs.cpSync(router.file("published"), router.file("tls"), { recursive: true });
          ({ code } = await router.lite(["run", "--out=tls", "--once"], cut(step)));
          ends.push(await end());
        }
        expect(ends).to.deep.equal(ends.toSorted());
        expect(new Set(ends).size).to.equal(2);
      });

      it("the agent ignores a copy of its state that others could have written, or that the data folder has overtaken", async () => {
        const before = slots();
        router.mesh.milliseconds += 20 * HOUR_MS;
        await expectEnd(router.mounted(`${READ_ONLY} && lite run --out tls --once`), 0);
        const copies = fs.readdirSync(router.file("tls")).filter((name) => !FILES.includes(name));
        expect(copies).not.to.deep.equal([]);
        fs.cpSync(router.file("tls"), router.file("published"), { recursive: true });
        router.mesh.relay = () => ({ status: 0, body: new Uint8Array() });
        // The second mode is that of a download's file.
        for (const mode of [0o666, 0]) {
          for (const name of copies) fs.chmodSync(router.file(`tls/${name}`), mode);
          await router.once();
          expect(slots()).to.deep.equal(before);
          fs.cpSync(router.file("published"), router.file("tls"), { recursive: true });
        }
        fs.appendFileSync(router.file("data/state.0"), "changed");
        await router.once();
        expect(slots()).to.deep.equal([`${before[0]}changed`, before[1]]);
      });

      it("join sends nothing unless its key and its token are stored", async () => {
        fs.rmSync(router.file("data"), { recursive: true });
        await expectEnd(router.lite(["key", "--key=key"]), 0);
        router.paths.length = 0;
        await expectEnd(router.mounted(`${READ_ONLY} && lite join --token-file token`), 3, "(storage-failed)");
        expect(router.paths).to.deep.equal([]);
      });
    });

    it("the agent takes files of zeros for a damaged state, not for a new device", async () => {
      for (const slot of ["data/state.0", "data/state.1"]) fs.writeFileSync(router.file(slot), Buffer.alloc(4_096));
      await expectEnd(router.once(), 3, "(state-damaged)");
    });

    it("the agent creates the parents of its folders, and the targets of links", async () => {
      fs.mkdirSync(router.file("etc"));
      const links = { "etc/a": "../run/a/", "etc/b": "c", "etc/c": router.file("run/b/c"), "etc/d": "../run/d" };
      for (const [name, target] of Object.entries(links)) fs.symlinkSync(target, router.file(name));
      const cases = { "x/y/z": "x/y/z", "etc/a/": "run/a", "etc/b": "run/b/c", "etc/d/e/f": "run/d/e/f" };
      const mode = (name: string): number => fs.statSync(router.file(name)).mode & 0o777;
      for (const [given, real] of Object.entries(cases)) {
        await expectEnd(router.lite(["run", `--out=${given}`, "--once"]), 0);
        expect(fs.readdirSync(router.file(real))).to.have.members(FILES);
        fs.rmSync(router.file(real), { recursive: true });
        await expectEnd(router.shell(`umask 077; "$LITE" key --data ${given}`), 0);
        expect([mode(real), mode(join(real, ".."))]).to.deep.equal([0o700, 0o755]);
      }
      for (const target of ["loop", "missing/../loop"]) {
        fs.rmSync(router.file("loop"), { force: true });
        fs.symlinkSync(target, router.file("loop"));
        await expectEnd(router.lite(["run", "--out=loop/tls", "--once"]), 3, "symbolic link");
      }
    });

    it("the agent follows no link of another user into the void, and none into their folder in a shared place", async function () {
      if (process.getuid?.() !== 0) this.skip();
      fs.symlinkSync("chosen", router.file("tls"));
      fs.lchownSync(router.file("tls"), NOBODY, NOBODY);
      await expectEnd(router.once(), 3, "(file-forbidden)");
      expect(fs.existsSync(router.file("chosen"))).to.equal(false);
      fs.mkdirSync(router.file("shared/theirs"), { recursive: true });
      fs.chmodSync(router.file("shared"), 0o1777);
      fs.chownSync(router.file("shared/theirs"), NOBODY, NOBODY);
      fs.symlinkSync("shared/theirs", router.file("own"));
      for (const out of ["own", "shared/theirs/tls"])
        await expectEnd(router.lite(["run", `--out=${out}`, "--once"]), 3, "(file-exposed)");
    });

    describe("while the agent runs", () => {
      const after = (command: string) =>
        router.lite(["run", "--out=tls", `--hook=[ -e done ] || { touch done; ${command}; }`], router.clock(100));

      it("it makes --out again when that vanishes", async () => {
        fs.symlinkSync("run/swarmkeep/tls", router.file("tls"));
        await expectEnd(after("rm -r run"), CLOCK_END_EXIT);
        expect(fs.readdirSync(router.file("tls"))).to.have.members(FILES);
      });

      for (const erased of ["data", "data/key.pem"]) {
        it(`it ends, and writes its key nowhere, when ${erased} is erased`, async () => {
          await expectEnd(after(`rm -r ${erased} tls`), 3, "(key-missing)");
          expect([erased, "tls"].filter((name) => fs.existsSync(router.file(name)))).to.deep.equal([]);
        });
      }
    });
  }),
);
