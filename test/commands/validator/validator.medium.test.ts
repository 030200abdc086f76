/** Errors in the setup of a validator. */
import { existsSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { formatMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

describe("a validator's commands", () => {
  let folder: string;
  let data: string;

  before(async () => {
    folder = await scratchFolder();
    data = join(folder, "validator");
    await writeFile(join(folder, "mesh.json"), formatMeshFile(TEST_MESH));
  });
  after(removeScratchFolders);

  it("report that there is no validator yet, and create no folder for a mistyped path", async () => {
    const run = await swarmkeep(["validator", "run", "--mesh", join(folder, "mesh.json"), "--data", data]);
    expectSentence(run, "usage", "no-validator");
    expect(run.stderr).to.include("swarmkeep validator init");
    for (const [words, code] of [
      [["--listen", "foo", "--scope", "geo:u33"], "bad-endpoint"],
      [["--listen", "127.0.0.1:7000", "--scope", "here"], "bad-scope"],
      [["--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--stake", "much"], "bad-amount"],
      [["--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--side-port", "x"], "settings-damaged"],
      [["--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--limit", "connections=1"], "bad-limit"],
    ] as const) {
      expectSentence(await swarmkeepInProcess(["validator", "init", "--data", data, ...words]), "usage", code);
    }
    for (const [words, code] of [
      [["--listen", "0.0.0.0:7000", "--scope", "geo:u33"], "bad-endpoint"],
      [["--listen", "127.0.0.1:0", "--scope", "geo:u33"], "bad-endpoint"],
      [["--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--operator", ""], "bad-name"],
    ] as const) {
      expectSentence(await swarmkeepInProcess(["validator", "init", "--data", data, ...words]), "usage", code);
    }
    expect(existsSync(data)).to.equal(false);
  });

  it("replace a deleted TLS key, and keep the account", async () => {
    const path = join(folder, "exposed");
    const init = async (...words: string[]): Promise<{ account: string; pin: string }> => {
      const command = ["validator", "init", "--data", path, "--fast-keystore", "--json", ...words];
      const made = await swarmkeepInProcess(command);
      expect(made.code, made.stderr).to.equal(0);
      return JSON.parse(made.stdout) as { account: string; pin: string };
    };
    // The command prints the pin only for a custodian.
    const first = await init("--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--customer", "ab".repeat(32));
    expect(await init()).to.deep.equal(first);
    await rm(join(path, "tls.sealed"));
    const second = await init();
    expect(second.account).to.equal(first.account);
    expect(second.pin).not.to.equal(first.pin);
  });

  it("keep the settings that a second init does not change", async () => {
    const path = join(folder, "kept");
    const init = async (...words: string[]): Promise<Record<string, unknown>> => {
      const made = await swarmkeepInProcess(["validator", "init", "--data", path, "--fast-keystore", ...words]);
      expect(made.code, made.stderr).to.equal(0);
      return JSON.parse(await readFile(join(path, "validator.json"), "utf8")) as Record<string, unknown>;
    };
    const first = await init("--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--est-listen", "127.0.0.1:7001");
    expect(first).to.include({ endpoint: "127.0.0.1:7000", estListen: "127.0.0.1:7001" });
    const moved = await init("--listen", "127.0.0.1:7002", "--scope", "geo:u33", "--side-port", "7003");
    expect(moved).to.include({ endpoint: "127.0.0.1:7002", estListen: "127.0.0.1:7001", sidePort: 7003 });
    await init("--listen", "0.0.0.0:7002", "--endpoint", "gate.example:7002", "--scope", "geo:u33");
    const apart = await init("--listen", "0.0.0.0:7004", "--scope", "geo:u33d");
    expect(apart).to.include({ endpoint: "gate.example:7002", scope: "geo:u33d", sidePort: 7003 });
    // One setting is changed, and the others are kept.
    expect(await init("--side-port", "7005")).to.deep.equal({ ...apart, sidePort: 7005 });
    expect(await init("--daily-fees", "5gwei", "--monthly-stakes", "1")).to.include({
      dailyFeesWei: "5000000000",
      monthlyStakes: 1,
    });
    await init("--limit", "connections=16384", "inFlight=32");
    await init("--limit", "inFlight=64");
    expect(await init("--side-port", "7005")).to.have.deep.property("limits", { connections: 16_384, inFlight: 64 });
    expect(apart).not.to.have.property("announce");
    expect(await init("--announce", "eth0,wlan0")).to.have.deep.property("announce", ["eth0", "wlan0"]);
    expect(await init("--no-announce")).to.have.deep.property("announce", []);
    expect(apart).not.to.have.property("plainRoutes");
    await init("--no-plain-routes");
    expect(await init()).to.include({ plainRoutes: false });
    expect(await init("--plain-routes")).to.include({ plainRoutes: true });
  });

  it("let a new validator post heads as needed, and not one whose settings are older", async () => {
    const file = join(folder, "posting", "validator.json");
    const postEvery = async (...words: string[]): Promise<unknown> => {
      const all = ["--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--fast-keystore", ...words];
      expect(
        (await swarmkeepInProcess(["validator", "init", "--data", join(folder, "posting"), ...all])).code,
      ).to.equal(0);
      return (JSON.parse(await readFile(file, "utf8")) as Record<string, unknown>)["postEvery"];
    };
    expect(await postEvery()).to.equal("auto");
    await writeFile(file, (await readFile(file, "utf8")).replace(/,\s*"postEvery": "auto"/, ""));
    expect([
      await postEvery(),
      await postEvery("--post-every", "6"),
      await postEvery("--post-every", "auto"),
    ]).to.deep.equal([undefined, 6, "auto"]);
  });

  it("print the pin of a validator that is a custodian, and keep its customers", async () => {
    const path = join(folder, "custodian");
    const init = (...words: string[]): ReturnType<typeof swarmkeep> =>
      swarmkeep(["validator", "init", "--data", path, "--fast-keystore", "--json", ...words]);
    const customer = "ab".repeat(32);
    const first = await init("--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--customer", customer);
    const { pin } = JSON.parse(first.stdout) as { pin: string };
    expect(pin).to.match(/^0x[0-9a-f]{64}$/);
    expect(JSON.parse((await init("--side-port", "7005")).stdout)).to.include({ pin });
    const settings = JSON.parse(await readFile(join(path, "validator.json"), "utf8")) as Record<string, unknown>;
    expect(settings["customers"]).to.deep.equal([customer]);
  });

  it("keep a field of the settings that only a later version knows, and do not replace them for one wrong field", async () => {
    const path = join(folder, "later");
    const file = join(path, "validator.json");
    const init = (...words: string[]) =>
      swarmkeepInProcess(["validator", "init", "--data", path, "--fast-keystore", ...words]);
    await init("--listen", "127.0.0.1:7000", "--scope", "geo:u33");
    await writeFile(file, (await readFile(file, "utf8")).replace("{", '{"later": 1,'));
    await init("--side-port", "7005");
    expect(JSON.parse(await readFile(file, "utf8"))).to.include({ later: 1, sidePort: 7005 });
    await writeFile(file, (await readFile(file, "utf8")).replace('"later"', '"region"'));
    const refused = await init("--listen", "127.0.0.1:7000", "--scope", "geo:u33");
    expectSentence(refused, "environment", "settings-damaged");
    expect(refused.stderr).to.contain("region must be a string, not 1");
  });

  it("require address and scope in the first run, and if the settings are damaged", async () => {
    const path = join(folder, "first");
    const init = (...words: string[]): ReturnType<typeof swarmkeep> =>
      swarmkeepInProcess(["validator", "init", "--data", path, "--fast-keystore", ...words]);
    const code = "missing-mandatory-option-value";
    const none = await init("--scope", "geo:u33");
    expectSentence(none, "usage", code);
    expect(none.stderr).to.match(/^error: required option '--listen <host:port>' not specified/);
    expectSentence(await init("--listen", "127.0.0.1:7000"), "usage", code);
    expect(existsSync(path)).to.equal(false);
    const all = ["--listen", "127.0.0.1:7000", "--scope", "geo:u33"];
    const made = await init(...all);
    expect(made.code, made.stderr).to.equal(0);
    await writeFile(join(path, "validator.json"), "{");
    expectSentence(await init(), "usage", code);
    const again = await init(...all);
    expect(again.code, again.stderr).to.equal(0);
    expect(again.stdout).to.equal(made.stdout);
  });
});
