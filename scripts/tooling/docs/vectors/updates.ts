/** Vectors of the rule for the next bundle: sequences of bundles that one verifier is offered. */
import { sha256 } from "@noble/hashes/sha2.js";

import {
  NEW_CROSS_1,
  NEW_CROSS_2,
  NEW_ROOT,
  RENEWED,
  RENEWED_ROOT,
  REPLACED,
  THIRD_CROSS_1,
  THIRD_ROOT,
  TO_NEW_ROOT,
} from "./bundles.js";
import { type Fields, type Section, expecting, needing, part, sequence } from "./format.js";
import {
  DAY,
  FIRST,
  type Group,
  MESH,
  NOW,
  SECOND,
  THIRD,
  replaced,
  seed,
  stranger,
  withEachKeyChanged,
} from "./keys.js";
import {
  BUNDLE_1,
  BUNDLE_2,
  BUNDLE_3,
  type BundleParts,
  CROSS_1,
  CROSS_2,
  CROSS_ENDS,
  FOUNDED,
  LIST_1,
  LIST_2,
  LIST_3,
  PINS,
  RECOVERED,
  ROOT,
  ROOT_ENDS,
  SINCE,
  TO_SECOND,
  TO_THIRD,
  bundle,
  committee,
  cross,
  history,
  renewal,
  replacement,
  succession,
} from "./trust-objects.js";

const keysOf = ({ generation, bls, ed25519 }: Group) => ({
  generation,
  bls: bls.publicKey,
  ed25519: ed25519.publicKey,
});
const of = (parts: BundleParts): Fields => ({ bundle: bundle(parts) });

/** A step after which the verifier trusts the offered bundle. */
function taking(name: string, offered: Uint8Array, generation: number, fields: Fields = {}): Fields {
  return expecting("accepted", name, { bundle: offered, generation, isNew: true, hasHandover: false, ...fields });
}

/** A step that is no error, but after which the verifier still trusts its last bundle. */
function keeping(name: string, offered: Uint8Array, generation: number, fields: Fields = {}): Fields {
  return taking(name, offered, generation, { isNew: false, ...fields });
}

const HANDOVER = { hasHandover: true };
const first = taking("the first bundle", BUNDLE_1, 1);
const rekey = taking("a re-key", BUNDLE_2, 2, HANDOVER);
const [THIEF_1, THIEF_2] = [stranger(1), stranger(2)];
const [THIEF_CROSS_1, THIEF_CROSS_2] = [
  part("thief-cross-1", cross(ROOT, THIEF_1)),
  part("thief-cross-2", cross(ROOT, THIEF_2)),
];
const [THIEF_LIST_1, THIEF_LIST_2] = [
  part("thief-committee-1", committee(THIEF_1)),
  part("thief-committee-2", committee(THIEF_2)),
];
const SAME_GENERATION = bundle({ crosses: [THIEF_CROSS_1], list: THIEF_LIST_1 });
const NEXT_GENERATION = bundle({ crosses: [CROSS_1, THIEF_CROSS_2], list: THIEF_LIST_2 });
const LATER_LIST_1 = part("later-committee-1", committee(FIRST, { tick: 1_001 }));
const LATER_LIST_2 = part("later-committee-2", committee(SECOND, { tick: 1_001 }));
const elsewhere = (changes: Partial<typeof MESH>): Fields => of({ crosses: [cross(ROOT, FIRST, changes)], list: null });
const OTHER_ADDRESS = seed("other contract").slice(12);
const OTHER_LIST = elsewhere({ revocationList: OTHER_ADDRESS });
const EXPIRING_CROSS = part("expiring-cross-1", cross(ROOT, FIRST, { notAfter: NOW }));
const EXPIRING = part("bundle-expiring", bundle({ crosses: [EXPIRING_CROSS] }));
const NO_ADDRESSES = { registry: null, revocationList: null };
const AFTER_REKEY = { ...keysOf(SECOND), former: { ...keysOf(FIRST), since: SINCE } };
const confirmed = { recovered: sha256(CROSS_2) };

