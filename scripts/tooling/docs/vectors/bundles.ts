/** Vectors of one trust bundle under a device's pins: certificates, committee list, successions and root history. */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { numberToBytesBE } from "@noble/curves/utils.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";

import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { DER, der, derOid, derSequence } from "../../../../src/base/encoding/der.js";
import { extension } from "../../../../src/base/encoding/x509/x509.js";
import { EXTENDED_KEY_USAGE, nameConstraints } from "../../../../src/base/encoding/x509/x509-extensions.js";
import { EXTENSION } from "../../../../src/base/encoding/x509/x509-frame.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { COMPRESSED_KEY, LONGEST_ROOT, authorities } from "./authorities.js";
import { type Fields, type Section, expecting, filler, needing, part } from "./format.js";
import {
  DAY,
  DOMAIN,
  FIRST,
  NOW,
  OTHER_CHAIN,
  SECOND,
  THIRD,
  altered,
  ed25519Signer,
  mapOf,
  p256Signer,
  seed,
  sign1,
  stranger,
  withByteAfter,
  withEachKeyChanged,
} from "./keys.js";
import { withHighS } from "./signatures.js";
import {
  BUNDLE_1,
  BUNDLE_2,
  BUNDLE_3,
  type BundleParts,
  CROSS_1,
  CROSS_2,
  CROSS_ENDS,
  FOUNDED,
  LIST_2,
  LIST_3,
  PINS,
  RECOVERED,
  ROOT,
  ROOT_ENDS,
  type Root,
  SINCE,
  TO_SECOND,
  TO_THIRD,
  YEAR,
  bundle,
  committee,
  cross,
  history,
  member,
  namedRoot,
  renewal,
  replacement,
  root,
  succession,
} from "./trust-objects.js";
import { type Edits, edited, elementsOf, setting } from "./x509-objects.js";

const of = (parts: BundleParts): Fields => ({ bundle: bundle(parts) });
const pinning = ({ certificate }: Root): Fields => ({ rootFingerprint: sha256(certificate) });
const underRoot = (first: Root): Fields => ({ ...of({ root: first }), ...pinning(first) });
const withCross = (changes: Parameters<typeof cross>[2]): Fields => of({ crosses: [cross(ROOT, FIRST, changes)] });
const unknownExtension = (isCritical: boolean) => [extension(derOid("2.999.1"), isCritical, derSequence())];

const STRANGER = p256Signer("stranger");
const SHORT_ROOT = namedRoot("short-root", ROOT.key, { notAfter: NOW - 1 });

