/** Vectors of presentations, each for a verifier that has seen no head yet. */
import { concatBytes } from "@noble/hashes/utils.js";

import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { COSE_ALG, COSE_TYP } from "../../../../src/base/statements/cose.js";
import {
  AUDIENCE,
  type AnswerChanges,
  BLS_CERTIFICATE,
  BLS_PROOF,
  CERTIFICATE,
  CHALLENGE,
  type CertificateChanges,
  DEVICE,
  HEAD_LIFETIME,
  INDEX,
  ISSUED,
  P256_CERTIFICATE,
  P256_DEVICE,
  PRESENTATION,
  PROOF,
  type ProofChanges,
  type Shown,
  answer,
  certificate,
  presentation,
  proof,
  proofItems,
} from "./device-objects.js";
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
  headerOf,
  mapOf,
  p256Signer,
  replaced,
  seed,
  stranger,
  withByteAfter,
} from "./keys.js";
import { IDENTITY_SIGNER, SMALL_KEY_SIGNER, withHighS } from "./signatures.js";
import {
  BUNDLE_1,
  BUNDLE_2,
  BUNDLE_3,
  PINS,
  RECOVERED,
  SINCE,
  TO_SECOND,
  bundle,
  committeeAt,
} from "./trust-objects.js";

export const showing = (shown: Shown): Fields => ({ presentation: presentation(shown) });
const certified = (changes: CertificateChanges): Fields => showing({ certificate: certificate(changes) });
export const proving = (changes: ProofChanges): Fields => showing({ proof: proof(changes) });
const answering = (changes: AnswerChanges): Fields => showing({ answer: changes });
const withItem = (position: number, value: CborValue, changes: ProofChanges = {}): Fields =>
  showing({ proof: encodeCbor((proofItems(changes) as CborValue[]).with(position, value)) });
const rewritten = (from: string, to: string): Fields => certified({ rewrite: (claims) => replaced(claims, from, to) });
const device = (index: number, changes: ProofChanges): Fields =>
  showing({ certificate: certificate({ index }), proof: proof({ index, ...changes }) });

const [USUAL_HEAD, , HEAD_SIGNATURE, , PATH] = proofItems();
const HEADER = headerOf(COSE_ALG.eddsa, COSE_TYP.certificate);
const HEAD_ENDS = ISSUED + HEAD_LIFETIME;
const STRANGER = stranger(1);
const THIEF = ed25519Signer("thief");
const FORGED = part("forged-certificate", certificate({ signer: STRANGER.ed25519 }));
const REVOKING = part("revoking-proof", proof({ revoked: [INDEX] }));
const ENDING = part("ending-certificate", certificate({ expires: NOW }));
part("ending-answer", answer(ENDING));

const OTHER_Y = ["a", "b", "c", "d"]
  .map(p256Signer)
  .find(({ publicKey }) => publicKey[0] !== P256_DEVICE.publicKey[0]) as typeof DEVICE;

const algorithms = [
  expecting("accepted", "Ed25519 throughout"),
  expecting(
    "accepted",
    "a P-256 key with the other sign of y",
    showing({ certificate: certificate({ device: OTHER_Y }), answer: { device: OTHER_Y } }),
  ),
  expecting(
    "accepted",
    "a device with a P-256 key",
    showing({ certificate: P256_CERTIFICATE, answer: { device: P256_DEVICE } }),
  ),
  expecting(
    "accepted",
    "an answer in ES256 with a high s",
    showing({ certificate: P256_CERTIFICATE, answer: { device: altered(P256_DEVICE, withHighS) } }),
  ),
  ...needing("bls", [
    expecting("accepted", "BLS throughout", showing({ certificate: BLS_CERTIFICATE, proof: BLS_PROOF })),
    expecting("accepted", "a BLS certificate with an Ed25519 head", showing({ certificate: BLS_CERTIFICATE })),
    expecting("accepted", "an Ed25519 certificate with a BLS head", showing({ proof: BLS_PROOF })),
  ]),
];

