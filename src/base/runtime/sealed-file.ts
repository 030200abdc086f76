/**
 * Encrypted files for secrets: private keys, shares of the group keys, pre-shared keys.
 *
 * When a process starts, scrypt (RFC 7914) derives a sealing key from the passphrase; each file then needs only one
 * HKDF and one AES-256-GCM pass. Every file has its own key, HKDF-SHA-256(sealing key, salt of the file, tag |
 * purpose), so the nonce may be constant. The purpose is authenticated, so one file cannot replace another.
 *
 * A key pair also derives from the sealing key. Backups of format 2 have secrets that are encrypted to it.
 */
import {
  type KeyObject,
  createCipheriv,
  createDecipheriv,
  createHash,
  createPrivateKey,
  hkdfSync,
  randomBytes,
  scrypt,
} from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import * as v from "../encoding/schema.js";
import { shellWord } from "../statements/shell.js";
import { TAG } from "../statements/tags.js";
import { readIfPresent, readLimited, writeAtomically } from "./atomic-file.js";
import { SwarmkeepError } from "./errors.js";
import { addToRecord, isRecorded, recordPath, sourceVersion } from "./refusal-record.js";
import { expectResealed } from "./resealed.js";

/** Cost of scrypt: needs 128 * n * r bytes of memory; n is a power of two. */
export interface KdfCost {
  readonly n: number;
  readonly r: number;
  readonly p: number;
}

/** 128 MiB and about half a second: protects a stolen disk. */
export const STRONG_KDF: KdfCost = { n: 1 << 17, r: 8, p: 1 };
/** Some milliseconds: for tests and demonstrations without real secrets. */
export const LIGHT_KDF: KdfCost = { n: 1 << 10, r: 8, p: 1 };

const VERSION = 1;
const SALT_LENGTH = 32;
const KEY_LENGTH = 32;
const AUTH_TAG_LENGTH = 16;
const NONCE = new Uint8Array(12);
const CHECK_PURPOSE = "passphrase check";
const MAXIMUM_HEADER_BYTES = 4_096;
/** The start of an Ed25519 key in PKCS#8 (RFC 8410), which its seed follows. */
const PKCS8_PREFIX = hexToBytes("302e020100300506032b657004220420");

export interface Sealer {
  /** Encrypts a secret, and returns the content for a sealed file. */
  seal(purpose: string, secret: Uint8Array): Uint8Array;
  /**
   * Decrypts the content of a sealed file; the caller erases the result. @throws SwarmkeepError `sealed-file-damaged`
   */
  unseal(purpose: string, content: Uint8Array, name: string): Uint8Array;
  /** Encrypts into a file, atomically. */
  write(path: string, purpose: string, secret: Uint8Array): Promise<void>;
  /** @throws SwarmkeepError `file-missing`, `sealed-file-damaged` */
  read(path: string, purpose: string): Promise<Uint8Array>;
  /** Same as `read`, but returns `undefined` if the file does not exist. */
  readIfPresent(path: string, purpose: string): Promise<Uint8Array | undefined>;
  /** @throws SwarmkeepError `passphrase-changed` if the folder's passphrase is no longer this sealer's */
  expectCurrent(): void;
  /** Erases the sealing key; nothing can be sealed or read afterwards. */
  wipe(): void;
}

/**
 * Derives the sealing key. `path` has the salt, the cost and a check of the passphrase, and is created by the first call.
 * @param cost for a new file; an existing one keeps its own
 * @throws SwarmkeepError `wrong-passphrase`, `sealed-file-damaged`, and file errors
 */
export async function openSealer(path: string, passphrase: string, cost: KdfCost = STRONG_KDF): Promise<Sealer> {
  expectResealed(dirname(path));
  const existing = await readIfPresent(path, MAXIMUM_HEADER_BYTES);
  if (existing === undefined) {
    const salt = randomBytes(SALT_LENGTH);
    const key = await derive(passphrase, salt, cost);
    const sealer = sealerOf(key);
    const check = sealer.seal(CHECK_PURPOSE, randomBytes(KEY_LENGTH));
    const header = {
      version: VERSION,
      kdf: "scrypt",
      ...cost,
      salt: bytesToHex(salt),
      check: parse(v.anyObject, path, check),
    };
    await writeAtomically(path, `${JSON.stringify(header)}\n`);
    return sealer;
  }
  const header = parseHeader(path, existing);
  return sealerOf(await checkedKey(path, header, passphrase), () => expectSalt(path, header.salt));
}

