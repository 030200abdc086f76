/** Vectors of the X.509 certificates in a bundle: each changes one element of the root or of the cross-certificate. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { DER, der, derBitString, derInteger, derOid, derSequence, derTime } from "../../../../src/base/encoding/der.js";
import { nameConstraints } from "../../../../src/base/encoding/x509/x509-extensions.js";
import { EXTENSION } from "../../../../src/base/encoding/x509/x509-frame.js";
import { GROUP_KEYS } from "../../../../src/base/encoding/x509/x509-root.js";
import { type Fields, expecting, filler, part } from "./format.js";
import { FIRST, replaced, seed, withByteAfter } from "./keys.js";
import { CROSS_1, CROSS_2, FOUNDED, LIST_2, ROOT, bundle, factsOf } from "./trust-objects.js";
import { type Edits, ecdsaBits, edited, elementsOf, setting } from "./x509-objects.js";

const [USUAL, CROSS] = [elementsOf(ROOT.certificate), elementsOf(CROSS_1)];
part("root-key", USUAL.key);
part("root-names-and-dates", concatBytes(USUAL.algorithm, USUAL.issuer, USUAL.validity, USUAL.subject));
part("root-extensions", concatBytes(...USUAL.extensions));
part("cross-1-subject-and-key", concatBytes(CROSS.subject, CROSS.key));
part("cross-1-extensions", concatBytes(...CROSS.extensions.slice(0, -1)));

const asRoot = (certificate: Uint8Array): Fields => ({
  bundle: bundle({ root: { ...ROOT, certificate } }),
  rootFingerprint: sha256(certificate),
});
const inRoot = (edits: Edits): Fields => asRoot(edited(ROOT.certificate, ROOT.key, edits));
const inCross = (edits: Edits): Fields => ({ bundle: bundle({ crosses: [edited(CROSS_1, ROOT.key, edits)] }) });
const valid = (name: string, fields: Fields): Fields => expecting("accepted", name, { ...fields, generation: 1 });

const NULL = hexToBytes("0500");
const UNKNOWN = derOid("2.999.1");
const ED25519 = derSequence(derOid("1.3.101.112"));
const WITH_SHA384 = derSequence(derOid("1.2.840.10045.4.3.3"));
const [EC, P256] = [derOid("1.2.840.10045.2.1"), derOid("1.2.840.10045.3.1.7")];
const POINT = USUAL.key.subarray(-65);
const keyInfo = (point: Uint8Array, curve = P256, ...more: Uint8Array[]): Edits => ({
  key: derSequence(derSequence(EC, curve), derBitString(point), ...more),
});
export const COMPRESSED_KEY = keyInfo(ROOT.key.publicKey);
const ending = (tag: number, text: string, ...more: Uint8Array[]): Fields =>
  inRoot({ validity: derSequence(derTime(FOUNDED), der(tag, utf8ToBytes(text)), ...more) });
/** Adds an unknown extension with these elements after its identifier. */
const adding = (digits: string): Fields =>
  inRoot({ extensions: (usual) => [...usual, derSequence(UNKNOWN, hexToBytes(digits))] });
const constraints = (digits: string): Edits =>
  setting(EXTENSION.basicConstraints, derSequence(hexToBytes(digits)), true);
const usage = (digits: string): Edits => setting(EXTENSION.keyUsage, der(DER.bitString, hexToBytes(digits)), true);
const keyId = (value: Uint8Array, isCritical = false): Edits =>
  setting(EXTENSION.subjectKeyIdentifier, value, isCritical);

/** Pads the root. The length of an ECDSA signature varies, so this tries serials until the total fits. */
function rootOfLength(length: number): Uint8Array {
  const padded = (bytes: number, serial: number): Uint8Array =>
    edited(ROOT.certificate, ROOT.key, {
      ...setting(UNKNOWN, filler(bytes)),
      serial: derInteger(Uint8Array.of(serial)),
    });
  const padding = length - (padded(1_000, 1).length - 1_000);
  for (let serial = 1; serial < 128; serial++) {
    const certificate = padded(padding, serial);
    if (certificate.length === length) return certificate;
  }
  throw new Error(`no serial gives a root of ${length} bytes`);
}
export const LONGEST_ROOT = part("longest-root", rootOfLength(4_096));