const certificates = [
  expecting("accepted", "the first generation", { bundle: BUNDLE_1, generation: 1 }),
  expecting("accepted", "no committee list yet", { ...of({ list: null }), generation: 1 }),
  expecting("accepted", "a second generation that only the root has certified", { bundle: RECOVERED, generation: 2 }),
  expecting("malformed", "a byte after the bundle", { bundle: Uint8Array.of(...BUNDLE_1, 0) }),
  expecting("malformed", "an unknown key", {
    bundle: encodeCbor(mapOf([1, ROOT.certificate], [2, [CROSS_1]], [23, 0])),
  }),
  expecting("malformed", "no cross-certificate", of({ crosses: [] })),
  expecting("malformed", "an empty list of successions", of({ successions: [] })),
  expecting("wrong-mesh", "another pinned root", { bundle: BUNDLE_1, rootFingerprint: seed("other root") }),
  expecting("wrong-mesh", "another pinned mesh", { bundle: BUNDLE_1, meshId: seed("other mesh") }),

  expecting("malformed", "a root that is not DER", underRoot({ ...ROOT, certificate: seed("not DER") })),
  expecting("wrong-kind", "a root with an Ed25519 key", underRoot(root(ed25519Signer("root")))),
  expecting("wrong-kind", "a root with path length 0", underRoot(root(ROOT.key, { pathLength: 0 }))),
  expecting(
    "wrong-kind",
    "a root with an unknown critical extension",
    underRoot(root(ROOT.key, { extensions: unknownExtension(true) })),
  ),
  expecting("accepted", "a root with an unknown extension that is not critical, and path length 2", {
    ...underRoot(root(ROOT.key, { extensions: unknownExtension(false), pathLength: 2 })),
    generation: 1,
  }),
  expecting("bad-signature", "a root that another key has signed", underRoot(root(ROOT.key, { signer: STRANGER }))),

  expecting("accepted", "a cross-certificate whose signature has a high s", {
    ...of({ crosses: [edited(CROSS_1, altered(ROOT.key, withHighS), {})] }),
    generation: 1,
  }),
  expecting("wrong-kind", "a cross-certificate with path length 1", withCross({ pathLength: 1 })),
  expecting("malformed", "a cross-certificate without the mesh's extension", withCross({ extensions: [] })),
  expecting("malformed", "a cross-certificate with another subject", withCross({ name: "Swarmkeep mesh 00000000" })),
  expecting("bad-signature", "a cross-certificate that another key has signed", withCross({ signer: STRANGER })),
  expecting(
    "bad-signature",
    "a cross-certificate with another issuer's name",
    of({ crosses: [cross({ ...ROOT, name: "Other" }, FIRST)] }),
  ),
  expecting("malformed", "generations in descending order", of({ crosses: [CROSS_2, CROSS_1] })),
  expecting("malformed", "a generation twice", of({ crosses: [CROSS_1, CROSS_1] })),
  expecting(
    "wrong-mesh",
    "an older cross-certificate of another mesh",
    of({ crosses: [cross(ROOT, FIRST, { meshId: seed("other mesh") }), CROSS_2], list: LIST_2 }),
  ),

  expecting("accepted", "60 s before the cross-certificate begins", {
    bundle: BUNDLE_1,
    now: FOUNDED + DAY - 60,
    generation: 1,
  }),
  expecting("not-yet-valid", "61 s before the cross-certificate begins", { bundle: BUNDLE_1, now: FOUNDED + DAY - 61 }),
  expecting("accepted", "the cross-certificate's notAfter", { bundle: BUNDLE_1, now: CROSS_ENDS, generation: 1 }),
  expecting("expired", "1 s after the cross-certificate's notAfter", { bundle: BUNDLE_1, now: CROSS_ENDS + 1 }),
  expecting("accepted", "the root's notAfter", { ...underRoot(SHORT_ROOT), now: NOW - 1, generation: 1 }),
  expecting("expired", "1 s after the root's notAfter", underRoot(SHORT_ROOT)),
  expecting("accepted", "an expired root, without a clock", { ...underRoot(SHORT_ROOT), now: null, generation: 1 }),
  expecting("accepted", "an expired cross-certificate that is not the newest", {
    ...of({ crosses: [cross(ROOT, FIRST, { notAfter: NOW - 1 }), CROSS_2], list: LIST_2 }),
    generation: 2,
  }),
  expecting("not-yet-valid", "61 s before the root begins", underRoot(root(ROOT.key, { notBefore: NOW + 61 }))),
];

const lists = [
  expecting("malformed", "a byte after the list's payload", of({ list: committee(FIRST, { rewrite: withByteAfter }) })),
  expecting("malformed", "seat 33", of({ list: committee(FIRST, { members: [member(1).with(0, 33)] }) })),
  expecting("malformed", "a seat twice", of({ list: committee(FIRST, { members: [1, 1].map(member) }) })),
  expecting(
    "malformed",
    "a member with an invalid scope",
    of({ list: committee(FIRST, { members: [member(1).with(4, "geo:a")] }) }),
  ),
  expecting("wrong-kind", "a committee list under the Ed25519 key", {
    ...of({ list: committee(FIRST, { signer: FIRST.ed25519 }) }),
  }),
  expecting("wrong-kind", "another type in place of the list", of({ list: sign1(65_000, seed("list"), FIRST.bls) })),
  expecting("malformed", "a committee without members", of({ list: committee(FIRST, { members: [] }) })),
  expecting("malformed", "seats out of order", of({ list: committee(FIRST, { members: [2, 1, 3, 4].map(member) }) })),
  expecting(
    "malformed",
    "an endpoint without a port",
    of({ list: committee(FIRST, { members: [member(1).with(2, "validator.example")] }) }),
  ),
  expecting("generation-old", "the committee list of the previous generation", of({ crosses: [CROSS_1, CROSS_2] })),
  expecting("generation-unknown", "a committee list of a later generation", of({ list: LIST_2 })),
  ...needing("bls", [
    expecting(
      "bad-signature",
      "a committee list that other keys have signed",
      of({ list: committee(FIRST, { signer: stranger(1).bls }) }),
    ),
  ]),
];