/** Returns the Ed25519 private key that belongs to the passphrase. @throws SwarmkeepError as `openSealer` */
export async function openRecipient(path: string, passphrase: string): Promise<KeyObject> {
  const key = await checkedKey(path, parseHeader(path, await readLimited(path, MAXIMUM_HEADER_BYTES)), passphrase);
  try {
    return recipientKey(key);
  } finally {
    key.fill(0);
  }
}

/**
 * Works like `openSealer` and `openRecipient`, for the content of a salt's file. It uses no file.
 * @throws SwarmkeepError `wrong-passphrase`, `sealed-file-damaged`
 */
export async function openSalt(
  name: string,
  content: Uint8Array,
  passphrase: string,
): Promise<{ readonly sealer: Sealer; readonly recipient: KeyObject }> {
  const key = await keyOf(name, parseHeader(name, content), passphrase);
  return { sealer: sealerOf(key), recipient: recipientKey(key) };
}

function recipientKey(sealingKey: Uint8Array): KeyObject {
  const seed = new Uint8Array(hkdfSync("sha256", sealingKey, "", TAG.backupSecret, KEY_LENGTH));
  const key = Buffer.concat([PKCS8_PREFIX, seed]);
  try {
    return createPrivateKey({ key, format: "der", type: "pkcs8" });
  } finally {
    for (const secret of [seed, key]) secret.fill(0);
  }
}

/**
 * Returns where and how a service records that this salt refuses this passphrase; undefined if the passphrase has no
 * known file. The line names all inputs of the check, so that it stops only an attempt that would fail again.
 */
function refusalOf({ salt, cost, check }: Header, passphrase: string): { record: string; line: string } | undefined {
  const record = recordPath("passphrase");
  const version = record && sourceVersion("passphrase", passphrase);
  if (record === undefined || version === undefined) return undefined;
  const header = createHash("sha256").update(salt).update(JSON.stringify(cost)).update(check).digest();
  return { record, line: `${version} for ${bytesToHex(header)}` };
}

/** Derives the sealing key of an existing salt. @throws SwarmkeepError `wrong-passphrase` */
async function checkedKey(path: string, header: Header, passphrase: string): Promise<Uint8Array> {
  const refusal = refusalOf(header, passphrase);
  if (refusal !== undefined && isRecorded(refusal.record, refusal.line)) {
    throw new SwarmkeepError(`the passphrase did not open ${path} before, so this service does not try it again`, {
      kind: "environment",
      code: "wrong-passphrase",
      advice: `Correct the passphrase's file, and restart the service. To try the same one, delete ${shellWord(refusal.record)}.`,
      details: { path },
    });
  }
  return keyOf(path, header, passphrase, () => refusal && addToRecord(refusal.record, refusal.line));
}

async function keyOf(path: string, header: Header, passphrase: string, onRefused?: () => void): Promise<Uint8Array> {
  const key = await derive(passphrase, header.salt, header.cost);
  const sealer = sealerOf(key);
  try {
    sealer.unseal(CHECK_PURPOSE, header.check, path).fill(0);
  } catch (error) {
    sealer.wipe();
    onRefused?.();
    throw new SwarmkeepError(`the passphrase does not open ${path}`, {
      kind: "environment",
      code: "wrong-passphrase",
      advice: "Give the passphrase with which the data folder was created, or to which it was last changed.",
      details: { path },
      cause: error,
    });
  }
  return key;
}

/**
 * Throws if the passphrase was changed after this process derived its sealing key. That can happen to a process that
 * runs without the folder's lock, and the new passphrase would not open the files that it sealed.
 */
function expectSalt(path: string, salt: Uint8Array): void {
  let header: string;
  try {
    header = readFileSync(path, "utf8");
  } catch {
    // Skip the check if the folder was renamed, as happens to a new batch's folder.
    return;
  }
  if (header.includes(bytesToHex(salt))) return;
  throw new SwarmkeepError(`the passphrase of ${dirname(path)} was changed after this process started`, {
    kind: "environment",
    code: "passphrase-changed",
    advice: "Start it again with the new passphrase.",
    details: { path },
  });
}

