/**
 * Records that a client has seen listed, or has itself asked to be listed. The ledger has only their digests and short forms, and
 * custodians erase them: with these copies a later version can be compared and listed (docs/protocol.md, section 21.6).
 *
 * ```
 * <key>/<digest>.cbor   a record
 * <key>/<digest>.short  the records of the update that listed it, if the client never had the record, or those of an anchor
 * ```
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { hasCustomerNonce } from "../core/plan.js";
import { type KeyRecord, decodeRecord, encodeRecord, recordDigest } from "../core/record.js";
import { isWithinMandate } from "../core/succession.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { systemCode } from "../../base/runtime/errors.js";

const RECORD = ".cbor";
const SHORT = ".short";

export class ListedRecords {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** The records of a key, the oldest first. A damaged one is left out: the ledger's short form takes its place. */
  async of(keyId: Uint8Array): Promise<KeyRecord[]> {
    const records: KeyRecord[] = [];
    for (const name of await this.#names(keyId)) {
      const content = name.endsWith(RECORD) ? await readIfPresent(this.#file(keyId, name)) : undefined;
      const record = content && intact(Uint8Array.from(content), name);
      if (record !== undefined) records.push(record);
    }
    return records.toSorted((a, b) => a.plan.version - b.plan.version);
  }

  async keep(record: KeyRecord): Promise<void> {
    await this.#write(record.plan.keyId, fileName(record), encodeRecord(record));
  }

  /** Keeps the listed record, and removes those that say nothing about later versions any more. */
  async keepListed(listed: KeyRecord): Promise<void> {
    const { keyId } = listed.plan;
    await this.keep(listed);
    const needed = new Set(basesOf(listed, await this.of(keyId)).map(fileName));
    const others = (await this.#names(keyId)).filter((name) => !needed.has(name));
    for (const name of others) await rm(this.#file(keyId, name), { force: true });
  }

  async shortOf(keyId: Uint8Array, digest: Uint8Array): Promise<Uint8Array | undefined> {
    const content = await readIfPresent(this.#file(keyId, bytesToHex(digest) + SHORT));
    return content && Uint8Array.from(content);
  }

  keepShort(keyId: Uint8Array, digest: Uint8Array, records: Uint8Array): Promise<void> {
    return this.#write(keyId, bytesToHex(digest) + SHORT, records);
  }

  /** Keeps the update with the newest anchor of a key, and removes the one before. */
  async keepAnchor(id: Uint8Array, digest: Uint8Array, records: Uint8Array): Promise<void> {
    await this.keepShort(id, digest, records);
    const others = (await this.#names(id)).filter((name) => name !== bytesToHex(digest) + SHORT);
    for (const name of others) await rm(this.#file(id, name), { force: true });
  }

  async #write(keyId: Uint8Array, name: string, content: Uint8Array): Promise<void> {
    const path = this.#file(keyId, name);
    if ((await readIfPresent(path))?.join() === content.join()) return;
    await makeFolder(join(this.#folder, bytesToHex(keyId)));
    await writeAtomically(path, content);
  }

  /** Without temporary files, which another process may be writing. */
  async #names(keyId: Uint8Array): Promise<string[]> {
    const names = await readdir(join(this.#folder, bytesToHex(keyId))).catch((error: unknown) => {
      if (systemCode(error) === "ENOENT") return [];
      throw error;
    });
    return names.filter((name) => /^[0-9a-f]{64}\.(cbor|short)$/.test(name));
  }

  #file(keyId: Uint8Array, name: string): string {
    return join(this.#folder, bytesToHex(keyId), name);
  }
}

/**
 * The records whose terms a later version may have: the listed one, later ones of this client, and, if custodians have made the listed one,
 * the oldest under the same mandate. Only that one names all custodians that a rival repair can have.
 * @param kept the oldest first
 */
export function basesOf(listed: KeyRecord, kept: readonly KeyRecord[]): KeyRecord[] {
  const { plan } = listed;
  const earlier = hasCustomerNonce(plan) ? [] : kept.filter((one) => one.plan.version < plan.version);
  const origin = earlier.filter((one) => isWithinMandate(plan, one.plan)).slice(0, 1);
  return [...origin, listed, ...kept.filter((one) => one.plan.version > plan.version)];
}

export function withDigest(records: readonly KeyRecord[], digest: Uint8Array): KeyRecord | undefined {
  return records.find((one) => equalBytes(recordDigest(one), digest));
}

function fileName(record: KeyRecord): string {
  return bytesToHex(recordDigest(record)) + RECORD;
}

function intact(content: Uint8Array, name: string): KeyRecord | undefined {
  try {
    const record = decodeRecord(content);
    return fileName(record) === name ? record : undefined;
  } catch {
    return undefined;
  }
}
