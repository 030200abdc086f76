/**
 * Collects an Ed25519 swarm signature: requests commitments from other members, and then their shares. A member that
 * fails in the second round is excluded from the next session, so that up to f of them only cost rounds.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import {
  type CommitmentAnswer,
  PATH,
  decodeCommitmentAnswer,
  decodeShareAnswer,
  encodeFrostSignRequest,
} from "../../core/api.js";
import { combineFrost } from "../../core/frost-combiner.js";
import { gather } from "../../core/gather.js";
import type { Logger } from "../../../base/runtime/log.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Committee } from "../office/committee.js";
import type { Peers } from "../network/peers.js";
import type { SignerScheduler } from "./signer-scheduler.js";
import type { Signer } from "./signer.js";

export interface Combining {
  readonly committee: Committee;
  readonly signer: Signer;
  readonly peers: Peers;
  readonly scheduler?: SignerScheduler;
  readonly log: Logger;
}

export interface Combined {
  /** The bytes to sign, as built by this member. Others build them themselves. */
  readonly message: Uint8Array;
  /** Description of the message for the log. */
  readonly what: string;
  /** Requests a commitment over the message from another member: returns its decoded response. */
  readonly ask: (seat: number, abort: AbortSignal) => Promise<CommitmentAnswer>;
  /** Returns whether an error is final, so that asking other members is pointless. */
  readonly isFinal?: (error: unknown) => boolean;
  /** Whether to ask only as many members as the threshold requires, in the scheduler's order. */
  readonly inTurns?: boolean;
  /** Whether t others sign, without this member. */
  readonly abstains?: boolean;
}

/**
 * Returns the verified signature, 64 bytes. @throws GatherError once fewer than t members are left; the signal's reason
 */
export async function combineShares(
  { committee, signer, peers, log, ...combining }: Combining,
  { message, what, ask, isFinal, inTurns = false, abstains = false }: Combined,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const scheduler = inTurns ? combining.scheduler : undefined;
  const needed = committee.edKey.t - (abstains ? 0 : 1);
  const seats = scheduler?.next(needed) ?? peers.seats;
  const timed = <T>(seat: number, request: Promise<T>): Promise<T> => scheduler?.timed(seat, request) ?? request;
  const { signatures, parts } = await combineFrost({
    key: committee.edKey,
    messages: [message],
    async commit(exclude) {
      const others = await gather({
        members: seats.filter((seat) => !exclude.has(seat)).map((seat) => ({ seat })),
        needed,
        signal,
        ask: ({ seat }, abort) => scheduler?.watched(seat, ask(seat, abort), abort) ?? ask(seat, abort),
        ...(scheduler && { spare: 0 }),
        ...(isFinal === undefined ? {} : { isFinal }),
      });
      if (abstains) return others;
      // The signer limits open sessions for each owner. A separate owner name for each message keeps this member's
      // concurrent signatures from evicting each other.
      const { session, commitment } = signer.commit(message, `own ${bytesToHex(nativeSha256(message))}`);
      const own = { member: { seat: signer.seat }, part: { ...commitment, session } };
      return { ...others, parts: [own, ...others.parts] };
    },
    committed: (part) => [part],
    async share({ seat }, _, session, { commitments }) {
      if (seat === signer.seat) return (await signer.share(session, commitments)).share;
      const stop = AbortSignal.any([AbortSignal.timeout(ROUND_TWO_MILLISECONDS), signal]);
      const request = peers.post(seat, PATH.frostSign, encodeFrostSignRequest({ session, commitments }), stop);
      return decodeShareAnswer(await timed(seat, request)).share;
    },
    leftOut({ seat }, error) {
      scheduler?.failed(seat);
      log.warn({ seat, what, error }, "excluded from the Ed25519 signature");
    },
    signal,
  });
  for (const { member } of parts) scheduler?.signed(member.seat);
  return signatures[0] as Uint8Array;
}

/** Timeout of a member's share after its commitment, in milliseconds. */
const ROUND_TWO_MILLISECONDS = 5_000;

/** Requests a member's commitment by sending a body to a path. */
export async function postForCommitment(
  peers: Peers,
  seat: number,
  path: string,
  body: Uint8Array,
  abort: AbortSignal,
): Promise<CommitmentAnswer> {
  const answer = decodeCommitmentAnswer(await peers.post(seat, path, body, abort));
  if (answer.seat === seat) return answer;
  throw new SwarmkeepError(`seat ${seat} answered as seat ${answer.seat}`, {
    kind: "network",
    code: "bad-answer",
    advice: "Report this to the mesh's operators: a correct validator never does this.",
    details: { seat },
  });
}
