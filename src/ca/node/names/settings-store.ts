/** A validator's records of fleets' settings (docs/protocol/profiles.md, section 2). They are replaced, but never deleted. */
import { ZeroAddress } from "ethers";

import { encodeCbor } from "../../../base/encoding/cbor.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { indexParameter } from "../../../base/net/parameters.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { encodePartialAnswer } from "../../../committee/core/api.js";
import { type CalledRoute, expectOfRegistrar } from "../../../committee/node/published.js";
import { groupKeysOf, ifValid } from "../../client/roots/ledger-roots.js";
import {
  DEFAULT_SETTINGS,
  type FleetSettings,
  type IssuedSettings,
  MAXIMUM_SETTINGS_RECORD_LENGTH,
  SETTINGS_FRESH_SECONDS,
  type SettingsRecord,
  decodeFleetSettings,
  decodeSettingsRecord,
  decodeSettingsRequest,
  settingsDigest,
  settingsPrecedence,
} from "../../core/fleet-settings.js";
import { CA_PATH } from "../../core/paths.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import { filePerRecord } from "../replication/record-files.js";
import { RecordStore } from "../replication/record-store.js";
import type { RecordKind } from "../replication/replicated-store.js";
import type { UploadOptions } from "./batch-uploads.js";
import { expectFleetOnLedger, isFleetOnLedger } from "./fleet-on-ledger.js";

/**
 * Members sign no settings that are dated more than this after their last final block. So a former registrar's record
 * is at most this much later than the transfer, of which members learn only once it is final.
 */
const FINALITY_SECONDS = 3_600;

export interface SettingsStoreOptions extends Pick<
  IssuingOptions,
  "context" | "signingStatus" | "checks" | "replication" | "nowSeconds"
> {
  readonly folder: string;
  /** Returns false if the mesh has had contracts whose transfers of fleets `registrarSince` lacks. */
  readonly datesTransfers?: () => Promise<boolean>;
}

interface StoredSettings extends SettingsRecord {
  /** Undefined if the record has a setting of a later version. */
  readonly decoded: FleetSettings | undefined;
}

export class SettingsStore {
  readonly store: RecordStore<StoredSettings>;
  readonly #options: SettingsStoreOptions;
  /** Undefined until a record has made it necessary to ask the ledger. */
  #datesTransfers: boolean | undefined;

  private constructor(options: SettingsStoreOptions) {
    this.#options = options;
    if (options.datesTransfers === undefined) this.#datesTransfers = true;
    const kind: RecordKind<StoredSettings> = {
      name: "fleet-settings",
      decode(encoded) {
        const record = decodeSettingsRecord(encoded);
        return { ...record, decoded: ifValid(() => decodeFleetSettings(record.settings)) };
      },
      keyOf: ({ fleetId }) => String(fleetId),
      precedenceOf: settingsPrecedence,
      check: (record, tolerance) => this.#check(record, tolerance),
      admit: (record) => this.#admit(record),
      isInForce: (record) => isFleetOnLedger(options.signingStatus.projection, record),
    };
    this.store = new RecordStore(kind, filePerRecord(options.folder, ".settings.cbor"));
  }

  /** @throws SwarmkeepError `record-damaged` */
  static async open(options: SettingsStoreOptions): Promise<SettingsStore> {
    const settings = new SettingsStore(options);
    await settings.store.load();
    return settings;
  }

  find(fleetId: number): StoredSettings | undefined {
    return this.store.find(String(fleetId))?.record;
  }

  /** @throws SwarmkeepError `members-outdated` if the fleet has a setting of a later version, which may be a restriction */
  of(fleetId: number): FleetSettings {
    const record = this.find(fleetId);
    if (record === undefined) return DEFAULT_SETTINGS;
    if (record.decoded !== undefined) return record.decoded;
    throw refused(
      "members-outdated",
      `fleet ${fleetId} has a setting that the version of this validator does not know`,
      "Ask the operator of this validator to update it.",
    );
  }

