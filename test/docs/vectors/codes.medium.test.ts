/** The published vectors against the sources of the verifiers: no refusal is left without a case. */
import { readFileSync } from "node:fs";
import { posix } from "node:path";

import { expect } from "chai";

import {
  BUNDLES,
  CRLS,
  type Case,
  JOINS,
  MEMORIES,
  MESSAGES,
  PRESENTATIONS,
  PROOFS,
  RENEWALS,
  SIGNATURES,
  SPENT_SERIALS,
  TIMES,
  TOKENS,
  UPDATES,
  X509_DEVICES,
  X509_ENCODINGS,
} from "./file.js";

/** Returns the refusal codes in a top-level declaration, and in all declarations that it names, also in other files. */
function codesOf(path: string, name: string, seen = new Set<string>()): string[] {
  if (seen.has(`${path} ${name}`)) return [];
  seen.add(`${path} ${name}`);
  const source = readFileSync(path, "utf8").replaceAll(/\/\*\*[^]*?\*\/|\/\/ .*/g, "");
  const statements = source.split(/^(?=[a-z])/m);
  const declared = new RegExp(`^(export )?(async )?(function|const|class|interface) ${name}\\b`);
  const body = statements.find((text) => declared.test(text));
  if (body === undefined) {
    const imported = new RegExp(`^(?:import|export) [^"]*\\b${name}\\b[^"]* from "(\\.[^"]+)\\.js"`, "m");
    const target = imported.exec(source)?.[1];
    return target === undefined ? [] : codesOf(posix.join(posix.dirname(path), `${target}.ts`), name, seen);
  }
  const own = [...body.matchAll(/new Refusal\(\s*"([a-z-]+)"/g)].map(([, code]) => code as string);
  return [...own, ...[...new Set(body.match(/\w+/g))].flatMap((word) => codesOf(path, word, seen))];
}

const resultsOf = (cases: readonly Case[]): Set<string> => new Set(cases.map((one) => one.expect));
const STEPS = MEMORIES.flat();

describe("the vectors", () => {
  const verifiers = {
    nextBundle: [...BUNDLES, ...UPDATES.flat()],
    verifyPresentation: [...PRESENTATIONS, ...STEPS.filter((step) => "presentation" in step)],
    verifyMessage: [...MESSAGES, ...STEPS.filter((step) => "message" in step)],
    verifySignedTime: TIMES.flat(),
    verifyDeviceCertificate: X509_DEVICES,
    verifyCrl: CRLS,
  };
  for (const [name, cases] of Object.entries(verifiers)) {
    it(`have exactly the codes of ${name}`, () => {
      const path = name === "verifySignedTime" ? "src/ca/core/signed-time.ts" : "src/api/verify.ts";
      expect([...resultsOf(cases)]).to.have.members([...new Set(["accepted", ...codesOf(path, name)])]);
    });
  }

  it("have only codes that the pages of the protocol state", () => {
    const pages = ["verification", "certificates"]
      .map((page) => readFileSync(`docs/protocol/${page}.md`, "utf8"))
      .join();
    const codes = [...resultsOf(Object.values(verifiers).flat())].filter((code) => code !== "accepted");
    expect(codes.filter((code) => !pages.includes(`\`${code}\``))).to.deep.equal([]);
  });

  it("have unique names within each section", () => {
    for (const cases of [
      SIGNATURES,
      BUNDLES,
      UPDATES.flat(),
      PRESENTATIONS,
      MESSAGES,
      STEPS,
      TIMES.flat(),
      X509_DEVICES,
      X509_ENCODINGS,
      TOKENS,
      JOINS,
      RENEWALS,
      SPENT_SERIALS,
      PROOFS,
      CRLS,
    ]) {
      const names = cases.map(({ name }) => name);
      expect(names.filter((name, at) => names.indexOf(name) !== at)).to.deep.equal([]);
    }
  });
});