const encodings = [
  valid("a root of 4,096 bytes", asRoot(LONGEST_ROOT)),
  expecting("malformed", "a root of 4,097 bytes", asRoot(rootOfLength(4_097))),
  expecting("malformed", "a byte after the root", asRoot(withByteAfter(ROOT.certificate))),
  expecting(
    "malformed",
    "an element after the root's signature",
    inRoot({ signature: (signature) => concatBytes(ecdsaBits(signature), NULL) }),
  ),
  expecting("malformed", "an element after the root's key", inRoot(keyInfo(POINT, P256, NULL))),
  expecting("malformed", "an element after notAfter", ending(DER.utcTime, "400101000000Z", NULL)),
  expecting("malformed", "an element after an extension's value", adding("04000500")),
  expecting("malformed", "a short DER length in two bytes", inRoot({ serial: hexToBytes("02810101") })),
  expecting("malformed", "a short DER length in three bytes", inRoot({ serial: hexToBytes("0282000101") })),
  expecting("malformed", "X.509 version 2", inRoot({ version: hexToBytes("a003020101") })),
  expecting("malformed", "two different signature algorithms", inRoot({ outerAlgorithm: WITH_SHA384 })),
  expecting("malformed", "an extension twice", inRoot({ extensions: (usual) => [...usual, ...usual.slice(-1)] })),
  valid("a BOOLEAN FALSE that is written out", adding("0101000400")),
  expecting("malformed", "a BOOLEAN of 0x01", inRoot(constraints("010101020101"))),

  valid("the serial 2^160 - 1", inRoot({ serial: derInteger(new Uint8Array(20).fill(0xff)) })),
  expecting("malformed", "the serial 2^160", inRoot({ serial: derInteger(new Uint8Array(21).with(0, 1)) })),
  expecting("malformed", "a negative serial", inRoot({ serial: hexToBytes("0201ff") })),
  expecting("malformed", "a serial with a needless zero", inRoot({ serial: hexToBytes("02020001") })),
  expecting("malformed", "path length 256", inRoot(constraints("0101ff02020100"))),
  expecting("malformed", "a subjectUniqueID", inRoot({ key: concatBytes(USUAL.key, hexToBytes("82020001")) })),
  valid("a GeneralizedTime in 2050", ending(DER.generalizedTime, "20500101000000Z")),
  expecting("malformed", "a GeneralizedTime in 2049", ending(DER.generalizedTime, "20491231235959Z")),
  expecting("malformed", "a time without seconds", ending(DER.utcTime, "4001010000Z")),
  expecting("malformed", "30 February", ending(DER.utcTime, "400230000000Z")),
  expecting("malformed", "a key identifier that is not an OCTET STRING", inRoot(keyId(NULL))),
  valid("an element after the key identifier", inRoot(keyId(concatBytes(der(DER.octetString, seed("id")), NULL)))),
];

const algorithms = [
  valid("a compressed root key", inRoot(COMPRESSED_KEY)),
  expecting("malformed", "a root key that is not on the curve", inRoot(keyInfo(POINT.slice().fill(1, 33)))),
  expecting(
    "malformed",
    "an Ed25519 key of 31 bytes",
    inCross({ key: derSequence(ED25519, derBitString(filler(31))) }),
  ),
  expecting("malformed", "an ECDSA signature that is not DER", inRoot({ signature: derBitString })),
  expecting(
    "malformed",
    "an Ed25519 signature of 63 bytes",
    inRoot({ algorithm: ED25519, signature: () => derBitString(filler(63)) }),
  ),
  expecting("wrong-kind", "a root that names ECDSA with SHA-384", inRoot({ algorithm: WITH_SHA384 })),
  expecting("wrong-kind", "a root key that names secp256k1", inRoot(keyInfo(POINT, derOid("1.3.132.0.10")))),
  expecting("wrong-kind", "a root key with curve parameters", inRoot(keyInfo(POINT, derSequence()))),
  expecting("malformed", "a curve's identifier that is cut off", inRoot(keyInfo(POINT, P256.subarray(0, -1)))),
  expecting(
    "malformed",
    "a key's algorithm without an identifier",
    inRoot({ key: replaced(USUAL.key, "0607", "0407") }),
  ),
  expecting("wrong-kind", "a cross-certificate with a P-256 key", inCross({ key: USUAL.key })),
  expecting("wrong-kind", "order: the algorithm before the dates", inRoot({ algorithm: WITH_SHA384, validity: NULL })),
  expecting(
    "malformed",
    "order: the signature's form before an unknown critical extension",
    inRoot({ ...setting(UNKNOWN, NULL, true), signature: derBitString }),
  ),
];

