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
import type { Projection } from "../../../base/ledger/projection.js";
import { type MeshContext, type SigningStatus, expectOfRegistrar, recover } from "../../../committee/node/published.js";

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
  /** By the registrar that sent them, then by device: those of a former registrar neither count nor displace others. */
  readonly #keys = new Map<string, Map<number, KeptKey>>();
  readonly #files = new FileUses();
  readonly #folder: string;
  readonly #sealer: Sealer;
  readonly #context: MeshContext;
  readonly #projection: Projection;

  private constructor(folder: string, sealer: Sealer, context: MeshContext, projection: Projection) {
    this.#folder = folder;
    this.#sealer = sealer;
    this.#context = context;
    this.#projection = projection;
  }

  static async open(folder: string, sealer: Sealer, context: MeshContext, projection: Projection): Promise<PskStore> {
    const store = new PskStore(folder, sealer, context, projection);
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
    if (index === undefined) return null;
    const fleet = this.#projection.fleets.get(this.#projection.batchOf(BigInt(index))?.fleetId ?? 0n);
    return this.#keys.get(fleet?.registrar.toLowerCase() ?? "")?.get(index)?.key ?? null;
  }

  /** Stores keys of a fleet that its registrar signed. @throws SwarmkeepError of kind `refused` */
  async take(body: Uint8Array, signingStatus: SigningStatus, now: number): Promise<number> {
    const message = decodePreSharedKeys(body);
    const { fleetId, expiry, keys, signature } = message;
    const { keysHash, digest } = this.#digestOf(message);
    if (expiry <= now) {
      throw new SwarmkeepError(`the message expired at ${when(expiry)}; the current time is ${when(now)}`, {
        kind: "refused",
        code: "expired",
        advice: "Sign it again.",
      });
    }
    expectOfRegistrar(signingStatus.projection, { fleetId, digest, signature, devices: keys }, "keys");
    const signer = recover(digest, signature);
    // A new registrar may send the same keys as the previous one.
    const path = join(this.#folder, `${fleetId}-${bytesToHex(keysHash.subarray(0, 16))}-${signer.slice(2)}.sealed`);
    const from = { path, expiry, hash: bytesToHex(keysHash) };
    // Also prevents an old message that is sent again from replacing a newer one on disk.
    if (keys.every(({ index }) => isNewerThan(this.#keys.get(signer)?.get(index)?.from, from))) return keys.length;
    await this.#sealer.write(path, PURPOSE, encodePreSharedKeys(message));
    await this.#keep(path, message);
    return keys.length;
  }

  #digestOf({ fleetId, keys, expiry }: PreSharedKeys): { keysHash: Uint8Array; digest: Uint8Array } {
    const keysHash = keccak_256(encodeKeyList(keys));
    const values = { fleetId, keysHash, expiry };
    return { keysHash, digest: statementDigest(this.#context.separators.fleets, "PreSharedKeys", values) };
  }

  /** Stores a message's keys, except for devices with a newer one, and deletes files without used keys. */
  async #keep(path: string, message: PreSharedKeys): Promise<void> {
    const { expiry, keys, signature } = message;
    const { keysHash, digest } = this.#digestOf(message);
    const from: KeyFile = { path, expiry, hash: bytesToHex(keysHash) };
    const signer = recover(digest, signature);
    const kept = this.#keys.get(signer) ?? new Map<number, KeptKey>();
    this.#keys.set(signer, kept);
    this.#files.count(path, 0);
    for (const { index, key } of keys) {
      const old = kept.get(index);
      if (isNewerThan(old?.from, from)) continue;
      if (old !== undefined) {
        this.#files.count(old.from.path, -1);
        old.key.fill(0);
      }
      // A copy, since slices of a Buffer share its memory.
      kept.set(index, { key: Uint8Array.from(key), from });
      this.#files.count(path, 1);
    }
    await this.#files.removeUnused();
  }

  wipe(): void {
    for (const kept of this.#keys.values()) for (const { key } of kept.values()) key.fill(0);
    this.#keys.clear();
  }
}

function isNewerThan(a: KeyFile | undefined, b: KeyFile): boolean {
  return a !== undefined && (a.expiry > b.expiry || (a.expiry === b.expiry && a.hash > b.hash));
}
