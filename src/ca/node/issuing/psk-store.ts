/**
 * Pre-shared keys of devices, for the channel to this validator (docs/protocol/certificates.md, section 3). The fleet's
 * registrar sends them. They are sealed on disk, and in memory while the validator runs, since a TLS handshake cannot
 * wait for them.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { toHex0x } from "../../../base/encoding/hex.js";
import { WORD_BITS } from "../../core/drl.js";
import {
  type KeyCount,
  type PreSharedKeys,
  decodePreSharedKeys,
  encodePreSharedKeys,
  keysHashOf,
} from "../../core/messages.js";
import { indexOfIdentity } from "../../core/pre-shared-key.js";
import { makeFolder } from "../../../base/runtime/atomic-file.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { FileUses } from "./file-uses.js";
import type { Projection } from "../../../ledger/projection.js";
import {
  type MeshContext,
  type SigningStatus,
  canonicalSignature,
  expectOfRegistrar,
  recover,
} from "../../../committee/node/published.js";

const PURPOSE = "pre-shared keys";
/** Subfolder for messages that name their recipient. Those without one, from before 0.4.0, are in the folder itself. */
const ADDRESSED = "addressed";

/**
 * The pre-shared keys from one upload. If two uploads contain a key for the same device, an upload addressed to this
 * validator takes precedence, then the later expiry. The order of arrival does not matter.
 */
interface KeyFile {
  readonly path: string;
  readonly isAddressed: boolean;
  readonly expiry: number;
  /** The hash of the keys, in hex. It breaks the tie between two messages with the same expiry. */
  readonly hash: string;
}

interface KeptKey {
  readonly key: Uint8Array;
  readonly from: KeyFile;
}

export class PskStore {
  /**
   * The keys, by the registrar that sent them and then by device. A former registrar's keys are thus never used, and
   * replace no current key.
   */
  readonly #keys = new Map<string, Map<number, KeptKey>>();
  /**
   * The number of keys, by registrar and then by block of 256 device indexes. Batches are not known yet at startup, but
   * no two batches share such a block.
   */
  readonly #counts = new Map<string, Map<number, { all: number; addressed: number }>>();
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
    for (const name of (await readdir(folder, { recursive: true })).filter((file) => file.endsWith(".sealed"))) {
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

  /** Returns the numbers of keys in force in the batches of a registrar, by ascending index. */
  countsOf(account: string): KeyCount[] {
    const registrar = account.toLowerCase();
    const counts = new Map<number, KeyCount>();
    for (const [word, own] of this.#counts.get(registrar) ?? []) {
      const batch = this.#projection.batchOf(BigInt(word * WORD_BITS));
      if (batch === undefined || this.#projection.fleets.get(batch.fleetId)?.registrar.toLowerCase() !== registrar)
        continue;
      const base = Number(batch.base);
      const { all = 0, addressed = 0 } = counts.get(base) ?? {};
      counts.set(base, { base, all: all + own.all, addressed: addressed + own.addressed });
    }
    return [...counts.values()].toSorted((a, b) => a.base - b.base);
  }

  /**
   * Stores keys of a fleet that its registrar signed.
   * @param account of this validator. A message has to name it, since another member could pass on one that names nobody
   * @throws SwarmkeepError of kind `refused`
   */
  async take(body: Uint8Array, signingStatus: SigningStatus, now: number, account: string): Promise<number> {
    const message = decodePreSharedKeys(body);
    const { fleetId, expiry, keys, signature, recipient } = message;
    if (recipient === undefined || toHex0x(recipient) !== account.toLowerCase()) {
      throw new SwarmkeepError(`these channel keys do not name this validator, ${account}`, {
        kind: "refused",
        code: "wrong-member",
        advice: "Send each validator its own keys, with the present registrar.",
      });
    }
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
    const folder = join(this.#folder, ADDRESSED);
    // The file name includes the signer, because a new registrar may send the same keys as the previous one.
    const path = join(folder, `${fleetId}-${bytesToHex(keysHash.subarray(0, 16))}-${signer.slice(2)}.sealed`);
    const from = { path, isAddressed: true, expiry, hash: bytesToHex(keysHash) };
    // Skip a message whose keys are all superseded. This also keeps a replayed message from replacing a newer file.
    if (keys.every(({ index }) => isNewerThan(this.#keys.get(signer)?.get(index)?.from, from))) return keys.length;
    await makeFolder(folder);
    await this.#sealer.write(path, PURPOSE, encodePreSharedKeys(message));
    await this.#keep(path, message);
    return keys.length;
  }

  #digestOf({ fleetId, keys, expiry, recipient }: PreSharedKeys): { keysHash: Uint8Array; digest: Uint8Array } {
    const keysHash = keysHashOf({ keys, recipient });
    const values = { fleetId, keysHash, expiry };
    return { keysHash, digest: statementDigest(this.#context.separators.fleets, "PreSharedKeys", values) };
  }

  /** Stores a message's keys, except for devices with a newer one, and deletes files without used keys. */
  async #keep(path: string, message: PreSharedKeys): Promise<void> {
    const { expiry, keys, signature } = message;
    const { keysHash, digest } = this.#digestOf(message);
    const from: KeyFile = { path, isAddressed: message.recipient !== undefined, expiry, hash: bytesToHex(keysHash) };
    const signer = recover(digest, canonicalSignature(signature));
    const kept = this.#keys.get(signer) ?? new Map<number, KeptKey>();
    this.#keys.set(signer, kept);
    this.#files.count(path, 0);
    for (const { index, key } of keys) {
      const old = kept.get(index);
      if (isNewerThan(old?.from, from)) continue;
      if (old !== undefined) {
        this.#count(signer, index, old.from, -1);
        old.key.fill(0);
      }
      // A copy, since slices of a Buffer share its memory.
      kept.set(index, { key: Uint8Array.from(key), from });
      this.#count(signer, index, from, 1);
    }
    await this.#files.removeUnused();
  }

  #count(signer: string, index: number, from: KeyFile, by: number): void {
    this.#files.count(from.path, by);
    const word = Math.floor(index / WORD_BITS);
    const words = this.#counts.get(signer) ?? new Map<number, { all: number; addressed: number }>();
    const { all = 0, addressed = 0 } = words.get(word) ?? {};
    this.#counts.set(signer, words.set(word, { all: all + by, addressed: addressed + (from.isAddressed ? by : 0) }));
  }

  wipe(): void {
    for (const kept of this.#keys.values()) for (const { key } of kept.values()) key.fill(0);
    this.#keys.clear();
    this.#counts.clear();
  }
}

function isNewerThan(a: KeyFile | undefined, b: KeyFile): boolean {
  if (a === undefined) return false;
  if (a.isAddressed !== b.isAddressed) return a.isAddressed;
  return a.expiry > b.expiry || (a.expiry === b.expiry && a.hash > b.hash);
}
