/** Fetches what a verification needs from the explorer's server. A request that fails leaves its reason. */
import { hexToBytes } from "@noble/hashes/utils.js";

import { Refusal } from "../../base/encoding/refusal.js";
import * as v from "../../base/encoding/schema.js";
import { trustFrom } from "../../ca/core/bundle.js";
import { type DrlProof, decodeDrlProof } from "../../ca/core/drl.js";
import type { FormerKeys, GenerationTrust } from "../../committee/core/succession.js";
import type { GenerationKeys, Standing, Trust } from "../views/certificates/view.js";

/** Says why a request has no usable answer. */
export class Unanswered extends Error {}

export type Answered<T> = T | Unanswered;

/** The part of the ledger's trust data that verification uses. */
export interface LedgerKeys extends Omit<Trust, "generations" | "firstRootKey" | "laterRoot"> {
  readonly firstRootKey?: string | undefined;
  readonly laterRoot?: string | undefined;
  readonly generations: readonly (Pick<GenerationKeys, "generation" | "bls" | "ed25519"> & {
    readonly since?: number | undefined;
    readonly crossCertificate?: { readonly der: string } | undefined;
  })[];
}

export type Mesh = ReturnType<typeof trustFrom> & GenerationTrust;

export interface Evidence {
  /** Seconds since 1970. */
  readonly time: number;
  readonly standing: Answered<Standing>;
  readonly trust: LedgerKeys;
  readonly mesh: Mesh;
}

/** Returns the evidence, with the state of a device if one is given. @throws Unanswered if there are no keys */
export type Gather = (device?: number) => Promise<Evidence>;

/** Time limit of one request. It exceeds the time for which the server waits for its index. */
const PATIENCE_MILLISECONDS = 5_000;

const hex = (bytes: number): v.Schema<string> => v.text("hexadecimal digits", new RegExp(`^[0-9a-f]{${2 * bytes}}$`));

const KEYS = v.object({
  chainId: v.text("a number", /^\d+$/),
  meshId: hex(32),
  ...v.each(["anchor", "registry", "revocationList"], hex(20)),
  rootKey: hex(33),
  firstRootKey: v.optional(hex(33)),
  laterRoot: v.optional(hex(32)),
  generations: v.array(
    v.object({
      generation: v.count,
      bls: hex(48),
      ed25519: hex(32),
      since: v.optional(v.count),
      crossCertificate: v.optional(v.object({ der: v.string() })),
    }),
  ),
});

const STANDING = v.object({
  block: v.count,
  keys: v.oneOf(["in-force", "stolen", "dissolved"]),
  epoch: v.count,
  committee: v.strings,
  change: v.optional(v.object({ block: v.count, time: v.count, head: v.optional(v.count) })),
  isRefused: v.optional(v.boolean()),
});

const ERROR = v.object({ error: v.object({ message: v.string() }) });
const MALFORMED = "the explorer's answer is malformed";

async function request<T>(path: string, schema: v.Schema<T>): Promise<Answered<T>> {
  try {
    const response = await fetch(`/api${path}`, { signal: AbortSignal.timeout(PATIENCE_MILLISECONDS) });
    const text = await response.text();
    if (response.ok) return v.tryJson(schema, text) ?? new Unanswered(MALFORMED);
    return new Unanswered(
      v.tryJson(ERROR, text)?.error.message ?? `the explorer answers with status ${response.status}`,
    );
  } catch {
    return new Unanswered("the request to the explorer got no answer");
  }
}

export async function evidenceAt(time: number, device: number | undefined): Promise<Evidence> {
  // In this order, the keys come from an index that has the confirmed block.
  const standing = await request(`/standing${device === undefined ? "" : `?device=${device}`}`, STANDING);
  const trust = await request("/trust", KEYS);
  if (trust instanceof Unanswered) throw trust;
  return { time, standing, trust, mesh: meshOf(trust) };
}

/** Fetches a device's revocation proof, whose signature the caller has to verify. */
export async function proofFor(index: number): Promise<Answered<DrlProof>> {
  const answer = await request(`/revocation/proofs/${index}`, v.object({ proof: v.bytes() }));
  try {
    return answer instanceof Unanswered ? answer : decodeDrlProof(answer.proof);
  } catch (error) {
    if (error instanceof Refusal) return new Unanswered(MALFORMED);
    throw error;
  }
}

export function meshOf(trust: LedgerKeys): Mesh {
  const [newest] = trust.generations;
  if (newest === undefined) throw new Unanswered("the explorer knows no group keys yet");
  const mesh = trustFrom({
    generation: newest.generation,
    keys: { bls: hexToBytes(newest.bls), ed25519: hexToBytes(newest.ed25519) },
    meshId: hexToBytes(trust.meshId),
    chainId: BigInt(trust.chainId),
    anchor: hexToBytes(trust.anchor),
    registry: hexToBytes(trust.registry),
    revocationList: hexToBytes(trust.revocationList),
  });
  return { ...mesh, former: formerKeys(trust) };
}

function formerKeys({ generations: [newest, before] }: LedgerKeys): FormerKeys | undefined {
  if (newest?.since === undefined || before === undefined) return undefined;
  const keys = { bls: hexToBytes(before.bls), ed25519: hexToBytes(before.ed25519) };
  return { generation: before.generation, keys, since: newest.since };
}