const underTheRoot = [
  sequence("a thief of the root key, and a device on the shelf", [
    expecting("wrong-mesh", "other keys as the same generation", { bundle: SAME_GENERATION }),
    expecting("wrong-mesh", "other keys as the next generation", { bundle: NEXT_GENERATION }),
    expecting("wrong-mesh", "another chain", elsewhere({ chainId: 1 })),
    expecting("wrong-mesh", "another anchor", elsewhere({ anchor: OTHER_ADDRESS })),
    expecting("wrong-mesh", "another registry", elsewhere({ registry: OTHER_ADDRESS })),
    expecting("wrong-mesh", "another revocation list", OTHER_LIST),
    first,
  ]),
  sequence(
    "a thief of the root key, and a verifier that pins no group keys",
    [
      first,
      expecting("wrong-mesh", "other keys as the same generation", { bundle: SAME_GENERATION }),
      expecting("wrong-mesh", "other keys as the next generation", { bundle: NEXT_GENERATION }),
      expecting(
        "wrong-mesh",
        "the true keys as the next generation",
        of({ crosses: [cross(ROOT, { ...FIRST, generation: 2 })], list: null }),
      ),
      expecting("wrong-mesh", "another chain", elsewhere({ chainId: 1 })),
      expecting("wrong-mesh", "another anchor", elsewhere({ anchor: OTHER_ADDRESS })),
      expecting("wrong-mesh", "another revocation list", OTHER_LIST),
      keeping("the true bundle again", BUNDLE_1, 1),
    ],
    { groupKeys: null },
  ),
  sequence(
    "a thief of the root key, and a verifier that pins neither registry nor revocation list",
    [
      first,
      expecting("wrong-mesh", "another registry", elsewhere({ registry: OTHER_ADDRESS })),
      expecting("wrong-mesh", "another revocation list", OTHER_LIST),
    ],
    NO_ADDRESSES,
  ),
  sequence(
    "without group keys, the root decides the first bundle",
    [
      expecting("wrong-mesh", "a bundle without the confirmed keys", { bundle: BUNDLE_1, ...confirmed }),
      taking("the second generation", RECOVERED, 2),
      expecting("generation-old", "the first generation", { bundle: BUNDLE_1 }),
    ],
    { groupKeys: null },
  ),
  sequence("a recovery", [
    first,
    expecting("wrong-mesh", "new keys that the owner has not confirmed", { bundle: RECOVERED }),
    expecting("wrong-mesh", "other keys than the confirmed ones", { bundle: NEXT_GENERATION, ...confirmed }),
    expecting("wrong-mesh", "the trusted keys in place of the confirmed ones", { bundle: BUNDLE_1, ...confirmed }),
    taking("the confirmed keys", RECOVERED, 2, confirmed),
    expecting("generation-old", "the previous keys", { bundle: BUNDLE_1 }),
  ]),
  sequence(
    "an expired bundle still names the trusted keys",
    [
      taking("a bundle that expires", EXPIRING, 1),
      expecting("wrong-mesh", "other keys", { bundle: SAME_GENERATION, now: NOW + 1 }),
      taking("the same keys, certified again", BUNDLE_1, 1, { now: NOW + 1 }),
    ],
    { groupKeys: null },
  ),
];

const CERTIFIED_2 = { crosses: [CROSS_1, CROSS_2], list: LATER_LIST_2 };
const LAST_LIST_2 = part("last-committee-2", committee(SECOND, { tick: 1_002 }));
/** The time of `LATER_LIST_2`. */
const LATER_ISSUED = NOW - 999;
const handoverAt = (since: number): Uint8Array =>
  bundle({ list: LATER_LIST_2, successions: [succession(FIRST, SECOND, since)] });

/** A re-key whose handover begins some seconds after the notBefore of `CROSS_2`. */
const unlistedHandover = (seconds: number): Uint8Array =>
  bundle({ ...CERTIFIED_2, list: null, successions: [succession(FIRST, SECOND, FOUNDED + DAY + seconds)] });

