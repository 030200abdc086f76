/**
 * Proves that a device is registered and not revoked from the ledger's state, not only from logs: before a certificate
 * is signed, the relevant words are proven under the state root of a finalised block (docs/protocol/ledger.md, section
 * 2).
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { isTransientLedgerError } from "../../../ledger/errors.js";
import type { MeshReader } from "../../../ledger/mesh-reader.js";
import type { VerifiedHeader } from "../../../ledger/state-proof.js";
import { loadWasmKeccak } from "../../../base/runtime/wasm-keccak.js";
import { deviceRevoked } from "../../../base/statements/errors.js";
import type { SigningStatus } from "../../../committee/node/published.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";

/** A proven word (the revocation bits of 256 devices) is reused for this many blocks. */
const FRESH_BLOCKS = 4;
/** Maximum number of stored words. */
const CAPACITY = 4_096;

/** A word of the revocation list at a block. */
interface Known {
  readonly block: number;
  /** Time of the block in seconds. */
  readonly timestamp: number;
  readonly effective: Promise<bigint>;
}

export class WordProver {
  readonly #reader: Pick<MeshReader, "device" | "revocationWords">;
  readonly #signingStatus: SigningStatus;
  readonly #nowSeconds: () => number;
  readonly #words = new BoundedMap<number, Known>(CAPACITY);
  readonly #batches = new Map<bigint, Promise<unknown>>();

  constructor(
    reader: Pick<MeshReader, "device" | "revocationWords">,
    signingStatus: SigningStatus,
    nowSeconds: () => number,
  ) {
    this.#reader = reader;
    this.#signingStatus = signingStatus;
    this.#nowSeconds = nowSeconds;
  }

  /**
   * Verifies with state proofs that a device is registered, and neither revoked nor held.
   * @throws SwarmkeepError `revoked`; LedgerError `bad-proof` if logs and state differ, and errors of reading
   */
  async prove(index: number, header: VerifiedHeader): Promise<void> {
    // Load the faster Keccak in the background: the manifest and trie proofs need about 25 hashes for each certificate.
    void loadWasmKeccak();
    await this.#proveBatch(index, header);
    const effective = await this.#word(Math.floor(index / 256), header);
    // A revocation may have become final while the proof was awaited.
    const { projection, finalised = header } = this.#signingStatus;
    const isListed = ((effective >> BigInt(index % 256)) & 1n) === 1n;
    if (isListed || projection.bitmap.isBarred(index, finalised.number)) throw deviceRevoked(index);
  }

  async #proveBatch(index: number, header: VerifiedHeader): Promise<void> {
    const { projection } = this.#signingStatus;
    const base = projection.batchOf(BigInt(index))?.base;
    if (base === undefined) return;
    let proof = this.#batches.get(base);
    if (proof === undefined) {
      proof = this.#reader.device(projection, BigInt(index), header);
      this.#batches.set(base, proof);
      proof.catch(() => this.#batches.delete(base));
    }
    await proof;
  }

  async #word(word: number, header: VerifiedHeader): Promise<bigint> {
    const known = this.#words.get(word);
    if (known !== undefined && header.number - known.block < FRESH_BLOCKS) return known.effective;
    const { number: block, timestamp } = header;
    const effective = this.#reader
      .revocationWords([word], header)
      .then(([found]) => (found?.revoked ?? 0n) | (found?.held ?? 0n))
      .catch((error: unknown) => {
        if (known === undefined || !this.#mayStand(known) || !isTransientLedgerError(error)) throw error;
        // Treat the older word as fresh for the next few blocks, so that other requests do not each wait for the ledger
        // to fail.
        this.#words.set(word, { ...known, block });
        return known.effective;
      });
    this.#words.set(word, { block, timestamp, effective });
    effective.catch(() => this.#words.delete(word));
    return effective;
  }

  /** Returns whether a cached word may be used while the ledger is unavailable. */
  #mayStand({ timestamp }: Known): boolean {
    return this.#nowSeconds() <= timestamp + freshnessSeconds(this.#signingStatus.projection.genesis?.parameters);
  }
}
