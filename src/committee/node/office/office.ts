/** Parts that run while this validator is in the committee in office. */
import type { Participation } from "../../core/participation.js";
import type { FrostSigning, FrostTopics } from "../signing/frost-signing.js";
import type { Peers } from "../network/peers.js";
import type { Voting } from "../signing/voting.js";
import type { Office } from "../../../base/ledger/projection.js";
import type { Signer } from "../signing/signer.js";
import type { Committee } from "./committee.js";

export interface InOfficeParts {
  readonly peers: Peers;
  readonly voting: Voting;
  /** Observed participation of the other members. */
  readonly participation: Participation;
  /** Creates Ed25519 signatures of the swarm: `signByCommittee(office.signing, ...)`. */
  readonly signing: FrostSigning;
}

/** A committee that is about to take office. */
export interface Takeover {
  readonly office: Office;
  /** The previous term, and whether another process signed for this validator in it. */
  readonly before: { readonly office: Office; readonly isDisputed: boolean } | undefined;
  /** Time of the block in which it took office, in seconds. */
  readonly time: number;
  /** Whether this validator is in it and has its share. */
  readonly holdsSeat: boolean;
}

/** This validator's seat in a term of office. */
export interface Seat extends Pick<InOfficeParts, "peers" | "voting"> {
  readonly committee: Committee;
  readonly signer: Signer;
  /** Timestamp of the genesis block, the zero of all ticks. */
  readonly start: number;
}

/** Steps of another part in each term of office: `prepare`, `leave` for the previous term, then `serve` or `follow`. */
export interface TermHooks {
  /** Called before anything is signed in the term. After an error, the change is repeated with the next block. */
  prepare?(takeover: Takeover): Promise<void>;
  /** Called in a member with its share. Returns the messages that it signs with the Ed25519 group key on request. */
  serve?(seat: Seat): FrostTopics;
  /** Called in all other validators. */
  follow?(committee: Committee): void;
  /** Stops the work of a term; also called when the validator stops. */
  leave?(): void;
}
