/** Reads docs/protocol/vectors.json as docs/protocol/vectors.md describes it, and compares a verifier's results. */
import { readFileSync } from "node:fs";

import { concatBytes, hexToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import type { TrustPins } from "../../../src/ca/core/next-bundle.js";

export interface Case {
  readonly name: string;
  readonly expect: string;
  readonly needs?: readonly string[];
}
export interface SignatureCase extends Case {
  readonly algorithm: number;
  readonly key: Uint8Array;
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
}
export interface BundleCase extends Case {
  readonly rootFingerprint: Uint8Array;
  readonly meshId: Uint8Array;
  readonly chainId: number;
  readonly anchor: Uint8Array;
  readonly bundle: Uint8Array;
  readonly now: number | null;
  readonly generation?: number;
}
export interface VerifierCase extends BundleCase {
  readonly audience: string;
  readonly scope: string;
  readonly scopeRule: "overlap" | "equal";
  readonly graceSeconds: number;
}
export interface PresentationCase extends VerifierCase {
  readonly challenge: Uint8Array;
  readonly presentation: Uint8Array;
}
export interface MessageCase extends VerifierCase {
  readonly now: number;
  readonly receivedAt: number;
  readonly maximumAgeSeconds: number;
  readonly proof: Uint8Array | null;
  readonly message: Uint8Array;
}
export interface JointCase extends BundleCase {
  readonly now: number;
  readonly proof: Uint8Array;
  readonly graceSeconds: number;
  readonly device: number;
  readonly fleetId: number;
  readonly receivedAt: number | null;
  readonly retiredKeys: boolean;
  readonly used: readonly number[];
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
}
export interface X509Case extends BundleCase {
  readonly now: number;
  readonly certificate: Uint8Array;
  readonly twinIssuer: Uint8Array;
  readonly index: number;
  readonly scope: string;
  readonly isClient: boolean;
  readonly isServer: boolean;
}

export interface EncodingCase extends Case {
  readonly meshId: Uint8Array;
  readonly groupKey: Uint8Array;
  readonly serial: Uint8Array;
  readonly notBefore: number;
  readonly expires: number;
  readonly key: Uint8Array;
  readonly generation: number;
  readonly index: number;
  readonly class: number;
  readonly scope: string;
  readonly names: readonly string[];
  readonly commonName: string | null;
  readonly profile: "peer" | "client" | "server";
  readonly crlAddress: string | null;
  readonly certificate: Uint8Array;
}
/** Its further fields state the token's content. */
export interface TokenCase extends Case, Pick<UpdateStep, "groupKeys"> {
  readonly token: string;
}
interface RequestCase extends Case {
  readonly token: string;
  readonly bundle: Uint8Array;
  readonly seat: number;
  readonly period: number;
  readonly request: Uint8Array;
}
export interface IssuanceCase extends RequestCase {
  readonly now: number;
  readonly algorithm: number;
  readonly secret: Uint8Array;
  readonly k: number;
  readonly certificate: Uint8Array | null;
  readonly hasX509?: boolean;
  readonly groupAlgorithm: number;
  readonly answer: Uint8Array;
  readonly nextPeriod: number;
  readonly nextK: number;
}
export interface SpentCase extends RequestCase {
  readonly signature: Uint8Array;
}

export interface OrderCase extends BundleCase {
  readonly stored: Uint8Array;
  readonly offered: Uint8Array;
}

interface HeadCase extends BundleCase {
  readonly now: number;
  readonly number: number;
  readonly issued: number;
  readonly expires: number;
}
export interface ProofCase extends HeadCase {
  readonly proof: Uint8Array;
  readonly index: number;
  readonly isListed: boolean;
}
export interface CrlCase extends HeadCase {
  readonly crl: Uint8Array;
}

export interface Keys {
  readonly generation: number;
  readonly bls: Uint8Array;
  readonly ed25519: Uint8Array;
}
export interface UpdateStep extends BundleCase {
  readonly registry: Uint8Array | null;
  readonly revocationList: Uint8Array | null;
  readonly laterRoot: Uint8Array | null;
  readonly groupKeys: (Keys & { readonly former?: Keys & { readonly since: number } }) | null;
  readonly recovered: Uint8Array | null;
  readonly isNew?: boolean;
  readonly hasHandover?: boolean;
}
export interface TimeStep extends Omit<BundleCase, "now"> {
  readonly nonce: Uint8Array;
  readonly clock: number;
  readonly isAgreed: boolean;
  readonly clockAfter: number;
  readonly seat: number;
  readonly answer: Uint8Array;
  readonly roundTrip: number;
}
export type MemoryStep = (PresentationCase | MessageCase) & { readonly recovered?: Uint8Array };

type Fields = Readonly<Record<string, unknown>>;

export const TEXT = readFileSync(new URL("../../../docs/protocol/vectors.json", import.meta.url), "utf8");
const file = JSON.parse(TEXT) as Record<string, { defaults: Fields; cases: Fields[] }>;
const parts = file["parts"] as unknown as Readonly<Record<string, string>>;
const TEXT_FIELDS = new Set([
  "name",
  "expect",
  "audience",
  "scope",
  "scopeRule",
  "token",
  "serialNumber",
  "code",
  "ticket",
  "commonName",
  "profile",
  "crlAddress",
]);

const expanded: Record<string, Uint8Array> = {};

function bytesOf(text: string): Uint8Array {
  const bytes = (word: string) =>
    word.startsWith("$") ? (expanded[word] ??= bytesOf(parts[word.slice(1)] as string)) : hexToBytes(word);
  return concatBytes(...text.split(" ").map(bytes));
}

function decoded<T>(fields: Fields): T {
  const valueOf = (name: string, value: unknown): unknown => {
    if (typeof value === "string") return TEXT_FIELDS.has(name) ? value : bytesOf(value);
    return typeof value === "object" && value !== null && !Array.isArray(value) ? decoded(value as Fields) : value;
  };
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, valueOf(name, value)])) as T;
}

