import { readdir, truncate } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import type { CompilerOutput } from "hardhat/types/solidity";

import { cachedOutput } from "../../scripts/tooling/hardhat/output-cache.js";
import { scratchFolder } from "../base/runtime/scratch.js";

describe("the cache of the compiler's output", () => {
  it("compiles again only for another input, after an error, or if its file is damaged", async () => {
    const folder = await scratchFolder();
    let runs = 0;
    const compile = async (source: string, severity = "warning"): Promise<unknown> => {
      const run = async () => ({ sources: {}, errors: [{ severity, message: `run ${++runs}` }] }) as CompilerOutput;
      return (await cachedOutput(folder, { source }, run)).errors?.[0]?.message;
    };
    expect([await compile("a"), await compile("b"), await compile("a")]).to.deep.equal(["run 1", "run 2", "run 1"]);
    expect([await compile("c", "error"), await compile("c")]).to.deep.equal(["run 3", "run 4"]);
    for (const name of await readdir(folder)) await truncate(join(folder, name), 30);
    expect([await compile("a"), await compile("a")]).to.deep.equal(["run 5", "run 5"]);
  });
});
