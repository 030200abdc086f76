/**
 * Stanzas that a key has failed to open. A standard stanza does not name its recipient, so each one before the key's own costs an
 * operation; with this list it does so once, however often the file is decrypted. The list may be lost at any time.
 */
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { WrappedFileKey } from "../core/age-format.js";

const FILE = "other-stanzas";
const KEPT = 4_096;

export class OtherStanzas {
  readonly #path: string;
  readonly #recipient: Uint8Array;
  /** The oldest first. */
  readonly #digests: Set<string>;

  private constructor(path: string, recipient: Uint8Array, digests: Set<string>) {
    this.#path = path;
    this.#recipient = recipient;
    this.#digests = digests;
  }

  /** @param folder of the client @param recipient the key's public key */
  static async open(folder: string, recipient: Uint8Array): Promise<OtherStanzas> {
    const path = join(folder, FILE);
    const content = await readIfPresent(path).catch(() => undefined);
    return new OtherStanzas(path, recipient, new Set(new TextDecoder().decode(content).match(/^[0-9a-f]{64}$/gm)));
  }

  has(stanza: WrappedFileKey): boolean {
    return this.#digests.has(this.#digestOf(stanza));
  }

  /** Never fails: the folder may be read-only. */
  async add(stanza: WrappedFileKey): Promise<void> {
    this.#digests.add(this.#digestOf(stanza));
    await writeAtomically(this.#path, `${[...this.#digests].slice(-KEPT).join("\n")}\n`).catch(() => undefined);
  }

  /** Covers the whole stanza, so that a changed copy of a file cannot put the original on the list. */
  #digestOf({ ephemeralKey, sealed, sshTag = new Uint8Array() }: WrappedFileKey): string {
    return bytesToHex(sha256(concatBytes(this.#recipient, ephemeralKey, sealed, sshTag)));
  }
}
