/**
 * Confines the first-boot codes of a tightened fleet to its first-boot batches. An agent sends the proof for its batch.
 * An EST client cannot, so validators also replicate the proofs that registrars upload. These also show a batch's class,
 * for renewals after a re-key.
 */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { indexParameter } from "../../base/net/parameters.js";
import { refused } from "../../base/statements/errors.js";
import {
  type FirstBootProof,
  MAXIMUM_FIRST_BOOT_PROOF_LENGTH,
  checkFirstBootBatch,
  decodeFirstBootProof,
} from "../../ca/core/first-boot-batch.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { registeredDevice } from "../../ca/node/issuing/issuing.js";
import { batchUploads } from "../../ca/node/names/batch-uploads.js";
import { unlessRefused } from "../../ca/node/record/requesters.js";
import { filePerRecord } from "../../ca/node/replication/record-files.js";
import { RecordStore } from "../../ca/node/replication/record-store.js";
import type { RecordKind } from "../../ca/node/replication/replicated-store.js";
import type { CalledRoute, MemberHost } from "../../committee/node/published.js";
import type { Projection } from "../../ledger/projection.js";
import type { TightenedFleets } from "./tightened-fleets.js";

/** Number of batches in a full page of the list, after which a reader asks for more. */
const BATCHES_PER_PAGE = 1_024;

export interface FirstBootBatchesOptions {
  readonly folder: string;
  readonly projection: Projection;
  readonly tightened: TightenedFleets;
}

export class FirstBootBatches {
  readonly store: RecordStore<FirstBootProof>;
  readonly #options: FirstBootBatchesOptions;

  private constructor(options: FirstBootBatchesOptions) {
    this.#options = options;
    const kind: RecordKind<FirstBootProof> = {
      name: "first-boot-batches",
      decode: decodeFirstBootProof,
      keyOf: ({ base }) => String(base),
      precedenceOf: () => [0, 0],
      check: (proof) => this.#check(proof),
      // A restored ledger can give the same indexes to another batch.
      isInForce: (proof) => this.#isValid(proof),
    };
    this.store = new RecordStore(kind, filePerRecord(options.folder, ".first-boot.cbor"));
  }

  /** @throws SwarmkeepError `record-damaged` */
  static async open(options: FirstBootBatchesOptions): Promise<FirstBootBatches> {
    const batches = new FirstBootBatches(options);
    await batches.store.load();
    return batches;
  }

  /**
   * Checks that a device may enrol with a first-boot code. The caller has waited for the handover of records.
   * @param sent the proof in an agent's request
   * @throws SwarmkeepError `not-first-boot`
   */
  expectCodeAllowed(index: number, sent?: FirstBootProof): void {
    const { projection, tightened } = this.#options;
    const batch = registeredDevice(projection, index);
    if (batch === undefined || !tightened.has(batch.fleetId)) return;
    const { base, fleetId } = batch;
    if (sent === undefined ? this.store.find(String(base)) !== undefined : this.#isValid({ ...sent, base })) return;
    throw refused(
      "not-first-boot",
      `fleet ${fleetId} is tightened, and nothing proves that the batch of device ${index} makes its keys at first boot`,
      "For an EST client, have the registrar issue a new code. An agent needs Swarmkeep 0.6.0 or later.",
    );
  }

  /** Returns the class of a device's batch; undefined unless that is a proven first-boot batch. */
  classOf(index: number): number | undefined {
    const batch = this.#options.projection.batchOf(BigInt(index));
    return batch && this.store.find(String(batch.base))?.record.deviceClass;
  }

  route(): CalledRoute {
    // A proof costs a few hashes, and a batch has only one, so uploads leave the limit of costly requests to the codes.
    const admit = batchUploads({ projection: this.#options.projection, limited: () => undefined });
    return {
      method: "POST",
      path: CA_PATH.firstBootBatches,
      bodyBytes: MAXIMUM_FIRST_BOOT_PROOF_LENGTH,
      handle: async (exchange) => {
        await admit(exchange, () => this.store.put([exchange.body]).then(() => undefined));
        return { body: encodeCbor(null) };
      },
    };
  }

  /** Lists the bases of the proven batches from an index on. `mesh rekey` of 0.7.0 asks for them. */
  listRoute(limited: MemberHost["limited"], expectReady: () => Promise<void>): CalledRoute {
    return {
      method: "GET",
      path: `${CA_PATH.firstBootBatches}/:from`,
      handle: async (exchange) => {
        limited(exchange);
        const from = indexParameter(exchange.parameters["from"]);
        await expectReady();
        const stored = this.store.all().flatMap(({ record: { base } }) => (base >= from ? base : []));
        const bases: number[] = [];
        for (const base of stored.sort((a, b) => a - b)) {
          if (bases.length === BATCHES_PER_PAGE) break;
          if (this.store.find(String(base)) !== undefined) bases.push(base);
        }
        return { body: encodeCbor(bases) };
      },
    };
  }

  #isValid(proof: FirstBootProof): boolean {
    return unlessRefused(() => (this.#check(proof), true)) === true;
  }

  #check(proof: FirstBootProof): void {
    const index = proof.base;
    const batch = registeredDevice(this.#options.projection, index);
    if (batch?.base !== index)
      throw refused("unknown-device", `no batch begins with device ${index}`, "Register the batch first.", { index });
    checkFirstBootBatch(proof, { ...batch, root: batch.manifestRoot });
  }
}
