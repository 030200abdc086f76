/**
 * Saves the key records that a client has seen in the ledger's key directory, or has submitted to it. The ledger stores
 * only digests and summaries, and custodians erase old records, so these copies are needed to check and list a later
 * version (docs/protocol/custody.md, section 6).
 *
 * ```
 * <key>/<digest>.cbor   a record
 * <key>/<digest>.short  the records of the update that listed it, if the client never had the record, or those of an anchor
 * ```
 *
 * A repair is a resharing in which custodians replace a failed peer with one on standby.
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

  /**
   * Returns a key's saved records, oldest first. Damaged files are skipped, and callers then use the ledger's summary.
   */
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

  /** Saves the listed record, and removes records that are no longer needed to check later versions. */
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

  /** Saves the update that contains a key's newest audit log anchor, and removes the previous update. */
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

  /** Lists a key's files, excluding temporary files that another process may be writing. */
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
 * Returns the records against whose settings a later version may be checked: the listed record, and this client's newer
 * records. If custodians created the listed record, the oldest record under the same mandate is added, because only it
 * names every custodian that a competing repair can include.
 * @param kept the saved records, oldest first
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
