import { expect } from "chai";

import { COMMON_NAMES } from "../../src/ca/core/names/device-page.js";
import type { RightsBesideHosts } from "../../src/ca/core/names/name-grants.js";
import { commonNamesOf } from "../../src/fleet/common-names.js";
import { storeSerials } from "../../src/fleet/serial-file.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { errorOf } from "../errors.js";
import { makeRegistrar } from "./answers/registrar.js";

const RIGHTS: RightsBesideHosts = {
  registrar: "own",
  permitted: ["CN=*"],
  hosts: [],
  grants: [{ grantId: 1, registrar: "own", space: "CN=*", expiry: 2 ** 31 }],
};

describe("the common name of a revoked device", () => {
  let path: string;
  before(async () => {
    path = await makeRegistrar();
    await storeSerials(path, 1, { issued: 1, serials: new Map([[1, "Twin"]]) }, COMMON_NAMES);
  });
  after(removeScratchFolders);

  const namesOf = async (batch: string, revoked: readonly number[]) => [
    ...(await commonNamesOf(path, { batch }, "{name}", RIGHTS, (index) => revoked.includes(index))).names,
  ];

  it("is free for a later batch", async () => {
    expect((await errorOf(namesOf("draft", []))).message).to.contain("devices 1 and 256 would both be twin");
    // The batch is not registered, so the revoked device 256 is another one.
    expect(await namesOf("draft", [1, 256])).to.deep.equal([[256, "twin"]]);
  });

  it("is not derived from its row any more", async () => {
    expect(await namesOf("lamps", [0, 1, 3, 4, 5])).to.deep.equal([[2, "twin"]]);
    expect(await namesOf("lamps", [0, 1, 2, 3, 4, 5])).to.deep.equal([]);
  });
});
