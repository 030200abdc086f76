/** The roster lists the nodes and rules of a consortium's ledger. A quorum of their operators can approve the next one. */
import { type KeyObject, X509Certificate, createHash, sign, verify } from "node:crypto";

import { secp256k1 } from "@noble/curves/secp256k1.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import { toHex0x } from "../base/encoding/hex.js";
import * as v from "../base/encoding/schema.js";
import { type Endpoint, parseEndpoint } from "../base/net/endpoint.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../base/statements/quorum.js";
import { visibleText } from "../base/statements/text.js";
import { type Credit, type ForkTimes, CREDIT, FORK_TIMES, MAXIMUM_CREDITS, lateFork, scheduled } from "./rules.js";

/** The public description of a node, which is the field `node` of a member file. */
export interface ChainNode {
  /** The name of its operator. */
  readonly name: string;
  /** `host:port` with the first of its three ports. */
  readonly endpoint: string;
  /** The Ed25519 key of its votes, in hexadecimal. */
  readonly voteKey: string;
  /** CometBFT's identifier of the peer. */
  readonly cometId: string;
  /** geth's identifier of the peer: a point of secp256k1. */
  readonly gethId: string;
  /** The certificate of its link port, in base64. The same key signs its approvals. */
  readonly certificate: string;
}

export interface Roster {
  readonly chainId: number;
  /** The number of changes so far. It keeps an approval from being used twice. */
  readonly serial: number;
  /** The nodes that vote. */
  readonly nodes: readonly ChainNode[];
  /** The nodes that only get blocks. They neither vote nor approve, and no other node relies on their reports. */
  readonly readers?: readonly ChainNode[] | undefined;
  readonly forks?: ForkTimes | undefined;
  /** The coin that was created together with this roster. The next roster does not inherit it. */
  readonly coin?: readonly Credit[] | undefined;
}

/** Puts `node` in the place `seat` of a roster. */
export interface Replacement {
  readonly seat: number;
  readonly node: ChainNode;
}

/** Describes the next roster. A replacement is the short form, and the only valid one for the rosters that it can express. */
export type Step = Replacement | { readonly next: Roster };

export interface Approval {
  /** The approver's place in the roster. */
  readonly by: number;
  /** The approval's expiry in chain time, in seconds since 1970. */
  readonly until: number;
  readonly signature: string;
}

/** A step with everything that is needed to check it against the digest in a block header. */
export type Change = Step & { readonly from: Roster; readonly approvals: readonly Approval[] };

/** With the voting nodes, they stay below the 50 peers that geth dials. */
const MAXIMUM_READERS = 16;
const PORTS = { comet: 0, geth: 1, link: 2 } as const;
export const UNIQUE = ["name", "endpoint", "voteKey", "cometId", "gethId", "certificate"] as const;

/** Returns one of the three consecutive ports that begin at `first`. @throws SwarmkeepError `bad-endpoint` */
export function portOf(first: string, kind: keyof typeof PORTS): Endpoint {
  const { host, port } = parseEndpoint(first);
  return { host, port: port + PORTS[kind] };
}

export function isFirstPort(text: string): boolean {
  return holds(() => portOf(text, "link").port <= 65_535);
}

/** Returns the number of nodes that decide a block: more than two thirds. */
export function quorumSize({ nodes }: Roster): number {
  return Math.floor((2 * nodes.length) / 3) + 1;
}

/** Returns the number of nodes among which at least one is honest. */
export function witnessCount(roster: Roster): number {
  return roster.nodes.length - quorumSize(roster) + 1;
}

/** Returns the nodes that may connect: those that vote, and the readers. */
export function allNodes({ nodes, readers = [] }: Roster): ChainNode[] {
  return [...nodes, ...readers];
}

export function isSameNode(one: ChainNode, other: ChainNode): boolean {
  return UNIQUE.every((field) => one[field] === other[field]);
}

/** Returns 128 bits of a hash over all fields of a node, which its operator can read out to the approvers. */
export function nodeFingerprint(node: ChainNode): string {
  const text = JSON.stringify(UNIQUE.map((field) => node[field]));
  return createHash("sha256").update(text).digest("hex").slice(0, 32);
}

/** Returns whether a roster has nothing but voting nodes. */
export function isPlain({ readers = [], forks, coin = [] }: Roster): boolean {
  return readers.length + scheduled(forks).length + coin.length === 0;
}