const encodings = [
  expecting("malformed", "no bytes", { presentation: new Uint8Array() }),
  expecting("malformed", "a byte after the presentation", { presentation: Uint8Array.of(...PRESENTATION, 0) }),
  expecting("malformed", "two parts", { presentation: encodeCbor([CERTIFICATE, PROOF]) }),
  expecting("malformed", "an array of indefinite length", {
    presentation: Uint8Array.of(0x9f, ...PRESENTATION.subarray(1), 0xff),
  }),
  expecting("malformed", "a length that is not in its shortest form", {
    presentation: replaced(PRESENTATION, "83", "9803"),
  }),
  expecting("malformed", "a certificate without tag 18", showing({ certificate: CERTIFICATE.subarray(1) })),
  expecting("malformed", "an unprotected header", certified({ unprotected: mapOf([4, seed("kid")]) })),
  expecting("malformed", "an empty protected header", certified({ header: new Uint8Array() })),
  expecting(
    "malformed",
    "a third protected parameter",
    certified({ header: replaced(HEADER, "a20127", "a301270300") }),
  ),
  expecting("malformed", "true in place of the key 1", certified({ header: encodedHeader("a21019fde8f527") })),
  expecting("malformed", "keys out of order", certified({ header: encodedHeader("a21019fde80127") })),
  expecting("malformed", "a key twice", certified({ header: replaced(HEADER, "a20127", "a301270127") })),
  expecting("malformed", "a certificate of a negative type", certified({ header: headerOf(COSE_ALG.eddsa, -1) })),
  expecting("wrong-kind", "a certificate of another type", certified({ header: headerOf(COSE_ALG.eddsa, 65_001) })),
  expecting("wrong-kind", "a certificate with an unknown algorithm", certified({ header: headerOf(-35, 65_000) })),
  expecting("wrong-kind", "a certificate in ES256", certified({ signer: P256_DEVICE })),
  expecting("malformed", "an unknown claim", certified({ claim: [1, "issuer"] })),
  expecting("malformed", "a serial of 15 bytes", certified({ claim: [7, new Uint8Array(15)] })),
  expecting("malformed", "a floating-point class", rewritten("830119010400", "8301190104f90000")),
  expecting("malformed", "a tagged time", rewritten("a6041a", "a604c11a")),
  expecting("accepted", "exp = 2^53 - 1", certified({ expires: Number.MAX_SAFE_INTEGER })),
  expecting("malformed", "exp = 2^53", certified({ claim: [4, 2n ** 53n] })),
  expecting("malformed", "nbf = exp", certified({ notBefore: NOW + 1, expires: NOW + 1 })),
  expecting("accepted", "class 255", certified({ claim: [-65_537, [1, INDEX, 255]] })),
  expecting("malformed", "class 256", certified({ claim: [-65_537, [1, INDEX, 256]] })),
  expecting("malformed", "an Ed25519 key on the curve P-256", rewritten("a301012006", "a301012001")),
  expecting("malformed", "a scope with a letter that geohashes lack", certified({ scope: "geo:u33a" })),
  expecting("malformed", "a scope that ends with a line feed", certified({ scope: "geo:u33d\n" })),
  expecting("malformed", "a scope of nine segments", certified({ scope: "grp:a/b/c/d/e/f/g/h/i" })),

  expecting("malformed", "a head of no words", withItem(0, USUAL_HEAD.with(2, 0))),
  expecting("malformed", "a head with issued = expires", proving({ issued: NOW + 1, expires: NOW + 1 })),
  expecting("malformed", "a proof with an unknown algorithm", withItem(1, COSE_ALG.es256)),
  expecting("malformed", "a head's signature of 63 bytes", withItem(2, HEAD_SIGNATURE.subarray(1))),
  expecting("malformed", "a word of 31 bytes", withItem(3, new Uint8Array(31))),
  expecting("malformed", "a path that is a level short", withItem(4, PATH.subarray(32))),
  expecting("malformed", "a path that is a level too long", withItem(4, concatBytes(PATH, seed("sibling")))),

  expecting("wrong-kind", "an answer of another type", answering({ header: headerOf(COSE_ALG.eddsa, 65_003) })),
  expecting("wrong-kind", "an answer in BLS", answering({ device: FIRST.bls })),
  ...(
    [
      ["malformed", 15],
      ["accepted", 16],
      ["accepted", 64],
      ["malformed", 65],
    ] as const
  ).map(([result, length]) => {
    const challenge = new Uint8Array(length).fill(length);
    return expecting(result, `a challenge of ${length} bytes`, { ...answering({ challenge }), challenge });
  }),
  expecting("accepted", "an empty audience", { ...answering({ audience: "" }), audience: "" }),
  expecting("accepted", "an audience of 255 bytes", {
    ...answering({ audience: "€".repeat(85) }),
    audience: "€".repeat(85),
  }),
  expecting("malformed", "an audience of 256 bytes in 128 characters", answering({ audience: "é".repeat(128) })),
  expecting(
    "malformed",
    "an audience that is not UTF-8",
    answering({ rewrite: (payload) => payload.with(payload.length - 1, 0xff) }),
  ),
];

