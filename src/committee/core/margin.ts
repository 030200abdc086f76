/**
 * The margin of a mesh: how many more machines may fail before it stops (docs/reference/health.md). On a consortium's
 * own ledger, that depends on the ledger's nodes as well as on the validators.
 */
import type { CborValue } from "../../base/encoding/cbor.js";
import { type Reader, boolean, list, text, tuple, uint } from "../../base/encoding/reader.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_COMMITTEE, agreedByMoreThan } from "../../base/statements/quorum.js";
import { quotedText } from "../../base/statements/text.js";

/** The votes on a consortium's ledger. Nodes that only read are not counted. */
export type NodeCount = {
  readonly total: number;
  /** The number of votes that decide a block. */
  readonly needed: number;
  /** The number of nodes whose votes are in recent blocks; 0 while the ledger is halted. */
  readonly voting: number;
  readonly isHalted: boolean;
  /** The operators of the nodes that do not vote. During a halt, only of those that could not vote on a next block. */
  readonly missing: readonly string[];
};

/** Longer names are cut, so that a status stays small. */
const NAME_CHARACTERS = 64;

/**
 * Returns how many more validators or ledger nodes may fail, whichever is less; negative if too few are left.
 * @param validators the number of ready members beyond those needed for a signature
 * @param nodes undefined on any other chain than a consortium's
 */
export function marginOf(validators: number, nodes: NodeCount | undefined): number {
  return nodes === undefined ? validators : Math.min(validators, nodes.voting - nodes.needed);
}

/**
 * Combines the counts of members in office. No result is worse than an honest member's report, so f members
 * cannot raise an alarm. Nor can they hide what f + 1 honest members report.
 * @param counts at most one of each member; undefined for a member without a node
 * @returns undefined unless more than f members report on the same roster
 */
export function agreedCount(f: number, counts: readonly (NodeCount | undefined)[]): NodeCount | undefined {
  const sizeOf = ({ total, needed }: NodeCount): string => `${needed}/${total}`;
  const given = counts.filter((count) => count !== undefined);
  const [size] = agreedByMoreThan(f, given, sizeOf);
  if (size === undefined) return undefined;
  const same = given.filter((count) => sizeOf(count) === sizeOf(size));
  const names = same.flatMap(({ missing }) => [...new Set(missing)]);
  return {
    total: size.total,
    needed: size.needed,
    voting: same.map(({ voting }) => voting).toSorted((a, b) => a - b)[f] ?? 0,
    isHalted: same.filter(({ isHalted }) => isHalted).length > f,
    missing: agreedByMoreThan(f, names).toSorted(),
  };
}

export function isComplete({ total, voting }: NodeCount): boolean {
  return voting >= total;
}

/** Returns words such as `3 of 4 ledger nodes vote, and 3 are needed; missing: "west"`. */
export function describeNodes({ total, needed, voting, isHalted, missing }: NodeCount): string {
  const count = isHalted
    ? `the ledger has halted, and needs the votes of ${needed} of its ${total} nodes`
    : `${voting} of ${total} ledger nodes vote, and ${needed} are needed`;
  return missing.length === 0 ? count : `${count}; missing: ${missing.map(quotedText).join(", ")}`;
}

export const NODES_REMEDY =
  "Run `swarmkeep chain status` beside a node. The operator of a missing node has to start `swarmkeep chain run`, or read its log.";

/** @throws SwarmkeepError `ledger-halted`, also if too few votes are seen, as when no commit can be read */
export function expectVotes(nodes: NodeCount | undefined): void {
  if (nodes === undefined || (!nodes.isHalted && nodes.voting >= nodes.needed)) return;
  const finding = nodes.isHalted ? "no block is decided" : "too few votes are seen";
  throw new SwarmkeepError(`${finding}: ${describeNodes(nodes)}`, {
    kind: "network",
    code: "ledger-halted",
    advice: NODES_REMEDY,
    details: { needed: nodes.needed, missing: nodes.missing },
  });
}

export function shortName(name: string): string {
  return [...name].slice(0, NAME_CHARACTERS).join("");
}

const size = uint(MAXIMUM_COMMITTEE);
const name = text(`a name of up to ${NAME_CHARACTERS} characters`, (value) => shortName(value) === value);

export const readNodeCount: Reader<NodeCount> = tuple<NodeCount>({
  total: size,
  needed: size,
  voting: size,
  isHalted: boolean,
  missing: list(name, 0, MAXIMUM_COMMITTEE),
});

export function nodeCountItems({ total, needed, voting, isHalted, missing }: NodeCount): CborValue {
  return [total, needed, voting, isHalted, missing];
}
