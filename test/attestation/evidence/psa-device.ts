/** A microcontroller with Trusted Firmware-M that exists only here. */
import { generateKeyPairSync, sign } from "node:crypto";

import type { PsaEvidence } from "../../../src/attestation/evidence/kinds/psa.js";
import { type CborValue, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { sigStructure } from "../../../src/base/encoding/cose.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";

/** A software component with its measurement and signer. */
export const component = (byte: number): CborValue =>
  new Map([2, 5].map((key) => [key, new Uint8Array(32).fill(byte)]));

/** @param changes claims by key that replace the usual ones, or remove them */
export function psaToken(
  nonce: Uint8Array,
  changes: Readonly<Record<number, CborValue | undefined>> = {},
  namedCurve = "P-256",
): PsaEvidence {
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve });
  const claims: Record<number, CborValue | undefined> = {
    10: nonce,
    256: new Uint8Array(33).fill(1),
    265: "tag:psacertified.org,2023:psa#tfm",
    2394: -1,
    2395: 0x3000,
    2396: new Uint8Array(32).fill(2),
    2399: [component(3), component(4)],
    ...changes,
  };
  const payload = encodeCbor(
    new Map(
      Object.entries(claims).flatMap(([key, value]) => (value === undefined ? [] : [[Number(key), value] as const])),
    ),
  );
  const header = new Map([[1, -7]]);
  const signed = sigStructure(header, new Uint8Array(), payload);
  const signature = sign("sha256", signed, { key: privateKey, dsaEncoding: "ieee-p1363" });
  const token = concatBytes(Uint8Array.of(0xd2), encodeCbor([encodeCbor(header), new Map(), payload, signature]));
  return { token, key: publicKey.export({ format: "der", type: "spki" }) };
}
