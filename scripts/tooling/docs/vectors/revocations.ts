/** Vectors of what a device fetches about revocations: its own proof, and the complete list. */
import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { DER, der, derBitString, derInteger, derOid, derSequence, derTime } from "../../../../src/base/encoding/der.js";
import { signatureAlgorithm } from "../../../../src/base/encoding/public-key-info.js";
import { extension, keyIdentifier } from "../../../../src/base/encoding/x509/x509.js";
import { authorityKeyIdentifier, crlNumber, freshestCrl } from "../../../../src/base/encoding/x509/x509-extensions.js";
import { meshLabel } from "../../../../src/base/encoding/x509/x509-names.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { authorityName } from "../../../../src/ca/core/x509/x509-authority.js";
import { type CrlEntry, crlEntryPieces } from "../../../../src/ca/core/x509/x509-crl.js";
import { HEAD_LIFETIME, INDEX, ISSUED, type ProofChanges, proof, proofItems, serialOf } from "./device-objects.js";
import { type Fields, type Section, expecting, needing } from "./format.js";
import { DAY, FIRST, MESH, NOW, OTHER_CHAIN, SECOND, altered, keyOf, stranger, withByteAfter } from "./keys.js";
import { BUNDLE_1, BUNDLE_2, PINS, SINCE } from "./trust-objects.js";

const HEAD = { number: 7, issued: ISSUED, expires: ISSUED + HEAD_LIFETIME };
const DEFAULTS = { ...PINS, bundle: BUNDLE_1, now: NOW, ...HEAD };

/** Cases at the limits of the head's dates, which are the same for both forms. */
const dated = [
  expecting("accepted", "in its last second", { now: HEAD.expires - 1 }),
  expecting("head-stale", "at its end", { now: HEAD.expires }),
  expecting("accepted", "60 s ahead", { now: ISSUED - 60 }),
  expecting("head-future", "61 s ahead", { now: ISSUED - 61 }),
];

function proving({ revoked = [], signer = FIRST.ed25519, words = 3, domain, ...stated }: ProofChanges): Fields {
  return { proof: proof({ ...HEAD, ...stated, revoked, signer, words, ...(domain && { domain }) }), ...stated };
}

const ITEMS: CborValue[] = proofItems(HEAD);
const withItem = (at: number, value: CborValue): Fields => ({ proof: encodeCbor(ITEMS.with(at, value)) });
const withHead = (at: number, value: CborValue): Fields => withItem(0, (ITEMS[0] as CborValue[]).with(at, value));

export const proofs: Section = {
  defaults: { ...DEFAULTS, index: INDEX, isListed: false, proof: proof(HEAD) },
  cases: [
    expecting("accepted", "a device that is not listed"),
    expecting("accepted", "a listed device", { ...proving({ revoked: [INDEX] }), isListed: true }),
    expecting("accepted", "between listed devices", proving({ revoked: [INDEX - 1, INDEX + 1, INDEX + 8] })),
    ...[0, 255, 767].map((index) =>
      expecting("accepted", `the listed device ${index}`, { ...proving({ index, revoked: [index] }), isListed: true }),
    ),
    expecting("accepted", "a list of one word", proving({ index: 4, words: 1 })),
    expecting("accepted", "a number above 32 bits", proving({ number: 2 ** 53 - 1 })),
    ...dated,
    expecting("not-listed", "the word of other devices", { ...proving({ revoked: [INDEX] }), index: 4 }),
    expecting("not-listed", "a device beyond the list", { index: 768 }),
    expecting("not-listed", "a position that is right only in its lower 32 bits", { index: 2 ** 40 + INDEX }),
    expecting("not-listed", "a changed word", withItem(3, new Uint8Array(32).fill(1))),
    expecting("bad-signature", "a stranger's signature", proving({ signer: stranger(1).ed25519 })),
    expecting("bad-signature", "the signature for another chain", proving({ domain: OTHER_CHAIN })),
    expecting("bad-signature", "a changed number", withHead(0, HEAD.number + 1)),
    expecting("malformed", "an end at its time of issue", withHead(4, ISSUED)),
    expecting("malformed", "no words", withHead(2, 0)),
    expecting("malformed", "a short path", withItem(4, new Uint8Array(32))),
    expecting("malformed", "a short word", withItem(3, new Uint8Array(31))),
    expecting("malformed", "the algorithm ES256", withItem(1, -7)),
    expecting("malformed", "a byte after it", { proof: withByteAfter(proof(HEAD)) }),
    expecting("malformed", "no bytes", { proof: new Uint8Array() }),
    ...needing(
      "bls",
      [
        expecting("accepted", "the newest keys after a re-key", proving({ signer: SECOND.ed25519 })),
        expecting("accepted", "the previous keys, at the re-key", proving({ issued: SINCE })),
        expecting("bad-signature", "the previous keys, after the re-key", proving({ issued: SINCE + 1 })),
        expecting("accepted", "the previous keys, in the handover period's last second", {
          ...proving({ expires: NOW + 2 * DAY }),
          now: SINCE + DAY - 1,
        }),
        expecting("bad-signature", "the previous keys, after the handover period", {
          ...proving({ expires: NOW + 2 * DAY }),
          now: SINCE + DAY,
        }),
      ].map((one) => ({ ...one, bundle: BUNDLE_2 })),
    ),
  ],
};

