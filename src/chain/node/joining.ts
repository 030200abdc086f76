/** Decides how a node enters the chain, from its own files and the reports of the other nodes. */
import { type Roster, quorumSize, witnessCount } from "../roster.js";
import type { CometStatus } from "./comet.js";

export interface OwnState {
  /** The height in CometBFT's record of its last vote; undefined if the record is lost. */
  readonly signed: number | undefined;
  /** Whether that record has a vote, and not just a height to begin with. */
  readonly hasVoted: boolean;
  /** Whether CometBFT has a complete database. */
  readonly hasBlocks: boolean;
  /** The number of geth's newest block. */
  readonly head: number;
  /** Whether CometBFT's database lacks blocks that geth needs. */
  readonly hasGap?: boolean;
  /** The number of starts in a row that brought no new block. */
  readonly failures: number;
  /** Operator override for a halted chain: lets the node vote from this height, which must follow the last block. */
  readonly voteFrom?: number | undefined;
}

export type Plan =
  | { readonly start: "wait"; readonly reason: string }
  | { readonly start: "resume" | "genesis"; readonly firstVote?: number | undefined }
  | {
      readonly start: "snapshot";
      readonly firstVote?: number | undefined;
      readonly witnesses: number;
    };

/**
 * A chain with fewer blocks is replayed from its start, which is faster than CometBFT's search for a state sync
 * snapshot.
 */
const SHORT_CHAIN = 500;
const FAILURES_UNTIL_REBUILD = 3;
/** How far a starting node may be behind an honest one to open its endpoint, and to catch up by consensus. */
const LAG_BLOCKS = { serving: 5, waiting: 50 } as const;
/** Limit for the restarts of block sync in one session, since a dishonest peer may be able to end each one early. */
const MOST_RESYNCS = 3;

/** @param peers the other nodes that answer, the highest block first */
export function planStart(own: OwnState, roster: Roster, peers: readonly Pick<CometStatus, "height" | "base">[]): Plan {
  const running = peers.filter(({ height }) => height > 0);
  const isForced = !own.hasVoted && running[0] !== undefined && own.voteFrom === running[0].height + 1;
  const witnesses = Math.min(witnessCount(roster), isForced ? running.length : Infinity);
  /** An honest node has reached this height. */
  const reached = running[witnesses - 1]?.height ?? 0;
  let firstVote = isForced ? own.voteFrom : undefined;

  if (own.signed === undefined && !isForced) {
    if (peers.length < quorumSize(roster)) {
      return {
        start: "wait",
        reason: `it has no record of its votes, so ${quorumSize(roster)} other nodes must answer; ${peers.length} do`,
      };
    }
    // The node has lost its record of votes, and must not vote twice at one height. If block d is the newest decided
    // one, it has voted at most on d + 1, and a quorum has stored d - 1. The height chosen here is at least d - 1, even
    // if the node itself and all silent nodes were in that quorum. So voting from three blocks above it is safe.
    const stored = running[Math.max(0, running.length - witnesses)];
    firstVote = stored === undefined ? 0 : stored.height + 3;
    if (stored !== undefined && reached === 0) return { start: "wait", reason: "too few other nodes have blocks" };
  }

  const sources = running.filter(({ base }) => base <= own.head + 1).length;
  if (own.hasBlocks) {
    // CometBFT's database records the undecided block on which this node is locked in consensus. Forgetting that would
    // be unsafe, so the database is discarded only after the others have decided that height.
    const isPassed = reached > Math.max(own.signed ?? 0, own.head);
    // An empty geth can download only a recent state, which must not be newer than CometBFT's last block.
    const needsState = own.head === 0 && own.hasGap === true;
    const canCatchUp = sources > 0 && !needsState && own.failures < FAILURES_UNTIL_REBUILD;
    if (!isPassed || canCatchUp) return { start: "resume", firstVote };
  }
  if (own.head === 0 && running.length === 0 && peers.length >= quorumSize(roster))
    return { start: "genesis", firstVote };
  if (reached === 0) return { start: "wait", reason: "too few other nodes have blocks" };
  if (own.head === 0 && reached < SHORT_CHAIN && sources >= witnesses) return { start: "genesis", firstVote };
  return { start: "snapshot", firstVote, witnesses };
}

/**
 * Decides how a node goes on when CometBFT has ended its block sync. CometBFT also ends it early, if no connected peer
 * offers the next block (`BlockPool.IsCaughtUp`), and then gains only a few blocks a second by consensus.
 * @param peers the other nodes that answer, the highest block first
 */
export function stepAfterSync(
  own: { readonly head: number; readonly resyncs: number },
  roster: Roster,
  peers: readonly Pick<CometStatus, "height">[],
): "serve" | "wait" | "resync" {
  const lag = (peers[witnessCount(roster) - 1]?.height ?? 0) - own.head;
  if (lag <= LAG_BLOCKS.serving) return "serve";
  return lag > LAG_BLOCKS.waiting && own.resyncs < MOST_RESYNCS ? "resync" : "wait";
}

/** Returns a value that occurs at least `count` times. */
export function agreed<T>(values: readonly T[], count: number): T | undefined {
  return values.find((value) => values.filter((other) => other === value).length >= count);
}
