/**
 * Pre-shared keys of devices, for the channel to this validator (docs/protocol.md, section 7). The fleet's registrar
 * sends them. They are sealed on disk, and in memory while the validator runs, since a TLS handshake cannot wait for
 * them.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { type PreSharedKeys, decodePreSharedKeys, encodeKeyList, encodePreSharedKeys } from "../../core/messages.js";
import { indexOfIdentity } from "../../core/pre-shared-key.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { FileUses } from "./file-uses.js";
import { type MeshContext, type SigningStatus, expectOfRegistrar } from "../../../committee/node/published.js";

const PURPOSE = "pre-shared keys";

/**
 * Keys of one message. If two messages have a key for a device, the one that expires later applies, whichever arrived
 * first.
 */
interface KeyFile {
  readonly path: string;
  readonly expiry: number;
  /** Hex; decides between two with the same expiry. */
  readonly hash: string;
}

interface KeptKey {
  readonly key: Uint8Array;
  readonly from: KeyFile;
}

export class PskStore {
  readonly #keys = new Map<number, KeptKey>();
  readonly #files = new FileUses();
  readonly #folder: string;
  readonly #sealer: Sealer;
  readonly #context: MeshContext;

  private constructor(folder: string, sealer: Sealer, context: MeshContext) {
    this.#folder = folder;
    this.#sealer = sealer;
    this.#context = context;
  }

  static async open(folder: string, sealer: Sealer, context: MeshContext): Promise<PskStore> {
    const store = new PskStore(folder, sealer, context);
    for (const name of (await readdir(folder)).filter((file) => file.endsWith(".sealed"))) {
      const path = join(folder, name);
      const bytes = await sealer.read(path, PURPOSE);
      await store.#keep(path, decodePreSharedKeys(bytes));
      bytes.fill(0);
    }
    return store;
  }

  /** Returns the key for a TLS identity, or null. */
  find(identity: string): Uint8Array | null {
    const index = indexOfIdentity(this.#context.meshId, identity);
    return (index === undefined ? undefined : this.#keys.get(index)?.key) ?? null;
  }

  /** Stores keys of a fleet that its registrar signed. @throws SwarmkeepError of kind `refused` */
  async take(body: Uint8Array, signingStatus: SigningStatus, now: number): Promise<number> {
    const message = decodePreSharedKeys(body);
    const { fleetId, expiry, keys, signature } = message;
    const keysHash = keccak_256(encodeKeyList(keys));
    const digest = statementDigest(this.#context.separators.fleets, "PreSharedKeys", { fleetId, keysHash, expiry });
    if (expiry <= now) {
      throw new SwarmkeepError(`the message expired at ${when(expiry)}; the current time is ${when(now)}`, {
        kind: "refused",
        code: "expired",
        advice: "Sign it again.",
      });
    }
    expectOfRegistrar(signingStatus.projection, { fleetId, digest, signature, devices: keys }, "keys");
    const path = join(this.#folder, `${fleetId}-${bytesToHex(keysHash.subarray(0, 16))}.sealed`);
    const from = { path, expiry, hash: bytesToHex(keysHash) };
    // Also prevents an old message that is sent again from replacing a newer one on disk.
    if (keys.every(({ index }) => isNewerThan(this.#keys.get(index)?.from, from))) return keys.length;
    await this.#sealer.write(path, PURPOSE, encodePreSharedKeys(message));
    await this.#keep(path, message);
    return keys.length;
  }

  /** Stores a message's keys, except for devices with a newer one, and deletes files without used keys. */
  async #keep(path: string, { expiry, keys }: PreSharedKeys): Promise<void> {
    const from: KeyFile = { path, expiry, hash: bytesToHex(keccak_256(encodeKeyList(keys))) };
    this.#files.count(path, 0);
    for (const { index, key } of keys) {
      const old = this.#keys.get(index);
      if (isNewerThan(old?.from, from)) continue;
      if (old !== undefined) {
        this.#files.count(old.from.path, -1);
        old.key.fill(0);
      }
      // A copy, since slices of a Buffer share its memory.
      this.#keys.set(index, { key: Uint8Array.from(key), from });
      this.#files.count(path, 1);
    }
    await this.#files.removeUnused();
  }

  wipe(): void {
    for (const { key } of this.#keys.values()) key.fill(0);
    this.#keys.clear();
  }
}

function isNewerThan(a: KeyFile | undefined, b: KeyFile): boolean {
  return a !== undefined && (a.expiry > b.expiry || (a.expiry === b.expiry && a.hash > b.hash));
}
