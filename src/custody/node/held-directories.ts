/**
 * The copy of each customer's directory that a custodian keeps, in `custody/directories`. All of it is public on the
 * ledger.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { COPY_BYTES, decodeDirectoryCopy, encodeDirectoryCopy } from "../core/directory-copy.js";

export class HeldDirectories {
  readonly #folder: string;
  readonly #customers: () => ReadonlySet<string>;

  /** @param customers returns the pins, in hexadecimal, of those that have a key here */
  constructor(folder: string, customers: () => ReadonlySet<string>) {
    this.#folder = folder;
    this.#customers = customers;
  }

  /**
   * Returns a customer's copy to any user, or replaces it for that customer.
   * @throws SwarmkeepError `directory-customer`; Refusal `malformed`
   */
  async answer(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    const { customer, entries } = decodeDirectoryCopy(body);
    const name = bytesToHex(customer);
    const [path, none] = [join(this.#folder, `${name}.cbor`), encodeDirectoryCopy({ customer, entries: null })];
    if (entries === null) return (await readIfPresent(path, COPY_BYTES)) ?? none;
    if (!equalBytes(customer, user) || !this.#customers().has(name)) {
      throw new SwarmkeepError(`only customer ${name} can store its directory, and only while it has a key here`, {
        kind: "refused",
        code: "directory-customer",
        advice: "Change the record with the client that created the key.",
      });
    }
    await writeAtomically(path, body);
    return none;
  }

  /** Removes the copies of customers that have no key here any more. */
  async eraseUnneeded(): Promise<void> {
    for (const name of await readdir(this.#folder)) {
      const [, customer] = /^([0-9a-f]{64})\.cbor$/.exec(name) ?? [];
      if (customer !== undefined && !this.#customers().has(customer))
        await rm(join(this.#folder, name), { force: true });
    }
  }
}
