/** Vectors of the memory of heads: sequences of presentations and messages that one verifier is shown. */
import { sha256 } from "@noble/hashes/sha2.js";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import {
  AUDIENCE,
  BLS_PROOF,
  CHALLENGE,
  HEAD_LIFETIME,
  INDEX,
  ISSUED,
  PRESENTATION,
  type ProofChanges,
  answer,
  certificate,
  proof,
  proofItems,
  serialOf,
} from "./device-objects.js";
import { type Fields, type Section, expecting, needing, part, sequence } from "./format.js";
import { DAY, FIRST, NOW, SECOND, stranger } from "./keys.js";
import { message } from "./messages.js";
import {
  HANDOVER_ENDS,
  LATE_PROOF,
  LONG_CERTIFICATE,
  SECOND_CERTIFICATE,
  SECOND_PROOF,
  VERIFIER,
  proving,
  showing,
} from "./presentations.js";
import { BUNDLE_2, CROSS_2, RECOVERED } from "./trust-objects.js";

const LATER = ISSUED + 40;
const [NEIGHBOUR, FAR] = [INDEX + 1, 600];
const FAR_CERTIFICATE = part("far-certificate", certificate({ index: FAR }));
part("far-answer", answer(FAR_CERTIFICATE));
const NEIGHBOUR_CERTIFICATE = part("neighbour-certificate", certificate({ index: NEIGHBOUR }));
part("neighbour-answer", answer(NEIGHBOUR_CERTIFICATE));

/** A device in another word of the list, or in the same one, with a head that is 40 s newer than the usual one. */
const far = (changes: ProofChanges = {}): Fields =>
  showing({ certificate: FAR_CERTIFICATE, proof: proof({ index: FAR, issued: LATER, ...changes }) });
const neighbour = (changes: ProofChanges = {}): Fields =>
  showing({ certificate: NEIGHBOUR_CERTIFICATE, proof: proof({ issued: LATER, ...changes }) });
const sending = (changes: ProofChanges = {}): Fields => ({
  message: message({ audience: AUDIENCE, proof: proof(changes) }),
});
const USUAL = { presentation: PRESENTATION };
const NEWER = part("later-proof", proof({ issued: LATER }));
const REVOKED = { issued: LATER, revoked: [INDEX] };
part("later-revoking-proof", proof(REVOKED));
const newer = expecting("accepted", "a newer head", showing({ proof: NEWER }));
const HEAD_ENDS = ISSUED + HEAD_LIFETIME;
const OLDER_OF_SECOND = showing({ certificate: SECOND_CERTIFICATE, proof: proof({ signer: SECOND.ed25519 }) });

