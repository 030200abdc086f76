import { readdir } from "node:fs/promises";

import { expect } from "chai";

import { encodeDirectoryCopy } from "../../../src/custody/core/directory-copy.js";
import { HeldDirectories } from "../../../src/custody/node/held-directories.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";

describe("a custodian's copy of a key directory", () => {
  after(removeScratchFolders);

  it("is stored only by its own customer, and only if that customer has a key there", async () => {
    const folder = await scratchFolder();
    const [owner, neighbour, stranger] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2), Buffer.alloc(32, 3)];
    const held = new HeldDirectories(folder, () => new Set([owner.toString("hex"), neighbour.toString("hex")]));
    const store = (customer: Uint8Array, user: Uint8Array) =>
      codeOf(held.answer(encodeDirectoryCopy({ customer, entries: [] }), user));
    expect(await store(owner, neighbour)).to.equal("directory-customer");
    expect(await store(stranger, stranger)).to.equal("directory-customer");
    expect(await readdir(folder)).to.deep.equal([]);
    expect(await store(owner, owner)).to.equal("done");
  });
});