  routes(limited: UploadOptions["limited"]): CalledRoute[] {
    const post = <Message extends IssuedSettings>(
      path: string,
      decode: (body: Uint8Array) => Message,
      answer: (message: Message, body: Uint8Array) => Promise<Uint8Array>,
    ): CalledRoute => ({
      method: "POST",
      path,
      bodyBytes: MAXIMUM_SETTINGS_RECORD_LENGTH,
      handle: async (exchange) => {
        const refund = limited(exchange);
        const message = decode(exchange.body);
        const isFirst = this.find(message.fleetId) === undefined;
        const body = await answer(message, exchange.body);
        // The registrar has paid for the fleet's registration, and may have many fleets.
        if (isFirst) refund?.();
        return { body };
      },
    });
    const { signingStatus, replication } = this.#options;
    return [
      post(CA_PATH.signSettings, decodeSettingsRequest, async (request) => {
        const digest = this.#expectOfRegistrar(request, request.signature);
        expectFleetOnLedger(signingStatus.projection, request);
        decodeFleetSettings(request.settings);
        this.#expectFresh(request);
        this.#expectRecentLedger(request);
        return encodePartialAnswer(signingStatus.inOffice().signer.partial(digest));
      }),
      post(CA_PATH.fleetSettings, decodeSettingsRecord, async (record, body) => {
        // A record that was held back, perhaps by a registrar that has since been replaced, must not take effect later.
        this.#expectOfRegistrar(record, record.registrarSignature);
        this.#expectFresh(record);
        await this.store.put([body]);
        this.store.expectEffective(body);
        return encodeCbor(true);
      }),
      {
        method: "GET",
        path: `${CA_PATH.fleetSettings}/:fleet`,
        handle: async ({ parameters }) => {
          const fleetId = indexParameter(parameters["fleet"]);
          signingStatus.expectLedger();
          await replication.expectReady();
          return { body: this.store.find(String(fleetId))?.encoded ?? encodeCbor(null) };
        },
      },
    ];
  }

  /** Accepts every generation, since a fleet has to keep its settings through a re-key and a recovery. */
  #check(record: SettingsRecord, tolerance: number): void {
    const { context, signingStatus, checks, nowSeconds } = this.#options;
    const { fleetId, generation, signature } = record;
    expectFleetOnLedger(signingStatus.projection, record);
    // Nothing could replace a record from the future.
    if (record.issued > nowSeconds() + CLOCK_SKEW_SECONDS + tolerance) throw this.#wrongTime(record);
    if (this.#datesTransfers === true) this.#expectAuthorised(record);
    const keys = groupKeysOf(signingStatus.projection, generation);
    if (keys && checks.bls.verify(keys.bls, settingsDigest(context.separators.fleets, record), signature)) return;
    throw new Refusal(
      "bad-signature",
      `the settings of fleet ${fleetId} are not signed by the group key of generation ${generation}`,
    );
  }

  /**
   * Keeps the thief of a group key from forging a record. Only for the time before the fleet's present registrar, the
   * committee's signature has to suffice: a new member cannot find out who the registrar was then.
   */
  #expectAuthorised(record: SettingsRecord): SettingsRecord {
    const { fleets, registrarSince } = this.#options.signingStatus.projection;
    const fleetId = BigInt(record.fleetId);
    const isOfFormer =
      fleets.get(fleetId)?.registrar === ZeroAddress ||
      record.issued <= (registrarSince.get(fleetId) ?? -Infinity) + FINALITY_SECONDS;
    if (!isOfFormer) this.#expectOfRegistrar(record, record.registrarSignature);
    return record;
  }

  /** Leaves the refusal to `#check`, since one that came from here would keep out the records of other fleets too. */
  async #admit(record: SettingsRecord): Promise<void> {
    if (this.#datesTransfers !== undefined || ifValid(() => this.#expectAuthorised(record))) return;
    this.#datesTransfers = await this.#options.datesTransfers?.();
  }

  /** @returns the signed digest @throws SwarmkeepError `not-registrar` */
  #expectOfRegistrar(settings: IssuedSettings, signature: Uint8Array): Uint8Array {
    const { context, signingStatus } = this.#options;
    const digest = settingsDigest(context.separators.fleets, settings);
    expectOfRegistrar(signingStatus.projection, { ...settings, digest, signature, devices: [] }, "settings");
    return digest;
  }

  #expectFresh(settings: IssuedSettings): void {
    const age = this.#options.nowSeconds() - settings.issued;
    if (age > SETTINGS_FRESH_SECONDS || age < -CLOCK_SKEW_SECONDS) throw this.#wrongTime(settings);
  }

  #expectRecentLedger({ issued }: IssuedSettings): void {
    const { timestamp } = this.#options.signingStatus.expectLedger();
    if (issued <= timestamp + FINALITY_SECONDS) return;
    throw new SwarmkeepError(`the last final block is of ${when(timestamp)}, too early for a change of settings`, {
      kind: "network",
      code: "ledger-away",
      advice: "Run the command again once the ledger finalises blocks.",
    });
  }

  #wrongTime({ fleetId, issued }: IssuedSettings): SwarmkeepError {
    return refused(
      "clock-skew",
      `the settings of fleet ${fleetId} were issued at ${when(issued)}, but the current time is ${when(this.#options.nowSeconds())}`,
      "Correct the clock of the registrar's machine, and run the command again.",
    );
  }
}