function sealerOf(sealingKey: Uint8Array, expectCurrent?: () => void): Sealer {
  let wiped = false;
  const fileKey = (salt: Uint8Array, purpose: string): Buffer => {
    if (wiped) {
      throw new SwarmkeepError("the sealing key was erased", {
        kind: "internal",
        code: "sealer-closed",
        advice: "Report this error: a secret was requested during shutdown.",
      });
    }
    return Buffer.from(hkdfSync("sha256", sealingKey, salt, `${TAG.sealedFile}|${purpose}`, KEY_LENGTH));
  };
  const sealer: Sealer = {
    expectCurrent: () => expectCurrent?.(),
    seal(purpose, secret) {
      expectCurrent?.();
      const salt = randomBytes(SALT_LENGTH);
      const key = fileKey(salt, purpose);
      const cipher = createCipheriv("aes-256-gcm", key, NONCE).setAAD(Buffer.from(purpose));
      const sealed = Buffer.concat([cipher.update(secret), cipher.final(), cipher.getAuthTag()]);
      key.fill(0);
      const file = { version: VERSION, purpose, salt: bytesToHex(salt), sealed: sealed.toString("base64") };
      return Buffer.from(`${JSON.stringify(file)}\n`);
    },
    unseal(purpose, content, name) {
      const { salt, sealed } = parseSealed(name, purpose, content);
      const key = fileKey(salt, purpose);
      try {
        const decipher = createDecipheriv("aes-256-gcm", key, NONCE, { authTagLength: AUTH_TAG_LENGTH });
        decipher.setAAD(Buffer.from(purpose)).setAuthTag(sealed.subarray(-AUTH_TAG_LENGTH));
        const secret = decipher.update(sealed.subarray(0, -AUTH_TAG_LENGTH));
        decipher.final();
        return new Uint8Array(secret.buffer, secret.byteOffset, secret.length);
      } catch (error) {
        expectCurrent?.();
        throw damaged(name, "its content was modified, or sealed under another passphrase", error);
      } finally {
        key.fill(0);
      }
    },
    write: (path, purpose, secret) => writeAtomically(path, sealer.seal(purpose, secret)),
    read: async (path, purpose) => sealer.unseal(purpose, await readLimited(path), path),
    async readIfPresent(path, purpose) {
      const content = await readIfPresent(path);
      return content === undefined ? undefined : sealer.unseal(purpose, content, path);
    },
    wipe() {
      sealingKey.fill(0);
      wiped = true;
    },
  };
  return sealer;
}

function derive(passphrase: string, salt: Uint8Array, { n, r, p }: KdfCost): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const options = { N: n, r, p, maxmem: 256 * n * r + (1 << 20) };
    // Normalised, so that keyboards that compose accents differently give the same key.
    scrypt(passphrase.normalize("NFKD"), salt, KEY_LENGTH, options, (error, key) => {
      if (error === null) resolve(key);
      else reject(error);
    });
  });
}

function damaged(path: string, problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`${path} is damaged: ${problem}`, {
    kind: "environment",
    code: "sealed-file-damaged",
    advice: "Restore the file from a backup.",
    details: { path },
    cause,
  });
}

const SEALED = v.object({
  version: v.literal(VERSION),
  purpose: v.string(),
  sealed: v.string(),
  salt: v.bytes(SALT_LENGTH),
});
/** The scrypt cost is read from a file that another user may have changed, so it is limited to protect the memory. */
const HEADER = v.object({
  version: v.literal(VERSION),
  kdf: v.literal("scrypt"),
  n: v.pipe(
    v.integer(1 << 20, 2),
    v.check((n) => (n & (n - 1)) === 0, "a power of two"),
  ),
  r: v.integer(16, 1),
  p: v.integer(16, 1),
  salt: v.bytes(SALT_LENGTH),
  check: v.optional(v.unknown()),
});

function parse<T>(schema: v.Schema<T>, path: string, content: Uint8Array): T {
  return v.readJson(
    schema,
    content,
    v.quoting((problem) => damaged(path, problem)),
  );
}

/** Checks what can be checked without the passphrase. @throws SwarmkeepError `sealed-file-damaged` */
export function expectSealedForm(path: string, content: Uint8Array): void {
  parseSealed(path, purposeOf(path, content), content);
}

/** Returns the purpose that a sealed file states. @throws SwarmkeepError `sealed-file-damaged` */
export function purposeOf(path: string, content: Uint8Array): string {
  return parse(SEALED, path, content).purpose;
}

function parseSealed(path: string, purpose: string, content: Uint8Array): { salt: Uint8Array; sealed: Buffer } {
  const file = parse(SEALED, path, content);
  if (file.purpose !== purpose) {
    throw damaged(path, `it contains ${JSON.stringify(file.purpose)} instead of ${JSON.stringify(purpose)}`);
  }
  const sealed = Buffer.from(file.sealed, "base64");
  if (sealed.length < AUTH_TAG_LENGTH) throw damaged(path, "its content is truncated");
  return { salt: file.salt, sealed };
}

type Header = { readonly salt: Uint8Array; readonly cost: KdfCost; readonly check: Uint8Array };

function parseHeader(path: string, content: Uint8Array): Header {
  const { salt, n, r, p, check } = parse(HEADER, path, content);
  return { salt, cost: { n, r, p }, check: Buffer.from(JSON.stringify(check) ?? "") };
}
