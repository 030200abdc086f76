/** The one request of a guest to its host, and the answer (docs/protocol/consortium.md, section 7). */
import { createHash } from "node:crypto";

import * as v from "../base/encoding/schema.js";
import { formatEndpoint, parseEndpoint } from "../base/net/endpoint.js";
import { MAXIMUM_COMMITTEE } from "../base/statements/quorum.js";
import { type ChainNode, NODE, nodeFingerprint, portOf } from "../chain/roster.js";
import { ACCOUNT } from "../operator/mesh/genesis.js";
import { ENDPOINT, SECRET } from "./invitation.js";

/** The public keys and addresses with which a guest takes part. */
export interface Offer {
  readonly account: string;
  readonly node: ChainNode;
  /** The port of a site's validator, on the host of its node. */
  readonly port?: number | undefined;
}

/** The newest public file that a guest has stored. */
export type Stage = "none" | "chain" | "mesh";

export interface Visit {
  readonly secret: string;
  readonly offer: Offer;
  /** The guest's clock, in seconds since 1970. */
  readonly time: number;
  readonly stage: Stage;
  /** The digest of the last `Answer.ports` that the guest has tried, and the first few that were closed. */
  readonly tried?: { readonly digest: string; readonly closed: readonly string[] } | undefined;
}

export const REFUSALS = ["invitation-unknown", "invitation-expired", "invitation-used", "offer-refused"] as const;
export type Refusal = (typeof REFUSALS)[number];

export interface Answer {
  readonly refusal?: Refusal | undefined;
  /** The reason for the host's wait, as text for people. */
  readonly waiting?: string | undefined;
  /** The ports of the other sites, which the guest has to try. */
  readonly ports?: readonly string[] | undefined;
  /** The text of the file that follows the guest's stage. */
  readonly file?: string | undefined;
}

export const MAXIMUM_CLOSED = 4;

export const OFFER: v.Schema<Offer> = v.object({
  account: ACCOUNT,
  node: NODE,
  port: v.optional(v.integer(65_535, 1)),
});

export const VISIT: v.Schema<Visit> = v.object({
  secret: SECRET,
  offer: OFFER,
  time: v.safeInteger,
  stage: v.oneOf(["none", "chain", "mesh"] as const),
  tried: v.optional(
    v.object({ digest: v.text("a digest", /^[0-9a-f]{32}$/), closed: v.list(ENDPOINT, MAXIMUM_CLOSED) }),
  ),
});

export const ANSWER: v.Schema<Answer> = v.object({
  refusal: v.optional(v.oneOf(REFUSALS)),
  waiting: v.optional(v.string()),
  ports: v.optional(v.list(ENDPOINT, 4 * MAXIMUM_COMMITTEE)),
  file: v.optional(v.string()),
});

/** Returns 128 bits of a hash. */
export function digestOf(values: readonly string[]): string {
  return createHash("sha256").update(JSON.stringify(values)).digest("hex").slice(0, 32);
}

/** Returns the value that a guest reads out to the founder. It covers all that the genesis and the roster say of the guest. */
export function fingerprintOfOffer({ account, node }: Offer): string {
  return digestOf([account, nodeFingerprint(node)]);
}

/** Returns the three addresses at which others reach a ledger node. */
export function portsOfNode(first: string): string[] {
  return (["comet", "geth", "link"] as const).map((kind) => formatEndpoint(portOf(first, kind)));
}

/** Returns the addresses of a site's validator and node. A registrar has none: its node opens its connections itself. */
export function portsOfOffer({ node, port }: Offer): string[] {
  return port === undefined
    ? []
    : [formatEndpoint({ ...parseEndpoint(node.endpoint), port }), ...portsOfNode(node.endpoint)];
}
