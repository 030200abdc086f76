/** The part of an admission or a removal that concerns the operator's node, which the nodes approve and not the committee. */
import { existsSync } from "node:fs";

import { seconds, systemClock } from "../base/runtime/clock.js";
import { formatEther } from "../base/statements/ether.js";
import { quotedText, visibleText } from "../base/statements/text.js";
import type { NodeChange } from "../operator/proposals/node-change.js";
import { CHAIN_FILE } from "./chain-file.js";
import { type ChangeRequest, describeChange, requestedRoster } from "./change-request.js";
import { type NodeFolder, hasNode, openNodeFolder, readOwnApproval, seatOf } from "./node-folder.js";
import { chainOf } from "./node/supervisor.js";
import { approveChange } from "./operation.js";
import {
  type ChainNode,
  type Roster,
  NODE,
  allNodes,
  badData,
  checkStep,
  isSameNode,
  nextRoster,
  readChainData,
  rosterDigest,
  stayingNodes,
  stepBetween,
  validApprovals,
} from "./roster.js";

/** The node of a validator's data folder, with the roster that it knows. */
export interface LocalNode {
  readonly folder: NodeFolder;
  readonly roster: Roster;
}

/** What an operator sees of a change, and whether its node owes no approval of it. */
export interface NodeVerdict {
  readonly lines: readonly string[];
  readonly isSettled: boolean;
}

/** Returns the node in a data folder, if there is one that belongs to this chain. @throws those of `openNodeFolder` */
export async function localNode(data: string, chainId: bigint): Promise<LocalNode | undefined> {
  if (!hasNode(data)) return undefined;
  const folder = await openNodeFolder(data);
  if (!existsSync(folder.file(CHAIN_FILE))) return undefined;
  const { roster } = await chainOf(folder);
  return BigInt(roster.chainId) === chainId ? { folder, roster } : undefined;
}

/** @throws SwarmkeepError `bad-chain-data` */
function joiningNode({ name, joins }: NodeChange): ChainNode | undefined {
  if (joins === undefined) return undefined;
  const node = readChainData(NODE, JSON.stringify(joins.node), "the proposal's node");
  if (node.name === name) return node;
  throw badData(`the proposal's node belongs to ${quotedText(node.name)}, not to the operator ${quotedText(name)}`);
}

/** Returns the request that is still open. Coin comes only together with the node, so a late approval creates none. */
function requestOf(roster: Roster, change: NodeChange): ChangeRequest | undefined {
  const { name, leaves, joins } = change;
  const node = joiningNode(change);
  const remove = leaves && allNodes(roster).some((one) => one.name === name) ? [name] : [];
  if (node === undefined || joins === undefined) return remove.length === 0 ? undefined : { remove };
  if (roster.nodes.some((one) => isSameNode(one, node))) return undefined;
  return { remove, add: [node], coin: [{ account: joins.account, wei: joins.coin }] };
}

/** Returns whether the roster that a node knows still lacks a change. @throws SwarmkeepError `bad-chain-data` */
export function isPending(change: NodeChange, { roster }: LocalNode): boolean {
  return requestOf(roster, change) !== undefined;
}

/** Returns the next roster, or undefined if the change is in force. @throws SwarmkeepError `bad-change`, `bad-chain-data` */
function rosterAfter(roster: Roster, change: NodeChange): Roster | undefined {
  const request = requestOf(roster, change);
  const next = request && requestedRoster(roster, request);
  return next && checkStep(roster, stepBetween(roster, next));
}

/**
 * Describes a change: as the difference of rosters if the reader has a node, and else by its terms.
 * @throws SwarmkeepError `bad-change`, `bad-chain-data`
 */
export function describeNodeChange(change: NodeChange, local: LocalNode | undefined): string[] {
  if (local !== undefined) {
    const next = rosterAfter(local.roster, change);
    if (next === undefined)
      return ["The ledger's nodes need no further change, so no coin is created by this approval."];
    return titled(describeChange(local.roster, next));
  }
  const [{ name, leaves, joins }, node] = [change, joiningNode(change)];
  return [
    ...(leaves ? [`If the ledger is a consortium's, the present node of ${quotedText(name)} leaves.`] : []),
    ...(node === undefined || joins === undefined
      ? []
      : [
          `If the ledger is a consortium's, the node at ${visibleText(node.endpoint)} votes, and ${formatEther(joins.coin)} are created for ${joins.account}.`,
        ]),
  ];
}

function titled(lines: readonly string[]): string[] {
  return ["The ledger's nodes change as soon as a quorum of them has approved:", ...lines.map((line) => `  ${line}`)];
}

/**
 * Shows a change to an operator, and with `approves` has its running node approve it. It can be repeated.
 * @throws the errors of `approveChange`, such as `bad-change` if the node does not run
 */
export async function reviewNodeChange(
  change: NodeChange,
  local: LocalNode | undefined,
  approves: boolean,
): Promise<NodeVerdict> {
  const lines = describeNodeChange(change, local);
  const next = local && rosterAfter(local.roster, change);
  if (local === undefined || next === undefined) return { lines, isSettled: true };
  const { folder, roster } = local;
  const own = roster.nodes[seatOf(folder, roster)];
  if (!stayingNodes(roster, { next }).some((node) => node === own)) {
    return { lines: [...lines, "Only the nodes that vote before and after this change approve it."], isSettled: true };
  }
  const earlier = await readOwnApproval(folder);
  const counts = earlier?.from.serial === roster.serial && validApprovals(earlier, seconds(systemClock)).length > 0;
  const pending = counts ? nextRoster(roster, earlier) : undefined;
  const isApproved = pending !== undefined && rosterDigest(pending) === rosterDigest(next);
  const displaced =
    pending === undefined || isApproved
      ? []
      : ["This takes the place of your approval of another change: repeat that one when this one is in force."];
  if (!approves) return { lines: [...lines, ...displaced], isSettled: isApproved };
  const progress = await approveChange(folder, requestOf(roster, change) as ChangeRequest);
  if (progress === undefined) return { lines, isSettled: true };
  const count = `  approvals    ${progress.approvals} of the ${progress.needed} that are needed, for the roster ${progress.roster}`;
  const waits = progress.obstacle === undefined ? [] : [`  waits        ${progress.obstacle}`];
  return { lines: [...titled(progress.change), count, ...waits, ...displaced], isSettled: true };
}
