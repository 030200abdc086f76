/** Vectors of the time: the members' answers to one nonce, and the clock that a device has afterwards. */
import { numberToBytesBE } from "@noble/curves/utils.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { type Fields, type Section, expecting, needing, part, sequence } from "./format.js";
import { DOMAIN, FIRST, NOW, OTHER_CHAIN, type Signer, seed } from "./keys.js";
import { BUNDLE_1, PINS, YEAR, bundle, committee, member, memberKey } from "./trust-objects.js";

const NONCE = part("nonce", seed("time nonce"));
const [TEN_YEARS_ON, BOOTED] = [NOW + 10 * YEAR, 5_000];

function signature(signer: Signer, time: number, nonce = NONCE, domain = DOMAIN): Uint8Array {
  return signer.sign(concatBytes(utf8ToBytes("swarmkeep/signed-time/v1"), domain, nonce, numberToBytesBE(time, 8)));
}

const answerOf = (seat: number, time: number): Uint8Array => encodeCbor([time, signature(memberKey(seat), time)]);
for (const seat of [1, 2, 3, 4]) part(`time-${seat}`, answerOf(seat, NOW));

/** Valid answers of consecutive seats. With the default round trip of 1 s, each gives its time plus 1 s. */
function answers(times: readonly number[], firstSeat = 1): Fields[] {
  return times.map((time, i) => {
    const seat = firstSeat + i;
    return expecting("accepted", `seat ${seat}`, { seat, answer: answerOf(seat, time) });
  });
}

const setTo = (seconds: number): Fields => ({ isAgreed: true, clockAfter: 1000 * seconds });
const keptAt = (clock: number, isAgreed: boolean): Fields => ({ clock, isAgreed, clockAfter: clock });
const TRUE_TIME = 1000 * (NOW + 1);

/** The answer of seat 1 does not count, and those of two other members do not suffice. */
function dropped(code: Parameters<typeof expecting>[0], name: string, fields: Fields): Fields {
  return sequence(
    name,
    [expecting(code, "seat 1", { seat: 1, ...fields }), ...answers([NOW, NOW], 2)],
    keptAt(BOOTED, false),
  );
}

const signed = (...how: Parameters<typeof signature>): Fields => ({ answer: encodeCbor([NOW, signature(...how)]) });
const SEVEN = part(
  "bundle-of-seven",
  bundle({ list: committee(FIRST, { members: [1, 2, 3, 4, 5, 6, 7].map(member) }) }),
);

const cases = [
  sequence("three of four members set a clock that began at 1970", answers([NOW, NOW, NOW]), setTo(NOW + 1)),
  sequence("the median of three", answers([NOW + 9, NOW, NOW + 2]), setTo(NOW + 3)),
  sequence("answers that span 20 s", answers([NOW, NOW + 5, NOW + 20]), setTo(NOW + 6)),
  sequence("answers that span 21 s", answers([NOW, NOW + 5, NOW + 21]), keptAt(BOOTED, false)),
  sequence("two answers", answers([NOW, NOW]), keptAt(BOOTED, false)),
  sequence("one member lies, and answers first", answers([TEN_YEARS_ON, NOW, NOW, NOW]), setTo(NOW + 1)),
  sequence("two members lie", answers([TEN_YEARS_ON, TEN_YEARS_ON, NOW, NOW]), keptAt(TRUE_TIME, false)),
  sequence("the closest three of four", answers([NOW, NOW + 21, NOW + 15, NOW + 18]), setTo(NOW + 19)),
  sequence("the earliest of two equal spans", answers([NOW, NOW + 21, NOW + 7, NOW + 14]), setTo(NOW + 8)),
  sequence("a clock 20 s from the nearest answer", answers([NOW, NOW + 5, NOW + 10]), keptAt(TRUE_TIME - 20_000, true)),
  sequence("a clock 20.001 s from the nearest answer", answers([NOW, NOW + 5, NOW + 10]), {
    clock: TRUE_TIME - 20_001,
    ...setTo(NOW + 6),
  }),
  sequence("a round trip of 20 s adds 10 s", answers([NOW, NOW, NOW]), { roundTrip: 20_000, ...setTo(NOW + 10.5) }),
  sequence(
    "a round trip of an odd length",
    [
      ...answers([NOW, NOW]),
      expecting("accepted", "seat 3, 20,000.5 ms later", { seat: 3, answer: answerOf(3, NOW + 20), roundTrip: 1_001 }),
    ],
    keptAt(BOOTED, false),
  ),
  sequence(
    "one member answers twice",
    [...answers([NOW, NOW]), expecting("accepted", "seat 2 again", { seat: 2, answer: answerOf(2, NOW + 5) })],
    keptAt(BOOTED, false),
  ),
  sequence("four of seven members", answers([NOW, NOW, NOW, NOW]), { bundle: SEVEN, ...keptAt(BOOTED, false) }),
  sequence("five of seven members", answers([NOW, NOW, NOW, NOW, NOW]), { bundle: SEVEN, ...setTo(NOW + 1) }),

  dropped("message-stale", "a round trip of 20.001 s", { answer: answerOf(1, NOW), roundTrip: 20_001 }),
  dropped("malformed", "a byte after the answer", { answer: Uint8Array.of(...answerOf(1, NOW), 0) }),
  dropped("malformed", "a signature of 95 bytes", { answer: encodeCbor([NOW, new Uint8Array(95)]) }),
  dropped("bad-signature", "an answer to another nonce", signed(memberKey(1), NOW, seed("other nonce"))),
  dropped("bad-signature", "an answer for another chain", signed(memberKey(1), NOW, NONCE, OTHER_CHAIN)),
  dropped("bad-signature", "a changed time", signed(memberKey(1), NOW + 1)),
  dropped("bad-signature", "the answer of another seat", signed(memberKey(2), NOW)),
  dropped("bad-signature", "an answer under the group key", signed(FIRST.bls, NOW)),
];

export const times: Section = {
  defaults: { ...PINS, bundle: BUNDLE_1, nonce: NONCE, clock: BOOTED, roundTrip: 1_000 },
  cases: needing("bls", cases),
};
