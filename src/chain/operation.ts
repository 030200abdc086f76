/** An operator's work on a running ledger: the state of its nodes, and the approval of a change. */
import { systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import { when } from "../base/statements/time.js";
import { type ChangeRequest, badChange, describeChange, requestedRoster } from "./change-request.js";
import { agreedFlood } from "./flood/flood.js";
import { type NodeFolder, isOwn, seatOf, writeOwnApproval } from "./node-folder.js";
import { LinkClient, type PeerReport } from "./node/link.js";
import { withApprovals } from "./node/membership.js";
import { obstacleTo, outdatedNodes } from "./node/readiness.js";
import { chainOf } from "./node/supervisor.js";
import {
  type ChainNode,
  type Roster,
  type Step,
  allNodes,
  checkStep,
  isSameNode,
  quorumSize,
  rosterDigest,
  signApproval,
  stayingNodes,
  stepBetween,
  validApprovals,
  witnessCount,
} from "./roster.js";
import { FORK_NOTICE_SECONDS, lateFork, scheduled } from "./rules.js";
import { type VoteSources, type Votes, readVotes } from "./votes.js";

const APPROVAL_SECONDS = 7 * 86_400;
/** A node reads its operator's approval every two seconds. */
const PASSING_ON = { attempts: 12, milliseconds: 250 } as const;

/** Gives the local node its listening address, since a machine cannot always reach its own public address. */
function asReached(folder: NodeFolder, node: ChainNode): ChainNode {
  const endpoint = folder.settings.listen.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace("[::]", "[::1]");
  return isOwn(folder, node) ? { ...node, endpoint } : node;
}

/** Runs `use` with a client that the caller keeps, or else with a new one. */
async function withLink<T>(folder: NodeFolder, kept: LinkClient | undefined, use: (link: LinkClient) => Promise<T>) {
  const link = kept ?? new LinkClient(folder);
  return use(link).finally(() => link === kept || link.close());
}

/** Asks nodes for their state. */
async function reportsOf(
  folder: NodeFolder,
  nodes: readonly ChainNode[],
  kept?: LinkClient,
): Promise<(PeerReport | undefined)[]> {
  const asked = nodes.map((node) => asReached(folder, node));
  const reports = await withLink(folder, kept, (link) => link.reports(asked));
  return nodes.map((node, i) => {
    const report = reports.find((one) => one.node === asked[i]);
    return report && { ...report, node };
  });
}

/** Tells the local node for how long its validator lets the chain idle. A node that is down never idles. */
export async function consentToIdling(folder: NodeFolder, link: LinkClient, seconds: number): Promise<void> {
  const own = asReached(folder, { name: "", ...folder.identity });
  await link.ask(own, { method: "consent", params: seconds }).catch(() => undefined);
}

interface StatusOptions extends Pick<VoteSources, "clock" | "signal"> {
  /** Keeps its connections for the next call. */
  readonly link?: LinkClient;
}

/** Returns the state of each voting node, and the ledger's votes. */
export async function chainStatus(
  folder: NodeFolder,
  { clock, signal, link: kept }: StatusOptions = { clock: systemClock },
) {
  const { roster } = await chainOf(folder);
  const reports = await reportsOf(folder, roster.nodes, kept);
  const {
    count,
    nodes: states,
    block,
  } = await withLink(folder, kept, (client) => {
    const link = { ask: (node: ChainNode, request: object) => client.ask(asReached(folder, node), request) };
    return readVotes({ link, roster, reports, seat: seatOf(folder, roster), clock, signal });
  });
  const nodes = roster.nodes.map(({ name, endpoint }, seat) => {
    const [report, { state, votes }] = [reports[seat], states[seat] as Votes["nodes"][number]];
    return { name, endpoint, state, votes, height: report?.height, oldest: report?.base, versions: report?.versions };
  });
  const floods = reports.map((report) => report?.flood);
  return {
    chainId: roster.chainId,
    roster: rosterDigest(roster),
    quorum: quorumSize(roster),
    nodes,
    block,
    ledgerNodes: count,
    flood: agreedFlood(witnessCount(roster) - 1, floods, floods[seatOf(folder, roster)]),
    ...rulesOf(roster),
  };
}

/** Returns the state of each reader. One behind a firewall does not answer, but the voting nodes hear from it. */
export async function readerStatus(folder: NodeFolder, { nodes, readers = [] }: Roster) {
  if (readers.length === 0) return [];
  const heardBy = (link: LinkClient) =>
    Promise.all(nodes.map((node) => link.connectedReaders(asReached(folder, node)).catch(() => [])));
  const [reports, heard] = await Promise.all([reportsOf(folder, readers), withLink(folder, undefined, heardBy)]);
  return readers.map(({ name, endpoint, cometId }, i) => {
    const report = reports[i];
    const unanswered = heard.flat().includes(cometId) ? "connected" : "unreachable";
    const state = report === undefined ? unanswered : report.isCatchingUp ? "joining" : "reading";
    return { name, endpoint, state, height: report?.height, versions: report?.versions };
  });
}

function rulesOf({ serial, forks, coin = [] }: Roster) {
  const created = coin.map(({ account, gwei }) => ({ account, gwei }));
  return { serial, forks: Object.fromEntries(scheduled(forks)), created };
}

/** The state of a change after an operator's approval. */
export type Progress = {
  readonly approvals: number;
  readonly needed: number;
  /** The expiry of this operator's approval, in seconds since 1970. */
  readonly until: number;
  /** The number of the roster that the change creates. */
  readonly serial: number;
  /** Its digest, which all approvers must see alike. */
  readonly roster: string;
  /** One line for each difference. */
  readonly change: readonly string[];
  /** The reason for which the nodes now hold the change back, even if it has enough approvals. */
  readonly obstacle?: string | undefined;
};

/** Gets the lines of `Progress.change` before anything is signed, and throws to refuse. */
export type Confirm = (change: readonly string[]) => Promise<void>;

/**
 * Approves a change of the ledger's nodes and rules. The running node passes the approval on.
 * @returns undefined if the request is in force already
 * @throws SwarmkeepError `bad-change`, also at a node that leaves; `outdated-nodes`, `bad-chain-data`, and those of `chainOf`
 */
export async function approveChange(
  folder: NodeFolder,
  request: ChangeRequest,
  confirm?: Confirm,
): Promise<Progress | undefined> {
  const { roster: from } = await chainOf(folder);
  const next = requestedRoster(from, request);
  return next && approve(folder, from, stepBetween(from, next), badChange, confirm);
}

/**
 * Approves that `node` replaces the voting node of the operator `name`.
 * @throws SwarmkeepError `bad-replacement`, `outdated-nodes`, `bad-chain-data`
 */
export async function approveReplacement(
  folder: NodeFolder,
  name: string,
  node: ChainNode,
  confirm?: Confirm,
): Promise<Progress> {
  const { roster: from } = await chainOf(folder);
  const seat = from.nodes.findIndex((one) => one.name === name);
  if (seat < 0) {
    const names = from.nodes.map((one) => quotedText(one.name)).join(", ");
    throw badReplacement(`no node belongs to ${quotedText(name)}`, `Name one of ${names}.`);
  }
  const isReader = from.readers?.some((reader) => isSameNode(reader, node)) === true;
  const next = isReader ? requestedRoster(from, { remove: [name], add: [node] }) : undefined;
  return approve(folder, from, next === undefined ? { seat, node } : { next }, badReplacement, confirm);
}

async function approve(
  folder: NodeFolder,
  from: Roster,
  step: Step,
  refused: typeof badChange,
  confirm?: Confirm,
): Promise<Progress> {
  const [by, next] = [seatOf(folder, from), checkStep(from, step)];
  if (!stayingNodes(from, step).some((node) => node === from.nodes[by])) {
    throw refused(
      "only the nodes that vote before and after a change approve it",
      "Ask the other operators to run this command.",
    );
  }
  const reports = (await reportsOf(folder, allNodes(from))).filter((report) => report !== undefined);
  const own = reports.find(({ node }) => node === from.nodes[by]);
  if (own === undefined || own.isCatchingUp) {
    throw refused(
      "your node does not run, or has not caught up",
      "Start it with `swarmkeep chain run`, and repeat the command.",
    );
  }
  const outdated = outdatedNodes(from, step, reports);
  if (outdated !== undefined) {
    throw new SwarmkeepError(`the change was not approved: ${outdated}`, {
      kind: "refused",
      code: "outdated-nodes",
      advice: "Have their operators upgrade Swarmkeep and restart `chain run`, one at a time. Then repeat the command.",
    });
  }
  const late = lateFork(from.forks, next.forks, own.time);
  if (late !== undefined) {
    throw refused(
      `the old and the new time of the fork ${late} must both be after ${when(own.time + FORK_NOTICE_SECONDS)}`,
      "Leave an hour between the last approval and the fork. A fork that is nearer cannot be moved.",
    );
  }
  const lines = describeChange(from, next);
  await confirm?.(lines);
  const until = own.time + APPROVAL_SECONDS;
  const signature = signApproval(folder.tls.key, from, step, until);
  const change = { from, ...step, approvals: [{ by, until, signature }] };
  await writeOwnApproval(folder, change);
  await untilPassedOn(folder, from, signature);
  return {
    approvals: validApprovals(withApprovals(change, reports), own.time).length,
    needed: quorumSize(from),
    until,
    serial: next.serial,
    roster: rosterDigest(next),
    change: lines,
    obstacle: obstacleTo(from, step, reports),
  };
}

/** Waits until the running node reports its new approval, so that the next operator's command counts it. */
async function untilPassedOn(folder: NodeFolder, from: Roster, signature: string): Promise<void> {
  const own = from.nodes.filter((node) => isOwn(folder, node));
  for (let attempt = 0; attempt < PASSING_ON.attempts; attempt++) {
    const [report] = await reportsOf(folder, own);
    if (report?.roster !== rosterDigest(from) || report.approval?.signature === signature) break;
    await systemClock.sleep(PASSING_ON.milliseconds);
  }
}

function badReplacement(message: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "refused", code: "bad-replacement", advice });
}
