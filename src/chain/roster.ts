/** The roster lists the nodes that vote on a consortium's ledger. A quorum of their operators can replace one of them. */
import { type KeyObject, X509Certificate, createHash, sign, verify } from "node:crypto";

import { secp256k1 } from "@noble/curves/secp256k1.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import { toHex0x } from "../base/encoding/hex.js";
import * as v from "../base/encoding/schema.js";
import { type Endpoint, parseEndpoint } from "../base/net/endpoint.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../base/statements/quorum.js";
import { visibleText } from "../base/statements/text.js";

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
  /** The number of replacements so far. It keeps an approval from being used twice. */
  readonly serial: number;
  readonly nodes: readonly ChainNode[];
}

/** Puts `node` in the place `seat` of a roster. */
export interface Replacement {
  readonly seat: number;
  readonly node: ChainNode;
}

export interface Approval {
  /** The approver's place in the roster. */
  readonly by: number;
  /** The approval's expiry in chain time, in seconds since 1970. */
  readonly until: number;
  readonly signature: string;
}

/** A replacement with everything that is needed to check it against the digest in a block header. */
export interface Change extends Replacement {
  readonly from: Roster;
  readonly approvals: readonly Approval[];
}

const PORTS = { comet: 0, geth: 1, link: 2 } as const;
const UNIQUE = ["name", "endpoint", "voteKey", "cometId", "gethId", "certificate"] as const;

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

export function rosterDigest({ chainId, serial, nodes }: Roster): string {
  const text = JSON.stringify([chainId, serial, nodes.map((node) => UNIQUE.map((name) => node[name]))]);
  return toHex0x(createHash("sha256").update(text).digest());
}

/** @throws SwarmkeepError `bad-chain-data` if the result would list a name, an address or a key twice */
export function replaced(roster: Roster, { seat, node }: Replacement): Roster {
  return checkedRoster({ chainId: roster.chainId, serial: roster.serial + 1, nodes: roster.nodes.with(seat, node) });
}

function approvalMessage(from: Roster, replacement: Replacement, until: number): Buffer {
  const digests = [from, replaced(from, replacement)].map(rosterDigest);
  return Buffer.from(`swarmkeep chain replacement ${digests.join(" ")} ${until}`);
}

export function signApproval(key: KeyObject, from: Roster, replacement: Replacement, until: number): string {
  return sign("sha256", approvalMessage(from, replacement, until), key).toString("base64");
}

/**
 * Returns the approvals that count at `time`, one for each node. The approval of the node that leaves does not count,
 * since the others must be able to go on without it while its successor joins.
 */
export function validApprovals(change: Change, time: number): Approval[] {
  return change.from.nodes.flatMap((node, seat) => {
    const approval = change.approvals.find(({ by }) => by === seat);
    if (approval === undefined || seat === change.seat || approval.until < time) return [];
    const message = approvalMessage(change.from, change, approval.until);
    const signature = Buffer.from(approval.signature, "base64");
    return verify("sha256", message, publicKeyOf(node.certificate), signature) ? [approval] : [];
  });
}

/** @param digest of the roster in force */
export function isApproved(change: Change, digest: string, time: number): boolean {
  return rosterDigest(change.from) === digest && validApprovals(change, time).length >= quorumSize(change.from);
}

/** @throws SwarmkeepError `bad-chain-data` */
export function checkedRoster(roster: Roster): Roster {
  const { nodes } = roster;
  if (nodes.length < MINIMUM_COMMITTEE || nodes.length > MAXIMUM_COMMITTEE) {
    throw badData(`a consortium needs ${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE} nodes, not ${nodes.length}`);
  }
  for (const field of UNIQUE) {
    const twice = nodes.find((node, i) => nodes.findIndex((other) => other[field] === node[field]) !== i);
    if (twice !== undefined) throw badData(`the node of ${visibleText(twice.name)} has the ${field} of another node`);
  }
  return roster;
}

const isPoint = (text: string): boolean =>
  /^[0-9a-f]{128}$/.test(text) && secp256k1.utils.isValidPublicKey(hexToBytes(`04${text}`), false);
const isCertificate = (text: string): boolean =>
  text.length <= 1_024 && holds(() => publicKeyOf(text).asymmetricKeyDetails?.namedCurve === "prime256v1");

export const NODE_ADDRESS = v.text("host:port, with a port up to 65533", isFirstPort);

/** The order of the fields in these schemas is part of the canonical encoding of a proposal. */
export const NODE: v.Schema<ChainNode> = v.object({
  name: v.text("a name of up to 256 characters", /^[^]{1,256}$/),
  endpoint: NODE_ADDRESS,
  voteKey: v.text("64 hexadecimal digits", /^[0-9a-f]{64}$/),
  cometId: v.text("40 hexadecimal digits", /^[0-9a-f]{40}$/),
  gethId: v.text("a public key of secp256k1", isPoint),
  certificate: v.text("a certificate of a P-256 key", isCertificate),
});

export const ROSTER: v.Schema<Roster> = v.pipe(
  v.object({
    chainId: v.integer(Number.MAX_SAFE_INTEGER, 1),
    serial: v.integer(),
    nodes: v.list(NODE, MAXIMUM_COMMITTEE),
  }),
  v.transform((roster) => checkedRoster(roster)),
);

export const APPROVAL: v.Schema<Approval> = v.object({
  by: v.integer(MAXIMUM_COMMITTEE - 1),
  until: v.integer(),
  signature: v.text("a signature in base64", /^[\w+/=]{1,100}$/),
});

export const CHANGE: v.Schema<Change> = v.pipe(
  v.object({ from: ROSTER, seat: v.integer(), node: NODE, approvals: v.list(APPROVAL, MAXIMUM_COMMITTEE) }),
  v.forward(
    v.check(({ from, seat }) => seat < from.nodes.length, "a seat of the roster"),
    ["seat"],
  ),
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
