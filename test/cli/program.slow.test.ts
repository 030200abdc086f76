import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { contextOf, toJson } from "../../src/terminal/command.js";
import { createProgram, wholeProgram } from "../../src/cli/program.js";
import { SwarmkeepError } from "../../src/base/runtime/errors.js";
import { formatBeaconChain } from "../../src/committee/core/beacon-chain.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { expectSentence, swarmkeep } from "./command-line.js";

describe("the command line", () => {
  const failureOf = async (cause: Error): Promise<unknown> => {
    const load = (): Promise<never> => Promise.reject(cause);
    const program = createProgram([
      { name: "mesh", role: "operator", summary: "a group whose packages are not there", load },
    ]);
    return program.parseAsync(["node", "swarmkeep", "mesh", "status"]).catch((error: unknown) => error);
  };

  it("names the packages to install if only those of a device are", async () => {
    const missing = Object.assign(new Error("Cannot find package 'ethers'"), { code: "ERR_MODULE_NOT_FOUND" });
    const failure = await failureOf(missing);
    expect(failure).to.be.instanceOf(SwarmkeepError);
    expect((failure as SwarmkeepError).code).to.equal("package-missing");
  });

  it("reports other errors of a group", async () => {
    const fault = new TypeError("a fault");
    expect(await failureOf(fault)).to.equal(fault);
  });

  it("has no option that conflicts with one of a command", async () => {
    const program = await wholeProgram();
    const taken = program.options.map(({ long }) => long);
    for (const group of program.commands) {
      for (const command of [group, ...group.commands]) {
        const shared = command.options.flatMap(({ long }) => (taken.includes(long) ? [long] : []));
        expect(shared, `${group.name()} ${command.name()}`).to.deep.equal([]);
      }
    }
  });

  it("lists a group's commands, and with a command's options the common ones", async () => {
    for (const words of [
      ["mesh", "--help"],
      ["help", "mesh"],
    ]) {
      expect((await swarmkeep(words)).stdout).to.match(/^ {2}deploy \[options\]/m);
    }
    for (const words of [
      ["mesh", "deploy", "--help"],
      ["help", "mesh", "deploy"],
    ]) {
      const { code, stdout } = await swarmkeep(words);
      expect(code).to.equal(0);
      for (const option of ["--chain-id", "--json", "--data", "--passphrase-file"]) expect(stdout).to.contain(option);
    }
  });

  it("prints further commands with quoting for a shell", async () => {
    const { next } = contextOf({ data: "/srv/our mesh", passphraseFile: "it's" });
    expect(next("mesh deploy")).to.equal(`swarmkeep mesh deploy --data '/srv/our mesh' --passphrase-file 'it'\\''s'`);
    expect(contextOf({ data: "./a-b/c_1" }).next("mesh deploy")).to.equal("swarmkeep mesh deploy --data ./a-b/c_1");
  });

  it("prints its version only if no command is given", async () => {
    const { version } = JSON.parse(await readFile("package.json", "utf8")) as { version: string };
    expect(await swarmkeep(["--version"])).to.deep.equal({ code: 0, stdout: `${version}\n`, stderr: "" });
  });

  it("reads a chain of beacons from one source, and does not call an empty one verified", async () => {
    const file = join(await scratchFolder(), "beacons.json");
    const none = { chainId: 1n, meshId: new Uint8Array(32), rotation: new Uint8Array(20), keys: [], links: [] };
    await writeFile(file, formatBeaconChain(none));
    expectSentence(await swarmkeep(["beacon", "verify", "--file", file]), "refused", "no-beacon");
    // A mistyped key is reported before the ledger is read.
    const mistyped = await swarmkeep(["beacon", "verify", "--mesh", `${file}.none`, "--group-key", "xx"]);
    expect(mistyped.stderr).to.include("--group-key");
    const both = await swarmkeep(["beacon", "verify", "--file", file, "--mesh", file]);
    expectSentence(both, "usage", "conflicting-options");
    await removeScratchFolders();
  });

  it("prints bytes as hexadecimal digits, for any type of array", () => {
    const bytes = [1, 0xab];
    expect(toJson({ plain: new Uint8Array(bytes), inner: { buffer: Buffer.from(bytes) } })).to.equal(
      '{"plain":"01ab","inner":{"buffer":"01ab"}}',
    );
  });
});