/** Returns the steps of each sequence. A step's name begins with that of its sequence. */
function sequencesOf<T>(section: string): T[][] {
  const { defaults, cases } = file[section] as { defaults: Fields; cases: Fields[] };
  return cases.map(({ steps, ...common }) =>
    (steps as Fields[]).map((step) =>
      decoded<T>({ ...defaults, ...common, ...step, name: `${String(common["name"])}: ${String(step["name"])}` }),
    ),
  );
}

function casesOf<T>(section: string): T[] {
  const { defaults, cases } = file[section] as { defaults: Fields; cases: Fields[] };
  return cases.map((fields) => decoded<T>({ ...defaults, ...fields }));
}

export const SIGNATURES = casesOf<SignatureCase>("signatures");
export const BUNDLES = casesOf<BundleCase>("bundles");
export const PRESENTATIONS = casesOf<PresentationCase>("presentations");
export const MESSAGES = casesOf<MessageCase>("messages");
export const JOINT_SIGNATURES = casesOf<JointCase>("jointSignatures");
export const X509_DEVICES = casesOf<X509Case>("x509Devices");
export const X509_ENCODINGS = casesOf<EncodingCase>("x509Encodings");
export const TOKENS = casesOf<TokenCase>("tokens");
export const JOINS = casesOf<IssuanceCase>("joins");
export const RENEWALS = casesOf<IssuanceCase>("renewals");
export const SPENT_SERIALS = casesOf<SpentCase>("spentSerials");
export const CROSS_ORDER = casesOf<OrderCase>("crossOrder");
export const PROOFS = casesOf<ProofCase>("proofs");
export const CRLS = casesOf<CrlCase>("crls");
export const UPDATES = sequencesOf<UpdateStep>("updates");
export const MEMORIES = sequencesOf<MemoryStep>("memories");
export const TIMES = sequencesOf<TimeStep>("times");

/** Returns a result, or throws an error with its code. */
type Verifier<T> = (one: T) => string | Promise<string>;

/** Runs all cases in order, and fails with those whose result differs. */
export async function expectResults<T extends Case>(cases: readonly T[], verify: Verifier<T>): Promise<void> {
  expect(cases).not.to.be.empty;
  const differences: string[] = [];
  for (const one of cases) {
    let result: string;
    try {
      result = await verify(one);
    } catch (error) {
      if (!(error instanceof SwarmkeepError)) throw error;
      result = error.code;
    }
    if (result !== one.expect) differences.push(`${one.name}: ${result} instead of ${one.expect}`);
  }
  expect(differences, differences.join("\n")).to.deep.equal([]);
}

/** As `expectResults`, with a new verifier for each sequence. */
export async function expectSequences<T extends Case>(
  sequences: readonly (readonly T[])[],
  start: (first: T) => Verifier<T> | Promise<Verifier<T>>,
): Promise<void> {
  const firsts = new Set(sequences.map(([first]) => first));
  let verify: Verifier<T>;
  await expectResults(sequences.flat(), async (step) => {
    if (firsts.has(step)) verify = await start(step);
    return verify(step);
  });
}

/** Returns the pins of a step in the library's form. */
export function pinsOf({ chainId, now, laterRoot, groupKeys, recovered, ...step }: UpdateStep): TrustPins {
  const keysOf = ({ generation, bls, ed25519 }: Keys) => ({ generation, keys: { bls, ed25519 } });
  const former = groupKeys?.former && { ...keysOf(groupKeys.former), since: groupKeys.former.since };
  const { rootFingerprint, meshId, anchor, registry, revocationList } = step;
  return {
    rootFingerprint,
    meshId,
    anchor,
    registry: registry ?? undefined,
    revocationList: revocationList ?? undefined,
    chainId: BigInt(chainId),
    now: now ?? "unknown",
    laterRoot: laterRoot ?? undefined,
    groupKeys: groupKeys === null ? undefined : { ...keysOf(groupKeys), former },
    recovered: recovered ?? undefined,
  };
}
