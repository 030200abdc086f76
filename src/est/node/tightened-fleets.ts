/** A validator's records of tightened fleets (docs/protocol/est.md, "Tightened fleets"). They are never deleted. */
import { encodeCbor } from "../../base/encoding/cbor.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { indexParameter } from "../../base/net/parameters.js";
import { groupKeysOf } from "../../ca/client/roots/ledger-roots.js";
import { CA_PATH } from "../../ca/core/paths.js";
import {
  MAXIMUM_TIGHTENING_LENGTH,
  type TightenedFleet,
  type Tightening,
  decodeTightening,
  decodeTighteningRequest,
  tighteningDigest,
} from "../../ca/core/tightening.js";
import type { IssuingOptions } from "../../ca/node/issuing/issuing.js";
import type { UploadOptions } from "../../ca/node/names/batch-uploads.js";
import { expectFleetOnLedger, isFleetOnLedger } from "../../ca/node/names/fleet-on-ledger.js";
import { filePerRecord } from "../../ca/node/replication/record-files.js";
import { RecordStore } from "../../ca/node/replication/record-store.js";
import type { RecordKind } from "../../ca/node/replication/replicated-store.js";
import { encodePartialAnswer } from "../../committee/core/api.js";
import { type CalledRoute, expectOfRegistrar } from "../../committee/node/published.js";

export interface TightenedFleetsOptions extends Pick<
  IssuingOptions,
  "context" | "signingStatus" | "checks" | "replication"
> {
  readonly folder: string;
}

export class TightenedFleets {
  readonly store: RecordStore<Tightening>;
  readonly #options: TightenedFleetsOptions;

  private constructor(options: TightenedFleetsOptions) {
    this.#options = options;
    const kind: RecordKind<Tightening> = {
      name: "tightened-fleets",
      decode: decodeTightening,
      keyOf: ({ fleetId }) => String(fleetId),
      precedenceOf: () => [0, 0],
      check: (record) => this.#check(record),
      isInForce: (record) => isFleetOnLedger(options.signingStatus.projection, record),
    };
    this.store = new RecordStore(kind, filePerRecord(options.folder, ".tightened.cbor"));
  }

  /** @throws SwarmkeepError `record-damaged` */
  static async open(options: TightenedFleetsOptions): Promise<TightenedFleets> {
    const fleets = new TightenedFleets(options);
    await fleets.store.load();
    return fleets;
  }

  has(fleetId: number): boolean {
    return this.store.find(String(fleetId)) !== undefined;
  }

  routes(limited: UploadOptions["limited"]): CalledRoute[] {
    const post = <Message extends TightenedFleet>(
      path: string,
      decode: (body: Uint8Array) => Message,
      answer: (message: Message, body: Uint8Array) => Promise<Uint8Array> | Uint8Array,
    ): CalledRoute => ({
      method: "POST",
      path,
      bodyBytes: MAXIMUM_TIGHTENING_LENGTH,
      handle: async (exchange) => {
        const refund = limited(exchange);
        const message = decode(exchange.body);
        const isRepeated = this.has(message.fleetId);
        const body = await answer(message, exchange.body);
        // The registrar has paid for the fleet's registration, and may have many fleets to tighten.
        if (!isRepeated) refund?.();
        return { body };
      },
    });
    const { context, signingStatus, replication } = this.#options;
    return [
      post(CA_PATH.tighten, decodeTighteningRequest, (request) => {
        const digest = tighteningDigest(context.separators.fleets, request);
        expectOfRegistrar(signingStatus.projection, { ...request, digest, devices: [] }, "tightened rules");
        expectFleetOnLedger(signingStatus.projection, request);
        return encodePartialAnswer(signingStatus.inOffice().signer.partial(digest));
      }),
      post(CA_PATH.tightenedFleets, decodeTightening, async (_, body) => {
        await this.store.put([body]);
        return encodeCbor(true);
      }),
      {
        method: "GET",
        path: `${CA_PATH.tightenedFleets}/:fleet`,
        handle: async ({ parameters }) => {
          const fleetId = indexParameter(parameters["fleet"]);
          if (!this.has(fleetId)) {
            signingStatus.expectLedger();
            await replication.expectReady();
          }
          return { body: encodeCbor(this.has(fleetId)) };
        },
      },
    ];
  }

  /** Accepts every generation, also a stolen one: a thief could only tighten more fleets, and a recovery must lift none. */
  #check(record: Tightening): void {
    const { context, signingStatus, checks } = this.#options;
    const { fleetId, generation, signature } = record;
    expectFleetOnLedger(signingStatus.projection, record);
    const keys = groupKeysOf(signingStatus.projection, generation);
    if (keys && checks.bls.verify(keys.bls, tighteningDigest(context.separators.fleets, record), signature)) return;
    throw new Refusal(
      "bad-signature",
      `the tightening of fleet ${fleetId} is not signed by the group key of generation ${generation}`,
    );
  }
}
