/** Finds out which nodes vote, from the signatures in CometBFT's recent commits. */
import { createHash } from "node:crypto";

import { hexToBytes } from "@noble/hashes/utils.js";

import * as v from "../base/encoding/schema.js";
import { type Clock, seconds, steadySeconds } from "../base/runtime/clock.js";
import { MAXIMUM_COMMITTEE, agreedByMoreThan } from "../base/statements/quorum.js";
import { type NodeCount, shortName } from "../committee/core/margin.js";
import { FOR_BLOCK } from "./bridge/abci.js";
import type { LinkClient, PeerReport } from "./node/link.js";
import { type ChainNode, type Roster, quorumSize, readChainData, witnessCount } from "./roster.js";

/**
 * A node votes if it has signed one of this many blocks. A commit lacks the votes that arrive late, so a slow node
 * misses some.
 */
const RECENT_BLOCKS = 20;
/** The same for a node that does not answer. The newest commit has only the fastest votes, so it is not enough. */
const NEWEST_BLOCKS = 3;
/** A block of this age suggests a halt, or a wrong clock. */
const STALE_SECONDS = 20;
/** How long to wait for a block before a suspected halt is reported. A missing proposer delays a block by about 3 s. */
const CONFIRMING_SECONDS = 8;
const POLL_MILLISECONDS = 500;

const VOTE = v.object({ block_id_flag: v.integer(), validator_address: v.string() });
const COMMIT = v.object({
  result: v.object({
    signed_header: v.object({
      header: v.object({ height: v.integer() }),
      commit: v.object({ signatures: v.list(VOTE, MAXIMUM_COMMITTEE) }),
    }),
  }),
});

/** `silent`: the node answers and may vote, but recent commits lack its vote. `waiting`: the chain has halted. */
export type NodeState = "unreachable" | "joining" | "following" | "silent" | "waiting" | "voting";

export interface Votes {
  readonly count: NodeCount;
  /** In the order of the roster's nodes. A node that is unreachable from here may still vote. */
  readonly nodes: readonly { readonly state: NodeState; readonly votes: boolean }[];
  /** The newest block, with its age by this machine's clock; undefined if too few nodes answer. */
  readonly block: { readonly height: number; readonly ageSeconds: number } | undefined;
}

export interface VoteSources {
  readonly link: Pick<LinkClient, "ask">;
  readonly roster: Roster;
  /** In the order of the roster's nodes. */
  readonly reports: readonly (PeerReport | undefined)[];
  /** The place of the local node in the roster, or -1. */
  readonly seat: number;
  readonly clock: Clock;
  readonly signal?: AbortSignal | undefined;
}

/** Returns what a node says about itself. `voting` means only that it may vote. */
function reportedState(report: PeerReport | undefined): NodeState {
  if (report === undefined) return "unreachable";
  if (report.isCatchingUp) return "joining";
  return report.votesFrom > report.height + 1 ? "following" : "voting";
}

/** Takes up to `CONFIRMING_SECONDS` longer if the chain seems to have halted. @throws the signal's reason */
export async function readVotes(given: VoteSources): Promise<Votes> {
  const { link, roster, reports, clock } = given;
  const { sources, liars } = sourcesOf(given);
  const newest = sources[liars];
  const time = sources.map((source) => source.time).toSorted((a, b) => b - a)[liars] ?? 0;
  const block = newest && { height: newest.height, ageSeconds: seconds(clock) - time };
  const reported = reports.map(reportedState);
  const isSuspect =
    Math.abs(block?.ageSeconds ?? 0) > STALE_SECONDS ||
    reported.filter((state) => state === "voting").length < quorumSize(roster);
  const heights = isSuspect ? await awaitBlock(given, sources, liars) : sources.map(({ height }) => height);
  const isHalted = newest === undefined || heights === undefined;

  const depths = new Map(roster.nodes.map((node, i) => [node, reports[i] ? RECENT_BLOCKS : NEWEST_BLOCKS]));
  const seen = await Promise.all(sources.map((one, i) => signersAt(link, one, heights?.[i] ?? one.height, depths)));
  const signers = agreedByMoreThan(liars, seen.flat());
  const nodes = roster.nodes.map((node, i) => {
    const [state = "unreachable", hasSigned] = [reported[i], signers.includes(node)];
    if (state !== "voting") return { state, votes: state === "unreachable" && hasSigned && !isHalted };
    if (isHalted) return { state: "waiting" as const, votes: false };
    return { state: hasSigned ? state : ("silent" as const), votes: hasSigned };
  });
  const missing = roster.nodes.filter((_, i) => nodes[i]?.votes === false && nodes[i].state !== "waiting");
  const count = {
    total: nodes.length,
    needed: quorumSize(roster),
    voting: nodes.filter(({ votes }) => votes).length,
    isHalted,
    missing: missing.map(({ name }) => shortName(name)),
  };
  return { count, nodes, block };
}

