/** Parts that run while this validator is in the committee in office. */
import type { Participation } from "../../core/participation.js";
import { type HeadMaker } from "../../../ca/node/revocation/heads.js";
import type { FrostSigning } from "../signing/frost-signing.js";
import type { Peers } from "../network/peers.js";
import type { Voting } from "../signing/voting.js";

export interface InOfficeParts {
  readonly peers: Peers;
  readonly voting: Voting;
  readonly maker: HeadMaker;
  /** Observed participation of the other members. */
  readonly participation: Participation;
  /** Creates Ed25519 signatures of the swarm: `signByCommittee(office.signing, ...)`. */
  readonly signing: FrostSigning;
}