const ofWords = (words: number, levels: number): Fields =>
  showing({
    proof: encodeCbor((proofItems() as CborValue[]).with(0, USUAL_HEAD.with(2, words)).with(4, filler(32 * levels))),
  });
/** Fills the signature of an object to a total length. Its header has the same size as with `sample` bytes. */
function filledTo(length: number, sample: number, make: (signer: typeof DEVICE) => Uint8Array): Uint8Array {
  const withSignature = (bytes: number): Uint8Array => make({ ...DEVICE, sign: () => filler(bytes) });
  return withSignature(length + sample - withSignature(sample).length);
}
export const certificateOfLength = (length: number): Uint8Array =>
  filledTo(length, 64, (signer) => certificate({ signer }));
const answerOfLength = (length: number): Fields =>
  showing({ answer: filledTo(length, 256, (signer) => answer(CERTIFICATE, { device: signer })) });

const lengths = [
  expecting("malformed", "a byte after the certificate", showing({ certificate: withByteAfter(CERTIFICATE) })),
  expecting("malformed", "a byte after the protected header", certified({ header: withByteAfter(HEADER) })),
  expecting("malformed", "a byte after the claims", certified({ rewrite: withByteAfter })),
  expecting("malformed", "a byte after the proof", showing({ proof: withByteAfter(PROOF) })),
  expecting("malformed", "a byte after the answer's payload", answering({ rewrite: withByteAfter })),
  expecting("malformed", "an empty signature", answering({ device: altered(DEVICE, () => new Uint8Array()) })),
  expecting("bad-signature", "a certificate of 300 bytes", showing({ certificate: certificateOfLength(300) })),
  expecting("malformed", "a certificate of 301 bytes", showing({ certificate: certificateOfLength(301) })),
  expecting("bad-signature", "an answer of 640 bytes", answerOfLength(640)),
  expecting("malformed", "an answer of 641 bytes", answerOfLength(641)),
  expecting(
    "malformed",
    "a certificate hash of 31 bytes",
    answering({ rewrite: () => encodeCbor([CHALLENGE, filler(31), AUDIENCE]) }),
  ),
  expecting("accepted", "a geohash of 12 characters", certified({ scope: "geo:u33d00000000" })),
  expecting("malformed", "a geohash of 13 characters", certified({ scope: "geo:u33d000000000" })),
  expecting("malformed", "a head's root of 31 bytes", withItem(0, USUAL_HEAD.with(1, filler(31)))),
  expecting("malformed", "a head's signature of 97 bytes", withItem(2, filler(97))),
  expecting("malformed", "a head of no words, with an empty path", ofWords(0, 0)),
  expecting("not-listed", "a head of 2^32 - 1 words", ofWords(2 ** 32 - 1, 32)),
  expecting("malformed", "a head of 2^32 words", ofWords(2 ** 32, 32)),
];

