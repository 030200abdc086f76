/**
 * Finds the batches whose channel keys a registrar has to deliver. If a batch cannot be read, its error is added to the
 * caller's list `unread`, and the other batches are still returned.
 */
import { join } from "node:path";

import { toHex0x } from "../../base/encoding/hex.js";
import type { Projection } from "../../ledger/projection.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { type BatchFacts, batchNames, openBatchFolder } from "../batch-folder.js";
import { placeIn } from "../batch-places.js";
import { type KeyedBatch, isWithheld, keyedPositions } from "./keyed-batch.js";

type StoredBatch = Omit<KeyedBatch, "fleetId">;

export interface BatchLedger {
  readonly fleets: Pick<MeshLedger["contracts"]["fleets"], "nextIndex" | "registrarOf">;
  projection(): Promise<Projection>;
}

/**
 * A daemon reuses one instance for all its periodic checks, so that each batch is read and looked up on the ledger
 * once.
 */
export class OwnBatches {
  /** Both caches are keyed by manifest root. */
  readonly #positions = new Map<string, readonly number[]>();
  readonly #places = new Map<string, BatchFacts["registered"]>();

  /** Returns the batches in a folder that have pre-shared keys and are not withheld. */
  async stored(folder: string, unread: unknown[]): Promise<StoredBatch[]> {
    const stored: StoredBatch[] = [];
    for (const name of await batchNames(folder)) {
      try {
        const batch = await openBatchFolder(join(folder, name));
        if (await isWithheld(batch)) continue;
        const root = toHex0x(batch.facts.manifestRoot);
        const positions = this.#positions.get(root) ?? (await keyedPositions(batch));
        this.#positions.set(root, positions);
        if (positions.length > 0) stored.push({ batch, positions });
      } catch (error) {
        unread.push(error);
      }
    }
    return stored;
  }

  /** Returns the batches that are on the ledger, in fleets that this account still owns. */
  async registered(
    ledger: BatchLedger,
    account: string,
    stored: readonly StoredBatch[],
    unread: unknown[],
  ): Promise<KeyedBatch[]> {
    const own: KeyedBatch[] = [];
    const registrars = new Map<number, string>();
    for (const one of stored) {
      try {
        const { registered, manifestRoot, base, count } = one.batch.facts;
        const place = registered ?? (await this.#search(ledger, one.batch.facts));
        if (place === undefined) continue;
        const { fleetId } = place;
        const registrar =
          registrars.get(fleetId) ?? (await ledger.fleets.registrarOf({ ...place, manifestRoot, base, count }));
        registrars.set(fleetId, registrar);
        if (registrar.toLowerCase() === account.toLowerCase()) own.push({ ...one, fleetId });
      } catch (error) {
        unread.push(error);
      }
    }
    return own;
  }

  /** Looks up a batch on the ledger. The result is not saved, since a daemon does not hold the folder's lock. */
  async #search(ledger: BatchLedger, facts: BatchFacts): Promise<BatchFacts["registered"]> {
    const root = toHex0x(facts.manifestRoot);
    if (!this.#places.has(root) && (await ledger.fleets.nextIndex()) > facts.base) {
      const projection = await ledger.projection();
      if (projection.batchOf(BigInt(facts.base)) !== undefined) this.#places.set(root, placeIn(projection, facts));
    }
    return this.#places.get(root);
  }
}
