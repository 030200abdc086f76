/** Mistakes in the options and files of `attest log` and `attest policy set | show`, which name the remedy. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { type Outcome, expectSentence, swarmkeep } from "../../cli/command-line.js";

describe("attest, on the ledger", () => {
  let folder: string;
  const file = (name: string): string => join(folder, name);
  const attest = (...words: readonly string[]): Promise<Outcome> =>
    swarmkeep(["attest", ...words, "--data", file("data")], { HOME: folder });

  before(async () => {
    folder = await scratchFolder();
    await writeMeshFile(file("mesh.json"), TEST_MESH);
    await writeFile(file("head.json"), '{"number": 3, "block": 12, "head": "0x12"}');
  });
  after(removeScratchFolders);

  it("names a missing log, policy or head", async () => {
    const mesh = ["--mesh", file("mesh.json")];
    const [log, show, damaged, none, both] = await Promise.all([
      attest("log", ...mesh),
      attest("policy", "show", "--fleet", "1", ...mesh),
      attest("log", ...mesh, "--head", file("head.json")),
      attest("policy", "set", "--fleet", "1"),
      attest("policy", "set", file("mesh.json"), "--none", "--fleet", "1"),
    ]);
    expectSentence(log, "usage", "no-attestation-log");
    expectSentence(show, "usage", "no-attestation-log");
    expectSentence(damaged, "usage", "head-damaged");
    expectSentence(none, "usage", "policy-missing");
    expectSentence(both, "usage", "policy-missing");
  });
});
