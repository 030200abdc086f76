import { join } from "node:path";

import { expect } from "chai";

import { malformed } from "../../src/base/encoding/refusal.js";
import { NAMES_HEADER } from "../../src/ca/core/names/names-header.js";
import type { IssuanceOptions } from "../../src/device/certificates/issuance.js";
import { OfferedNames, obtainWithOwnNames } from "../../src/device/certificates/offered-names.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { codeOf } from "../errors.js";

const TERMS = { x509: { want: "wanted", names: [] } } as unknown as IssuanceOptions;

describe("the names that members offer an agent", () => {
  after(removeScratchFolders);

  /** Returns the names of each request of one issuance, and calls one with an IPv6 address malformed if the members pose as old. */
  async function requests(offered: OfferedNames, offer: string, posesAsOld = false): Promise<string[]> {
    const asked: string[] = [];
    await obtainWithOwnNames(
      offered,
      () => 1,
      TERMS,
      async ({ x509 }) => {
        const names = x509.want === "none" ? "" : x509.names.join(" ");
        asked.push(names);
        if (posesAsOld && names.includes(":")) throw malformed("request.x509Names", "is not a DNS name");
        for (const seat of [1, 2]) offered.hear(seat, { headers: { [NAMES_HEADER]: offer } });
        return new Uint8Array();
      },
    );
    return asked;
  }
  const open = async (): Promise<OfferedNames> => new OfferedNames(join(await scratchFolder(), "own-names.txt"));

  it("takes two DNS names and one address, but no second address", async () => {
    expect(await requests(await open(), "a.test b.test fd00::1")).to.deep.equal(["", "a.test b.test fd00::1"]);
    expect(await requests(await open(), "10.0.0.1 fd00::1")).to.deep.equal([""]);
  });

  it("keeps its names if members call a request with an address malformed", async () => {
    const offered = await open();
    await requests(offered, "a.test fd00::1");
    expect(await codeOf(requests(offered, "a.test", true))).to.equal("malformed");
    expect(await offered.stored()).to.deep.equal(["a.test", "fd00::1"]);
  });
});
