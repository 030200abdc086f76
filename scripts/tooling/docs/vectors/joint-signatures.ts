/** Vectors of one-time signatures under joint shards, built without the library's signer. */
import { sha256, sha512 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../../../src/base/crypto/bytes.js";
import { merkleLeaf, merkleNode } from "../../../../src/base/crypto/merkle.js";
import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { CLOCK_SKEW_SECONDS, COSE_TYP, KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { TAG } from "../../../../src/base/statements/tags.js";
import { BLS_PROOF, HEAD_LIFETIME, INDEX, ISSUED, PROOF, proof } from "./device-objects.js";
import { type Fields, type Section, expecting, filler, part } from "./format.js";
import {
  type CoseChanges,
  DAY,
  FIRST,
  NOW,
  OTHER_CHAIN,
  SECOND,
  type Signer,
  THIRD,
  ed25519Signer,
  keyOf,
  p256Signer,
  seed,
  sign1,
  stranger,
  withByteAfter,
} from "./keys.js";
import { HANDOVER_ENDS, LATE_PROOF } from "./presentations.js";
import {
  BUNDLE_1,
  BUNDLE_2,
  BUNDLE_3,
  CROSS_1,
  CROSS_2,
  LIST_3,
  PINS,
  RECOVERED,
  ROOT,
  SINCE,
  TO_SECOND,
  TO_THIRD,
  bundle,
  cross,
} from "./trust-objects.js";

const MESSAGE = utf8ToBytes("23.5");
const [KEY, P256_KEY] = [ed25519Signer("one-time key"), p256Signer("one-time key")];
const SIBLING = part("one-time-sibling", seed("leaf of one-time key 0"));
part("one-time-key", KEY.publicKey);

/** The root of two keys, of which this is key 1. */
function rootOf(key: Signer): Uint8Array {
  const tag = utf8ToBytes(TAG.oneTimeKey);
  const leaf = merkleLeaf(sha256, tag, toBytes(1, 2), Uint8Array.of(keyOf(key).type), key.publicKey);
  return sha256(concatBytes(tag, toBytes(2, 2), merkleNode(sha256, SIBLING, leaf)));
}

/** The items of an entry, in order. */
const CLAIMS = {
  generation: 1,
  fleetId: 1,
  device: INDEX,
  version: 2,
  period: 3,
  turn: 0,
  from: NOW - 600,
  until: NOW + 600,
  keepUntil: NOW + 1_200,
  mapRoot: part("joint-map-root", seed("joint settings")),
  count: 2,
  type: keyOf(KEY).type,
  root: part("one-time-root", rootOf(KEY)),
  envelope: filler(112),
};
type Claims = Partial<typeof CLAIMS>;
type Signing = CoseChanges & { readonly signer?: Signer; readonly typ?: number };

function entry(claims: Claims = {}, signing: Signing = {}): Uint8Array {
  const { signer = FIRST.bls, typ = COSE_TYP.jointEntry } = signing;
  return sign1(typ, encodeCbor(Object.values({ ...CLAIMS, ...claims })), signer, signing);
}

const ENTRY = part("joint-entry", entry());

function items(signed = ENTRY, key = KEY, tag: string = TAG.jointSignature): CborValue[] {
  const signature = key.sign(concatBytes(utf8ToBytes(tag), sha256(signed), toBytes(1, 2), sha512(MESSAGE)));
  return [1, 2, keyOf(key).type, key.publicKey, signature, SIBLING, 1, signed];
}

part("one-time-signature", items()[4] as Uint8Array);
const SIGNATURE = part("joint-signature", encodeCbor(items()));

const of = (all: readonly CborValue[]): Fields => ({ signature: encodeCbor(all) });
const under = (claims: Claims, signing?: Signing): Fields => of(items(entry(claims, signing)));
const withItem = (position: number, value: CborValue): Fields => of(items().with(position, value));

const REKEYED = { bundle: BUNDLE_2, proof: LATE_PROOF, now: HANDOVER_ENDS, receivedAt: NOW };
const RETIRED = { ...REKEYED, retiredKeys: true };
const IN_THIRD = { proof: part("joint-proof-3", proof({ signer: THIRD.ed25519, issued: NOW - 1 })), retiredKeys: true };

export const jointSignatures: Section = {
  defaults: {
    ...PINS,
    needs: ["bls"],
    bundle: BUNDLE_1,
    now: NOW,
    receivedAt: null,
    proof: PROOF,
    graceSeconds: 0,
    device: INDEX,
    fleetId: 1,
    retiredKeys: false,
    used: [],
    message: MESSAGE,
    signature: SIGNATURE,
  },
  cases: [
    expecting("accepted", "an Ed25519 key"),
    expecting("accepted", "a P-256 key", of(items(entry({ type: KEY_TYPE.p256, root: rootOf(P256_KEY) }), P256_KEY))),
    expecting("accepted", "a head signed with BLS", { proof: BLS_PROOF }),

    expecting("malformed", "a byte after the signature", { signature: withByteAfter(SIGNATURE) }),
    expecting("malformed", "an unknown form", withItem(6, 2)),
    expecting("malformed", "a ninth item", of([...items(), 0])),
    expecting("malformed", "a byte after the entry", of(items(withByteAfter(ENTRY)))),
    expecting("malformed", "turn 256", under({ turn: 256 })),
    expecting("malformed", "a short envelope", under({ envelope: filler(111) })),
    expecting("wrong-kind", "no entry", of(items().slice(0, 6))),
    expecting("wrong-kind", "the entry in the registrar's form", of(items().toSpliced(6, 1))),
    expecting("wrong-kind", "an entry with the type of a shard map", under({}, { typ: COSE_TYP.shardMap })),
    expecting("wrong-kind", "an entry signed with Ed25519", under({}, { signer: FIRST.ed25519 })),

    expecting("bad-signature", "an entry signed by a stranger", under({}, { signer: stranger(1).bls })),
    expecting("bad-signature", "an entry for another chain", under({}, { domain: OTHER_CHAIN })),
    expecting("bad-signature", "an entry for another root", under({ root: seed("another root") })),
    expecting("bad-signature", "an entry for fewer keys", under({ count: 1 })),
    expecting("bad-signature", "an entry for another type of key", under({ type: KEY_TYPE.p256 })),
    expecting("bad-signature", "the entry of another turn with the same root", withItem(7, entry({ turn: 1 }))),
    expecting("bad-signature", "the entry of another device with the same root", {
      ...withItem(7, entry({ device: INDEX + 1 })),
      device: INDEX + 1,
    }),
    expecting("bad-signature", "another message", { message: utf8ToBytes("23.6") }),
    expecting("bad-signature", "another index", withItem(0, 0)),
    expecting("bad-signature", "another path", withItem(5, filler(32))),
    expecting("bad-signature", "a key outside the tree", of(items(ENTRY, ed25519Signer("stranger")))),
    expecting("bad-signature", "the tag of the registrar's form", of(items(ENTRY, KEY, TAG.oneTimeSignature))),

    expecting("wrong-signer", "another expected device", { device: INDEX + 1 }),
    expecting("wrong-signer", "another expected fleet", { fleetId: 2 }),
    expecting("accepted", "another key was used", { used: [0] }),
    expecting("key-used", "the key was used", { used: [1] }),

    expecting("accepted", "a period that begins within the clock skew", under({ from: NOW + CLOCK_SKEW_SECONDS })),
    expecting("map-pending", "a period that begins later", under({ from: NOW + CLOCK_SKEW_SECONDS + 1 })),
    expecting("accepted", "a key in its last second", { now: CLAIMS.keepUntil - 1 }),
    expecting("key-ended", "a key that has ended", { now: CLAIMS.keepUntil }),
    expecting("accepted", "received before its key ended", { now: CLAIMS.keepUntil, receivedAt: CLAIMS.keepUntil - 1 }),
    expecting("map-pending", "received before its period", { receivedAt: CLAIMS.from - CLOCK_SKEW_SECONDS - 1 }),

    expecting("revoked", "a revoked device", { proof: proof({ revoked: [INDEX], issued: NOW }) }),
    expecting("not-listed", "the proof of another word", { proof: proof({ revoked: [INDEX], index: 0 }) }),
    expecting("bad-signature", "a head signed by a stranger", { proof: proof({ signer: stranger(1).ed25519 }) }),
    expecting("head-future", "a head from the future", { proof: proof({ issued: NOW + DAY }) }),
    expecting("head-stale", "an expired head", { now: ISSUED + HEAD_LIFETIME, receivedAt: NOW }),
    expecting("accepted", "an expired head within the grace", {
      now: ISSUED + HEAD_LIFETIME,
      receivedAt: NOW,
      graceSeconds: 1,
    }),

    expecting("generation-unknown", "keys that the bundle lacks", under({ generation: 2 }, { signer: SECOND.bls })),
    expecting("accepted", "the new keys after a re-key", {
      ...REKEYED,
      ...under({ generation: 2 }, { signer: SECOND.bls }),
    }),
    expecting("accepted", "the previous keys in the last second of the handover", {
      ...REKEYED,
      now: HANDOVER_ENDS - 1,
    }),
    expecting("generation-old", "retired keys", REKEYED),
    expecting("accepted", "retired keys that the verifier allows", RETIRED),
    expecting("bad-signature", "a stranger as retired keys", { ...RETIRED, ...under({}, { signer: stranger(1).bls }) }),
    expecting("accepted", "retired keys, for a period within the clock skew of their end", {
      ...RETIRED,
      ...under({ from: SINCE + CLOCK_SKEW_SECONDS }),
    }),
    expecting("generation-old", "retired keys, for a later period", {
      ...RETIRED,
      ...under({ from: SINCE + CLOCK_SKEW_SECONDS + 1 }),
    }),
    expecting("accepted", "keys from before two re-keys", { ...IN_THIRD, bundle: BUNDLE_3 }),
    expecting("generation-old", "a generation before the bundle's first", { ...RETIRED, ...under({ generation: 0 }) }),
    expecting("generation-old", "keys from before a recovery", { ...RETIRED, bundle: RECOVERED }),
    expecting("generation-old", "keys from before a recovery and a re-key", {
      ...IN_THIRD,
      bundle: bundle({ crosses: [CROSS_1, CROSS_2], list: LIST_3, successions: [TO_THIRD] }),
    }),
    expecting("generation-old", "keys from before a re-key and a recovery", {
      ...IN_THIRD,
      bundle: bundle({ crosses: [CROSS_1, cross(ROOT, THIRD)], list: LIST_3, successions: [TO_SECOND] }),
    }),
  ],
};