const successions = needing("bls", [
  sequence("committee lists", [
    first,
    taking("a later list", bundle({ list: LATER_LIST_1 }), 1),
    keeping("an earlier list", BUNDLE_1, 1),
    keeping("no list", bundle({ list: null }), 1),
  ]),
  sequence("an expired bundle, and one without a committee list", [
    taking("a bundle that expires", EXPIRING, 1),
    expecting("expired", "the same keys, without a list", { ...of({ list: null }), now: NOW + 1 }),
  ]),
  sequence("an expired bundle, and one with an earlier committee list", [
    taking(
      "a re-key, under a certificate that expires",
      bundle({ crosses: [EXPIRING_CROSS], list: LATER_LIST_2, successions: [TO_SECOND] }),
      2,
      HANDOVER,
    ),
    expecting("expired", "the same keys, an earlier list", {
      ...of({ list: LIST_2, successions: [TO_SECOND] }),
      now: NOW + 1,
    }),
  ]),
  sequence("re-keys, one at a time", [
    first,
    rekey,
    expecting("generation-old", "the bundle from before", { bundle: BUNDLE_1 }),
    taking("another re-key", BUNDLE_3, 3, HANDOVER),
  ]),
  sequence("a device on the shelf follows two re-keys", [taking("the third generation", BUNDLE_3, 3, HANDOVER)]),
  sequence("a chain that does not begin at the trusted keys", [
    first,
    expecting(
      "wrong-mesh",
      "a succession from other keys of the trusted generation",
      of({ crosses: [THIEF_CROSS_1], list: THIEF_LIST_2, successions: [succession(THIEF_1, THIEF_2)] }),
    ),
    expecting(
      "wrong-mesh",
      "a succession after keys that only the root has certified",
      of({ crosses: [CROSS_1, CROSS_2], list: LIST_3, successions: [TO_THIRD] }),
    ),
  ]),
  sequence("a thief of retired keys", [
    rekey,
    expecting(
      "wrong-mesh",
      "another succession from the retired keys",
      of({ list: THIEF_LIST_2, successions: [succession(FIRST, THIEF_2)] }),
    ),
    taking(
      "a succession that prolongs the handover gives way to the known one",
      handoverAt(SINCE + DAY / 2),
      2,
      HANDOVER,
    ),
    taking("the known handover is over", bundle({ ...CERTIFIED_2, list: LAST_LIST_2 }), 2, { now: SINCE + DAY }),
  ]),
  sequence("order: a false succession is replaced or removed before the last rows", [
    rekey,
    taking("a handover more than a day after the list", handoverAt(LATER_ISSUED + DAY + 1), 2, HANDOVER),
    keeping(
      "a handover from invented keys",
      bundle({ crosses: [THIEF_CROSS_1, CROSS_2], list: LAST_LIST_2, successions: [succession(THIEF_1, SECOND)] }),
      2,
      HANDOVER,
    ),
  ]),
  sequence("a thief of retired keys, and a verifier that has missed the re-key", [
    first,
    expecting("wrong-mesh", "a handover more than a day after the list", {
      bundle: handoverAt(LATER_ISSUED + DAY + 1),
    }),
    taking("a handover a day after the list", handoverAt(LATER_ISSUED + DAY), 2, HANDOVER),
    taking("the true, earlier succession", bundle({ list: LAST_LIST_2, successions: [TO_SECOND] }), 2, HANDOVER),
    taking("the true handover is over", bundle({ ...CERTIFIED_2, list: committee(SECOND, { tick: 1_003 }) }), 2, {
      now: SINCE + DAY,
    }),
  ]),
  sequence("a handover without a committee list", [
    expecting("wrong-mesh", "more than a day after the certification", { bundle: unlistedHandover(DAY + 1) }),
    taking("a day after it", unlistedHandover(DAY), 2, HANDOVER),
  ]),
  sequence("a bundle without the certificate of the current keys", [
    taking("a certified re-key", bundle({ ...CERTIFIED_2, successions: [TO_SECOND] }), 2, HANDOVER),
    keeping(
      "only the retired keys are certified",
      bundle({ list: LAST_LIST_2, successions: [TO_SECOND] }),
      2,
      HANDOVER,
    ),
  ]),
  sequence("a certification within one tick", [
    taking("a re-key that the root has not certified", handoverAt(SINCE), 2, HANDOVER),
    taking("the same list, with the certificate", bundle({ ...CERTIFIED_2, successions: [TO_SECOND] }), 2, HANDOVER),
  ]),
  sequence("a bundle without the succession", [
    rekey,
    keeping("in the handover period", bundle(CERTIFIED_2), 2, { now: SINCE + DAY - 1, ...HANDOVER }),
    taking("after it", bundle(CERTIFIED_2), 2, { now: SINCE + DAY }),
  ]),
  sequence("a thief of the keys from before a recovery", [
    taking("the confirmed keys", RECOVERED, 2, confirmed),
    taking("a succession to them is dropped", bundle({ ...CERTIFIED_2, successions: [TO_SECOND] }), 2),
  ]),
  sequence("a thief's succession to the recovered keys, before their confirmation", [
    rekey,
    taking("the confirmation ends the handover", RECOVERED, 2, confirmed),
  ]),
  sequence("a confirmation that is repeated", [
    taking("the confirmed keys", RECOVERED, 2, confirmed),
    keeping("the same keys", RECOVERED, 2, confirmed),
    taking("a re-key", bundle({ ...CERTIFIED_2, list: LIST_3, successions: [TO_THIRD] }), 3, HANDOVER),
    expecting("generation-old", "the keys that it has retired", { bundle: RECOVERED, ...confirmed }),
  ]),
  sequence("a recovery after a thief's re-keys", [
    taking("the thief's keys", bundle({ list: THIEF_LIST_2, successions: [succession(FIRST, THIEF_2)] }), 2, HANDOVER),
    expecting("wrong-mesh", "the recovered keys, not confirmed", { bundle: RECOVERED }),
    taking("the recovered keys, confirmed", RECOVERED, 2, confirmed),
  ]),
  sequence(
    "a delivery after a re-key",
    [expecting("generation-old", "the bundle from before", { bundle: BUNDLE_1 }), rekey],
    { groupKeys: AFTER_REKEY },
  ),
]);

