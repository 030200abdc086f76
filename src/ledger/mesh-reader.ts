/**
 * Reads the contract state on which members base their signatures. Every storage word is proven against a finalised
 * block's state root, so a dishonest endpoint cannot make a member certify a revoked or unregistered device.
 */
import { concat, toBeHex } from "ethers";

import type { RevocationWord } from "./bitmap.js";
import type { ContractName } from "./contracts.js";
import { LedgerError } from "./errors.js";
import type { Places } from "./places.js";
import { batchHash, type Batch, type Fleet, type Projection } from "./projection.js";
import { RevocationProofs } from "./revocation-proofs.js";
import type { LedgerSource } from "./source.js";
import { wordHex, type VerifiedHeader } from "./state-proof.js";
import { FLEET_SLOTS, OFFICE_SLOTS, bitsOf } from "./storage-layout.js";

export interface ProvenKeys {
  readonly generation: bigint;
  readonly epoch: bigint;
  readonly ceremony: bigint;
  /** EIP-2537 encoding, 128 bytes in hex; zero before the first committee. */
  readonly blsKey: string;
  readonly edKey: string;
  readonly verificationRoot: string;
}

/** The ledger's records of one device. */
export interface ProvenDevice {
  readonly fleet: Fleet;
  readonly batch: Batch;
  /** Permanently revoked. */
  readonly revoked: boolean;
  /** Held by its registrar. */
  readonly held: boolean;
}

function policyHashOf(fleetWord: bigint): string {
  return toBeHex(bitsOf(fleetWord, 0n, 192n), 24);
}

export class MeshReader {
  readonly #source: LedgerSource;
  /** Each word is read from the contracts that were current at the block. */
  readonly #places: Pick<Places, "at">;
  /** Proven batches and policies, by fleet and batch; they never change. */
  readonly #provenBatches = new Set<string>();
  readonly #revocations: RevocationProofs;

  constructor(source: LedgerSource, places: Pick<Places, "at">) {
    this.#source = source;
    this.#places = places;
    this.#revocations = new RevocationProofs(source);
  }

  /** Returns the proven `revoked` and `held` bitmaps for the given words of the revocation list. */
  async revocationWords(words: readonly number[], block: VerifiedHeader): Promise<readonly RevocationWord[]> {
    return this.#revocations.words(this.#places.at(block.number).addresses.revocations, words, block);
  }

  /** Hash of a batch; zero if it does not exist. */
  async batchHash(fleetId: bigint, batch: bigint, block: VerifiedHeader): Promise<string> {
    const [word = 0n] = await this.storage("fleets", [FLEET_SLOTS.batchHash(fleetId, batch)], block);
    return wordHex(word);
  }

  /** Hash of a fleet's policy, 24 bytes; zero if the fleet does not exist. */
  async policyHash(fleetId: bigint, block: VerifiedHeader): Promise<string> {
    const [word = 0n] = await this.storage("fleets", [FLEET_SLOTS.fleet(fleetId)], block);
    return policyHashOf(word);
  }

  /** Number of allocated device indexes. */
  async nextIndex(block: VerifiedHeader): Promise<bigint> {
    const [word = 0n] = await this.storage("fleets", [FLEET_SLOTS.nextIndex], block);
    return bitsOf(word, 0n, 64n);
  }

  /** The group keys in office. */
  async groupKeys(block: VerifiedHeader): Promise<ProvenKeys> {
    const { terms, current, blsKey, edKey } = OFFICE_SLOTS;
    const slots = [current, edKey, ...blsKey, ...terms.flat()];
    const words = await this.storage("groupKeys", slots, block);
    const [which = 0n, ed25519 = 0n] = words;
    const term = 6 + 2 * Number(bitsOf(which, 0n, 8n));
    const [numbers = 0n, verificationRoot = 0n] = words.slice(term, term + 2);
    return {
      generation: bitsOf(which, 72n, 64n),
      epoch: bitsOf(numbers, 0n, 64n),
      ceremony: bitsOf(numbers, 64n, 64n),
      blsKey: concat(words.slice(2, 6).map(wordHex)),
      edKey: wordHex(ed25519),
      verificationRoot: wordHex(verificationRoot),
    };
  }

  /**
   * Finds a device's fleet, batch and revocation in the events (`projection`), and proves them.
   * @returns undefined if no batch has this index
   * @throws LedgerError `bad-proof` if an endpoint's logs and its state differ, or a proof is invalid
   */
  async device(projection: Projection, index: bigint, block: VerifiedHeader): Promise<ProvenDevice | undefined> {
    const batch = projection.batchOf(index);
    const fleet = batch === undefined ? undefined : projection.fleets.get(batch.fleetId);
    if (batch === undefined || fleet === undefined || batch.blockNumber > block.number) return undefined;
    const [[word = { revoked: 0n, held: 0n }]] = await Promise.all([
      this.revocationWords([Number(index / 256n)], block),
      this.#proveBatch(fleet, batch, block),
    ]);
    const bit = index % 256n;
    return { fleet, batch, revoked: bitsOf(word.revoked, bit, 1n) === 1n, held: bitsOf(word.held, bit, 1n) === 1n };
  }

  /** Returns proven storage words from the contract that was current at the block. */
  storage(contract: ContractName, slots: readonly bigint[], block: VerifiedHeader): Promise<readonly bigint[]> {
    return this.#source.storage(this.#places.at(block.number).addresses[contract], slots, block);
  }

  async #proveBatch(fleet: Fleet, batch: Batch, block: VerifiedHeader): Promise<void> {
    const key = `${batch.fleetId}/${batch.batch}`;
    if (this.#provenBatches.has(key)) return;
    const slots = [FLEET_SLOTS.batchHash(batch.fleetId, batch.batch), FLEET_SLOTS.fleet(batch.fleetId)];
    const [batchWord = 0n, fleetWord = 0n] = await this.storage("fleets", slots, block);
    if (wordHex(batchWord) !== batchHash(batch) || policyHashOf(fleetWord) !== fleet.policyHash) {
      throw new LedgerError(
        "bad-proof",
        `the logs and the state of fleet ${batch.fleetId}, batch ${batch.batch} differ`,
        {
          fleetId: batch.fleetId,
          batch: batch.batch,
          blockNumber: block.number,
        },
      );
    }
    this.#provenBatches.add(key);
  }
}
