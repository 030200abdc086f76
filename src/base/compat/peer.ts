/**
 * Finds out whether a peer has a capability of `capabilities.ts`. Nothing is remembered here, since a peer may be
 * upgraded or rolled back at any time. Every result is the peer's own claim: it may select a fallback or an error
 * message, but must never skip a verification.
 */
import { type CborValue, decodeCbor, encodeCbor } from "../encoding/cbor.js";
import { uint } from "../encoding/reader.js";
import { SwarmkeepError } from "../statements/errors.js";
import {
  ANNOUNCED,
  type AnnouncedCapability,
  CAPABILITIES,
  NO_ROUTE,
  REPORTED,
  CAPABILITY_PATH,
  type ReportedCapability,
  type ReportedRow,
  TRIED,
  type TriedCapability,
  type TriedRow,
} from "./capabilities.js";

/** Sends a GET to a peer, and returns the body of its answer. */
export type AskPeer = (path: string, limits: { readonly maximumAnswerBytes: number }) => Promise<Uint8Array>;

const LIMITS = { maximumLength: 4_096, maximumDepth: 1 } as const;

const revisionFor = (name: ReportedCapability): number | undefined => (REPORTED[name] as ReportedRow).revision;

/**
 * Asks a validator whether it has all of these capabilities, with at most one request to each route that reports them.
 * @throws the error of a request that the validator did not answer; Refusal `malformed`
 */
export async function supports(ask: AskPeer, needs: readonly ReportedCapability[]): Promise<boolean> {
  const read = async (path: string, field: string): Promise<CborValue> =>
    decodeCbor(await ask(path, { maximumAnswerBytes: LIMITS.maximumLength }), field, LIMITS);
  const names = needs.filter((name) => revisionFor(name) === undefined);
  const revision = Math.max(0, ...needs.map((name) => revisionFor(name) ?? 0));
  try {
    const listed = names.length === 0 ? [] : await read(CAPABILITY_PATH.list, "abilities");
    if (!Array.isArray(listed) || !names.every((name) => listed.includes(name))) return false;
    return revision === 0 || uint(0xff)(await read(CAPABILITY_PATH.revision, "revision"), "revision") >= revision;
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === NO_ROUTE) return false;
    throw error;
  }
}

/** Returns this program's answer at `CAPABILITY_PATH.list`. */
export function encodeOwnCapabilities(): Uint8Array {
  return encodeCbor((Object.keys(REPORTED) as ReportedCapability[]).filter((name) => revisionFor(name) === undefined));
}

/** Returns whether a request that needs a capability failed because the peer lacks it. */
export function lacks(name: TriedCapability, error: unknown): boolean {
  const { refusals }: TriedRow = TRIED[name];
  return error instanceof SwarmkeepError && refusals.includes(error.code);
}

/** Returns the answer to a request that needs a capability; undefined if the peer lacks it. */
export function ifSupported<T>(name: TriedCapability, answer: Promise<T>): Promise<T | undefined> {
  return answer.catch((error: unknown) => (lacks(name, error) ? undefined : Promise.reject(error)));
}

/** Adds the announcement of a client's capability to the path of a request. */
export function announcing(name: AnnouncedCapability, path: string): string {
  return `${path}${path.includes("?") ? "&" : "?"}${ANNOUNCED[name].parameter}`;
}

/** Returns whether the client of a request has announced a capability. */
export function announces(name: AnnouncedCapability, query: { has(name: string): boolean }): boolean {
  return query.has(ANNOUNCED[name].parameter.replace(/=.*/, ""));
}

/** Returns the number of the first version that has a capability, for a message. */
export function firstVersionWith(name: keyof typeof CAPABILITIES): string {
  return CAPABILITIES[name].since;
}
