/** The exports of the package are complete: a program can name each type that it gets from them or gives to them. */
import { readFileSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import * as contracts from "../src/api/contracts.js";
import * as device from "../src/api/device.js";
import * as keys from "../src/api/keys.js";
import * as registrar from "../src/api/registrar.js";
import * as sealing from "../src/api/sealing.js";
import * as shards from "../src/api/shards.js";
import * as verify from "../src/api/verify.js";
import { missingExports } from "./api-declarations.js";
import { scratchFolder } from "./base/runtime/scratch.js";
import { checklistNames } from "./releases/checklist.js";
import { codeOfCall } from "./errors.js";

const inProject = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url));

describe("the exports of the package", () => {
  it("are listed by name, so that a new helper does not become public by accident", () => {
    // A namespace may only be that of another list in this folder.
    const wholeModule = /^export (type )?\*|^import (type )?\* as \w+ from "(?!\.\/)/m;
    const files = readdirSync(inProject("src/api"), { recursive: true, encoding: "utf8" }).filter((name) =>
      name.endsWith(".ts"),
    );
    expect(files).to.include("verify.ts");
    expect(files.filter((name) => wholeModule.test(readFileSync(inProject(`src/api/${name}`), "utf8")))).to.deep.equal(
      [],
    );
  });

  it("still have the types of the last release; test/cli/surface.test.ts checks the values", () => {
    const released = readFileSync(inProject("test/released-types.txt"), "utf8").trim().split(/\r?\n/);
    const lost = released.filter((line) => {
      const [entry, name = ""] = line.split(" ");
      if (checklistNames([name])) return false;
      return !new RegExp(`^export [^;]*\\b${name}(,| })`, "m").test(
        readFileSync(inProject(`src/api/${entry}.ts`), "utf8"),
      );
    });
    expect(lost).to.deep.equal([]);
  });

  it("include each type that their declarations name", async () => {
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

  it("have declarations that do not need valibot, which an installation lacks", () => {
    const reached = new Set(
      readdirSync(inProject("src/api"))
        .filter((name) => name.endsWith(".ts"))
        .map((name) => inProject(`dist/src/api/${name.replace(/ts$/, "d.ts")}`)),
    );
    // The loop also visits the entries that it adds.
    for (const file of reached) {
      for (const [, path = ""] of readFileSync(file, "utf8").matchAll(/(?:from |import\()"(\.[^"]*|valibot)"/g)) {
        expect(path, `${file} exports a schema, or a type that is inferred from one`).not.to.match(
          /valibot|encoding\/schema/,
        );
        reached.add(join(dirname(file), path.replace(/js$/, "d.ts")));
      }
    }
    expect(reached.size).to.be.above(100);
  });

  it("have the base class of their errors, and the constants of their options, as values", () => {
    for (const { SwarmkeepError } of [contracts, device, keys, registrar, sealing, shards, verify]) {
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
