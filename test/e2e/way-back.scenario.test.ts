/** Scenario: `up` starts a year ahead, and is restored as docs/operate/deadlines-and-clocks.md says. */
import { execFileSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { withTool } from "../tools.js";
import { clockAhead } from "./mesh-clock.js";
import { succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";
import { eventually } from "./waiting.js";

describe("the way back after a jump of the time", () => {
  after(async () => {
    await stopEveryUp();
    await removeScratchFolders();
  });

  withTool("openssl", "the way back", () => {
    it("leaves devices of both issuers with valid files and all their sealed data", async () => {
      const scratch = await scratchFolder();
      const at = (name: string): string => join(scratch, name);
      const [port = 0] = await freePorts(6);
      await up(["--data", at("mesh"), "--port", String(port)]);
      await writeFile(at("passphrase"), await readFile(at("mesh/passphrase")), { mode: 0o600 });
      const run = (folder: string, words: string[], clock = {}): Promise<string> =>
        succeed([...words, "--data", at(folder), "--passphrase-file", at("passphrase")], clock);
      const registrar = (words: string): Promise<string> => run("mesh/registrar", words.split(" "));
      await registrar("fleet provision lamps --identity-keys 2 --scope grp:local");
      await registrar("fleet register lamps --quota 8");
      await registrar("shards generate --no-joint --fleet 1");
      // Each device is named after its issuer.
      const devices = ["ed25519", "p256"];
      await Promise.all(
        devices.map((name, i) => run(name, ["device", "init", at(`mesh/registrar/batches/lamps/devices/${i}`)])),
      );
      await writeFile(at("reading"), "21 degrees");
      // Like a timer, repeat a pass that comes before the validators have signed their first lists.
      const work = async (name: string, phase: string, clock = {}): Promise<void> => {
        const pass = ["device", "run", "--once", "--issuer", name, "--out", at(`${name}-tls`)];
        await eventually(`${name} has valid files ${phase} the jump`, () => run(name, pass, clock));
        await eventually(`${name} seals ${phase} the jump`, () =>
          run(name, ["device", "seal", at("reading"), "--out", at(`${name}-${phase}`)], clock),
        );
      };
      await Promise.all(devices.map((name) => work(name, "before")));
      await stopEveryUp();
      await run("mesh", ["backup", "--role", "own-mesh", "--out", at("backup")]);

      const ahead = clockAhead(365 * 86_400);
      await up(["--data", at("mesh")], ahead);
      // The first device's own clock stays right. The second shares the clock of `up`.
      await Promise.all([work("ed25519", "during"), work("p256", "during", ahead)]);
      await stopEveryUp();

      await run("mesh", ["restore", at("backup"), "--role", "own-mesh", "--replace"]);
      await up(["--data", at("mesh")]);
      const expectRecovered = async (name: string): Promise<void> => {
        await work(name, "after");
        const verify = "verify -crl_check -CRLfile crl.pem -CAfile ca.crt tls.crt".split(" ");
        expect(execFileSync("openssl", verify, { cwd: at(`${name}-tls`), encoding: "utf8" })).to.equal("tls.crt: OK\n");
        for (const phase of ["before", "during", "after"]) {
          expect(await run(name, ["device", "open", at(`${name}-${phase}`), "--out", "-"])).to.equal("21 degrees");
        }
      };
      await Promise.all(devices.map(expectRecovered));
    });
  });
});
