/**
 * `iv`, `seal` and `open`: deterministic authenticated encryption for data of any size (docs/protocol/shards.md,
 * section 7).
 *
 * The IV is a MAC of all sealed data, so no random numbers are needed and no nonce can repeat for different messages:
 * the principle of AES-SIV (RFC 5297) and AES-GCM-SIV (RFC 8452). The MAC is HMAC-SHA-256 and the cipher AES-256-GCM of
 * node:crypto, which are faster than either of these in JavaScript. Equal messages under the same key, epoch, domain
 * and associated data give equal output, and an observer learns nothing else.
 *
 * The message's own key and a commitment are derived from the IV by HKDF, with an encryption key separate from the IV
 * key. Because of the commitment the output opens under one key only, which GCM alone does not guarantee. Data is
 * sealed in chunks with counted nonces and a mark on the last one (the STREAM construction of Hoang, Reyhanitabar,
 * Rogaway and Vizar), so `open` returns only authentic data and detects truncation.
 *
 *     0x01 | iv (16) | commitment (32) | for each chunk of 1 MiB: ciphertext | tag (16)
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";

import { TAG } from "../../base/statements/tags.js";
import { hkdf, hmac, sha256, u64, unerased, wipe } from "../../base/runtime/kdf.js";
import { KEY_LENGTH } from "./derivation.js";
import { ShardError } from "../core/errors.js";
import { takeBytes } from "./pieces.js";

/** Maximum number of messages under one key in one epoch: beyond it, equal IVs would become too likely. */
export const MAXIMUM_MESSAGES = 2 ** 32;
export const CHUNK_LENGTH = 1 << 20;
/** Length of the header before the chunks. */
export const HEADER_LENGTH = 49;
/** Bytes encrypted by one call. */
const PIECE_LENGTH = 1 << 16;
const VERSION = 1;
const IV_LENGTH = 16;
const COMMITMENT_LENGTH = 32;
const TAG_LENGTH = 16;
/** Chunk numbers have 32 bits: 4 PiB. */
const MAXIMUM_CHUNKS = 2 ** 32;

/** Context of a message. Any difference gives another IV, and the message does not open. */
export interface MessageContext {
  /** Name chosen by the application. */
  readonly domain: string;
  /** Epoch of the key: the version of the shard map. */
  readonly epoch: number;
  /** Authenticated, but not part of the output. */
  readonly associatedData: Uint8Array;
}

/** Two independent keys, 32 bytes each. */
export interface MessageKeys {
  readonly iv: Uint8Array;
  readonly encryption: Uint8Array;
  wipe(): void;
}