const presentations = [
  sequence("honest neighbours", [
    expecting("accepted", "a head", USUAL),
    expecting("accepted", "a head that is 40 s newer", far()),
    expecting("accepted", "the older head, with the same list", USUAL),
    expecting("head-stale", "the older head when it expires", { ...USUAL, now: HEAD_ENDS }),
  ]),
  sequence("a revocation in another device's head", [
    expecting("accepted", "the device before its revocation", USUAL),
    expecting("accepted", "a device of another word", far(REVOKED)),
    expecting("head-rollback", "the revoked device with its older proof", USUAL),
  ]),
  sequence("a revocation in a neighbour's word", [
    expecting("accepted", "the neighbour", neighbour(REVOKED)),
    expecting("head-rollback", "the revoked device with its older proof", USUAL),
  ]),
  sequence("a hold and its release", [
    expecting("revoked", "the held device", proving(REVOKED)),
    expecting("head-rollback", "its older proof", USUAL),
    expecting("accepted", "its proof after the release", proving({ issued: LATER + 10 })),
    expecting("revoked", "its proof from the time of the hold", proving(REVOKED)),
    expecting("accepted", "its oldest proof, with the newest list", USUAL),
  ]),
  sequence("heads that are not stored", [
    expecting("bad-signature", "a forged head", far({ ...REVOKED, signer: stranger(1).ed25519 })),
    expecting("revoked", "a forged revocation", proving({ ...REVOKED, signer: stranger(1).ed25519 })),
    expecting("head-future", "a head from the future", far({ ...REVOKED, issued: NOW + 61 })),
    expecting("accepted", "an older head with another list", USUAL),
  ]),
  sequence("a revocation under an expired head", [
    expecting("revoked", "the revoked device", proving({ ...REVOKED, expires: NOW })),
    expecting("accepted", "its older proof", USUAL),
  ]),
  sequence("a revocation under a head from the future", [
    expecting("revoked", "the revoked device", proving({ ...REVOKED, issued: NOW + 61 })),
    expecting("accepted", "its older proof", USUAL),
  ]),
  sequence("two lists with the same time and number", [
    expecting("accepted", "a list that revokes the device", far(REVOKED)),
    expecting("accepted", "a list that does not", far()),
    expecting("head-rollback", "an older head with the second list", USUAL),
  ]),
  sequence("a recovery empties the memory", [
    expecting("revoked", "a thief's revocation", proving(REVOKED)),
    expecting("accepted", "an older head of the new keys", {
      ...OLDER_OF_SECOND,
      bundle: RECOVERED,
      recovered: sha256(CROSS_2),
    }),
  ]),
  sequence("the time orders heads, and then the number", [
    expecting("accepted", "a list that revokes the device", far(REVOKED)),
    expecting("head-rollback", "a higher number at an earlier time", proving({ number: 2 ** 40 })),
    expecting("head-rollback", "a lower number at the same time", proving({ issued: LATER, number: 1 })),
    expecting("head-rollback", "order: the memory before the signature", proving({ signer: stranger(1).ed25519 })),
    expecting("accepted", "a lower number at a later time", proving({ issued: LATER + 1, number: 1 })),
  ]),
  sequence("a number that a thief of the group keys has inflated", [
    expecting("accepted", "the highest number", proving({ number: Number.MAX_SAFE_INTEGER })),
    expecting("accepted", "an ordinary number after the recovery", {
      ...showing({ certificate: SECOND_CERTIFICATE, proof: SECOND_PROOF }),
      bundle: RECOVERED,
      recovered: sha256(CROSS_2),
    }),
  ]),
  sequence(
    "no grace without an outage",
    [
      expecting("accepted", "a head from 1 s before the older one expired", far({ issued: HEAD_ENDS - 1 })),
      expecting("accepted", "the older head", USUAL),
      expecting("accepted", "a head from the time at which it expired", far({ issued: HEAD_ENDS })),
      expecting("head-rollback", "the older head again", USUAL),
    ],
    { now: HEAD_ENDS + 10, graceSeconds: 600 },
  ),
  sequence(
    "a revocation under a head in its grace",
    [
      expecting("revoked", "the revoked device", proving(REVOKED)),
      expecting("head-rollback", "its older proof", USUAL),
    ],
    { now: LATER + HEAD_LIFETIME + 10, graceSeconds: 600 },
  ),
  sequence(
    "without a clock, the newest head gives the time",
    [
      newer,
      expecting("accepted", "an older head", USUAL),
      expecting(
        "expired",
        "an older head, and a certificate that ended before the newest",
        showing({ certificate: certificate({ expires: LATER }) }),
      ),
      expecting("accepted", "a head from the time at which the older one expired", far({ issued: HEAD_ENDS })),
      expecting("head-stale", "the older head again", USUAL),
    ],
    { now: null },
  ),
  ...needing("bls", [
    sequence("one memory for both algorithms", [
      expecting("accepted", "a BLS head", showing({ proof: BLS_PROOF })),
      expecting(
        "bad-signature",
        "the same signature, named Ed25519",
        showing({ proof: encodeCbor(proofItems({ signer: FIRST.bls }).with(1, COSE_ALG.eddsa)) }),
      ),
      expecting("accepted", "a newer BLS head that revokes the device", far({ ...REVOKED, signer: FIRST.bls })),
      expecting("head-rollback", "the older Ed25519 head", USUAL),
    ]),
    sequence("a re-key keeps the memory", [
      expecting("revoked", "the revoked device", proving(REVOKED)),
      expecting("head-rollback", "an older head of the new keys", { ...OLDER_OF_SECOND, bundle: BUNDLE_2 }),
    ]),
    sequence("a number that the previous keys have inflated", [
      expecting("accepted", "the highest number", proving({ number: Number.MAX_SAFE_INTEGER })),
      expecting("accepted", "an ordinary number after the re-key", {
        ...showing({ certificate: SECOND_CERTIFICATE, proof: SECOND_PROOF }),
        bundle: BUNDLE_2,
      }),
    ]),
    sequence(
      "without a clock, the newest head ends the handover period",
      [
        expecting("accepted", "a previous certificate", showing({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF })),
        expecting(
          "accepted",
          "a head from the end of the period",
          showing({
            certificate: certificate({ generation: 2, signer: SECOND.ed25519, expires: NOW + 2 * DAY }),
            proof: proof({ signer: SECOND.ed25519, issued: HANDOVER_ENDS }),
          }),
        ),
        expecting(
          "generation-old",
          "the previous certificate with its older head",
          showing({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF }),
        ),
      ],
      { bundle: BUNDLE_2, now: null },
    ),
  ]),
  ...needing("known-words", [
    sequence("the device is clear in the newest word", [
      expecting("accepted", "the neighbour, after a third device's revocation", neighbour({ revoked: [INDEX + 2] })),
      expecting("accepted", "the device with its older proof", USUAL),
    ]),
    sequence("a proof under an earlier head, in an unchanged subtree", [
      expecting("accepted", "the neighbour, after a third device's revocation", neighbour({ revoked: [INDEX + 2] })),
      expecting(
        "accepted",
        "a later revocation in another word",
        far({ issued: LATER + 10, revoked: [INDEX + 2, FAR + 1] }),
      ),
      expecting("accepted", "the device with its older proof", USUAL),
    ]),
    sequence("the device's subtree is unchanged", [
      expecting("accepted", "a device of another word, in which one is revoked", far({ revoked: [FAR + 1] })),
      expecting("accepted", "the device with its older proof", USUAL),
    ]),
  ]),
];