const rekeyed = (...successions: CborValue[]): Fields => of({ list: LIST_2, successions });

const { Fp } = bls12_381.fields;

/**
 * A signed succession to the point (x, y), or to infinity for (0, 0). It has no committee list, whose signature would
 * fail under such a key and hide the result of the succession.
 */
function toPoint(x: bigint, y: bigint): Fields {
  const flags = y === 0n ? 0b110n : 2n * y > Fp.ORDER ? 0b101n : 0b100n;
  const blsKeyHash = keccak_256(numberToBytesBE((x << 512n) | y, 128));
  const values = { generation: 2, ceremony: 2, blsKeyHash, edKey: SECOND.ed25519.publicKey, since: SINCE };
  const signature = FIRST.bls.sign(statementDigest(DOMAIN, "KeySuccession", values));
  return of({
    list: null,
    successions: [TO_SECOND.with(2, numberToBytesBE((flags << 381n) | x, 48)).with(5, signature)],
  });
}

const successions = needing("bls", [
  expecting("accepted", "a succession", { bundle: BUNDLE_2, generation: 2 }),
  expecting("accepted", "two successions", { bundle: BUNDLE_3, generation: 3 }),
  expecting("accepted", "a succession whose keys the root has certified too", {
    ...of({ crosses: [CROSS_1, CROSS_2], list: LIST_2, successions: [TO_SECOND] }),
    generation: 2,
  }),
  expecting("malformed", "a succession without a committee list", of({ list: null, successions: [TO_SECOND] })),
  expecting("generation-old", "a succession with the previous committee list", of({ successions: [TO_SECOND] })),
  expecting("malformed", "a gap in the successions", of({ list: LIST_3, successions: [TO_THIRD] })),
  expecting("malformed", "a succession twice", rekeyed(TO_SECOND, TO_SECOND)),
  expecting("bad-signature", "a succession that the new keys have signed", rekeyed(succession(SECOND, SECOND))),
  expecting("bad-signature", "a succession for another chain", rekeyed(succession(FIRST, SECOND, SINCE, OTHER_CHAIN))),
  expecting("bad-signature", "a succession with a changed time", rekeyed(TO_SECOND.with(4, SINCE + 1))),
  expecting(
    "bad-signature",
    "a succession to a key that is not a point",
    rekeyed(TO_SECOND.with(2, new Uint8Array(48))),
  ),
  expecting(
    "bad-signature",
    "a succession that the generation before the previous one has signed",
    of({ list: LIST_3, successions: [TO_SECOND, succession(FIRST, THIRD)] }),
  ),
  expecting(
    "wrong-mesh",
    "a succession to other keys than the root has certified",
    of({ crosses: [CROSS_1, CROSS_2], list: LIST_2, successions: [succession(FIRST, stranger(2))] }),
  ),
  ...withEachKeyChanged(SECOND, (keys, which) =>
    expecting(
      "wrong-mesh",
      `a succession to a generation that is certified with ${which}`,
      of({ crosses: [CROSS_1, cross(ROOT, keys)], list: LIST_2, successions: [TO_SECOND] }),
    ),
  ),
  expecting("bad-signature", "a succession to a key outside the subgroup", toPoint(4n, Fp.sqrt(4n ** 3n + 4n))),
  expecting("malformed", "a succession to the point at infinity, without a committee list", toPoint(0n, 0n)),
  expecting("malformed", "a succession without its signature", rekeyed(TO_SECOND.slice(0, -1))),
  expecting("accepted", "a succession, and then keys that only the root has certified", {
    ...of({ crosses: [CROSS_1, cross(ROOT, THIRD)], list: LIST_3, successions: [TO_SECOND] }),
    generation: 3,
  }),
]);

