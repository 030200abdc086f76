/** Payloads of attestation records, each with its own nonce. */
import { type AttestationRecord, attestationPayload } from "../../../src/ca/core/attestation-record.js";
import { toBytes } from "../../../src/base/crypto/bytes.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";

let nonces = 0;

/** Creates a good record that is valid for 30 days; `rest` replaces parts of it. */
export function payloadAt(issued: number, rest: Partial<AttestationRecord> = {}): Uint8Array {
  return attestationPayload({
    generation: 1,
    index: 256,
    key: { type: KEY_TYPE.ed25519, bytes: new Uint8Array(32).fill(1) },
    kind: 1,
    policy: new Uint8Array(32).fill(2),
    nonce: toBytes(++nonces, 32),
    issued,
    expires: issued + 30 * 86_400,
    reason: 0,
    detail: "",
    measurements: new Uint8Array(32).fill(3),
    ...rest,
  });
}

/** Creates `each` records for `devices` devices from index `first` on. */
export function payloadsAt(issued: number, first: number, devices: number, each = 1): Uint8Array[] {
  return Array.from({ length: devices * each }, (_, i) => payloadAt(issued, { index: first + Math.floor(i / each) }));
}