const TO_SPARE = replacement(1, ROOT, NEW_ROOT, { isSpare: true });
const BY_SPARE = bundle({
  crosses: [cross(NEW_ROOT, THIEF_1)],
  list: THIEF_LIST_1,
  history: history(THIEF_1, [TO_SPARE]),
});

const REPLACEMENT = part("history-replaced", history(FIRST, [TO_NEW_ROOT]));
/** A re-key after a replacement, before the root has certified the new keys. */
const UNCERTIFIED = { crosses: [NEW_CROSS_1], list: LIST_2, successions: [TO_SECOND], history: REPLACEMENT };
const renewedBy = (keys: Group, number: number): Uint8Array =>
  history(keys, [renewal(RENEWED_ROOT)], { sequence: number });

const histories = needing("root-history", [
  sequence("a cross-certificate that is renewed within one tick", [
    taking("the replacement", REPLACED, 1),
    taking(
      "a later end",
      bundle({ crosses: [cross(NEW_ROOT, FIRST, { notAfter: CROSS_ENDS + 1 })], history: REPLACEMENT }),
      1,
    ),
    keeping("the earlier end", REPLACED, 1),
  ]),
  sequence(
    "a new root key corrects an address that is not pinned",
    [taking("another revocation list", OTHER_LIST["bundle"] as Uint8Array, 1), taking("the replacement", REPLACED, 1)],
    NO_ADDRESSES,
  ),
  sequence("a renewal and a replacement of the root", [
    first,
    taking("the renewal", RENEWED, 1),
    expecting("root-old", "the bundle from before the renewal", { bundle: BUNDLE_1 }),
    taking(
      "the replacement",
      bundle({ crosses: [NEW_CROSS_1], history: history(FIRST, [renewal(RENEWED_ROOT), TO_NEW_ROOT]) }),
      1,
    ),
    expecting("root-old", "the bundle from before the replacement", { bundle: RENEWED }),
  ]),
  sequence("a thief of the spare key", [
    expecting("wrong-mesh", "on the shelf", { bundle: BY_SPARE }),
    first,
    expecting("wrong-mesh", "with a bundle", { bundle: BY_SPARE }),
    keeping("the true bundle again", BUNDLE_1, 1),
  ]),
  sequence("a thief of a replaced root key", [
    taking("the replacement", REPLACED, 1),
    expecting(
      "root-old",
      "another replacement of the first key",
      of({ crosses: [THIRD_CROSS_1], history: history(FIRST, [replacement(1, ROOT, THIRD_ROOT)], { sequence: 9 }) }),
    ),
  ]),
  sequence(
    "a delivery after a replacement",
    [expecting("root-old", "the bundle from before", { bundle: BUNDLE_1 }), taking("the replacement", REPLACED, 1)],
    { laterRoot: sha256(NEW_ROOT.certificate), groupKeys: null },
  ),
  ...needing("bls", [
    sequence("a thief of the spare key and of retired group keys", [
      rekey,
      expecting(
        "root-forged",
        "a history that the retired keys have signed",
        of({ crosses: [NEW_CROSS_1], list: LIST_2, successions: [TO_SECOND], history: history(FIRST, [TO_SPARE]) }),
      ),
    ]),
    sequence("a re-key after a replacement", [
      taking("the replacement", REPLACED, 1),
      taking("the re-key", bundle(UNCERTIFIED), 2, HANDOVER),
      taking("the known history, under the previous keys", bundle({ ...UNCERTIFIED, list: LATER_LIST_2 }), 2, HANDOVER),
    ]),
    sequence(
      "a delivery after a replacement and a re-key",
      [
        expecting(
          "root-forged",
          "a further replacement, under the previous keys",
          of({
            ...UNCERTIFIED,
            crosses: [THIRD_CROSS_1],
            history: history(FIRST, [TO_NEW_ROOT, replacement(2, NEW_ROOT, THIRD_ROOT)]),
          }),
        ),
        taking("the delivered root, under the previous keys", bundle(UNCERTIFIED), 2, HANDOVER),
      ],
      { laterRoot: sha256(NEW_ROOT.certificate), groupKeys: AFTER_REKEY },
    ),
    sequence("a mirror that serves an earlier history at a re-key", [
      taking("the replacement", REPLACED, 1),
      keeping(
        "a lower sequence",
        bundle({ ...UNCERTIFIED, history: history(FIRST, [TO_NEW_ROOT], { sequence: 1 }) }),
        1,
      ),
    ]),
    ...needing("later-pin", [
      sequence(
        "a mirror that removes the history at a re-key",
        [
          taking("the replacement", REPLACED, 1),
          keeping(
            "no history",
            bundle({ root: NEW_ROOT, crosses: [NEW_CROSS_1], list: LIST_2, successions: [TO_SECOND] }),
            1,
          ),
        ],
        { rootFingerprint: sha256(NEW_ROOT.certificate) },
      ),
    ]),
    sequence("the generation orders histories, and then the sequence", [
      taking(
        "a sequence that the previous keys have inflated",
        bundle({ ...CERTIFIED_2, successions: [TO_SECOND], history: renewedBy(FIRST, 1_000) }),
        2,
        HANDOVER,
      ),
      taking(
        "a lower one under the new keys",
        bundle({ ...CERTIFIED_2, successions: [TO_SECOND], history: renewedBy(SECOND, 2) }),
        2,
        HANDOVER,
      ),
    ]),
    sequence("a device on the shelf follows a re-key, a replacement and another re-key", [
      taking(
        "the newest bundle",
        bundle({
          crosses: [NEW_CROSS_2],
          list: LIST_3,
          successions: [TO_SECOND, TO_THIRD],
          history: history(SECOND, [TO_NEW_ROOT], { earlier: [FIRST] }),
        }),
        THIRD.generation,
        HANDOVER,
      ),
    ]),
  ]),
]);