function encodedHeader(digits: string): Uint8Array {
  return Uint8Array.from(Buffer.from(digits, "hex"));
}

const addressees = [
  expecting("wrong-challenge", "another challenge", { challenge: seed("other challenge") }),
  expecting("wrong-challenge", "the start of the challenge", answering({ challenge: CHALLENGE.subarray(0, 16) })),
  expecting("wrong-certificate", "the answer for another certificate", showing({ answer: answer(BLS_CERTIFICATE) })),
  expecting("wrong-audience", "another audience", { audience: "gate 8" }),
  expecting("wrong-audience", "a verifier that expects the empty audience", { audience: "" }),
  expecting("wrong-audience", "an audience after a byte order mark", answering({ audience: `\uFEFF${AUDIENCE}` })),
];

const times = [
  expecting("accepted", "60 s before nbf", certified({ notBefore: NOW + 60 })),
  expecting("not-yet-valid", "61 s before nbf", certified({ notBefore: NOW + 61 })),
  expecting("accepted", "1 s before exp", { ...showing({ certificate: ENDING }), now: NOW - 1 }),
  expecting("expired", "at exp", showing({ certificate: ENDING })),
  expecting("expired", "at exp, with grace", { ...showing({ certificate: ENDING }), graceSeconds: 600 }),
  expecting("accepted", "1 s before the head expires", { now: HEAD_ENDS - 1 }),
  expecting("head-stale", "when the head expires", { now: HEAD_ENDS }),
  expecting("accepted", "the last second of the grace", { now: HEAD_ENDS + 599, graceSeconds: 600 }),
  expecting("head-stale", "the end of the grace", { now: HEAD_ENDS + 600, graceSeconds: 600 }),
  expecting("accepted", "a head issued 60 s ahead", { now: ISSUED - 60 }),
  expecting("head-future", "a head issued 61 s ahead", { now: ISSUED - 61 }),
  expecting("accepted", "no clock", { now: null }),
  expecting("head-stale", "no clock, and a head that only the committee list shows to be expired", {
    bundle: bundle({ list: committeeAt(FIRST, HEAD_ENDS) }),
    now: null,
    withoutBls: { expect: "accepted" },
  }),
  expecting("accepted", "no clock, and nbf after the head", { ...certified({ notBefore: NOW + 600 }), now: null }),
  expecting("accepted", "no clock, and exp 1 s after the head", { ...certified({ expires: ISSUED + 1 }), now: null }),
  expecting("expired", "no clock, and exp at the head's time", { ...certified({ expires: ISSUED }), now: null }),
];

const LAMPS = part("presentation-lamps", presentation({ certificate: certificate({ scope: "grp:city/lamps" }) }));

const scopes = [
  expecting("accepted", "a required area within the certificate's", { scope: "geo:u33db" }),
  expecting("out-of-scope", "a neighbouring area", { scope: "geo:u33e" }),
  expecting("out-of-scope", "a group in place of an area", { scope: "grp:u33d" }),
  expecting("accepted", "a required group above the certificate's", { presentation: LAMPS, scope: "grp:city" }),
  expecting("accepted", "the required group", { presentation: LAMPS, scope: "grp:city/lamps" }),
  expecting("out-of-scope", "a required group below the certificate's", {
    presentation: LAMPS,
    scope: "grp:city/lamps/a",
  }),
  expecting("out-of-scope", "a sibling group with a longer name", { presentation: LAMPS, scope: "grp:city/lamps-2" }),
  expecting("out-of-scope", "a group that shares part of a segment", { presentation: LAMPS, scope: "grp:city/lamp" }),
  expecting("accepted", "the same scope, where it has to be equal", { scope: "geo:u33d", scopeRule: "equal" }),
  expecting("out-of-scope", "a wider scope, where it has to be equal", { scopeRule: "equal" }),
  expecting("out-of-scope", "a group below the required one, where it has to be equal", {
    presentation: LAMPS,
    scope: "grp:city",
    scopeRule: "equal",
  }),
];

