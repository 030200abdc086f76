/**
 * CSR attributes (RFC 7030, section 4.5.2, amended by RFC 8951 and RFC 9908): a server's requirements for certificate
 * requests, as a list of object identifiers with or without values.
 */
import { DER, der, derOid, derSequence, readSequence } from "../../../base/encoding/der.js";
import { malformed } from "../../../base/encoding/refusal.js";

export interface CsrAttribute {
  /** DER, including tag and length. */
  readonly oid: Uint8Array;
  /** DER of each value; undefined if there are none. */
  readonly values: readonly Uint8Array[] | undefined;
}

const MAXIMUM_LENGTH = 4_096;

/**
 * Encodes an EST CSR attributes response as DER.
 * @example
 * ```ts
 * decodeCsrAttributes(encodeCsrAttributes([])); // => []
 * ```
 */
export function encodeCsrAttributes(attributes: readonly CsrAttribute[]): Uint8Array {
  return derSequence(
    ...attributes.map(({ oid, values }) => (values === undefined ? oid : derSequence(oid, der(DER.set, ...values)))),
  );
}

/**
 * Decodes an EST CSR attributes response.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeCsrAttributes(Uint8Array.of(0x30, 0x00)); // => []
 * ```
 */
export function decodeCsrAttributes(encoded: Uint8Array): CsrAttribute[] {
  if (encoded.length > MAXIMUM_LENGTH) {
    throw malformed("csrAttributes", `has ${encoded.length} bytes, above the limit of ${MAXIMUM_LENGTH}`);
  }
  const list = readSequence(encoded, "csrAttributes", "list");
  const attributes: CsrAttribute[] = [];
  while (!list.done) {
    if (list.has(DER.oid)) {
      attributes.push({ oid: list.whole(DER.oid), values: undefined });
      continue;
    }
    const attribute = list.enter(DER.sequence, `[${attributes.length}]`);
    const oid = attribute.whole(DER.oid);
    const set = attribute.enter(DER.set, "values");
    attribute.end();
    const values: Uint8Array[] = [];
    while (!set.done) values.push(set.any());
    attributes.push({ oid, values });
  }
  return attributes;
}

const OID = {
  ecPublicKey: derOid("1.2.840.10045.2.1"),
  p256: derOid("1.2.840.10045.3.1.7"),
  ecdsaWithSha256: derOid("1.2.840.10045.4.3.2"),
};

/**
 * Requirements of this CA in the form of RFC 9908, section 3.2: a P-256 key, and a signature with SHA-256. Other keys
 * are accepted too, but cannot be listed, since a client has to meet all of the list. Extensions are not listed,
 * because the committee sets all of them.
 */
export const WANTED_ATTRIBUTES: readonly CsrAttribute[] = [
  { oid: OID.ecPublicKey, values: [OID.p256] },
  { oid: OID.ecdsaWithSha256, values: undefined },
];