/** Data that can be read twice, since the IV depends on all of it. */
export interface Source {
  /** Total length in bytes. */
  readonly length: number;
  chunks(): Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

/**
 * Limits the number of messages sealed under one version's keys. `take` is called before each message.
 * @throws ShardError `budget-spent`
 */
export interface MessageBudget {
  take(epoch: number): void | Promise<void>;
}

/**
 * Derives the two keys from a device's seed.
 * @example
 * ```ts
 * const keys = messageKeys(seed);
 * keys.iv.length + keys.encryption.length; // => 64
 * ```
 */
export function messageKeys(seed: Uint8Array): MessageKeys {
  const iv = hmac(seed, TAG.syntheticIv);
  const encryption = hmac(seed, TAG.sealedMessage);
  return { iv, encryption, wipe: () => wipe(iv, encryption) };
}

/**
 * Returns a message counter that is kept in memory, and so starts again with each process.
 * @example
 * ```ts
 * const budget = memoryBudget(1);
 * budget.take(2);
 * budget.take(2); // throws "budget-spent"
 * ```
 */
export function memoryBudget(limit = MAXIMUM_MESSAGES): MessageBudget {
  const spent = new Map<number, number>();
  return {
    take(epoch) {
      const count = spent.get(epoch) ?? 0;
      if (count >= limit) throw budgetSpent(epoch, limit);
      spent.set(epoch, count + 1);
    },
  };
}

/**
 * Creates the error for an epoch whose limit of sealed messages is reached.
 * @example
 * ```ts
 * budgetSpent(2, 100).code; // => "budget-spent"
 * ```
 */
export function budgetSpent(epoch: number, limit: number): ShardError {
  return new ShardError("budget-spent", `the limit of ${limit} sealed messages in epoch ${epoch} is reached`, {
    epoch,
    limit,
  });
}

/**
 * Encodes a message's context as the start of the MAC input.
 * @throws ShardError `not-sealed` of kind usage
 */
function prefix({ domain, epoch, associatedData }: MessageContext): Buffer {
  if (!Number.isSafeInteger(epoch) || epoch < 0) {
    throw new ShardError(
      "not-sealed",
      `an epoch must be a whole number from 0, not ${epoch}`,
      { epoch },
      { kind: "usage" },
    );
  }
  const name = Buffer.from(domain);
  // Each field is preceded by its length, so that different contexts cannot give the same bytes.
  return Buffer.concat([
    Buffer.from(TAG.syntheticIv),
    u64(name.length),
    name,
    u64(epoch),
    u64(associatedData.length),
    associatedData,
  ]);
}

/**
 * The synthetic IV of a message, 12 or 16 bytes: the start of HMAC-SHA-256(K_iv, domain | epoch | associated data |
 * plaintext).
 * @throws ShardError `not-sealed` if the source does not have the stated length
 * @example
 * ```ts
 * const message = { domain: "log", epoch: 2, associatedData: new Uint8Array() };
 * (await syntheticIv(messageKeys(seed), message, inMemory(Buffer.from("open the gate")))).length; // => 16
 * ```
 */
export async function syntheticIv(
  keys: MessageKeys,
  context: MessageContext,
  source: Source,
  length: 12 | 16 = IV_LENGTH,
): Promise<Uint8Array> {
  const mac = createHmac("sha256", keys.iv).update(prefix(context)).update(u64(source.length));
  let read = 0;
  for await (const chunk of source.chunks()) {
    mac.update(chunk);
    read += chunk.length;
    // A device such as /dev/zero reports no length, and never ends.
    if (read > source.length) break;
  }
  expectLength(source, read);
  return mac.digest().subarray(0, length);
}

function expectLength(source: Source, read: number): void {
  if (read === source.length) return;
  throw new ShardError("not-sealed", `the message changed while it was read: ${read} bytes, not ${source.length}`, {
    read,
    length: source.length,
  });
}

/** The message's own key, and the commitment to it. The caller erases the key. */
function messageKey(
  keys: MessageKeys,
  context: MessageContext,
  iv: Uint8Array,
): { key: Uint8Array; commitment: Uint8Array } {
  const info = Buffer.concat([Buffer.from(TAG.sealedMessage), iv, sha256(prefix(context))]);
  const both = hkdf(unerased(keys.encryption), undefined, info, KEY_LENGTH + COMMITMENT_LENGTH);
  return { key: both.subarray(0, KEY_LENGTH), commitment: both.subarray(KEY_LENGTH) };
}

function chunkNonce(number: number, isLast: boolean): Uint8Array {
  if (number >= MAXIMUM_CHUNKS)
    throw new ShardError("budget-spent", "the message exceeds the maximum number of chunks");
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32BE(number, 7);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}

function sealChunk(key: Uint8Array, number: number, isLast: boolean, plaintext: Uint8Array): Uint8Array {
  const sealed = Buffer.allocUnsafe(plaintext.length + TAG_LENGTH);
  sealInto(sealed, key, number, isLast, plaintext);
  return sealed;
}

/**
 * Writes a chunk's ciphertext and tag to the start of `sealed`. Node allocates a new buffer for each `update`, and
 * copying small pieces is ten times faster than using one buffer of the full length.
 */
function sealInto(sealed: Buffer, key: Uint8Array, number: number, isLast: boolean, plaintext: Uint8Array): void {
  const cipher = createCipheriv("aes-256-gcm", key, chunkNonce(number, isLast));
  for (let at = 0; at < plaintext.length; at += PIECE_LENGTH) {
    sealed.set(cipher.update(plaintext.subarray(at, at + PIECE_LENGTH)), at);
  }
  cipher.final();
  sealed.set(cipher.getAuthTag(), plaintext.length);
}

function openChunk(key: Uint8Array, number: number, isLast: boolean, sealed: Uint8Array): Uint8Array {
  if (sealed.length < TAG_LENGTH) throw notSealed("it is truncated");
  const decipher = createDecipheriv("aes-256-gcm", key, chunkNonce(number, isLast), { authTagLength: TAG_LENGTH });
  decipher.setAuthTag(sealed.subarray(-TAG_LENGTH));
  const plaintext = decipher.update(sealed.subarray(0, -TAG_LENGTH));
  try {
    decipher.final();
    return plaintext;
  } catch (cause) {
    wipe(plaintext);
    throw notSealed(`chunk ${number} is not authentic`, cause);
  }
}

function notSealed(problem: string, cause?: unknown): ShardError {
  return new ShardError("not-sealed", `the message cannot be opened: ${problem}`, {}, { cause });
}

/**
 * A message in memory.
 * @example
 * ```ts
 * inMemory(Buffer.from("open the gate")).length; // => 13
 * ```
 */
export function inMemory(bytes: Uint8Array): Source {
  return { length: bytes.length, chunks: () => [bytes] };
}

/** Regroups pieces of any size into pieces of `size` bytes; the last one may be shorter. */
async function* regroup(
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  size: number,
): AsyncGenerator<{ readonly bytes: Uint8Array; readonly isLast: boolean }> {
  let held: Uint8Array[] = [];
  let length = 0;
  for await (const piece of pieces) {
    let rest = piece;
    // A full chunk is held back until more data arrives, since it might be the last one.
    while (length + rest.length > size) {
      const taken = rest.subarray(0, size - length);
      rest = rest.subarray(taken.length);
      yield { bytes: held.length === 0 ? taken : Buffer.concat([...held, taken]), isLast: false };
      [held, length] = [[], 0];
    }
    // A copy, since the source may refill its buffer for the next piece.
    if (rest.length > 0) held.push(new Uint8Array(rest));
    length += rest.length;
  }
  yield { bytes: held.length === 1 ? (held[0] as Uint8Array) : Buffer.concat(held), isLast: true };
}

/**
 * Seals a message and returns its pieces in order.
 * @throws ShardError `budget-spent`; `not-sealed` if the source changed between its two readings
 * @example
 * ```ts
 * const message = { domain: "log", epoch: 2, associatedData: new Uint8Array() };
 * const sealed = sealStream(messageKeys(seed), message, inMemory(Buffer.from("open the gate")), memoryBudget());
 * for await (const chunk of openStream(messageKeys(seed), message, sealed)) chunk.toString(); // "open the gate"
 * (await sealed.next()).done; // => true
 * ```
 */
export async function* sealStream(
  keys: MessageKeys,
  context: MessageContext,
  source: Source,
  budget: MessageBudget,
): AsyncGenerator<Uint8Array> {
  await budget.take(context.epoch);
  const [checkKey, checksums] = [randomBytes(KEY_LENGTH), [] as Uint8Array[]];
  async function* firstReading(): AsyncGenerator<Uint8Array> {
    for await (const { bytes, isLast } of regroup(source.chunks(), CHUNK_LENGTH)) {
      checksums.push(checksum(checkKey, checksums.length, isLast, bytes));
      yield bytes;
    }
  }
  const iv = await syntheticIv(keys, context, { length: source.length, chunks: firstReading });
  const { key, commitment } = messageKey(keys, context, iv);
  try {
    yield Buffer.concat([Uint8Array.of(VERSION), iv, commitment]);
    let number = 0;
    for await (const { bytes, isLast } of regroup(source.chunks(), CHUNK_LENGTH)) {
      // A changed chunk would share its key and nonce with the chunk from which the IV was computed.
      if (!checksum(checkKey, number, isLast, bytes).equals(checksums[number] ?? new Uint8Array())) {
        throw new ShardError("not-sealed", `the message changed while it was read, in chunk ${number}`, { number });
      }
      yield sealChunk(key, number++, isLast, bytes);
    }
  } finally {
    wipe(key, checkKey);
  }
}

/** GMAC (NIST SP 800-38D), which is several times faster than a hash. The checksums never leave `sealStream`. */
function checksum(key: Uint8Array, number: number, isLast: boolean, bytes: Uint8Array): Buffer {
  const cipher = createCipheriv("aes-256-gcm", key, chunkNonce(number, isLast)).setAAD(bytes);
  cipher.final();
  return cipher.getAuthTag();
}

/**
 * Opens a message and returns its plaintext in order, each piece authenticated; throws at the end if the message was
 * truncated.
 * @throws ShardError `not-sealed`
 * @example
 * ```ts
 * const message = { domain: "log", epoch: 2, associatedData: new Uint8Array() };
 * const sealed = sealStream(messageKeys(seed), message, inMemory(Buffer.from("open the gate")), memoryBudget());
 * const opened = openStream(messageKeys(seed), message, sealed);
 * Buffer.from((await opened.next()).value).toString(); // => "open the gate"
 * ```
 */
export async function* openStream(
  keys: MessageKeys,
  context: MessageContext,
  sealed: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const { taken: header, rest } = await takeBytes(sealed, HEADER_LENGTH);
  const iv = header.subarray(1, 1 + IV_LENGTH);
  const { key, commitment } = messageKey(keys, context, iv);
  try {
    if (header[0] !== VERSION) throw notSealed(`its format is ${header[0]}, not ${VERSION}`);
    if (!commitsTo(keys, commitment, header)) {
      throw notSealed("it was sealed under another key, epoch, domain or associated data, or modified");
    }
    let number = 0;
    for await (const { bytes, isLast } of regroup(rest, CHUNK_LENGTH + TAG_LENGTH)) {
      yield openChunk(key, number++, isLast, bytes);
    }
  } finally {
    wipe(key);
  }
}

/**
 * Returns whether the first `HEADER_LENGTH` bytes of a message commit to these keys and this context.
 * @example
 * ```ts
 * const message = { domain: "log", epoch: 2, associatedData: new Uint8Array() };
 * const sealed = await seal(messageKeys(seed), message, Buffer.from("open the gate"), memoryBudget());
 * isSealedUnder(messageKeys(seed), { ...message, epoch: 3 }, sealed); // => false
 * ```
 */
export function isSealedUnder(keys: MessageKeys, context: MessageContext, header: Uint8Array): boolean {
  const { key, commitment } = messageKey(keys, context, header.subarray(1, 1 + IV_LENGTH));
  wipe(key);
  return commitsTo(keys, commitment, header);
}

/** Compares MACs of both values, so that the time reveals nothing about the commitment. */
function commitsTo({ encryption }: MessageKeys, commitment: Uint8Array, header: Uint8Array): boolean {
  return hmac(encryption, commitment).equals(hmac(encryption, header.subarray(1 + IV_LENGTH, HEADER_LENGTH)));
}

/**
 * Seals a message in memory. @throws errors from `sealStream`
 * @example
 * ```ts
 * const message = { domain: "log", epoch: 2, associatedData: new Uint8Array() };
 * const sealed = await seal(messageKeys(seed), message, Buffer.from("open the gate"), memoryBudget());
 * Buffer.from(await open(messageKeys(seed), message, sealed)).toString(); // => "open the gate"
 * ```
 */
export async function seal(
  keys: MessageKeys,
  context: MessageContext,
  plaintext: Uint8Array,
  budget: MessageBudget,
): Promise<Uint8Array> {
  await budget.take(context.epoch);
  const iv = createHmac("sha256", keys.iv)
    .update(prefix(context))
    .update(u64(plaintext.length))
    .update(plaintext)
    .digest()
    .subarray(0, IV_LENGTH);
  const { key, commitment } = messageKey(keys, context, iv);
  try {
    const chunks = Math.max(1, Math.ceil(plaintext.length / CHUNK_LENGTH));
    const sealed = Buffer.allocUnsafe(HEADER_LENGTH + plaintext.length + chunks * TAG_LENGTH);
    sealed[0] = VERSION;
    sealed.set(iv, 1);
    sealed.set(commitment, 1 + IV_LENGTH);
    for (let i = 0; i < chunks; i++) {
      const chunk = plaintext.subarray(i * CHUNK_LENGTH, (i + 1) * CHUNK_LENGTH);
      const at = HEADER_LENGTH + i * (CHUNK_LENGTH + TAG_LENGTH);
      sealInto(sealed.subarray(at), key, i, i === chunks - 1, chunk);
    }
    return sealed;
  } finally {
    wipe(key);
  }
}

/**
 * Opens a message in memory; the caller erases the result. @throws ShardError `not-sealed`
 * @example
 * ```ts
 * const message = { domain: "log", epoch: 2, associatedData: new Uint8Array() };
 * await open(messageKeys(seed), message, new Uint8Array(80)); // throws "not-sealed"
 * ```
 */
export async function open(keys: MessageKeys, context: MessageContext, sealed: Uint8Array): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for await (const piece of openStream(keys, context, [sealed])) pieces.push(piece);
  const whole = Buffer.concat(pieces);
  wipe(...pieces);
  return whole;
}
