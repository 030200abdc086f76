/** The switches of swarmkeep.h, which leave parts of the C library out. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { expect } from "chai";

import { DAY, FIRST, SECOND, seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import { bundle, committeeAt, succession } from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { output } from "../../scripts/tooling/packages/files.js";
import { decodeCertificate } from "../../src/ca/core/certificate.js";
import { IS_LONG_RUN } from "../long-run.js";
import { withTool } from "../tools.js";
import { withDriver } from "./driver.js";
import { SimulatedMesh } from "./simulated-mesh.js";

/** Functions that a program has only with each switch. */
const PARTS: Record<string, readonly string[]> = {
  CODES: ["derive"],
  X509: ["sk_leaf_verify", "sk_authority_verify", "sk_link_verify"],
  COMPANY: ["sk_company_verify", "sk_company_extend"],
  LISTS: ["sk_crl_verify"],
  NEIGHBOURS: ["sk_take_proof"],
};
const SWITCHES = Object.keys(PARTS);
const ALL = SWITCHES.reduce<string[][]>((sets, one) => sets.flatMap((set) => [set, [...set, one]]), [[]]);
const COMBINATIONS = IS_LONG_RUN
  ? ALL
  : [
      ["CODES", "X509"],
      ["COMPANY", "LISTS", "NEIGHBOURS"],
    ];

/** Links the library for a program with the usual loop, and returns the names of all that remains. */
function symbolsWithout(off: readonly string[]): string[] {
  const folder = mkdtempSync(join(tmpdir(), "swarmkeep-switches-"));
  const flags = "-std=c99 -Wall -Wextra -Wpedantic -Werror -ffunction-sections -fdata-sections -Iembedded/include";
  const roots = ["sk_open", "sk_join", "sk_next", "sk_answer", "sk_get_identity"].map((name) => `-u ${name}`);
  const words = [flags, ...off.map((one) => `-DSK_WITH_${one}=0`), "-r -Wl,--gc-sections", ...roots];
  try {
    return output("sh", [
      "-c",
      `cc ${words.join(" ")} embedded/src/*.c -o "$0" && nm "$0"`,
      join(folder, "all.o"),
    ]).split(/\s/);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

describe("the C library's switches", () => {
  withTool("cmake", "the C library", () => {
    for (const off of COMBINATIONS) {
      it(`compiles without ${off.join(" and ") || "nothing"}, and keeps exactly the other parts`, () => {
        const symbols = symbolsWithout(off);
        for (const [name, functions] of Object.entries(PARTS)) {
          const isOff = off.includes(name) || (name === "COMPANY" && off.includes("X509"));
          expect(functions.filter((one) => symbols.includes(one))).to.deep.equal(isOff ? [] : functions);
        }
      });
    }
  });

  withDriver((call) => {
    it("joins by a listed key, renews and follows a re-key without X.509, and refuses a code and lists if they are switched off", async () => {
      const mesh = new SimulatedMesh(call);
      await call("forget");
      await call("key", 65, seed("listed device"));
      expect((await call("open", true, 6_144)).code).to.equal("bad-call");
      await call("open", false, 6_144);
      expect((await call("join", tokenWith())).code).to.equal("bad-call");
      await call("join", tokenWith(listing(LISTED.p256)));
      expect(await mesh.run(DAY)).to.equal("ok");
      expect(mesh.issued.size).to.equal(2);

      mesh.keys = SECOND;
      mesh.bundle = bundle({ list: committeeAt(SECOND, mesh.now), successions: [succession(FIRST, SECOND, mesh.now)] });
      expect(await mesh.run(DAY / 4)).to.equal("ok");
      const [, , compact, chainCount] = (await call("identity")).values;
      expect(decodeCertificate(Uint8Array.from(compact ?? [])).generation).to.equal(2);
      expect(chainCount?.readBigUInt64BE()).to.equal(0n);
      expect(mesh.requests.filter(({ path }) => !path.startsWith("/v1/"))).to.deep.equal([]);
    });
  }, "swarmkeep-smallest-driver");
});