export const RENEWED_ROOT = namedRoot("renewed-root", ROOT.key, { notAfter: ROOT_ENDS + YEAR });
export const NEW_ROOT = namedRoot("new-root", p256Signer("new root"), { name: "New root" });
export const THIRD_ROOT = namedRoot("third-root", p256Signer("third root"), { name: "Third root" });
export const NEW_CROSS_1 = part("new-root-cross-1", cross(NEW_ROOT, FIRST));
export const NEW_CROSS_2 = part("new-root-cross-2", cross(NEW_ROOT, SECOND));
export const THIRD_CROSS_1 = part("third-root-cross-1", cross(THIRD_ROOT, FIRST));
export const TO_NEW_ROOT = replacement(1, ROOT, NEW_ROOT);
part("to-new-root", encodeCbor(TO_NEW_ROOT));

const changed = (crossCertificate: Uint8Array, ...steps: CborValue[]): Uint8Array =>
  bundle({ crosses: [crossCertificate], history: history(FIRST, steps) });
export const RENEWED = part("bundle-renewed", changed(CROSS_1, renewal(RENEWED_ROOT)));
export const REPLACED = part("bundle-replaced", changed(NEW_CROSS_1, TO_NEW_ROOT));
const renewedAs = (next: Root): Fields => ({ bundle: changed(cross(next, FIRST), renewal(next)) });
const replacedBy = (step: CborValue): Fields => ({ bundle: changed(NEW_CROSS_1, step) });
const later = { notAfter: ROOT_ENDS + YEAR };

const histories = needing("root-history", [
  expecting("accepted", "a renewed root", { bundle: RENEWED, generation: 1 }),
  expecting("accepted", "a renewed root whose first certificate has expired", {
    ...of({ root: SHORT_ROOT, history: history(FIRST, [renewal(RENEWED_ROOT)], { first: SHORT_ROOT }) }),
    ...pinning(SHORT_ROOT),
    generation: 1,
  }),
  expecting("accepted", "a replaced root", { bundle: REPLACED, generation: 1 }),
  expecting("accepted", "a replaced root, with the new one pinned", {
    bundle: REPLACED,
    ...pinning(NEW_ROOT),
    generation: 1,
  }),
  expecting("accepted", "a root that its spare key has replaced", {
    ...replacedBy(replacement(1, ROOT, NEW_ROOT, { isSpare: true })),
    generation: 1,
  }),
  expecting("accepted", "a renewal and two replacements, whose numbers count keys", {
    bundle: changed(THIRD_CROSS_1, renewal(RENEWED_ROOT), TO_NEW_ROOT, replacement(2, NEW_ROOT, THIRD_ROOT)),
    generation: 1,
  }),
  expecting("malformed", "a history without steps", { bundle: changed(CROSS_1) }),
  expecting("wrong-mesh", "a history without the pinned root", { bundle: REPLACED, ...pinning(THIRD_ROOT) }),
  expecting("bad-signature", "a cross-certificate of the replaced root", { bundle: changed(CROSS_1, TO_NEW_ROOT) }),
  expecting("bad-signature", "a renewal that is not signed by its own key", {
    bundle: changed(CROSS_1, renewal(root(ROOT.key, { ...later, signer: STRANGER }))),
  }),
  expecting("root-forged", "a renewal with another name", renewedAs(root(ROOT.key, { ...later, name: "Other" }))),
  expecting("root-forged", "a renewal with another path length", {
    bundle: changed(CROSS_1, renewal(root(ROOT.key, { ...later, pathLength: 2 }))),
  }),
  expecting("root-replayed", "a renewal that does not end later", { bundle: changed(CROSS_1, renewal(ROOT)) }),
  expecting("root-replayed", "a replacement by the same key", {
    bundle: changed(CROSS_1, replacement(1, ROOT, RENEWED_ROOT)),
  }),
  expecting("root-replayed", "a return to a replaced key", {
    bundle: changed(CROSS_1, TO_NEW_ROOT, replacement(2, NEW_ROOT, RENEWED_ROOT)),
  }),
  expecting("root-forged", "a new key without a signature", replacedBy(renewal(NEW_ROOT))),
  expecting("root-forged", "a new key that has signed its own step", replacedBy(replacement(1, NEW_ROOT, NEW_ROOT))),
  expecting("root-forged", "a step with another number", replacedBy(replacement(2, ROOT, NEW_ROOT))),
  expecting("root-forged", "a step with a changed flag for the spare key", replacedBy(TO_NEW_ROOT.with(1, true))),
  expecting(
    "root-forged",
    "a step for another chain",
    replacedBy(replacement(1, ROOT, NEW_ROOT, { domain: OTHER_CHAIN })),
  ),
  expecting(
    "root-forged",
    "a history that other group keys have signed",
    of({ crosses: [NEW_CROSS_1], history: history(stranger(1), [TO_NEW_ROOT]) }),
  ),
  expecting(
    "root-forged",
    "a history that was signed for another first root",
    of({ crosses: [NEW_CROSS_1], history: history(FIRST, [TO_NEW_ROOT], { first: SHORT_ROOT }) }),
  ),
  expecting("expired", "a new root that has expired", {
    ...replacedBy(replacement(1, ROOT, root(NEW_ROOT.key, { name: NEW_ROOT.name, notAfter: NOW - 1 }))),
  }),
  ...needing("bls", [
    expecting("accepted", "a succession from keys that only the replaced root has certified", {
      ...of({
        crosses: [NEW_CROSS_2],
        list: LIST_2,
        successions: [TO_SECOND],
        history: history(SECOND, [TO_NEW_ROOT], { earlier: [FIRST] }),
      }),
      generation: 2,
    }),
    expecting(
      "root-forged",
      "a history signed by keys that the root in force has not certified",
      of({ crosses: [NEW_CROSS_1], list: LIST_2, successions: [TO_SECOND], history: history(SECOND, [TO_NEW_ROOT]) }),
    ),
  ]),
]);

