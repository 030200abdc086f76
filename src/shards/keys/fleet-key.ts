/**
 * Keys with which a fleet's owner decrypts sealed data (docs/protocol/shards.md, section 10). Each device wraps its
 * sealing keys with an opening key; the result is called an envelope. An opening key derives from both the master
 * secret and a per-version secret, so erasing the latter locks out even the master's owner. The per-version secrets
 * form a hash chain, whose state yields later versions but no earlier ones. None of these keys reveals a device's seed.
 */
import { randomBytes } from "node:crypto";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { TAG } from "../../base/statements/tags.js";
import { hmac, plainView, u64, wipe } from "../../base/runtime/kdf.js";
import { KEY_LENGTH, type KeySource } from "./derivation.js";
import { ENVELOPE_LENGTH } from "./envelope.js";

export const MAXIMUM_KEY_BYTES = 1 << 28;
export const MAXIMUM_RETAINED = 1 << 20;
/**
 * Limit on hash chain steps to a version whose number an attacker can choose, in a message or on the ledger. Covers 216
 * years of rotations every 19 hours.
 */
export const MAXIMUM_CHAIN_STEPS = 100_000;
/** A row of `envelopes`: u64 device | envelope. */
export const ROW_LENGTH = 8 + ENVELOPE_LENGTH;
const FORMAT = 1;

export interface RetainedVersion {
  readonly version: number;
  /** End of retention in seconds since 1970, or `WHILE_IN_FORCE`. */
  readonly until: number;
  readonly secret: Uint8Array;
  /** Wrapped message keys of each device, for sealed data that does not carry them itself. Usually empty. */
  readonly envelopes: Uint8Array;
}

export interface Retained {
  /** The first version whose secret follows from `chain`. */
  readonly next: number;
  readonly chain: Uint8Array;
  readonly versions: readonly RetainedVersion[];
}

/** Opens the data of one fleet: of its retained versions, and of all later ones. */
export interface FleetKey extends Retained {
  readonly fleetId: number;
  /** The fleet's secret derived from the master (`masterPart`), 32 bytes. */
  readonly key: Uint8Array;
}

/** Returns the master's part of a fleet's key, which the caller erases. */
export async function masterPart(source: KeySource, meshId: Uint8Array, fleetId: number): Promise<Uint8Array> {
  return source.mac(Buffer.concat([Buffer.from(TAG.openingKey), meshId, u64(fleetId)]));
}

/** Derives a device's opening key for one version. The caller erases it. */
export function openingKey(
  key: Uint8Array,
  { version, secret }: Pick<RetainedVersion, "version" | "secret">,
  device: number,
): Uint8Array {
  return hmac(key, TAG.openingKey, u64(device), u64(version), secret);
}

export function newChain(): Uint8Array {
  return randomBytes(KEY_LENGTH);
}

/** Advances the hash chain: returns the current version's secret and the next state. */
export function stepChain(chain: Uint8Array): { readonly secret: Uint8Array; readonly chain: Uint8Array } {
  const step = (purpose: number): Uint8Array => hmac(chain, TAG.openingChain, Uint8Array.of(purpose));
  return { secret: step(0), chain: step(1) };
}

/** @throws Refusal `malformed` if there are more versions than `decodeRetained` reads */
export function encodeRetained({ next, chain, versions }: Retained): Uint8Array {
  if (versions.length > MAXIMUM_RETAINED)
    throw malformed("retained.versions", `must have at most ${MAXIMUM_RETAINED} items, not ${versions.length}`);
  const rows = versions.map(({ version, until, secret, envelopes }) => [version, until, secret, envelopes]);
  return encodeCbor([next, chain, rows]);
}

const LIMITS = { maximumLength: MAXIMUM_KEY_BYTES, maximumDepth: 3 };
const readRetained = tuple<Retained>({
  next: uint(2 ** 32),
  chain: bytes(KEY_LENGTH),
  versions: list(
    tuple<RetainedVersion>({
      version: uint(0xffff_ffff),
      until: uint(),
      secret: bytes(KEY_LENGTH),
      envelopes: bytes(0, MAXIMUM_KEY_BYTES),
    }),
    0,
    MAXIMUM_RETAINED,
  ),
});
const readFleetKey = tuple({
  format: oneOf(FORMAT),
  fleetId: uint(),
  key: bytes(KEY_LENGTH),
  retained: bytes(1, MAXIMUM_KEY_BYTES),
});

/** Decodes a CBOR-encoded `Retained`. @throws Refusal `malformed` */
export function decodeRetained(encoded: Uint8Array): Retained {
  const retained = readRetained(decodeCbor(plainView(encoded), "retained", LIMITS), "retained");
  if (retained.versions.every(({ envelopes }) => envelopes.length % ROW_LENGTH === 0)) return retained;
  throw malformed("retained.envelopes", `must have ${ROW_LENGTH} bytes for each device`);
}

export function encodeFleetKey(key: FleetKey): Uint8Array {
  return encodeCbor([FORMAT, key.fleetId, key.key, encodeRetained(key)]);
}

/**
 * Reads the file that `swarmkeep shards delegate` writes.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeFleetKey(delegated).fleetId; // => 1
 * ```
 */
export function decodeFleetKey(encoded: Uint8Array): FleetKey {
  const { fleetId, key, retained } = readFleetKey(decodeCbor(plainView(encoded), "fleetKey", LIMITS), "fleetKey");
  try {
    return { fleetId, key, ...decodeRetained(retained) };
  } finally {
    wipe(retained);
  }
}

export function wipeFleetKey({ key, chain, versions }: FleetKey): void {
  wipe(key, chain);
  for (const { secret } of versions) wipe(secret);
}
