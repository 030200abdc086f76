/**
 * Decides from the nodes' reports whether the chain would go on after a change. Reports differ between nodes, so this
 * decides only whether a node proposes a change, and never whether it accepts a block.
 */
import { quotedText } from "../../base/statements/text.js";
import {
  type ChainNode,
  type Roster,
  type Step,
  isSameNode,
  nextRoster,
  quorumSize,
  stayingNodes,
  witnessCount,
} from "../roster.js";
import { FORK_NAMES, scheduled } from "../rules.js";
import type { PeerReport } from "./link.js";

/**
 * The kinds of change that this program can read, which its node reports. `next-roster` stands for all but forks: nodes
 * of 0.7.0 wait for it before they change a plain roster.
 */
export const ABILITIES: readonly string[] = ["next-roster", ...FORK_NAMES];
/** Reports are not taken at the same instant. */
const LAG_BLOCKS = 3;

const among = (nodes: readonly ChainNode[], node: ChainNode): boolean => nodes.some((one) => isSameNode(one, node));
const namesOf = (nodes: readonly ChainNode[]): string => nodes.map(({ name }) => quotedText(name)).join(", ");

/**
 * Names the voting nodes of the next roster that answer, but whose program does not know a fork that a step adds.
 * Forks of the present roster do not count, so that nodes cannot prevent a change by denying one.
 */
export function outdatedNodes(from: Roster, step: Step, reports: readonly PeerReport[]): string | undefined {
  const next = nextRoster(from, step);
  const forks = scheduled(next.forks).flatMap(([name]) => (from.forks?.[name] === undefined ? name : []));
  const outdated = reports
    .filter(({ node, abilities = [] }) => among(next.nodes, node) && forks.some((one) => !abilities.includes(one)))
    .map(({ node }) => node);
  return outdated.length === 0 ? undefined : `the nodes of ${namesOf(outdated)} run a Swarmkeep that cannot read it`;
}

/**
 * Returns the reason for which a step has to wait, if there is one.
 * @param reports of the voting nodes and the readers that answer
 * @param own a node that counts as running without a report
 */
export function obstacleTo(
  from: Roster,
  step: Step,
  reports: readonly PeerReport[],
  own?: ChainNode,
): string | undefined {
  const heights = reports.filter(({ node }) => among(from.nodes, node)).map(({ height }) => height);
  const reached = heights.toSorted((a, b) => b - a)[witnessCount(from) - 1] ?? 0;
  const live = reports
    .filter((one) => !one.isCatchingUp && one.votesFrom <= one.height + 1 && one.height >= reached - LAG_BLOCKS)
    .map(({ node }) => node)
    .concat(own ?? []);
  const shortage = (voters: readonly ChainNode[], needed: number): string | undefined => {
    const absent = voters.filter((node) => !among(live, node));
    if (voters.length - absent.length >= needed) return undefined;
    return `the chain would halt, since it would need ${needed} votes, and the nodes of ${namesOf(absent)} cannot vote now`;
  };
  const next = nextRoster(from, step);
  // The block after the change still needs a quorum of the former voters, although those that leave are cut off.
  return (
    outdatedNodes(from, step, reports) ??
    shortage(stayingNodes(from, step), quorumSize(from)) ??
    shortage(next.nodes, quorumSize(next))
  );
}