/**
 * Chooses the nodes whose commits are read, the highest block first. The local node has verified its commits. If it is
 * down or behind, the others are asked, of which `liars` may be dishonest.
 */
function sourcesOf({ roster, reports, seat }: VoteSources): { sources: readonly PeerReport[]; liars: number } {
  const current = reports
    .flatMap((report) => (report === undefined || report.isCatchingUp ? [] : report))
    .toSorted((a, b) => b.height - a.height);
  const liars = witnessCount(roster) - 1;
  const own = current.find((report) => report === reports[seat]);
  const isOwnCurrent = own !== undefined && own.height + NEWEST_BLOCKS >= (current[liars]?.height ?? 0);
  return isOwnCurrent ? { sources: [own], liars: 0 } : { sources: current, liars };
}

/** Waits until more than `liars` sources have a new block, and returns all their heights; undefined after a halt. */
async function awaitBlock(
  { link, clock, signal }: VoteSources,
  sources: readonly PeerReport[],
  liars: number,
): Promise<number[] | undefined> {
  const end = steadySeconds(clock) + CONFIRMING_SECONDS;
  while (sources.length > liars && steadySeconds(clock) < end) {
    await clock.sleep(POLL_MILLISECONDS, signal);
    const heights = await Promise.all(
      sources.map(async ({ node, height }) => (await commitAt(link, node))?.header.height ?? height),
    );
    if (sources.filter(({ height }, i) => (heights[i] ?? 0) > height).length > liars) return heights;
  }
  return undefined;
}

/**
 * Returns the nodes that have signed one of a source's last blocks. It reads back only as far as a vote is missing.
 * @param depths the number of blocks in which each node's vote is looked for
 */
async function signersAt(
  link: VoteSources["link"],
  source: PeerReport,
  newest: number,
  depths: ReadonlyMap<ChainNode, number>,
): Promise<ChainNode[]> {
  const signers: ChainNode[] = [];
  for (let height = newest; height >= Math.max(1, source.base); height--) {
    const sought = [...depths].flatMap(([node, depth]) => (newest - height < depth ? node : []));
    const open = sought.filter((node) => !signers.includes(node));
    const found = open.length === 0 ? undefined : await commitAt(link, source.node, height);
    if (found === undefined) break;
    const addresses = found.commit.signatures.flatMap((vote) =>
      vote.block_id_flag === FOR_BLOCK ? vote.validator_address : [],
    );
    signers.push(...open.filter((node) => addresses.includes(addressOf(node))));
  }
  return signers;
}

/** Returns a block's header and commit, by default the newest; undefined if the node does not give them. */
async function commitAt(link: VoteSources["link"], node: ChainNode, height?: number) {
  const params = height === undefined ? {} : { height: String(height) };
  try {
    const answer = await link.ask(node, { id: 1, method: "commit", params });
    return readChainData(COMMIT, answer, node.endpoint).result.signed_header;
  } catch {
    return undefined;
  }
}

/** CometBFT's address of a voter: the first 20 bytes of its key's SHA-256. */
function addressOf({ voteKey }: ChainNode): string {
  return createHash("sha256").update(hexToBytes(voteKey)).digest("hex").slice(0, 40).toUpperCase();
}
