/** The device and policy that a verifier of an attestation names, and their comparison with what the committee signed. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { SwarmkeepError, refused } from "../../base/statements/errors.js";

/** Records are public, and a machine can attest under a policy of its own, so a verifier names both. */
export interface ExpectedAttestation {
  /** The machine's index in the mesh. */
  readonly device: number;
  /** SHA-256 of the appraisal policy, as `swarmkeep attest policy check` prints it. */
  readonly policy: Uint8Array;
  /** The key with which the machine has authenticated itself. Refuses a record about another key of that device. */
  readonly key?: DeviceKey | undefined;
}

interface Attested {
  readonly index: number;
  readonly policy: Uint8Array;
  readonly key: DeviceKey;
}

/** @throws SwarmkeepError `expectation-missing` */
export function checkExpectation(expected: Partial<ExpectedAttestation> | undefined): void {
  const { device, policy } = expected ?? {};
  if (Number.isSafeInteger(device) && policy instanceof Uint8Array && policy.length === 32) return;
  throw new SwarmkeepError("an attestation cannot be verified without the expected device and policy", {
    kind: "usage",
    code: "expectation-missing",
    advice:
      "Give `{ device, policy }` as the second argument: the device's index, and the 32 bytes of the policy's digest.",
  });
}

/** @throws SwarmkeepError `other-device`, `other-policy` */
export function expectAttested({ index, policy, key }: Attested, expected: ExpectedAttestation): void {
  if (index !== expected.device || (expected.key !== undefined && !isSameKey(key, expected.key))) {
    const subject = index === expected.device ? "another key" : `device ${index}`;
    throw refused(
      "other-device",
      `the attestation is about ${subject}, not about the expected machine`,
      "Ask the machine for a new record of its own.",
      { expected: expected.device, found: index },
    );
  }
  if (!equalBytes(policy, expected.policy)) {
    throw refused(
      "other-policy",
      `device ${index} was appraised under another policy than the expected one`,
      "Have the machine attest with this policy.",
      { expected: bytesToHex(expected.policy), found: bytesToHex(policy) },
    );
  }
}
