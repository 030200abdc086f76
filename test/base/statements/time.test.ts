import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { when } from "../../../src/base/statements/time.js";

describe("times in messages", () => {
  it("formats a valid timestamp in UTC, and leaves an invalid one as a number", () => {
    expect(when(1_900_000_000)).to.equal("2030-03-17T17:46:40Z");
    expect(when(2 ** 64)).to.equal("18446744073709552000");
    expect(when(Number.NaN)).to.equal("NaN");
  });

  it("finds no message in the source that prints a raw Unix timestamp", () => {
    const source = fileURLToPath(new URL("../../../src", import.meta.url));
    const bare = /\$\{(?:[\w.]+\.)?(?:expir(?:y|es)|issued|notBefore|notAfter|validFrom|validUntil)(?: \+ [\w.]+)?\}/g;
    const found = readdirSync(source, { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".ts"))
      .flatMap((name) => [...readFileSync(join(source, name), "utf8").matchAll(bare)].map(([at]) => `${name}: ${at}`));
    expect(found).to.deep.equal([]);
  });
});