export function rosterDigest(roster: Roster): string {
  const { chainId, serial, nodes, readers = [], forks, coin = [] } = roster;
  const rows = (list: readonly ChainNode[]): string[][] => list.map((node) => UNIQUE.map((name) => node[name]));
  const rest = isPlain(roster) ? [] : [rows(readers), scheduled(forks), coin.map((one) => [one.account, one.gwei])];
  const text = JSON.stringify([chainId, serial, rows(nodes), ...rest]);
  return toHex0x(createHash("sha256").update(text).digest());
}

export function nextRoster(from: Roster, step: Step): Roster {
  if ("next" in step) return step.next;
  const { coin: _, ...kept } = from;
  return { ...kept, serial: from.serial + 1, nodes: from.nodes.with(step.seat, step.node) };
}

/** Returns the valid form of the step between two rosters. */
export function stepBetween(from: Roster, next: Roster): Step {
  const seat = Math.max(
    0,
    from.nodes.findIndex((node, i) => !isSameNode(node, next.nodes[i] ?? node)),
  );
  const short = { seat, node: next.nodes[seat] as ChainNode };
  return rosterDigest(nextRoster(from, short)) === rosterDigest(next) ? short : { next };
}

/** Returns the nodes that vote both before and after a step, with the same keys and address. */
export function stayingNodes(from: Roster, step: Step): ChainNode[] {
  return from.nodes.filter((node, seat) =>
    "next" in step ? step.next.nodes.some((other) => isSameNode(node, other)) : seat !== step.seat,
  );
}

/**
 * Checks the rules for a step that depend neither on the time nor on approvals, and returns the next roster.
 * @throws SwarmkeepError `bad-chain-data`
 */
export function checkStep(from: Roster, step: Step): Roster {
  if ("seat" in step && step.seat >= from.nodes.length) throw badData(`the roster has no seat ${step.seat}`);
  const next = checkedRoster(nextRoster(from, step));
  if (next.chainId !== from.chainId || next.serial !== from.serial + 1) {
    throw badData(`the next roster must be number ${from.serial + 1} of the chain ${from.chainId}`);
  }
  // With a second form, a proposer could make an approved replacement unreadable for nodes that know only the first.
  if ("next" in step && "seat" in stepBetween(from, next)) throw badData("a replacement must have its short form");
  // CometBFT takes one more block from the former voters, without those that leave. Then the new ones may still be joining.
  const [staying, needed] = [stayingNodes(from, step).length, Math.max(quorumSize(from), quorumSize(next))];
  if (staying < needed) {
    throw badData(`only ${staying} nodes would vote both before and after the change, and ${needed} must`);
  }
  return next;
}

function approvalMessage(from: Roster, step: Step, until: number): Buffer {
  const digests = [from, nextRoster(from, step)].map(rosterDigest);
  return Buffer.from(`swarmkeep chain replacement ${digests.join(" ")} ${until}`);
}

export function signApproval(key: KeyObject, from: Roster, step: Step, until: number): string {
  return sign("sha256", approvalMessage(from, step, until), key).toString("base64");
}

/**
 * Returns the approvals that count at `time`, one for each node. The approval of a node that leaves does not count,
 * since the others must be able to go on without it.
 */
export function validApprovals(change: Change, time: number): Approval[] {
  const staying = stayingNodes(change.from, change);
  return change.from.nodes.flatMap((node, seat) => {
    const approval = change.approvals.find(({ by }) => by === seat);
    if (approval === undefined || !staying.includes(node) || approval.until < time) return [];
    const message = approvalMessage(change.from, change, approval.until);
    const signature = Buffer.from(approval.signature, "base64");
    return verify("sha256", message, publicKeyOf(node.certificate), signature) ? [approval] : [];
  });
}

/** Returns whether a block of this time may carry a change that `CHANGE` has read. @param digest of the roster in force */
export function isApproved(change: Change, digest: string, time: number): boolean {
  const { from } = change;
  return (
    rosterDigest(from) === digest &&
    lateFork(from.forks, nextRoster(from, change).forks, time) === undefined &&
    validApprovals(change, time).length >= quorumSize(from)
  );
}