const renewing = (edits: Edits, key = ROOT.key): CborValue[] =>
  renewal({ ...ROOT, certificate: edited(RENEWED_ROOT.certificate, key, edits) });
const renewedWith = (edits: Edits): Fields => ({ bundle: changed(CROSS_1, renewing(edits)) });
const permitting = (domains: readonly [string, string], isCritical = true): Edits =>
  setting(EXTENSION.nameConstraints, nameConstraints(domains, [], []), isCritical);
const DOMAINS = ["a.example", "b.example"] as const;
const CONSTRAINED = {
  ...ROOT,
  certificate: part("constrained-root", edited(ROOT.certificate, ROOT.key, permitting(DOMAINS))),
};
const fromConstrained = (edits: Edits): Fields => ({
  ...of({ root: CONSTRAINED, history: history(FIRST, [renewing(edits)], { first: CONSTRAINED }) }),
  ...pinning(CONSTRAINED),
});

const renewals = needing("root-history", [
  expecting("root-forged", "a renewal that differs only in its key", {
    bundle: changed(
      cross({ ...ROOT, key: NEW_ROOT.key }, FIRST),
      renewing({ key: elementsOf(NEW_ROOT.certificate).key }, NEW_ROOT.key),
    ),
  }),
  expecting("accepted", "a renewal that compresses the key", { ...renewedWith(COMPRESSED_KEY), generation: 1 }),
  expecting(
    "root-forged",
    "a renewal with another key identifier",
    renewedWith(setting(EXTENSION.subjectKeyIdentifier, der(DER.octetString, seed("id")))),
  ),
  expecting(
    "root-forged",
    "a renewal that adds an extKeyUsage",
    renewedWith(setting(EXTENDED_KEY_USAGE, derSequence(derOid("2.999.1")))),
  ),
  expecting(
    "root-forged",
    "a renewal that adds an empty extKeyUsage",
    renewedWith(setting(EXTENDED_KEY_USAGE, new Uint8Array())),
  ),
  expecting("root-forged", "a renewal that drops the name constraints", fromConstrained({})),
  expecting(
    "root-forged",
    "a renewal that reorders the name constraints",
    fromConstrained(permitting([DOMAINS[1], DOMAINS[0]])),
  ),
  expecting("accepted", "a renewal whose name constraints are no longer critical", {
    ...fromConstrained(permitting(DOMAINS, false)),
    generation: 1,
  }),
  expecting("accepted", "a renewal with the flag for the spare key", {
    bundle: changed(CROSS_1, renewal(RENEWED_ROOT).with(1, true)),
    generation: 1,
  }),
]);