const others = Array.from({ length: 256 }, (_, bit) => 256 + bit).filter((index) => index !== INDEX);

const revocations = [
  expecting("revoked", "a revoked device", showing({ proof: REVOKING })),
  expecting("accepted", "all other devices of the word are revoked", proving({ revoked: others })),
  expecting("revoked", "bit 0, in a list of one word", device(0, { words: 1, revoked: [0] })),
  expecting("accepted", "bit 255, while bit 0 is set", device(255, { words: 1, revoked: [0] })),
  expecting("revoked", "bit 255 of the last word", device(767, { revoked: [767] })),
  expecting("accepted", "the last of five words", device(1_024, { words: 5 })),
  expecting("not-listed", "a device in the padding of the tree", {
    ...showing({ certificate: certificate({ index: 768 }), proof: encodeCbor(paddingProof()) }),
  }),
  expecting("not-listed", "the proof of another word", proving({ index: 0 })),
  expecting("not-listed", "a word whose bit was cleared", withItem(3, new Uint8Array(32), { revoked: [INDEX] })),
];

/** The usual head with the path of word 3. Padding makes the root of three words that of four. */
function paddingProof(): CborValue[] {
  return [...proofItems().slice(0, 3), ...proofItems({ words: 4, index: 768 }).slice(3)];
}

const byOwnKey = (signer: typeof DEVICE): Fields =>
  showing({ certificate: certificate({ device: signer }), answer: { device: signer } });

const forgeries = [
  expecting("bad-signature", "a copied certificate", answering({ device: THIEF })),
  expecting("bad-signature", "an answer for another chain", answering({ domain: OTHER_CHAIN })),
  expecting(
    "bad-signature",
    "an answer by the Ed25519 key that names ES256",
    answering({ device: { ...DEVICE, algorithm: COSE_ALG.es256 } }),
  ),
  expecting("bad-signature", "an answer of 63 bytes", answering({ device: altered(DEVICE, (all) => all.subarray(1)) })),
  expecting("bad-signature", "an answer whose R is the identity", byOwnKey(IDENTITY_SIGNER)),
  expecting("bad-signature", "a certified key of small order", byOwnKey(SMALL_KEY_SIGNER)),
  expecting("bad-signature", "a certificate under another Ed25519 key", showing({ certificate: FORGED })),
  expecting("bad-signature", "a certificate for another chain", certified({ domain: OTHER_CHAIN })),
  expecting("bad-signature", "a head under another Ed25519 key", proving({ signer: STRANGER.ed25519 })),
  expecting("bad-signature", "a head with a changed expiry", withItem(0, USUAL_HEAD.with(4, HEAD_ENDS + 1))),
  expecting("bad-signature", "a head's signature of 65 bytes", withItem(2, Uint8Array.of(...HEAD_SIGNATURE, 0))),
  ...needing("bls", [
    expecting("bad-signature", "a certificate under another BLS key", certified({ signer: STRANGER.bls })),
    expecting("bad-signature", "a head under another BLS key", proving({ signer: STRANGER.bls })),
    expecting("bad-signature", "a BLS head in the anchor's domain", proving({ signer: FIRST.bls, domain: DOMAIN })),
    expecting("bad-signature", "an Ed25519 head that names BLS", withItem(1, COSE_ALG.bls)),
  ]),
];

