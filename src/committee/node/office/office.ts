/** The services that run while this validator is a member of the current committee. */
import type { Participation } from "../../core/participation.js";
import type { FrostSigning, FrostTopics } from "../signing/frost-signing.js";
import type { Peers } from "../network/peers.js";
import type { Voting } from "../signing/voting.js";
import type { Office } from "../../../ledger/projection.js";
import type { Signer } from "../signing/signer.js";
import type { Committee } from "./committee.js";

export interface InOfficeParts {
  readonly peers: Peers;
  readonly voting: Voting;
  /** Observed participation of the other members. */
  readonly participation: Participation;
  /** Creates Ed25519 signatures of the committee: `signByCommittee(office.signing, ...)`. */
  readonly signing: FrostSigning;
}

/** A committee that is about to take office. */
export interface Takeover {
  readonly office: Office;
  /** The previous term, and whether another process signed for this validator in it. */
  readonly before: { readonly office: Office; readonly isDisputed: boolean } | undefined;
  /** Time of the block in which it took office, in seconds. */
  readonly time: number;
  /** Whether this validator is a member of the new committee and has its share. */
  readonly holdsSeat: boolean;
}

/** This validator's seat in a term of office. */
export interface Seat extends Pick<InOfficeParts, "peers" | "voting"> {
  readonly committee: Committee;
  readonly signer: Signer;
  /** Timestamp of the block with the mesh's genesis, from which ticks are counted. */
  readonly start: number;
}

/**
 * A module's callbacks when the committee changes: `prepare`, `leave` for the previous term, then `serve` or `follow`.
 */
export interface TermHooks {
  /** Called before anything is signed in the term. After an error, the change is repeated with the next block. */
  prepare?(takeover: Takeover): Promise<void>;
  /**
   * Called if this validator is a member and has its share. Returns the kinds of message that the module signs with the
   * Ed25519 group key on request.
   */
  serve?(seat: Seat): FrostTopics;
  /** Called instead of `serve` if this validator has no seat or no share. */
  follow?(committee: Committee): void;
  /** Stops the work of a term; also called when the validator stops. */
  leave?(): void;
}
