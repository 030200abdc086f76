/** swarmkeep-lite beside other programs, at a simulated mesh: the key's group, SIGHUP, hooks, and signed messages. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, readFileSync, readdirSync, realpathSync, rmSync, statSync, writeFileSync } from "node:fs";
import type { Server } from "node:http";
import { join } from "node:path";

import { expect } from "chai";

import { NOW } from "../../scripts/tooling/docs/vectors/keys.js";
import { DEVICE } from "../../scripts/tooling/docs/vectors/tokens.js";
import { HeadMemory, verifyMessage } from "../../src/api/verify.js";
import { nextBundle } from "../../src/ca/core/next-bundle.js";
import { decodeJoinToken } from "../../src/ca/client/provisioning/join-token.js";
import { decodeSignedMessage } from "../../src/ca/core/signed-message.js";
import { loadChecks } from "../../src/device/open.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { eventually } from "../e2e/waiting.js";
import { type Ran, run, withTool } from "../tools.js";
import { POWER_CUT_EXIT, hostAgent, movedFile, powerCut, quickClock } from "./built-agent.js";
import { LOST, type SimulatedMesh } from "./simulated-mesh.js";
import { KEY, TOKEN, meshWithoutDriver, proxyTo } from "./simulated-proxy.js";

const [PROOF, LIST, TIME] = ["/v1/drl/proof", "/crl/mesh.crl", "/v1/time"];
const HOUR = 3_600;
const GROUP = 4_321;

withTool("cmake", "swarmkeep-lite", () =>
  describe("swarmkeep-lite as a service", () => {
    let [program, work, proxy, log] = ["", "", "", ""];
    let mesh: SimulatedMesh;
    let clock: ReturnType<typeof quickClock>;
    let server: Server;
    let agent: ChildProcess | undefined;
    let asked: string[] = [];
    /** Sees each request. If it returns true, the request is lost. */
    let loses: (path: string) => boolean;

    const file = (name: string): string => join(work, name);
    const common = (): string[] => [`--data=${file("data")}`, `--proxy=${proxy}`];
    const count = (start: string): number => asked.filter((path) => path.startsWith(start)).length;
    const until = (what: string, isSo: () => boolean): Promise<true> =>
      eventually(what, async () => isSo() || undefined);
    /** Runs a command on a machine that has been running as long as the mesh. */
    const lite = (words: string[], input?: string | Uint8Array): Promise<Ran> => {
      const seconds = mesh.milliseconds / 1000;
      return run("env", [...clock(seconds + HOUR), `START_SECONDS=${seconds}`, program, ...words, ...common()], input);
    };
    async function expectEnd(command: Promise<Ran>, exitCode: number, text = ""): Promise<Ran> {
      const ran = await command;
      expect(ran.code, ran.stderr).to.equal(exitCode);
      expect(ran.stderr).to.contain(text);
      return ran;
    }
    const checking = (...words: string[]): Promise<Ran> => lite(["run", "--once", `--out=${file("tls")}`, ...words]);

    /** Starts `run` with the real clock, by which nothing becomes due during a test. */
    function start(...words: string[]): ChildProcess {
      agent = spawn(program, ["run", `--out=${file("tls")}`, "--interval=24h", ...words, ...common()]);
      for (const stream of [agent.stdout, agent.stderr]) stream?.on("data", (text) => (log += String(text)));
      return agent;
    }

    before(async function () {
      this.timeout(600_000);
      [program, clock] = [hostAgent(), quickClock(await scratchFolder())];
      ({ server, proxy } = await proxyTo(() => mesh));
    });
    beforeEach(async () => {
      [work, mesh, loses, log] = [await scratchFolder(), meshWithoutDriver(), () => false, ""];
      mesh.relay = ({ path }, honest) => (asked.push(path), loses(path) ? LOST : honest());
      writeFileSync(file("key"), KEY);
      await expectEnd(lite(["join", "--token-file=-", `--key=${file("key")}`], TOKEN), 0);
      asked = [];
    });
    afterEach(async () => void (agent?.kill() && (await once(agent, "exit"))));
    after(() => void server.close());
    after(removeScratchFolders);

    it("the agent lets the group of --key-group read a new key and an existing one", async function () {
      if (process.getuid?.() !== 0) this.skip();
      const access = (): number[] => [statSync(file("tls/tls.key")).gid, statSync(file("tls/tls.key")).mode & 0o777];
      await expectEnd(checking(), 0);
      expect(access()).to.deep.equal([0, 0o600]);
      await expectEnd(checking(`--key-group=${GROUP}`), 0);
      expect(access()).to.deep.equal([GROUP, 0o640]);
      rmSync(file("tls"), { recursive: true });
      await expectEnd(checking(`--key-group=${GROUP + 1}`), 0);
      expect(access()).to.deep.equal([GROUP + 1, 0o640]);
      await expectEnd(checking("--key-group=no-such-group"), 2, 'not "no-such-group"');
    });

    it("the agent names a folder that keeps the group of --key-group from the key", async function () {
      if (process.getuid?.() !== 0) this.skip();
      chmodSync(file("."), 0o700);
      const closed = `cannot enter ${realpathSync(file("."))}, and so`;
      await expectEnd(checking(`--key-group=${GROUP}`), 0, closed);
      chmodSync(file("."), 0o711);
      expect((await checking(`--key-group=${GROUP}`)).stderr).not.to.contain(closed);
    });

    it("the agent does not share another file that has just taken the place of tls.key", async () => {
      await expectEnd(checking(), 0);
      rmSync(file("tls/tls.crt"));
      writeFileSync(file("other"), "private", { mode: 0o600 });
      const moving = movedFile(file("."), file("other"), file("tls/tls.key"));
      const words = [program, "run", "--once", `--out=${file("tls")}`, `--key-group=${process.getgid?.()}`];
      const ran = await run("env", [...moving, ...words, ...common()]);
      expect(statSync(file("tls/tls.key")).mode & 0o777).to.equal(0o600);
      expect(ran.stderr).to.contain("cannot be given to the group");
    });

    describe("after SIGHUP", () => {
      it("a waiting agent checks its standing and the list", async () => {
        const child = start();
        await until("it has its files", () => log.includes("tls.crt"));
        Object.assign(mesh, { isListed: true, milliseconds: 10_000 });
        child.kill("SIGHUP");
        await until("it has checked", () => log.includes("(revoked)") && log.includes("wrote crl.pem"));
      });

      it("the agent checks again if the signal came during a request", async () => {
        loses = (path) => (path === LIST && count(LIST) === 1 && agent?.kill("SIGHUP"), false);
        start();
        await until("it has checked twice", () => count(LIST) === 2 && count(PROOF) === 2);
        expect(log).not.to.contain("warning: no validator");
      });

      it("the agent ends its pauses after failed requests and a failed hook", async () => {
        await expectEnd(checking(), 0);
        loses = (path) => path === LIST;
        asked = [];
        // The simulated clock ends before the shortest pause does. The hook runs at the start and after each check.
        const hook = `echo >> ${file("runs")}; [ $(wc -l < ${file("runs")}) -gt 2 ] || kill -HUP $PPID; false`;
        const words = [program, "run", `--out=${file("tls")}`, `--hook=${hook}`, ...common()];
        const { stderr } = await run("env", [...clock(0), ...words]);
        expect(stderr.match(/hook-failed/g)).to.have.length(3);
        expect(stderr.match(/\(unreachable\)/g)).to.have.length(3);
        expect(count(LIST)).to.be.at.least(12);
      });

      it("a hook has no blocked or ignored signal", async () => {
        const { stdout } = await expectEnd(checking("--hook=exec grep -E '^Sig(Blk|Ign)' /proc/self/status"), 0);
        expect(stdout).to.match(/SigBlk:\s0+\nSigIgn:\s0+\n/);
      });
    });

    describe("with the hook for systemd", () => {
      const UNIT = readFileSync("embedded/service/swarmkeep-lite.service", "utf8");
      const [RESTART, RELOAD] = ["restart mosquitto\n", "reload-or-restart mosquitto\n"];
      /** A function stands in for systemctl. */
      const hook = (then = ":"): string =>
        `--hook=systemctl() { echo "$*"; ${then}; }; ${/^# +Environment="HOOK=(.*)"$/m.exec(UNIT)?.[1]}`;
      function list(...others: number[]): void {
        Object.assign(mesh, { others, milliseconds: mesh.milliseconds + 1000 * 7 * HOUR });
      }
      const calls = async (): Promise<string> =>
        (await expectEnd(checking(hook()), 0)).stdout.replace(/^wrote.*\n/, "");

      it("the agent restarts a server when the list gains an entry, and only then", async () => {
        const many = Array.from({ length: 100 }, (_, index) => index + 10);
        const steps: [number[], string][] = [
          [[], RELOAD],
          [[3, 5], RESTART],
          [[3, 5], RELOAD],
          [[3, 4, 5], RESTART],
          [[4], RELOAD],
          [[3], RESTART],
          [many, RESTART],
          [many.slice(50), RELOAD],
          [[...many.slice(60), 120], RESTART],
          [[], RELOAD],
        ];
        for (const [others, expected] of steps) {
          list(...others);
          const { stdout } = await expectEnd(checking(hook()), 0);
          expect(stdout, String(others)).to.match(new RegExp(`^wrote .*crl.pem.*\n${expected}$`));
        }
      });

      it("the agent restarts a server if the previous list is missing or damaged", async () => {
        list(3, 4);
        expect(await calls()).to.equal(RESTART);
        const whole = readFileSync(file("tls/crl.pem"), "utf8");
        for (const damaged of ["", "/".repeat(500), whole.slice(0, 200)]) {
          writeFileSync(file("tls/crl.pem"), damaged);
          expect(await calls()).to.equal(RESTART);
        }
      });

      it("a restart stays due after a failed hook or a kill, also beyond the next list", async () => {
        for (const [index, end] of ["false", "kill -KILL $PPID"].entries()) {
          list(2 + index);
          expect((await checking(hook(end))).code).not.to.equal(0);
          list(2 + index);
          expect([await calls(), await calls()]).to.deep.equal([RESTART, RELOAD]);
        }
      });

      it("a restart stays due after a power cut at any step", async () => {
        const cut = powerCut(work);
        await calls();
        for (let step = 1, code: unknown = POWER_CUT_EXIT; code === POWER_CUT_EXIT; step++) {
          Object.assign(mesh, { others: [1 + step], milliseconds: mesh.milliseconds + 10_000 });
          const words = [program, "run", "--once", `--out=${file("tls")}`, hook(), ...common()];
          const ran = await run("env", [...cut(step), ...words]);
          code = ran.code;
          expect(ran.stdout + (await calls()), `step ${step}`).to.match(/^restart/m);
          if (step === 1) expect(code).to.equal(POWER_CUT_EXIT);
        }
      });
    });

    describe("sign", () => {
      const signing = (words: string[] = [], content: string | Uint8Array = "23.5"): Promise<Ran> =>
        lite(["sign", "-", "--audience=telemetry", ...words], content);
      const bytesOf = ({ stdout }: Ran): Uint8Array => Uint8Array.from(Buffer.from(stdout.trim(), "hex"));
      const stored = (): string[] =>
        readdirSync(file("data")).map((name) => `${name} ${statSync(file(`data/${name}`), { bigint: true }).ctimeNs}`);
      const after = (hours: number): void => void (mesh.milliseconds += 1000 * hours * HOUR);

      /** Returns the content of a message that is accepted now, with the mesh's time. */
      async function accepted(message: Uint8Array, graceSeconds = 0): Promise<Buffer> {
        const checks = await loadChecks();
        const { trust } = nextBundle(
          undefined,
          mesh.bundle,
          { ...decodeJoinToken(TOKEN).provisioning, now: NOW },
          checks,
        );
        const terms = { audience: "telemetry", scope: DEVICE.scope, now: mesh.now, graceSeconds };
        const result = verifyMessage({
          ...terms,
          trust,
          checks,
          message,
          memory: new HeadMemory(undefined, () => undefined),
        });
        if (!result.accepted) throw result.refusal;
        expect(result.signedAt).to.be.closeTo(mesh.now, 1);
        return Buffer.from(result.content);
      }

      it("`sign` makes messages that swarmkeep/verify accepts, of up to 1 MiB, while `run` has the folder", async () => {
        start();
        await until("it has its files", () => log.includes("tls.crt"));
        for (const content of ["", "23.5\n\0"])
          expect(String(await accepted(bytesOf(await expectEnd(signing([], content), 0))))).to.equal(content);
        const [content, out] = [Buffer.alloc(1 << 20, "ab"), file("message")];
        writeFileSync(file("content"), content);
        const { stdout } = await expectEnd(lite(["sign", file("content"), "--audience=telemetry", `--out=${out}`]), 0);
        expect(stdout).to.equal(`${statSync(out).size} bytes in ${out}\n`);
        expect((await accepted(Uint8Array.from(readFileSync(out)))).equals(content)).to.equal(true);
        await expectEnd(signing([], new Uint8Array(content.length + 1)), 2, "(input-too-large)");
        await expectEnd(signing([`--out=${file("data/key.pem")}`]), 2, "the device's key");
        await expectEnd(lite(["sign", "-", `--audience=${"a".repeat(256)}`], ""), 2, "255 bytes");
      });

      it("`sign` takes an audience that resembles a proxy's login", async () => {
        await expectEnd(lite(["sign", "-", "--audience", "mailto:ops@example.com"], ""), 0);
      });

      it("`sign` asks and writes once in twelve hours, and never renews or writes the state", async () => {
        const states = stored();
        await expectEnd(signing(), 0);
        const [files, requests] = [stored(), asked.length];
        after(11);
        await accepted(bytesOf(await expectEnd(signing(), 0)));
        expect([stored(), asked.length]).to.deep.equal([files, requests]);
        after(11);
        await accepted(bytesOf(await expectEnd(signing(), 0)));
        expect([count(PROOF), count(PROOF) + count(TIME)]).to.deep.equal([2, asked.length]);
        expect(stored()).to.include.members(states);
      });

      it("`sign` refuses while the device is revoked or held, and after its certificate's end", async () => {
        await expectEnd(signing(), 0);
        after(1);
        mesh.isListed = true;
        await expectEnd(checking(), 4);
        for (const words of [["--offline"], []]) await expectEnd(signing(words), 4, "(revoked)");
        after(1);
        mesh.isListed = false;
        await accepted(bytesOf(await expectEnd(signing(), 0)));
        after(30);
        expect((await expectEnd(signing(), 4, "(expired)")).stdout).to.equal("");
      });

      it("`sign` remembers a revocation that it has learnt without `run`", async () => {
        after(1);
        mesh.isListed = true;
        for (const words of [[], ["--offline"]]) await expectEnd(signing(words), 4, "(revoked)");
      });

      it("`sign` leaves out the proof of a hold whose end `run` has seen", async () => {
        after(1);
        mesh.isListed = true;
        await expectEnd(signing(), 4, "(revoked)");
        after(1);
        mesh.isListed = false;
        await expectEnd(checking(), 0);
        const { stdout } = await expectEnd(signing(["--offline", `--out=${file("message")}`]), 0);
        expect(stdout).to.contain("without a revocation proof");
      });

      it("without validators, `sign` uses its proof until that expires, and then needs --grace or --offline", async () => {
        mesh.headLifetime = 2 * HOUR;
        await expectEnd(signing(), 0);
        loses = () => true;
        after(1.5);
        await accepted(bytesOf(await expectEnd(signing(), 0, "warning: no validator")));
        after(1);
        await expectEnd(signing(), 5, "error: no validator");
        await accepted(bytesOf(await expectEnd(signing(["--grace=1h"]), 0)), HOUR);
        asked = [];
        const { stdout } = await expectEnd(signing(["--offline", `--out=${file("message")}`]), 0);
        expect(stdout).to.contain("without a revocation proof");
        expect(asked).to.deep.equal([]);
      });

      it("without the validators' time, `sign` uses the machine's clock unless that is behind", async () => {
        const at = (seconds: number): Promise<Ran> => {
          const words = [program, "sign", "-", "--audience=telemetry", "--offline", ...common()];
          return run("env", [...clock(HOUR), `WALL_SECONDS=${seconds}`, ...words], "");
        };
        expect(decodeSignedMessage(bytesOf(await expectEnd(at(NOW + 100), 0))).signedAt).to.equal(NOW + 100);
        await expectEnd(at(0), 3, "(device-clock-wrong)");
      });
    });
  }),
);
