/**
 * Collects an Ed25519 swarm signature: requests commitments from other members, and then their shares. A member that
 * fails in the second round is excluded from the next session, so that up to f of them only cost rounds.
 */
import { sha256 } from "@noble/hashes/sha2.js";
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
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Committee } from "../office/committee.js";
import type { Peers } from "../network/peers.js";
import type { Signer } from "./signer.js";

export interface Combining {
  readonly committee: Committee;
  readonly signer: Signer;
  readonly peers: Peers;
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
}

/**
 * Returns the verified signature, 64 bytes. @throws GatherError once fewer than t members are left; the signal's reason
 */
export async function combineShares(
  { committee, signer, peers, log }: Combining,
  { message, what, ask, isFinal }: Combined,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { signatures } = await combineFrost({
    key: committee.edKey,
    messages: [message],
    async commit(exclude) {
      const members = peers.seats.filter((seat) => !exclude.has(seat)).map((seat) => ({ seat }));
      const needed = committee.edKey.t - 1;
      const others = await gather({
        members,
        needed,
        signal,
        ask: ({ seat }, abort) => ask(seat, abort),
        ...(isFinal === undefined ? {} : { isFinal }),
      });
      // By message, since the number of sessions of one asker is limited, and many messages can be signed at once.
      const { session, commitment } = signer.commit(message, `own ${bytesToHex(sha256(message))}`);
      const own = { member: { seat: signer.seat }, part: { ...commitment, session } };
      return { ...others, parts: [own, ...others.parts] };
    },
    committed: (part) => [part],
    async share({ seat }, _, session, { commitments }) {
      if (seat === signer.seat) return signer.share(session, commitments).share;
      const stop = AbortSignal.any([AbortSignal.timeout(ROUND_TWO_MILLISECONDS), signal]);
      const answer = await peers.post(seat, PATH.frostSign, encodeFrostSignRequest({ session, commitments }), stop);
      return decodeShareAnswer(answer).share;
    },
    leftOut: ({ seat }, error) => log.warn({ seat, what, error }, "excluded from the Ed25519 signature"),
    signal,
  });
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
    advice: "Report it: the program of an honest validator does not do this.",
    details: { seat },
  });
}