const KEYS_OF_SECOND = { groupKeys: AFTER_REKEY };

/** A verifier that compares only one of the two group keys lets a thief of the root key replace the other. */
const singleKeys = withEachKeyChanged(FIRST, (keys, which) => {
  const certificate = part(`cross-1-with-${which.toLowerCase().replaceAll(" ", "-")}`, cross(ROOT, keys));
  const certified = of({ crosses: [certificate], list: committee(keys, { tick: 1_001 }) });
  const handover = { crosses: [certificate, CROSS_2], list: LATER_LIST_2, successions: [succession(keys, SECOND)] };
  return [
    sequence(`the trusted generation with ${which}`, [
      expecting("wrong-mesh", "on the shelf", certified),
      first,
      expecting("wrong-mesh", "with a bundle", certified),
    ]),
    sequence(
      `a recovery from ${which}`,
      [
        taking("the keys before", certified["bundle"] as Uint8Array, 1),
        taking("the confirmed keys", BUNDLE_1, 1, { recovered: sha256(CROSS_1) }),
      ],
      { groupKeys: null },
    ),
    ...needing("root-history", [
      sequence(
        `a history by the previous generation with ${which}`,
        [
          expecting(
            "root-forged",
            "on the shelf",
            of({ crosses: [cross(NEW_ROOT, keys), NEW_CROSS_2], list: LIST_2, history: history(keys, [TO_NEW_ROOT]) }),
          ),
        ],
        { ...KEYS_OF_SECOND, laterRoot: sha256(NEW_ROOT.certificate) },
      ),
    ]),
    ...needing("bls", [
      sequence(
        `a handover from ${which}, on the shelf`,
        [
          expecting("wrong-mesh", "the new keys are not certified", of({ ...handover, crosses: [certificate] })),
          taking("they are certified, and the succession is dropped", bundle(handover), 2),
        ],
        KEYS_OF_SECOND,
      ),
      sequence(`a handover from ${which}, with a bundle`, [
        rekey,
        keeping("the known handover stays", bundle(handover), 2, HANDOVER),
      ]),
    ]),
  ];
}).flat();

