/**
 * The keys that a device retains for its sealed data (docs/protocol/shards.md, section 10), encrypted under its
 * root. The device stores them in this form, and its registrar writes the same form for a device that lost its folder.
 */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { TAG } from "../../base/statements/tags.js";
import { hmac, plainView, wipe } from "../../base/runtime/kdf.js";
import { KEY_LENGTH } from "../../shards/keys/derivation.js";
import { type MessageKeys, memoryBudget, messageKeys, open, seal } from "../../shards/keys/deterministic-aead.js";
import { joinKeys } from "../../shards/keys/envelope.js";
import { MAXIMUM_KEY_BYTES, MAXIMUM_RETAINED } from "../../shards/keys/fleet-key.js";

export interface VersionKeys {
  readonly version: number;
  /** End of retention in seconds since 1970, or `WHILE_IN_FORCE`. */
  readonly until: number;
  /** The version's IV key and encryption key (`joinKeys`). They open data that carries no wrapped copy of them. */
  readonly message: Uint8Array | null;
  /** The key that wraps them for the fleet's owner. For a joint key, the hash of the signed entry that names it. */
  readonly opening: Uint8Array | null;
}

const CONTEXT = { domain: TAG.retainedKeys, epoch: 0, associatedData: new Uint8Array() };
const readKeys = list(
  tuple<VersionKeys>({
    version: uint(0xffff_ffff),
    until: uint(),
    message: nullable(bytes(2 * KEY_LENGTH)),
    opening: nullable(bytes(KEY_LENGTH)),
  }),
  0,
  MAXIMUM_RETAINED,
);

async function underRoot<T>(root: Uint8Array, use: (keys: MessageKeys) => Promise<T>): Promise<T> {
  const secret = hmac(root, TAG.retainedKeys);
  const keys = messageKeys(secret);
  try {
    return await use(keys);
  } finally {
    keys.wipe();
    wipe(secret);
  }
}

export async function sealDeviceKeys(root: Uint8Array, versions: readonly VersionKeys[]): Promise<Uint8Array> {
  const encoded = encodeCbor(
    versions.map(({ version, until, message, opening }) => [version, until, message, opening]),
  );
  try {
    return await underRoot(root, (keys) => seal(keys, CONTEXT, encoded, memoryBudget()));
  } finally {
    wipe(encoded);
  }
}

/** The caller erases the result. @throws ShardError `not-sealed` for another root or modified content */
export async function openDeviceKeys(root: Uint8Array, sealed: Uint8Array): Promise<VersionKeys[]> {
  const encoded = await underRoot(root, (keys) => open(keys, CONTEXT, sealed));
  try {
    return readKeys(
      decodeCbor(plainView(encoded), "keys", { maximumLength: MAXIMUM_KEY_BYTES, maximumDepth: 2 }),
      "keys",
    );
  } finally {
    wipe(encoded);
  }
}

/** Returns the `message` keys of a seed, which the caller erases. */
export function keysOfSeed(seed: Uint8Array): Uint8Array {
  const keys = messageKeys(seed);
  try {
    return joinKeys(keys);
  } finally {
    keys.wipe();
  }
}

/** Returns the keys that are retained beyond `time`: the list itself if that is all of them. */
export function unexpired(versions: readonly VersionKeys[], time: number): readonly VersionKeys[] {
  const kept = versions.filter(({ until }) => until > time);
  return kept.length === versions.length ? versions : kept;
}

export function wipeDeviceKeys(versions: readonly VersionKeys[]): void {
  for (const { message, opening } of versions) wipe(message ?? undefined, opening ?? undefined);
}

/**
 * Returns whether two entries are the same shard version. It compares the keys too, because a device's own shard map
 * and its fleet's can have equal version numbers.
 */
export function isSameVersion(a: VersionKeys, b: VersionKeys): boolean {
  return a.version === b.version && (a.message === null || b.message === null || equalBytes(a.message, b.message));
}

/**
 * Merges a version's keys into a list. Retention is never shortened, because `seal` has already promised that date to
 * the user.
 */
export function withVersion(versions: readonly VersionKeys[], added: VersionKeys): readonly VersionKeys[] {
  const known = versions.find((one) => isSameVersion(one, added));
  if (known === undefined) return [...versions, added];
  const merged = {
    version: known.version,
    until: Math.max(known.until, added.until),
    message: known.message ?? added.message,
    opening: known.opening ?? added.opening,
  };
  const isKnown = merged.until === known.until && merged.message === known.message && merged.opening === known.opening;
  return isKnown ? versions : versions.map((one) => (one === known ? merged : one));
}