export const SECOND_CERTIFICATE = part("certificate-2", certificate({ generation: 2, signer: SECOND.ed25519 }));
part("answer-2", answer(SECOND_CERTIFICATE));
export const SECOND_PROOF = part("proof-2", proof({ signer: SECOND.ed25519, issued: NOW }));
export const HANDOVER_ENDS = SINCE + DAY;
export const LONG_CERTIFICATE = part("long-certificate", certificate({ expires: NOW + 2 * DAY }));
part("long-answer", answer(LONG_CERTIFICATE));
export const LATE_PROOF = part("late-proof-2", proof({ signer: SECOND.ed25519, issued: HANDOVER_ENDS - 10 }));
const afterRekey = (shown: Shown, now: number | null = NOW): Fields => ({ ...showing(shown), bundle: BUNDLE_2, now });
const oldHead = (changes: ProofChanges, now: number | null = NOW): Fields =>
  afterRekey(
    {
      certificate: certificate({ generation: 2, signer: SECOND.ed25519, expires: NOW + 2 * DAY }),
      proof: proof(changes),
    },
    now,
  );
part("long-certificate-2", certificate({ generation: 2, signer: SECOND.ed25519, expires: NOW + 2 * DAY }));
/** For a verifier without a clock whose committee list, of the new keys, has this time. */
const listedAt = (issued: number): Fields => ({
  bundle: bundle({ list: committeeAt(SECOND, issued), successions: [TO_SECOND] }),
  now: null,
});
const NEW_KEYS = showing({ certificate: SECOND_CERTIFICATE, proof: SECOND_PROOF });

const generations = [
  expecting("generation-unknown", "a later generation", showing({ certificate: SECOND_CERTIFICATE })),
  expecting("accepted", "the new keys after a recovery", {
    ...showing({ certificate: SECOND_CERTIFICATE, proof: SECOND_PROOF }),
    bundle: RECOVERED,
  }),
  expecting("generation-old", "the previous keys after a recovery", { bundle: RECOVERED }),
  expecting("bad-signature", "a head of the previous keys after a recovery", {
    ...showing({ certificate: SECOND_CERTIFICATE }),
    bundle: RECOVERED,
  }),
  ...needing("bls", [
    expecting(
      "accepted",
      "the new keys after a re-key",
      afterRekey({ certificate: SECOND_CERTIFICATE, proof: SECOND_PROOF }),
    ),
    expecting("accepted", "certificate and head of the previous keys", afterRekey({})),
    expecting("accepted", "the same in BLS", afterRekey({ certificate: BLS_CERTIFICATE, proof: BLS_PROOF })),
    expecting(
      "accepted",
      "a previous certificate in the last second of the handover period",
      afterRekey({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF }, HANDOVER_ENDS - 1),
    ),
    expecting(
      "generation-old",
      "a previous certificate at the end of the handover period",
      afterRekey({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF }, HANDOVER_ENDS),
    ),
    expecting(
      "accepted",
      "no clock, a previous certificate, and a head within the handover period",
      afterRekey({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF }, null),
    ),
    expecting(
      "generation-old",
      "no clock, a previous certificate, and a head from the end of the handover period",
      afterRekey(
        { certificate: LONG_CERTIFICATE, proof: proof({ signer: SECOND.ed25519, issued: HANDOVER_ENDS }) },
        null,
      ),
    ),
    expecting("accepted", "no clock, a previous certificate, and a committee list within the handover period", {
      ...showing({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF }),
      ...listedAt(HANDOVER_ENDS - 1),
    }),
    expecting("generation-old", "no clock, a previous certificate, and a committee list from the end of that period", {
      ...showing({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF }),
      ...listedAt(HANDOVER_ENDS),
    }),
    expecting("bad-signature", "no clock, a previous head within the grace, and a committee list from that time", {
      ...oldHead({ expires: HANDOVER_ENDS - 1 }),
      ...listedAt(HANDOVER_ENDS),
      graceSeconds: 600,
    }),
    expecting("head-stale", "no clock, and a committee list from the time at which the head expired", {
      ...NEW_KEYS,
      ...listedAt(NOW + HEAD_LIFETIME),
    }),
    expecting("expired", "no clock, and a committee list from the time at which the certificate expired", {
      ...showing({ certificate: SECOND_CERTIFICATE, proof: LATE_PROOF }),
      ...listedAt(HANDOVER_ENDS - 1),
    }),
    expecting("generation-old", "a certificate from two generations before", {
      ...proving({ signer: THIRD.ed25519 }),
      bundle: BUNDLE_3,
    }),
    expecting(
      "bad-signature",
      "the previous keys sign for the new generation",
      afterRekey({ certificate: certificate({ generation: 2 }), proof: SECOND_PROOF }),
    ),
    expecting("accepted", "a previous head issued at the re-key", oldHead({ issued: SINCE })),
    expecting("bad-signature", "a previous head issued 1 s after the re-key", oldHead({ issued: SINCE + 1 })),
    expecting(
      "bad-signature",
      "an unexpired previous head at the end of the handover period",
      oldHead({ expires: NOW + 2 * DAY }, HANDOVER_ENDS),
    ),
    expecting(
      "accepted",
      "no clock, and a previous head that expires within the handover period",
      oldHead({ expires: HANDOVER_ENDS - 1 }, null),
    ),
    expecting(
      "bad-signature",
      "no clock, and a previous head that expires at its end",
      oldHead({ expires: HANDOVER_ENDS }, null),
    ),
  ]),
];

