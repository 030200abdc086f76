/** Comments and prefixes in the transit API's token file. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { Grant, grantOf } from "../../../src/custody/vault/tokens.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

const TOKEN = "t".repeat(24);

describe("the token file", () => {
  after(removeScratchFolders);

  it("gives a token no key and no operation because of a trailing comment", async () => {
    const path = join(await scratchFolder(), "tokens");
    const rightsOf = async (line: string): Promise<string[]> => {
      await writeFile(path, `${TOKEN} ${line}\n`, { mode: 0o600 });
      const grant = (await grantOf(path, TOKEN)) ?? expect.fail("unknown token");
      return ["billing", "payroll"].flatMap((key) =>
        (["encrypt", "decrypt", "rotate"] as const)
          .filter((one) => grant.permits(one, key))
          .map((one) => `${one} ${key}`),
      );
    };
    const expected = {
      "billing allow=encrypt # was allow=decrypt": ["encrypt billing"],
      "billing allow=rotate # nightly": ["rotate billing"],
      "billing # not for payroll": ["encrypt billing", "decrypt billing"],
      "billing #not for *": ["encrypt billing", "decrypt billing"],
      "billing # allow=encrypt": ["encrypt billing"],
      "billing # allow=rotate": [],
      "billing# not for payroll": [],
      "# payroll": [],
      "allow=encrypt # payroll": [],
    };
    const found: Record<string, string[]> = {};
    for (const line of Object.keys(expected)) found[line] = await rightsOf(line);
    expect(found).to.deep.equal(expected);
    expect(await rightsOf("")).to.have.length(6);
  });

  it("applies a prefix of key names to no mount whose path begins with it", () => {
    const keys = ["app", "apple", "apps/db", "app/db", "team/app", "team/apps/db"];
    const keysOf = (pattern: string): string[] =>
      keys.filter((key) => new Grant([pattern], undefined, 0).permits("decrypt", key));
    expect(["app*", "team/app*", "team/*", "*"].map(keysOf)).to.deep.equal([
      ["app", "apple"],
      ["team/app"],
      ["team/app", "team/apps/db"],
      keys,
    ]);
  });
});
