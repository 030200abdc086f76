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
import { HttpError } from "../../../base/net/error-body.js";
import type { Logger } from "../../../base/runtime/log.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Committee } from "../office/committee.js";
import type { Peers } from "../network/peers.js";
import type { Rota } from "./rota.js";
import type { Signer } from "./signer.js";

export interface Combining {
  readonly committee: Committee;
  readonly signer: Signer;
  readonly peers: Peers;
  readonly rota?: Rota;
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
  /** Asks no more members than needed, by the rota. */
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
  const rota = inTurns ? combining.rota : undefined;
  const needed = committee.edKey.t - (abstains ? 0 : 1);
  const seats = rota?.next(needed) ?? peers.seats;
  const timed = <T>(seat: number, request: Promise<T>): Promise<T> => rota?.timed(seat, request) ?? request;
  async function askCommitment(seat: number, abort: AbortSignal): Promise<CommitmentAnswer> {
    // Only as many are asked as needed, so a member whose response is no longer needed was overtaken.
    const overtaken = (): void => rota?.failed(seat);
    abort.addEventListener("abort", overtaken, { once: true });
    try {
      return await timed(seat, ask(seat, abort));
    } catch (error) {
      if (isFault(error)) rota?.failed(seat);
      throw error;
    } finally {
      abort.removeEventListener("abort", overtaken);
    }
  }
  const { signatures, parts } = await combineFrost({
    key: committee.edKey,
    messages: [message],
    async commit(exclude) {
      const others = await gather({
        members: seats.filter((seat) => !exclude.has(seat)).map((seat) => ({ seat })),
        needed,
        signal,
        ask: ({ seat }, abort) => askCommitment(seat, abort),
        ...(rota && { spare: 0 }),
        ...(isFinal === undefined ? {} : { isFinal }),
      });
      if (abstains) return others;
      // By message, since the number of sessions of one asker is limited, and many messages can be signed at once.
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
      rota?.failed(seat);
      log.warn({ seat, what, error }, "excluded from the Ed25519 signature");
    },
    signal,
  });
  for (const { member } of parts) rota?.signed(member.seat);
  return signatures[0] as Uint8Array;
}

/** Returns whether an error is the member's. Refusals and rate limits can be caused by a device. */
function isFault(error: unknown): boolean {
  return !(error instanceof HttpError) || error.status >= 500;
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
    advice: "Report it: the program of an honest validator does not do this.",
    details: { seat },
  });
}
