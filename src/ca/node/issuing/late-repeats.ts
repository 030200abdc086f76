/**
 * Handles requests that are repeated after their start time has left the allowed clock skew
 * (docs/protocol/certificates.md, section 3.1). A member that has sent its part cannot know whether the certificate was
 * completed, so it signs nothing else for that serial, and the request can only succeed with the same bytes. The old
 * start time is accepted if an honest member has checked it in time: either this member has signed those bytes, or more
 * than f others say that they have.
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../../base/encoding/reader.js";
import { MAXIMUM_X509_LENGTH } from "../../../base/encoding/x509/x509.js";
import { GatherError, gather } from "../../../committee/core/gather.js";
import type { CalledRoute, FrostSigning } from "../../../committee/node/published.js";
import { type DeviceSerial, type IssuanceLedger, oldestPeriod } from "../../core/issuance-rules.js";
import { CA_PATH } from "../../core/paths.js";
import { isUntimely } from "./collecting.js";
import type { IssuedStore } from "./issued-store.js";

const LIMITS = { maximumLength: 2 * MAXIMUM_X509_LENGTH + 32, maximumDepth: 3 } as const;
const readQuestion = tuple({ index: uint(), messages: list(bytes(1, MAXIMUM_X509_LENGTH), 1, 2) });

export interface Judged<Order> {
  readonly order: Order;
  /** Set if the start time or the period has passed. This refusal applies unless `assertSignedInTime` resolves. */
  readonly lateness?: Error;
}

/**
 * Validates a request with `judge`. If the request is rejected for its timestamps, validates it again as a late retry
 * of an earlier request.
 * @throws the errors of `judge`
 */
export function judgeAlsoLate<Order>(judge: (ledger: IssuanceLedger) => Order, ledger: IssuanceLedger): Judged<Order> {
  try {
    return { order: judge(ledger) };
  } catch (error) {
    if (!isUntimely(error)) throw error;
    return { order: judge({ ...ledger, isLateRepeat: true }), lateness: error as Error };
  }
}

export interface LateRepeat {
  /** The refusal that applies unless an honest member has signed the same bytes in time. */
  readonly lateness: Error;
  readonly ledger: IssuanceLedger;
  /** Returns the other members, which are asked whether they have signed. */
  readonly members: () => Pick<FrostSigning, "committee" | "peers">;
}

type Store = Pick<IssuedStore, "hasSigned">;

/** Resolves if this member has signed the messages before, or more than f others say that they have. @throws `lateness` */
export async function assertSignedInTime(
  issued: Store,
  { index, period }: DeviceSerial,
  messages: readonly Uint8Array[],
  { lateness, ledger, members }: LateRepeat,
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

function hasSignedAll(issued: Store, index: number, messages: readonly Uint8Array[]): boolean {
  return messages.every((message) => issued.hasSigned(index, message));
}

/** Tells another member whether this one has signed some messages. */
export function signedRoute(issued: Store): CalledRoute {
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
