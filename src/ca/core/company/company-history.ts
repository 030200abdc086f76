/**
 * Replaced versions of the company chain (docs/protocol/root.md, section 6). A device presents the version that it has
 * fetched, so the newest one does not show when its files fail.
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../../base/encoding/reader.js";
import { type DocumentKind, precedenceOfVersion } from "../roots/document-kinds.js";
import { type CompanyChain, MAXIMUM_COMPANY_CHAIN_LENGTH, companyEnd } from "./company-chain.js";

export const KEPT_VERSIONS = 32;
const RECORD_LENGTH = MAXIMUM_COMPANY_CHAIN_LENGTH + 16;
export const MAXIMUM_HISTORY_LENGTH = KEPT_VERSIONS * (RECORD_LENGTH + 4);
/** Longest time from the signed time of a version to its publication, which may wait for an external root. */
const PUBLICATION_SECONDS = 30 * 86_400;

export interface ReplacedChain {
  readonly chain: CompanyChain;
  /** When a validator first got a later version, in seconds since 1970. It is not signed. */
  readonly until: number;
}

/** A CA's certificates as the mesh has served them. Both times are inclusive, in seconds since 1970. */
export interface Served {
  /** Infinity if they are still served. */
  readonly until: number;
  readonly notAfter: number;
}

export interface ServedHistory {
  readonly served: readonly Served[];
  /** A certificate from up to this time may have come with a version that `served` lacks; 0 if none is missing. */
  readonly unknownUntil: number;
}

const FIELD = "replacedChain";
const readRecord = tuple({ chain: bytes(1, MAXIMUM_COMPANY_CHAIN_LENGTH), until: uint() });
const readRecords = list(bytes(1, RECORD_LENGTH), 0, KEPT_VERSIONS);

export const precedenceOfChain = (chain: CompanyChain): number => precedenceOfVersion(chain, chain.sequence);
export const encodeReplacedChain = ({ chain, until }: ReplacedChain): Uint8Array => encodeCbor([chain.encoded, until]);

/** @throws Refusal */
export function verifyReplacedChain(encoded: Uint8Array, kind: DocumentKind<CompanyChain>): ReplacedChain {
  const { chain, until } = readRecord(
    decodeCbor(encoded, FIELD, { maximumLength: RECORD_LENGTH, maximumDepth: 1 }),
    FIELD,
  );
  return { chain: kind.verify(chain), until };
}

/** Verifies a validator's list of records. @throws Refusal */
export function verifyReplacedChains(encoded: Uint8Array, kind: DocumentKind<CompanyChain>): ReplacedChain[] {
  const value = decodeCbor(encoded, FIELD, { maximumLength: MAXIMUM_HISTORY_LENGTH, maximumDepth: 1 });
  return readRecords(value, FIELD).map((one) => verifyReplacedChain(one, kind));
}

/** Orders the versions up to `newest`. @param replaced from any validators; a version's earliest `until` counts */
export function companyHistory(newest: CompanyChain | undefined, replaced: readonly ReplacedChain[]): ServedHistory {
  if (newest === undefined) return { served: [], unknownUntil: 0 };
  const served = [{ until: Infinity, notAfter: companyEnd(newest) }];
  const ordered = replaced.toSorted(
    (a, b) => precedenceOfChain(b.chain) - precedenceOfChain(a.chain) || a.until - b.until,
  );
  let [next, since, unknownUntil] = [newest, newest.time, 0];
  for (const { chain, until } of ordered) {
    if (precedenceOfChain(chain) >= precedenceOfChain(next)) continue;
    if (chain.sequence < next.sequence - 1) unknownUntil ||= since;
    // The successor's signed time limits what a dishonest validator can claim.
    served.push({ until: Math.min(Math.max(until, since), since + PUBLICATION_SECONDS), notAfter: companyEnd(chain) });
    // A version that a thief of the root key has dated ahead must not affect certificates from after its replacement.
    [next, since] = [chain, Math.min(chain.time, since)];
  }
  if (next.sequence > 1) unknownUntil ||= since;
  return { served, unknownUntil };
}

/** Returns the earliest end among the versions that a device can have fetched since a time; Infinity without one. */
export function earliestEnd(served: readonly Served[], since: number): number {
  return served.reduce(
    (end, { until, notAfter }) => (since <= Math.min(until, notAfter) ? Math.min(end, notAfter) : end),
    Infinity,
  );
}
