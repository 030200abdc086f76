/** Single steps of a root history. root-history.medium.test.ts follows whole histories through bundles. */
import { expect } from "chai";

import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { createRootCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { nativeSignatures, rememberingValid } from "../../../../src/base/runtime/device-signatures.js";
import { type RootHistoryFields, crossFor, expectReached, markOf } from "../../../../src/ca/core/roots/root-history.js";
import { isRenewal, lastOfEachKey, verifyRootStep } from "../../../../src/ca/core/roots/root-steps.js";
import { codeOfCall } from "../../../errors.js";
import { NOW, externalAad, seed } from "../fixtures.js";
import { YEAR, cross, group, step, testRoot } from "./root-world.js";

const decoded = ({ certificate }: { certificate: Uint8Array }) => decodeX509Certificate(certificate, "root");
const [first, renewed, second] = [
  await testRoot("first", 10),
  await testRoot("first", 20),
  await testRoot("second", 20),
];

describe("a step of the root history", () => {
  const verify =
    (certificate: Uint8Array, signature: Uint8Array | null = null) =>
    () =>
      verifyRootStep(
        { certificate, signature, isSpare: false },
        [decoded(first)],
        externalAad,
        rememberingValid(nativeSignatures),
      );

  it("counts as a renewal only if the root ends later", () => {
    expect(codeOfCall(verify(renewed.certificate))).to.equal("done");
    expect(codeOfCall(verify(first.certificate))).to.equal("root-replayed");
    expect(isRenewal(decoded(first), decoded(first))).to.equal(false);
  });

  it("refuses a renewal that changes the root's name", async () => {
    const fields = { notBefore: NOW, notAfter: NOW + 20 * YEAR, serial: seed("serial").slice(16) };
    const renamed = await createRootCertificate({ ...first, ...fields, commonName: "Another root" });
    expect(verify(renamed)).to.throw("changes the name or the limits");
  });

  it("refuses a root that signs its own key as a successor", () => {
    expect(codeOfCall(verify(renewed.certificate, step(first, renewed).signature))).to.equal("root-replayed");
  });

  it("needs the previous key's signature for another key", () => {
    expect(codeOfCall(verify(second.certificate, step(first, second).signature))).to.equal("done");
    for (const signature of [null, step(second, second).signature]) {
      expect(verify(second.certificate, signature)).to.throw("not signed by the previous key");
    }
  });

  it("supersedes earlier certificates of the same key", () => {
    expect(lastOfEachKey([first, renewed, second].map(decoded))).to.deep.equal([renewed, second].map(decoded));
  });

  it("may omit a known renewal only if that key has been replaced", () => {
    const mark = markOf({ certificates: [decoded(renewed)] });
    const verdicts = [[first], [second], [first, renewed], [first, second]].map((roots) =>
      codeOfCall(() => expectReached(roots.map(decoded), mark)),
    );
    expect(verdicts).to.deep.equal(["root-old", "root-old", "done", "done"]);
  });

  it("keeps the previous root's cross-certificate only for the same group key", async () => {
    const [newest, same, retired] = [
      await cross(second, group(2)),
      await cross(first, group(2)),
      await cross(first, group(1)),
    ];
    const chosen = (formerCross: Uint8Array | null) =>
      crossFor(first.certificate, newest, { formerCross, overlapUntil: NOW + 10 * YEAR } as RootHistoryFields);
    expect([same, retired, null].map(chosen)).to.deep.equal([same, newest, newest]);
    expect(crossFor(first.certificate, newest, undefined)).to.equal(newest);
  });
});
