/** The entries of test/needs.json are well formed, and agree with the scenarios. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

// @ts-expect-error scripts have no types
import { NEEDS, readNeeds } from "../scripts/tooling/test-needs.mjs";
// @ts-expect-error scripts have no types
import { testFiles } from "../scripts/tooling/test-sources.mjs";

describe("the declared needs of tests", () => {
  const [declared, files] = [readNeeds(), testFiles()];

  it("each declaration names a file of tests, and its shared mesh or the reason for its cores", () => {
    for (const [path, needs] of Object.entries<{ cores?: unknown }>(declared)) {
      expect(files.includes(path), `${NEEDS} names ${path}: give the path of a file of tests`).to.equal(true);
      const advice = `in ${NEEDS}, give ${path} either "mesh", or "cores" (1 or "all") and "why"`;
      expect(needs, advice).to.have.all.keys("cores" in needs ? ["cores", "why"] : ["mesh"]);
      expect(needs.cores, advice).to.be.oneOf([undefined, 1, "all"]);
    }
  });

  it("each scenario declares the shared mesh that it uses, and all cores for a stored mesh", () => {
    for (const path of files.filter((one: string) => one.startsWith("test/e2e/"))) {
      const text = readFileSync(path, "utf8");
      const call = /sharedMesh\((?:"(\w+)")?\)/.exec(text);
      const mesh = call ? (call[1] ?? "seven") : undefined;
      const give = `in ${NEEDS}, give ${path}`;
      const advice = mesh ? `${give} "mesh": "${mesh}"` : `${give} no "mesh", since it does not call sharedMesh`;
      expect(declared[path]?.mesh, advice).to.equal(mesh);
      if (text.includes("StoredMesh.unpack")) expect(declared[path]?.cores, `${give} "cores": "all"`).to.equal("all");
    }
  });
});
