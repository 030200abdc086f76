/**
 * Requests that are repeated when their start is more than the clock skew ago (docs/protocol.md, section 7.1). A member
 * that has sent its part cannot know whether the certificate was completed, so it signs nothing else for that serial,
 * and the request can only go on with the same bytes. Their times need no second check if an honest member has checked
 * them: this one, or one of more than f.
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../../base/encoding/reader.js";
import { MAXIMUM_X509_LENGTH } from "../../../base/encoding/x509/x509.js";
import { GatherError, gather } from "../../../committee/core/gather.js";
import type { CalledRoute, FrostSigning } from "../../../committee/node/published.js";
import { type DeviceSerial, type IssuanceLedger, oldestPeriod } from "../../core/issuance-rules.js";
import { CA_PATH } from "../../core/paths.js";
import { isRefusal } from "./collecting.js";
import type { IssuedBook } from "./issued-book.js";

const LIMITS = { maximumLength: 2 * MAXIMUM_X509_LENGTH + 32, maximumDepth: 3 } as const;
const readQuestion = tuple({ index: uint(), messages: list(bytes(1, MAXIMUM_X509_LENGTH), 1, 2) });

export interface Judged<Order> {
  readonly order: Order;
  /** Set if its times have passed: the refusal that holds unless `expectSignedInTime` resolves. */
  readonly lateness?: Error;
}

export function isUntimely(error: unknown): boolean {
  return isRefusal(error, "clock-skew") || isRefusal(error, "wrong-period");
}

/** Judges a request, and again as a late repeat if only its times are refused. @throws the errors of `judge` */
export function judgeAlsoLate<Order>(judge: (ledger: IssuanceLedger) => Order, ledger: IssuanceLedger): Judged<Order> {
  try {
    return { order: judge(ledger) };
  } catch (error) {
    if (!isUntimely(error)) throw error;
    return { order: judge({ ...ledger, isLateRepeat: true }), lateness: error as Error };
  }
}

export interface LateRepeat {
  readonly serial: DeviceSerial;
  /** The bytes to sign, of one form or both. */
  readonly messages: readonly Uint8Array[];
  readonly lateness: Error;
  readonly ledger: IssuanceLedger;
}

type Book = Pick<IssuedBook, "hasSigned">;

/** Resolves if this member has signed the messages before, or more than f others say so. @throws `lateness` */
export async function expectSignedInTime(
  issued: Book,
  members: () => Pick<FrostSigning, "committee" | "peers">,
  { serial: { index, period }, messages, lateness, ledger }: LateRepeat,
): Promise<void> {
  if (hasSignedAll(issued, index, messages)) return;
  // Records of a period that is over may be deleted, so this member cannot tell whether the serial is free.
  if (period < oldestPeriod(ledger)) throw lateness;
  const { committee, peers } = members();
  const question = encodeCbor([index, [...messages]]);
  await gather({
    members: peers.seats,
    needed: committee.quorum.f + 1,
    spare: peers.seats.length,
    async ask(seat) {
      if (decodeCbor(await peers.post(seat, CA_PATH.signed, question), "signed", LIMITS) !== true) throw lateness;
    },
  }).catch((error: unknown) => {
    throw error instanceof GatherError ? lateness : error;
  });
}

function hasSignedAll(issued: Book, index: number, messages: readonly Uint8Array[]): boolean {
  return messages.every((message) => issued.hasSigned(index, message));
}

/** Tells another member whether this one has signed some messages. */
export function signedRoute(issued: Book): CalledRoute {
  return {
    method: "POST",
    path: CA_PATH.signed,
    bodyBytes: LIMITS.maximumLength,
    handle({ body }) {
      const { index, messages } = readQuestion(decodeCbor(body, "signed", LIMITS), "signed");
      return { body: encodeCbor(hasSignedAll(issued, index, messages)) };
    },
  };
}