const FAR_SENDER = { audience: AUDIENCE, certificate: FAR_CERTIFICATE, serial: serialOf(FAR) };
/** Device 0 is revoked, so that this proof shows no unchanged subtree with the usual device's word. */
const farProof = (issued: number): Uint8Array => proof({ index: FAR, issued, revoked: [0] });
const farMessage = (issued: number): Fields => ({ message: message({ ...FAR_SENDER, proof: farProof(issued) }) });
const RELEASED = { issued: LATER + 10, revoked: [NEIGHBOUR] };

const messages = [
  sequence("presentations and messages share the memory", [
    expecting("accepted", "a message", sending()),
    newer,
    expecting("accepted", "the message with its older head and the same list", sending()),
    expecting(
      "accepted",
      "a presentation under a list that revokes the sender",
      far({ ...REVOKED, issued: LATER + 10 }),
    ),
    expecting("head-rollback", "the message again", sending()),
  ]),
  sequence("a revocation in a message", [
    expecting("revoked", "the revoked device's message", sending(REVOKED)),
    expecting("head-rollback", "its message with an older proof", sending()),
    expecting("head-rollback", "its presentation with an older proof", USUAL),
  ]),
  sequence(
    "no grace for a message without an outage",
    [
      expecting("accepted", "a head from the time at which the older one expired", far({ issued: HEAD_ENDS })),
      expecting("accepted", "a message received 1 s before that head", { ...sending(), receivedAt: HEAD_ENDS - 1 }),
      expecting("head-rollback", "a message received at that head's time", { ...sending(), receivedAt: HEAD_ENDS }),
    ],
    { now: HEAD_ENDS + 10, graceSeconds: 600 },
  ),
  sequence("a clock that is behind the newest head", [
    expecting("revoked", "the revoked device", proving({ ...REVOKED, issued: NOW + 10 })),
    expecting("head-rollback", "its message, which seems to arrive before that head", sending()),
  ]),
  ...needing("known-words", [
    sequence(
      "a message from a queue",
      [
        expecting("revoked", "the revoked device", proving({ ...REVOKED, issued: NOW + 10 })),
        expecting("accepted", "a message received 1 s before that head", { ...sending(), receivedAt: NOW + 9 }),
        expecting("head-rollback", "a message received at that head's time", { ...sending(), receivedAt: NOW + 10 }),
      ],
      { now: NOW + 20 },
    ),
    sequence("the verifier's own proof counts as part of the message", [
      expecting("accepted", "a message of another word, under a newer list", {
        message: message({ ...FAR_SENDER, proof: null }),
        proof: farProof(LATER),
      }),
      expecting("accepted", "a message with an older head", sending()),
    ]),
    sequence("a hold and its release under older heads", [
      expecting("accepted", "a message of another word, under the newest list", farMessage(LATER + 20)),
      expecting("revoked", "a message from the hold", sending(REVOKED)),
      expecting("accepted", "a message from after the release", sending(RELEASED)),
      expecting("accepted", "that message again", sending(RELEASED)),
      expecting("head-rollback", "a message from before the hold", sending()),
    ]),
    sequence("messages in any order", [
      expecting("accepted", "a message of another word, under a newer list", farMessage(LATER)),
      expecting("accepted", "a message with an older head", sending()),
      expecting("head-rollback", "a presentation with that head", USUAL),
    ]),
  ]),
];

export const memories: Section = {
  defaults: {
    ...VERIFIER,
    challenge: CHALLENGE,
    audience: AUDIENCE,
    receivedAt: NOW,
    maximumAgeSeconds: DAY,
    proof: null,
  },
  cases: [...presentations, ...messages],
};
