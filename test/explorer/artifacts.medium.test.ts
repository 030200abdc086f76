/** The folder of a project's artifacts as hostile input. */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { expect } from "chai";
import { id, toBeHex } from "ethers";

import { ArtifactFolders } from "../../src/explorer/project/artifact-folders.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const VALID = {
  _format: "hh3-artifact-1",
  contractName: "Valid",
  sourceName: "contracts/Valid.sol",
  abi: [],
  bytecode: "0x60806080",
  deployedBytecode: "0x6080",
};
const withInput = (input: object) => ({ abi: [{ type: "function", name: "f", inputs: [{ name: "a", ...input }] }] });
const nested = (depth: number): object =>
  depth === 0 ? { name: "a", type: "bool" } : { name: "a", type: "tuple", components: [nested(depth - 1)] };

describe("the folder of a project's artifacts", () => {
  let root: string;
  let problems: string[];

  const open = (limits = {}) => new ArtifactFolders([root], (problem) => problems.push(problem), limits);
  const namesIn = async (folder: ArtifactFolders) => (await folder.read()).map(({ contract }) => contract.name);

  function write(path: string, content: object | string): void {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), typeof content === "string" ? content : JSON.stringify({ ...VALID, ...content }));
  }

  beforeEach(async () => {
    [root, problems] = [await scratchFolder(), []];
    write("contracts/Good.json", { contractName: "Good" });
  });
  after(removeScratchFolders);

  for (const [what, content, reason] of [
    ["half a file", '{"_format": "hh3', "it is not JSON"],
    ["a file above 2 MiB", " ".repeat(2 ** 21 + 1), "above the limit of 2097152"],
    ["another format", { _format: "hh-sol-artifact-1" }, "_format must be hh3-artifact-1"],
    ["markup as a name", { contractName: "<b>A</b>" }, "contractName must be a Solidity name"],
    ["a name with a Cyrillic letter", { contractName: "Sh\u0430rdMap" }, "contractName must be a Solidity name"],
    ["code that is not hexadecimal", { deployedBytecode: "0x60zz" }, "deployedBytecode must be code"],
    [
      "code declared immutable",
      { immutableReferences: { 1: [{ start: 1, length: 32 }] } },
      "no immutable value at byte 1",
    ],
    ["code that is only the address of a library", { bytecode: `0x__$${"a".repeat(34)}$__` }, "bytecode must be code"],
    [
      "1,001 entries of an ABI",
      { abi: Array.from({ length: 1_001 }, () => ({ type: "receive" })) },
      "at most 1000 items",
    ],
    ["a function without a name", { abi: [{ type: "function" }] }, "its ABI has an invalid entry"],
    ["structs of nine levels", withInput(nested(9)), "at most 8 levels"],
    ["lists of nine dimensions", withInput({ type: `bool${"[]".repeat(9)}` }), "must be a Solidity type"],
    ["a list without items", withInput({ type: "bool[0][]" }), "must be a Solidity type"],
    ["a struct without fields", withInput({ type: "tuple[]", components: [] }), "must be a struct with fields"],
    ["a number of 999 bits", withInput({ type: "uint999" }), "must be a Solidity type"],
    ["an argument called __proto__", withInput({ name: "__proto__", type: "bool" }), "a Solidity name"],
  ] as const) {
    it(`skips ${what}, and reports the reason once`, async () => {
      write("contracts/Bad.json", content);
      const folder = open();
      for (let i = 0; i < 2; i++) expect(await namesIn(folder)).to.deep.equal(["Good"]);
      expect(problems).to.have.length(1);
      expect(problems[0]).to.contain("Bad.json").and.contain(reason);
    });
  }

  for (const [limits, names, reason] of [
    [{ artifacts: 2 }, ["Good", "Second"], "the limit is 2 artifacts"],
    [{ totalBytes: 1.5 * JSON.stringify(VALID).length }, ["Good"], "Second.json and all later files are skipped"],
    [{ depth: 2 }, ["Good", "Second"], "at most 2 folders deep"],
    [{ entries: 3 }, ["Good"], "more than 3 files and folders"],
  ] as const) {
    it(`stops at its limit of ${Object.keys(limits)}, and says so`, async () => {
      write("contracts/a/Second.json", { contractName: "Second" });
      write("contracts/a/b/Third.json", { contractName: "Third" });
      expect(await namesIn(open(limits))).to.deep.equal(names);
      expect(problems.join()).to.contain(reason);
    });
  }

  it("reads neither the compiler's output nor symbolic links", async () => {
    for (const path of ["build-info/solc.json", "top.json", "contracts/artifacts.d.ts"]) write(path, "{}");
    symlinkSync(root, join(root, "contracts", "loop"));
    symlinkSync(join(root, "contracts", "Good.json"), join(root, "contracts", "Link.json"));
    expect(await namesIn(open())).to.deep.equal(["Good"]);
    expect(problems).to.deep.equal([]);
  });

  it("decodes an event's argument that is named like a method of all objects", async () => {
    write("contracts/Good.json", { abi: [{ type: "event", name: "E", inputs: [{ name: "valueOf", type: "uint8" }] }] });
    const [artifact] = await open().read();
    const log = { address: "", topics: [id("E(uint8)")], data: toBeHex(5, 32) };
    expect(artifact?.abi.events.get(id("E(uint8)"))?.read(log)).to.deep.equal({ valueOf: "5" });
  });

  it("also reads the copies in Ignition's deployments", async () => {
    write("ignition/chain-31337/artifacts/Plant#Gate.json", { contractName: "Gate" });
    for (const path of ["deployed_addresses.json", "build-info/solc.json"]) write(`ignition/chain-31337/${path}`, "{}");
    const folders = new ArtifactFolders([join(root, "artifacts"), join(root, "ignition")], (problem) =>
      problems.push(problem),
    );
    write("artifacts/contracts/Gate.json", { contractName: "NewGate" });
    expect(await namesIn(folders)).to.deep.equal(["NewGate", "Gate"]);
    expect(problems).to.deep.equal([]);
  });

  it("follows files that change, and a folder that is removed", async () => {
    const folder = open();
    const [first] = await folder.read();
    expect((await folder.read())[0]).to.equal(first);
    write("contracts/Good.json", { contractName: "Better" });
    expect(await namesIn(folder)).to.deep.equal(["Better"]);
    rmSync(root, { recursive: true });
    expect(await namesIn(folder)).to.deep.equal([]);
    expect(problems.join()).to.contain("does not exist");
  });

  it("keeps control characters out of its log and of file names on pages", async () => {
    write("contracts/\u001b[2J.json", "");
    write("contracts/Good.json", { sourceName: "a\u202eb.sol" });
    expect((await open().read())[0]?.contract.source).to.equal("a\ufffdb.sol");
    expect(problems.join()).to.contain("\\u001b[2J.json");
  });

  it("decodes no lists that share their items, and no number beyond its type", async () => {
    const read = async (type: string, words: readonly number[]) => {
      write("contracts/Good.json", withInput({ type }));
      const selector = id(`f(${type})`).slice(0, 10);
      const [artifact] = await open().read();
      return artifact?.abi.functions
        .get(selector)
        ?.read(selector + words.map((word) => toBeHex(word, 32).slice(2)).join(""));
    };
    expect(await read("uint8[][]", [32, 1, 32, 1, 7])).to.deep.equal({ a: [["7"]] });
    expect(await read("uint8[][]", [32, 2, 64, 64, 1, 7])).to.equal(undefined);
    expect(await read("uint8[999999999]", [7])).to.equal(undefined);
    expect(await read("int8", [127])).to.deep.equal({ a: "127" });
    expect(await read("int8", [128])).to.equal(undefined);
  });
});