const purposes = [
  expecting("wrong-kind", "a root without CA:TRUE", inRoot(constraints(""))),
  expecting("wrong-kind", "a root without keyCertSign", inRoot(usage("0102"))),
  expecting("wrong-kind", "a cross-certificate without CA:TRUE", inCross(constraints("020100"))),
  expecting("wrong-kind", "a cross-certificate without keyCertSign", inCross(usage("0102"))),
  expecting("wrong-kind", "a cross-certificate without a path length", inCross(constraints("0101ff"))),
  expecting("wrong-kind", "a critical extKeyUsage", inRoot(setting(derOid("2.5.29.37"), derSequence(UNKNOWN), true))),
  valid("a root without a path length", inRoot(constraints("0101ff"))),
  valid("a root without cRLSign", inRoot(usage("0204"))),
  valid(
    "a critical key identifier that the cross-certificate does not name",
    inRoot(keyId(der(DER.octetString, seed("id")), true)),
  ),
  valid(
    "a root whose name constraints omit the mesh",
    inRoot(setting(EXTENSION.nameConstraints, nameConstraints(["other.example"], [], []), true)),
  ),
];

const withFacts = (facts: Uint8Array, ...more: Uint8Array[]): Fields =>
  inCross(setting(GROUP_KEYS, concatBytes(der(DER.octetString, facts), ...more)));
const withAddress = (address: string): Fields => withFacts(encodeCbor(factsOf(FIRST).set(8, address)));

function withOlderFact(key: number, value: CborValue): Fields {
  const facts = der(DER.octetString, encodeCbor(factsOf(FIRST).set(key, value)));
  return {
    bundle: bundle({ crosses: [edited(CROSS_1, ROOT.key, setting(GROUP_KEYS, facts)), CROSS_2], list: LIST_2 }),
    generation: 2,
  };
}

const names = [
  expecting("accepted", "an older cross-certificate whose BLS key is not a point", withOlderFact(1, filler(48))),
  expecting("accepted", "an older cross-certificate of the chain 2^64 - 1", withOlderFact(3, 2n ** 64n - 1n)),
  expecting(
    "malformed",
    "a subject as a PrintableString",
    inCross({ subject: replaced(CROSS.subject, "030c", "0313") }),
  ),
  expecting(
    "bad-signature",
    "an issuer as a PrintableString",
    inCross({ issuer: replaced(CROSS.issuer, "030c", "0313") }),
  ),
  expecting(
    "malformed",
    "a byte after the map of the mesh's extension",
    withFacts(withByteAfter(encodeCbor(factsOf(FIRST)))),
  ),
  expecting("malformed", "an element after the mesh's OCTET STRING", withFacts(encodeCbor(factsOf(FIRST)), NULL)),
  valid("a CRL address with 240 characters after its scheme", withAddress(`https://${"Z".repeat(240)}`)),
  expecting(
    "malformed",
    "a CRL address with 241 characters after its scheme",
    withAddress(`http://${"Z".repeat(241)}`),
  ),
  expecting("malformed", "a CRL address with another scheme", withAddress("ldap://pki.example")),
  expecting("malformed", "a CRL address with a space", withAddress("http://pki.example/a b")),
];

export const authorities = [encodings, algorithms, purposes, names].flat();