const elsewhere = { scope: "geo:v" };

/** Each has two faults; the first check decides. */
const order = [
  expecting(
    "wrong-kind",
    "order: the certificate is decoded before the proof",
    showing({ certificate: certificate({ header: headerOf(COSE_ALG.eddsa, 65_001) }), proof: seed("not a proof") }),
  ),
  expecting(
    "malformed",
    "order: the proof is decoded before the answer",
    showing({ proof: seed("not a proof"), answer: { header: headerOf(COSE_ALG.eddsa, 65_003) } }),
  ),
  expecting("wrong-challenge", "order: challenge before certificate hash", {
    ...showing({ answer: answer(BLS_CERTIFICATE) }),
    challenge: seed("other challenge"),
  }),
  expecting("wrong-certificate", "order: certificate hash before audience", {
    ...showing({ answer: answer(BLS_CERTIFICATE) }),
    audience: "gate 8",
  }),
  expecting("wrong-audience", "order: audience before generation", { bundle: RECOVERED, audience: "gate 8" }),
  expecting("generation-old", "order: generation before validity", { bundle: RECOVERED, now: NOW + DAY }),
  expecting("expired", "order: validity before scope", { now: NOW + DAY, ...elsewhere }),
  expecting("out-of-scope", "order: scope before revocation", { ...showing({ proof: REVOKING }), ...elsewhere }),
  expecting("revoked", "order: revocation before signatures", showing({ certificate: FORGED, proof: REVOKING })),
  expecting("bad-signature", "order: the certificate's signature before the head's time", {
    ...showing({ certificate: FORGED }),
    now: HEAD_ENDS,
  }),
  expecting("head-stale", "order: the head's expiry before its signature", {
    ...proving({ signer: STRANGER.ed25519 }),
    now: HEAD_ENDS,
  }),
  expecting("head-future", "order: the head's time before its signature", {
    ...proving({ signer: STRANGER.ed25519 }),
    now: ISSUED - 61,
  }),
  expecting("bad-signature", "order: without a clock, the head before the certificate's expiry", {
    ...showing({ certificate: ENDING, proof: proof({ signer: STRANGER.ed25519, issued: NOW }) }),
    now: null,
  }),
];

/** The verifier of presentations and messages. */
export const VERIFIER = {
  ...PINS,
  bundle: BUNDLE_1,
  now: NOW,
  scope: "geo:u33",
  scopeRule: "overlap",
  graceSeconds: 0,
};

export const presentations: Section = {
  defaults: { ...VERIFIER, challenge: CHALLENGE, audience: AUDIENCE, presentation: PRESENTATION },
  cases: [algorithms, encodings, lengths, addressees, times, scopes, revocations, forgeries, generations, order].flat(),
};
