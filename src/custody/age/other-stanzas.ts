/**
 * Caches the age stanzas that a key failed to open. Standard stanzas do not identify their recipient, so trying one
 * costs an operation at the custodians. With the cache, that cost is paid once per stanza. Losing the cache is
 * harmless.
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
  /** Digests of the failed stanzas, oldest first. */
  readonly #digests: Set<string>;

  private constructor(path: string, recipient: Uint8Array, digests: Set<string>) {
    this.#path = path;
    this.#recipient = recipient;
    this.#digests = digests;
  }

  /**
   * @param folder the client's folder
   * @param recipient the custody key's public key
   */
  static async open(folder: string, recipient: Uint8Array): Promise<OtherStanzas> {
    const path = join(folder, FILE);
    const content = await readIfPresent(path).catch(() => undefined);
    return new OtherStanzas(path, recipient, new Set(new TextDecoder().decode(content).match(/^[0-9a-f]{64}$/gm)));
  }

  has(stanza: WrappedFileKey): boolean {
    return this.#digests.has(this.#digestOf(stanza));
  }

  /** Records a failed stanza. Write errors are ignored, since the folder may be read-only. */
  async add(stanza: WrappedFileKey): Promise<void> {
    this.#digests.add(this.#digestOf(stanza));
    await writeAtomically(this.#path, `${[...this.#digests].slice(-KEPT).join("\n")}\n`).catch(() => undefined);
  }

  /** Hashes the whole stanza, so that a tampered copy of a file cannot get the original's stanza skipped. */
  #digestOf({ ephemeralKey, sealed, sshTag = new Uint8Array() }: WrappedFileKey): string {
    return bytesToHex(sha256(concatBytes(this.#recipient, ephemeralKey, sealed, sshTag)));
  }
}