/** A bundle of another mesh that agrees with the pins, so that only the last bundle refuses it. */
const repinned = (changes: Partial<typeof MESH>): Fields => ({ ...elsewhere(changes), ...changes });

const certifiedUntil = (notAfter: number): Uint8Array =>
  bundle({ crosses: [cross(NEW_ROOT, FIRST, { notAfter })], history: REPLACEMENT });

const singleFacts = [
  sequence("pins that have changed since the last bundle", [
    first,
    expecting("wrong-mesh", "another chain", repinned({ chainId: 1 })),
    expecting("wrong-mesh", "another anchor", repinned({ anchor: OTHER_ADDRESS })),
    expecting("wrong-mesh", "another mesh id", repinned({ meshId: seed("other mesh") })),
    keeping("the last bundle, under another pinned registry", BUNDLE_1, 1, { registry: OTHER_ADDRESS }),
  ]),
  sequence("the last second of a bundle", [
    taking("a bundle that expires", EXPIRING, 1),
    keeping("a later end is not newer without a history", BUNDLE_1, 1),
  ]),
  sequence(
    "no bundle expires without a clock",
    [taking("a bundle that expires", EXPIRING, 1), keeping("a later end", BUNDLE_1, 1)],
    { now: null },
  ),
  ...needing("root-history", [
    sequence("a cross-certificate that outlasts its root", [
      taking("until the root's end", certifiedUntil(ROOT_ENDS), 1),
      keeping("1 s longer", certifiedUntil(ROOT_ENDS + 1), 1),
    ]),
    ...needing("later-pin", [
      sequence(
        "a later root that precedes the pinned one",
        [expecting("root-old", "the replacement", { bundle: REPLACED })],
        { rootFingerprint: sha256(NEW_ROOT.certificate), laterRoot: PINS.rootFingerprint },
      ),
    ]),
  ]),
  ...needing("bls", [
    sequence(
      "a late handover, without trusted keys",
      [expecting("wrong-mesh", "more than a day after the list", { bundle: handoverAt(LATER_ISSUED + DAY + 1) })],
      { groupKeys: null },
    ),
    sequence(
      "another time of the handover than the delivery's",
      [
        expecting("wrong-mesh", "1 s later", { bundle: handoverAt(SINCE + 1) }),
        expecting("wrong-mesh", "1 s earlier", { bundle: handoverAt(SINCE - 1) }),
        taking(
          "with certified keys, the succession is dropped",
          bundle({ ...CERTIFIED_2, successions: [succession(FIRST, SECOND, SINCE + 1)] }),
          2,
        ),
      ],
      KEYS_OF_SECOND,
    ),
    sequence("a mirror that removes the committee list at a re-key", [
      first,
      keeping("no list", unlistedHandover(DAY), 1),
    ]),
    sequence("a handover without a clock", [rekey, keeping("no succession", bundle(CERTIFIED_2), 2, HANDOVER)], {
      now: null,
    }),
  ]),
];

