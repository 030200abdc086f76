/** The exports of the package are complete: a program can name each type that it gets from them or gives to them. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import * as contracts from "../src/api/contracts.js";
import * as device from "../src/api/device.js";
import * as keys from "../src/api/keys.js";
import * as sealing from "../src/api/sealing.js";
import * as shards from "../src/api/shards.js";
import * as verify from "../src/api/verify.js";
import { missingExports } from "./api-declarations.js";
import { scratchFolder } from "./base/runtime/scratch.js";
import { codeOfCall } from "./errors.js";

const inProject = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url));

describe("the exports of the package", () => {
  it("include each type that their declarations name; src/api/named is the place for others", async () => {
    const { exports } = JSON.parse(readFileSync(inProject("package.json"), "utf8")) as {
      exports: Record<string, { types?: string }>;
    };
    const files = Object.values(exports).flatMap(({ types }) => (types === undefined ? [] : [types]));
    // A module that was not written as an export shows that the search finds something.
    const all = ["dist/src/ca/core/head-memory.d.ts", "dist/src/base/encoding/refusal.d.ts", ...files];
    const [complete, incomplete, ...missing] = missingExports(all.map(inProject), await scratchFolder());
    expect(complete).to.deep.equal([]);
    expect(incomplete).to.include.members(
      ["SwarmkeepError", "ErrorKind"].map((name) => `src/base/statements/errors.d.ts: ${name}`),
    );
    expect(files).to.have.length.of.at.least(6);
    expect(files.flatMap((file, i) => missing[i]!.map((type) => `${file} lacks ${type}`))).to.deep.equal([]);
  });

  it("have the base class of their errors, and the constants of their options, as values", () => {
    for (const { SwarmkeepError } of [contracts, device, keys, sealing, shards, verify]) {
      expect(verify.malformed("field", "is wrong")).to.be.instanceOf(SwarmkeepError);
    }
    for (const { COSE_ALG, KEY_TYPE, REVOCATION_REASON } of [device, verify]) {
      expect([COSE_ALG.eddsa, KEY_TYPE.p256, REVOCATION_REASON.superseded]).to.deep.equal([-8, 2, 4]);
    }
  });

  it("take a reason of a revocation by its name in any usual spelling, or by its number", () => {
    for (const given of ["keyCompromise", "keycompromise", "key-compromise", "KEY_COMPROMISE", "1", 1]) {
      expect(verify.revocationReason(given), String(given)).to.equal(1);
    }
    expect(verify.revocationReason("unspecified")).to.equal(0);
    for (const given of ["certificateHold", 6, 2, -1, "-1", "1_0", 1.5, "", "stolen", "constructor"]) {
      expect(
        codeOfCall(() => verify.revocationReason(given)),
        String(given),
      ).to.equal("bad-reason");
    }
  });
});
