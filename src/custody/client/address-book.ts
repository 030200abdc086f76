/**
 * The addresses to which custodians have moved: one file for each pin. A file is read for each new connection, so a
 * running agent sees what a command has stored.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { parseEndpoint } from "../../base/net/endpoint.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { systemCode } from "../../base/runtime/errors.js";

const FILE_BYTES = 512;

export class AddressBook {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Ignores a file that cannot be read, since the address can be learned again. */
  async find(pin: Uint8Array): Promise<string | undefined> {
    try {
      const content = await readIfPresent(join(this.#folder, bytesToHex(pin)), FILE_BYTES);
      const endpoint = content && new TextDecoder().decode(content).trim();
      if (endpoint !== undefined) parseEndpoint(endpoint);
      return endpoint;
    } catch {
      return undefined;
    }
  }

  /** @throws SwarmkeepError `bad-endpoint`, and file system errors */
  async keep(pin: Uint8Array, endpoint: string): Promise<void> {
    parseEndpoint(endpoint);
    if ((await this.find(pin)) === endpoint) return;
    await makeFolder(this.#folder);
    await writeAtomically(join(this.#folder, bytesToHex(pin)), `${endpoint}\n`);
  }

  /** Removes the addresses of all other pins. @param needed returns pins in hexadecimal */
  async retain(needed: () => ReadonlySet<string>): Promise<void> {
    const names = await readdir(this.#folder).catch((error: unknown) => {
      if (systemCode(error) === "ENOENT") return [];
      throw error;
    });
    if (names.length === 0) return;
    const pins = needed();
    for (const name of names) {
      if (/^[0-9a-f]{64}$/.test(name) && !pins.has(name)) await rm(join(this.#folder, name), { force: true });
    }
  }
}