/** Raises the list's tick from 1,000 to 65,535, which needs no key. Only a verifier with BLS notices it. */
function raisingTick(crossCertificate: Uint8Array, isNew: boolean): Fields {
  const list = replaced(LIST_1, "031903e804", "0319ffff04");
  const withoutBls = { expect: "accepted", generation: 1, isNew, hasHandover: false };
  return expecting("bad-signature", "a raised tick", { ...of({ crosses: [crossCertificate], list }), withoutBls });
}
const certifiedAgain = taking("the same keys, certified again", BUNDLE_1, 1, { now: NOW + 1 });

const forgedTicks = [
  sequence("a mirror that raises the tick of the first bundle", [raisingTick(EXPIRING_CROSS, true), certifiedAgain]),
  sequence("a mirror that raises the tick of the last bundle", [
    taking("a bundle that expires", EXPIRING, 1),
    raisingTick(EXPIRING_CROSS, false),
    certifiedAgain,
  ]),
  ...needing("root-history", [
    sequence("a mirror that raises the tick before a replacement", [
      raisingTick(CROSS_1, true),
      taking("the replacement", REPLACED, 1),
    ]),
  ]),
];

/** Bundles as a validator cuts them for a verifier that names its generation. */
const CROSS_OF_THIRD = cross(ROOT, THIRD);
const fromFirst = bundle({ crosses: [CROSS_1, CROSS_OF_THIRD], list: LIST_3, successions: [TO_SECOND, TO_THIRD] });
const fromSecond = bundle({
  crosses: [CROSS_2, CROSS_OF_THIRD],
  list: committee(THIRD, { tick: 1_001 }),
  successions: [TO_THIRD],
});
const cut = needing("bls", [
  sequence("bundles from a generation on", [
    expecting("wrong-mesh", "one that begins after the trusted keys", { bundle: fromSecond }),
    taking("one without the certificate of the second keys", fromFirst, 3, { hasHandover: true }),
    taking("one that begins at the previous keys", fromSecond, 3, { hasHandover: true }),
  ]),
]);

export const updates: Section = {
  defaults: {
    ...PINS,
    registry: MESH.registry,
    revocationList: MESH.revocationList,
    laterRoot: null,
    groupKeys: keysOf(FIRST),
    recovered: null,
    now: NOW,
  },
  cases: [underTheRoot, successions, histories, singleKeys, singleFacts, forgedTicks, cut].flat(),
};
