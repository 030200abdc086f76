import { expect } from "chai";

import { appraise } from "../../../src/attestation/evidence/appraisal.js";
import { PSA, encodePsa } from "../../../src/attestation/evidence/kinds/psa.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { evidenceFromFiles } from "../../../src/attestation/evidence/vendor-files.js";
import { ATTESTATION_REASON } from "../../../src/ca/core/attestation-record.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { codeOfCall } from "../../errors.js";
import { NONCE } from "./made-evidence.js";
import { component, psaToken } from "./psa-device.js";

const verify = (changes: Parameters<typeof psaToken>[1]) => PSA.verify(encodePsa(psaToken(NONCE, changes)), 0);

describe("a token of PSA", () => {
  it("refuses a PSA token with a P-521 key", () => {
    expect(codeOfCall(() => PSA.verify(encodePsa(psaToken(NONCE, {}, "P-521")), 0))).to.equal("evidence-unsupported");
  });

  it("generates a policy from a PSA token that accepts only that device", () => {
    const { token, key } = psaToken(NONCE);
    const { kind, evidence } = evidenceFromFiles([token, Buffer.from(pem("PUBLIC KEY", key))]);
    expect(kind).to.equal(PSA.number);
    const file = formatPolicyFile(policyFor(PSA, PSA.verify(evidence, 0), 3_600));
    const options = {
      policy: parsePolicyFile(Buffer.from(file), "policy.json"),
      nonce: NONCE,
      time: 0,
      attester: {} as never,
    };
    expect(appraise(PSA, evidence, options).reason).to.equal(ATTESTATION_REASON.accepted);
    expect(appraise(PSA, encodePsa(psaToken(NONCE)), options).detail).to.equal("attestationKey");
  });

  it("reads the software components and the debug state of a PSA token", () => {
    const { measurements } = verify({ 2399: [component(3), component(4), component(5)] });
    expect([measurements.get("components")?.[0], measurements.get("component2")?.[0]]).to.deep.equal([3, 5]);
    const lifecycles = [0x2000, 0x3000, 0x30ff, 0x4000, 0x5000, 0x6000];
    expect(lifecycles.filter((lifecycle) => !verify({ 2395: lifecycle }).isDebug)).to.deep.equal([0x3000, 0x30ff]);
  });

  it("reads PSA tokens in the two earlier profiles of Trusted Firmware-M", () => {
    const { measurements } = verify({});
    const removed = Object.fromEntries([10, 256, 265, 2394, 2395, 2396, 2399].map((key) => [key, undefined]));
    const unmeasured = { ...removed, [-75_008]: NONCE, [-75_002]: 0x3000, [-75_003]: new Uint8Array(32).fill(2) };
    const first = { ...unmeasured, [-75_006]: [component(3), component(4)] };
    for (const changes of [{ 265: "http://arm.com/psa/2.0.0" }, first, { ...first, [-75_000]: "PSA_IOT_PROFILE_1" }]) {
      const claims = verify(changes);
      expect(claims).to.deep.include({ nonce: NONCE, isDebug: false });
      expect([...claims.measurements].slice(1)).to.deep.equal([...measurements].slice(1));
    }
    expect(verify({ ...unmeasured, [-75_007]: 1 }).measurements.get("components")).to.deep.equal(Uint8Array.of(0));
    for (const changes of [unmeasured, { ...first, [-75_000]: "OTHER" }, { 265: undefined }]) {
      expect(codeOfCall(() => verify(changes))).to.equal("malformed");
    }
  });

  it("refuses a PSA token with the wrong key, an unknown profile or malformed claims", () => {
    const mixed = encodePsa({ ...psaToken(NONCE), key: psaToken(NONCE).key });
    expect(codeOfCall(() => PSA.verify(mixed, 0))).to.equal("evidence-forged");
    for (const changes of [
      { 265: "tag:example.org,2023:psa" },
      { 2399: [] },
      { 2399: [new Map()] },
      { 10: new Uint8Array(33) },
    ]) {
      expect(codeOfCall(() => verify(changes))).to.equal("malformed");
    }
  });
});
