/** Rules of a policy over the event log, and their encoding (docs/protocol/attestation.md, section 10). */
import { bytesToHex } from "@noble/hashes/utils.js";

import { compareBytes } from "../../../base/crypto/bytes.js";
import { type CborValue, encodeCbor } from "../../../base/encoding/cbor.js";
import { type Reader, boolean, bytes, list, map, optional, text, tuple, uint } from "../../../base/encoding/reader.js";
import { MAXIMUM_EVENTS } from "../event-log.js";
import { REGISTERS } from "../tpm/banks.js";
import { MAXIMUM_PATTERNS, patternProblem } from "./command-line.js";

/**
 * Length of the digest prefix that a policy stores for a known event. A short prefix is safe, since it affects only
 * which event a negative verdict names, not the verdict itself.
 */
export const KNOWN_EVENT_BYTES = 4;
const MAXIMUM_VALUES = 4_096;
const MAXIMUM_CHAINS = 16;
const MAXIMUM_STAGES = 16;

export type Digests = readonly Uint8Array[];
/** Approved programs for each position in the order in which they start. */
export type BootChain = readonly Digests[];

export interface BootRules {
  /** Whether quotes that rely on SHA-1 are accepted. */
  readonly acceptsSha1?: boolean | undefined;
  /** Whether firmware and shim have to enforce signatures; `authorities` and `revocations` imply it. */
  readonly secureBoot?: boolean | undefined;
  /** Fingerprints of the certificates that may authorise programs. */
  readonly authorities?: Digests | undefined;
  /** Fingerprints that dbx has to contain. */
  readonly revocations?: Digests | undefined;
  /** Programs in PCR 4. */
  readonly bootChains?: readonly BootChain[] | undefined;
  /** Approved digests in PCR 9: the files that GRUB reads, and the initrd. */
  readonly files?: Digests | undefined;
  /** Patterns, of which each command line has to match one. */
  readonly commandLines?: readonly string[] | undefined;
  /** Approved digests in PCR 12 that are not command lines; applies with `commandLines`. */
  readonly addOns?: Digests | undefined;
  /** Digest prefixes of the events seen on approved machines, for each PCR whose values the policy lists. */
  readonly knownEvents?: readonly { readonly register: number; readonly digests: Digests }[] | undefined;
}

const fingerprints = list(bytes(32), 1, MAXIMUM_VALUES);
const digests = (minimum: number): Reader<Digests> => list(bytes(20, 64), minimum, MAXIMUM_VALUES);
const pattern = text("a pattern of a command line", (value) => patternProblem(value) === undefined);
const knownEvents = tuple({
  register: uint(REGISTERS - 1),
  digests: list(bytes(KNOWN_EVENT_BYTES), 0, MAXIMUM_EVENTS),
});

/** Decodes the rules. The caller checks for canonical order by encoding them again. */
export const readBootRules: Reader<BootRules> = map<Required<BootRules>>({
  acceptsSha1: optional(1, boolean),
  secureBoot: optional(2, boolean),
  authorities: optional(3, fingerprints),
  revocations: optional(4, fingerprints),
  bootChains: optional(5, list(list(digests(1), 1, MAXIMUM_STAGES), 1, MAXIMUM_CHAINS)),
  files: optional(6, digests(0)),
  commandLines: optional(7, list(pattern, 1, MAXIMUM_PATTERNS)),
  addOns: optional(8, digests(1)),
  knownEvents: optional(9, list(knownEvents, 1, REGISTERS)),
});

/** Returns each value once, by ascending bytes. */
export function distinct(values: Digests): Uint8Array[] {
  return [...new Map(values.map((value) => [bytesToHex(value), value])).values()].toSorted(compareBytes);
}

/** Returns each item once, by ascending encoding. */
function asSet(items: readonly CborValue[]): CborValue[] {
  const byEncoding = new Map(items.map((item) => [bytesToHex(encodeCbor(item)), item]));
  return [...byEncoding].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, item]) => item);
}

const unlessEmpty = (items: readonly CborValue[] = []): CborValue | undefined =>
  items.length > 0 ? asSet(items) : undefined;

/** Returns the canonical CBOR form of the rules; undefined if there are none. */
export function bootRulesValue(rules: BootRules = {}): CborValue | undefined {
  const known = new Map(rules.knownEvents?.map(({ register, digests }) => [register, asSet(digests)]));
  const parts = [
    rules.acceptsSha1 || undefined,
    rules.secureBoot || undefined,
    unlessEmpty(rules.authorities),
    unlessEmpty(rules.revocations),
    unlessEmpty(rules.bootChains?.map((chain) => chain.map(asSet))),
    rules.files && asSet(rules.files),
    unlessEmpty(rules.commandLines),
    unlessEmpty(rules.addOns),
    unlessEmpty([...known]),
  ];
  const entries = parts.flatMap((part, at) => (part === undefined ? [] : [[at + 1, part] as const]));
  return entries.length === 0 ? undefined : new Map<number, CborValue>(entries);
}