/** @throws SwarmkeepError `bad-chain-data` */
export function checkedRoster(roster: Roster): Roster {
  const { length } = roster.nodes;
  if (length < MINIMUM_COMMITTEE || length > MAXIMUM_COMMITTEE) {
    throw badData(`a consortium needs ${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE} nodes, not ${length}`);
  }
  const nodes = allNodes(roster);
  for (const field of UNIQUE) {
    const twice = nodes.find((node, i) => nodes.findIndex((other) => other[field] === node[field]) !== i);
    if (twice !== undefined) throw badData(`the node of ${visibleText(twice.name)} has the ${field} of another node`);
  }
  // geth does not start with forks in another order.
  const forks = scheduled(roster.forks);
  const early = forks.find(([, time], i) => time < (forks[i - 1]?.[1] ?? 0));
  if (early !== undefined) throw badData(`the fork ${early[0]} must not begin before the fork that precedes it`);
  return roster;
}

const isPoint = (text: string): boolean =>
  /^[0-9a-f]{128}$/.test(text) && secp256k1.utils.isValidPublicKey(hexToBytes(`04${text}`), false);
const isCertificate = (text: string): boolean =>
  text.length <= 1_024 && holds(() => publicKeyOf(text).asymmetricKeyDetails?.namedCurve === "prime256v1");

export const NODE_ADDRESS = v.text("host:port, with a port up to 65533", isFirstPort);

export const NODE_CERTIFICATE = v.text("a certificate of a P-256 key", isCertificate);

/** The order of the fields in these schemas is part of the canonical encoding of a proposal. */
export const NODE: v.Schema<ChainNode> = v.object({
  name: v.text("a name of up to 256 characters", /^[^]{1,256}$/),
  endpoint: NODE_ADDRESS,
  voteKey: v.text("64 hexadecimal digits", /^[0-9a-f]{64}$/),
  cometId: v.text("40 hexadecimal digits", /^[0-9a-f]{40}$/),
  gethId: v.text("a public key of secp256k1", isPoint),
  certificate: NODE_CERTIFICATE,
});

export const ROSTER: v.Schema<Roster> = v.pipe(
  v.object({
    chainId: v.integer(Number.MAX_SAFE_INTEGER, 1),
    serial: v.integer(),
    nodes: v.list(NODE, MAXIMUM_COMMITTEE),
    readers: v.optional(v.list(NODE, MAXIMUM_READERS)),
    forks: v.optional(FORK_TIMES),
    coin: v.optional(v.list(CREDIT, MAXIMUM_CREDITS)),
  }),
  // An empty field is dropped, which makes it invalid in a proposal: nodes that do not know the field would refuse it.
  v.transform(({ readers = [], forks = {}, coin = [], ...plain }) =>
    checkedRoster({
      ...plain,
      ...(readers.length > 0 && { readers }),
      ...(scheduled(forks).length > 0 && { forks }),
      ...(coin.length > 0 && { coin }),
    }),
  ),
);

export const APPROVAL: v.Schema<Approval> = v.object({
  by: v.integer(MAXIMUM_COMMITTEE - 1),
  until: v.integer(),
  signature: v.text("a signature in base64", /^[\w+/=]{1,100}$/),
});

const APPROVALS = v.list(APPROVAL, MAXIMUM_COMMITTEE);

export const CHANGE: v.Schema<Change> = v.pipe(
  v.union(
    [
      v.object({ from: ROSTER, seat: v.integer(), node: NODE, approvals: APPROVALS }),
      v.object({ from: ROSTER, next: ROSTER, approvals: APPROVALS }),
    ],
    "a roster with its approved successor",
  ),
  v.transform((change) => {
    checkStep(change.from, change);
    return change;
  }),
);

/** Parses and validates JSON. @throws SwarmkeepError `bad-chain-data` */
export function readChainData<T>(schema: v.Schema<T>, content: Uint8Array | string, source: string): T {
  return v.readEdited(
    schema,
    content,
    v.quoting((problem) => badData(`${source}: ${problem}`)),
  );
}

export function badData(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "usage",
    code: "bad-chain-data",
    advice: "Correct the value, or get the file again. `validator init --chain-listen` adds a node to a member file.",
  });
}

function publicKeyOf(certificate: string): KeyObject {
  return new X509Certificate(Buffer.from(certificate, "base64")).publicKey;
}

function holds(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    return false;
  }
}