type HistoryChanges = Parameters<typeof history>[2];
const RENEWAL = renewal(RENEWED_ROOT);
const withHistory = (changes: HistoryChanges, parts: BundleParts = {}): Fields =>
  of({ history: history(FIRST, [RENEWAL], changes), ...parts });

const bodies = needing("root-history", [
  expecting("malformed", "a byte after the history", of({ history: withByteAfter(history(FIRST, [RENEWAL])) })),
  expecting("malformed", "a byte after the history's body", withHistory({ rewrite: withByteAfter })),
  expecting("accepted", "a step whose signature has a high s", {
    ...replacedBy(replacement(1, { ...ROOT, key: altered(ROOT.key, withHighS) }, NEW_ROOT)),
    generation: 1,
  }),
  expecting("malformed", "a step that is not DER, and another pinned root", {
    ...replacedBy(TO_NEW_ROOT.with(0, filler(32))),
    ...pinning(THIRD_ROOT),
  }),
  expecting("malformed", "0 as the flag for the spare key", replacedBy((TO_NEW_ROOT as CborValue[]).with(1, 0))),
  expecting("accepted", "a previous cross-certificate that is not DER", {
    ...withHistory({ formerCross: filler(32) }),
    generation: 1,
  }),
  ...needing("bls", [
    expecting(
      "bad-signature",
      "a succession from earlier keys of the first certified generation",
      withHistory({ earlier: [stranger(1)] }, { list: LIST_2, successions: [succession(stranger(1), SECOND)] }),
    ),
    expecting(
      "malformed",
      "a succession from earlier keys above the first certified generation",
      withHistory({ earlier: [SECOND] }, { list: LIST_3, successions: [TO_THIRD] }),
    ),
    expecting("accepted", "earlier generations out of order, one of them twice", {
      ...of({
        crosses: [CROSS_2],
        list: LIST_2,
        successions: [TO_SECOND],
        history: history(SECOND, [RENEWAL], { earlier: [stranger(1), stranger(0), FIRST] }),
      }),
      generation: 2,
    }),
  ]),
]);

/**
 * Cases at and above a limit of check 1. Valid content of this size would be large and slow to verify, so both have
 * another pinned root, which check 2 reports.
 */
function atLimit(limit: number, what: string, make: (size: number) => Fields): Fields[] {
  return (["wrong-mesh", "malformed"] as const).map((code, above) => {
    const name = `${(limit + above).toLocaleString("en")} ${what}, and another pinned root`;
    return expecting(code, name, { ...make(limit + above), ...pinning(THIRD_ROOT) });
  });
}
const repeated = <T>(item: T, length: number): T[] => Array.from({ length }, () => item);
/** Fills an object to a length, with 256 to 65,535 bytes so that the header of its padding keeps its size. */
const filledTo = (length: number, make: (padding: Uint8Array) => Uint8Array): Uint8Array =>
  make(filler(length + 256 - make(filler(256)).length));

const limits = [
  ...atLimit(100_000, "bytes", (length) => ({
    bundle: filledTo(length, (list) => bundle({ crosses: [...repeated(LONGEST_ROOT, 20), CROSS_1], list })),
  })),
  ...atLimit(24_576, "bytes of committee list", (length) => of({ list: filler(length) })),
  ...atLimit(64, "cross-certificates", (count) => of({ crosses: repeated(CROSS_1, count) })),
  ...needing(
    "bls",
    atLimit(64, "successions", (count) => rekeyed(...repeated(TO_SECOND, count))),
  ),
  ...needing("root-history", [
    ...atLimit(40, "steps", (count) => of({ history: history(FIRST, repeated(RENEWAL, count)) })),
    ...atLimit(64, "earlier generations", (count) => withHistory({ earlier: repeated(FIRST, count) })),
    ...atLimit(65_536, "bytes of history", (length) =>
      of({
        history: filledTo(length, (formerCross) =>
          history(FIRST, repeated(RENEWAL.with(0, LONGEST_ROOT), 15), { formerCross }),
        ),
      }),
    ),
  ]),
];

export const bundles: Section = {
  defaults: { ...PINS, now: NOW },
  cases: [certificates, authorities, lists, successions, histories, renewals, bodies, limits].flat(),
};