const KEY_ID = authorityKeyIdentifier(keyIdentifier(keyOf(FIRST.ed25519)));
const NUMBER = crlNumber(HEAD.number);
const extensions = (...list: Uint8Array[]): Uint8Array => der(DER.context(0), derSequence(...list));
const NOTHING: Uint8Array = new Uint8Array();

/** The fields of a list in their order, and the algorithm that follows them. */
const LIST = {
  version: derInteger(Uint8Array.of(1)),
  algorithm: signatureAlgorithm(KEY_TYPE.ed25519),
  issuer: authorityName(meshLabel(MESH.meshId)),
  thisUpdate: derTime(ISSUED - 60),
  nextUpdate: derTime(HEAD.expires),
  entries: NOTHING,
  extensions: extensions(KEY_ID, NUMBER),
  outerAlgorithm: signatureAlgorithm(KEY_TYPE.ed25519),
};

function listWith(changes: Partial<typeof LIST> = {}, signer = FIRST.ed25519): { crl: Uint8Array } {
  const { outerAlgorithm, ...fields } = { ...LIST, ...changes };
  const tbs = derSequence(...Object.values(fields));
  return { crl: derSequence(tbs, outerAlgorithm, derBitString(signer.sign(tbs))) };
}

const ENTRIES: CrlEntry[] = [
  { serial: serialOf(INDEX), revoked: NOW - DAY, reason: undefined },
  { serial: serialOf(INDEX + 1), revoked: NOW - 200, reason: "certificateHold" },
];
const ECDSA = signatureAlgorithm(KEY_TYPE.p256);
const YEAR_2050 = Date.UTC(2050, 0) / 1000;
const empty = (oid: string): Uint8Array => extension(derOid(oid), false, derSequence());
const UNKNOWN = extension(derOid("1.2.3.4"), true, derSequence());

export const crls: Section = {
  defaults: { ...DEFAULTS, ...listWith() },
  cases: [
    expecting("accepted", "no entries"),
    expecting("accepted", "a revocation and a hold", listWith({ entries: derSequence(...crlEntryPieces(ENTRIES)) })),
    expecting(
      "accepted",
      "the address of its delta list",
      listWith({ extensions: extensions(KEY_ID, NUMBER, freshestCrl("http://pki.example/mesh-delta.crl")) }),
    ),
    expecting("accepted", "a number above 32 bits", {
      ...listWith({ extensions: extensions(KEY_ID, crlNumber(2 ** 53 - 1)) }),
      number: 2 ** 53 - 1,
    }),
    expecting("accepted", "an end in 2050", { ...listWith({ nextUpdate: derTime(YEAR_2050) }), expires: YEAR_2050 }),
    ...dated,
    expecting("wrong-mesh", "another mesh's name", listWith({ issuer: authorityName("00000000") })),
    expecting("bad-signature", "a stranger's signature", listWith({}, stranger(1).ed25519)),
    ...needing("bls", [expecting("bad-signature", "the previous keys, in a handover period", { bundle: BUNDLE_2 })]),
    expecting("wrong-kind", "ECDSA in the signed part", listWith({ algorithm: ECDSA })),
    expecting("wrong-kind", "ECDSA after the signed part", listWith({ outerAlgorithm: ECDSA })),
    expecting("malformed", "version 1", listWith({ version: NOTHING })),
    expecting("malformed", "an issuer that is not a mesh", listWith({ issuer: derSequence() })),
    expecting("malformed", "no end", listWith({ nextUpdate: NOTHING })),
    expecting("malformed", "an end at its start", listWith({ nextUpdate: LIST.thisUpdate })),
    expecting("malformed", "no extensions", listWith({ extensions: NOTHING })),
    expecting("malformed", "no number", listWith({ extensions: extensions(KEY_ID) })),
    expecting("malformed", "extensions in another order", listWith({ extensions: extensions(NUMBER, KEY_ID) })),
    expecting(
      "malformed",
      "a further critical extension",
      listWith({ extensions: extensions(KEY_ID, NUMBER, UNKNOWN) }),
    ),
    expecting("malformed", "an empty key identifier", listWith({ extensions: extensions(empty("2.5.29.35"), NUMBER) })),
    expecting(
      "malformed",
      "no address of its delta list",
      listWith({ extensions: extensions(KEY_ID, NUMBER, empty("2.5.29.46")) }),
    ),
    expecting("malformed", "a signature of 65 bytes", listWith({}, altered(FIRST.ed25519, withByteAfter))),
    expecting("malformed", "a byte after it", { crl: withByteAfter(listWith().crl) }),
    expecting("malformed", "no bytes", { crl: NOTHING }),
  ],
};
