/** Gives the validators of a `TestMesh` the real routes of joint shards, on its network in memory. */
import { join } from "node:path";

import { solidityPacked } from "ethers";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import type { Exchange } from "../../../src/base/net/server.js";
import { seconds } from "../../../src/base/runtime/clock.js";
import type { Logger } from "../../../src/base/runtime/log.js";
import { type Metrics, createMetrics } from "../../../src/base/runtime/metrics.js";
import { SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import { RefusalLog } from "../../../src/ca/node/record/refusal-log.js";
import { decodePartialAnswer } from "../../../src/committee/core/api.js";
import { meshContext } from "../../../src/committee/node/mesh-context.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import type { Projection } from "../../../src/ledger/projection.js";
import { type JointSettings, encodeJointSettings, jointRoot } from "../../../src/shards/core/joint/settings.js";
import { type ShardEvent, ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { type JointOptions, jointRoutes } from "../../../src/shards/node/joint-routes.js";
import { JointTurns } from "../../../src/shards/node/joint-turns.js";
import { mapForSubject } from "../../../src/shards/node/map-signing.js";
import { reportSecondHolders } from "../../../src/shards/node/second-holders.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { externalAad, meshId } from "../../ca/core/fixtures.js";
import { addresses } from "../../committee/node/addresses.js";
import { type Call, type TestMesh, type Validator, checks, refused } from "../../device/mesh-fixture.js";
import { jointTerms } from "./samples.js";

const DAY = 86_400;
const general = meshContext(meshId, 31337n, addresses);
const context = { ...general, separators: { ...general.separators, anchor: externalAad } };

export interface PostedVersion extends Partial<JointSettings> {
  readonly version?: number;
  readonly subject?: number;
  readonly validFrom?: number;
  readonly validUntil?: number;
  readonly periodSeconds?: number;
  readonly graceSeconds?: number;
  /** Replaces the settings on the ledger, as by a list of holders. */
  readonly holders?: Uint8Array;
}

/** Members that follow the mesh's clock, keys, `revoked`, newest batch and misbehaviours. The fleet is 1. */
export class JointMembers {
  readonly book = new ShardMapState();
  readonly held = new Set<number>();
  /** Seconds since the last block that members have read. */
  ledgerAge = 0;
  /** Replaces parameters of the mesh. */
  parameters: Readonly<Record<string, bigint>> = {};
  /** Stands for the storage proof of a map. */
  prove: () => Promise<void> = async () => undefined;
  /** Stands for the record of certificates. */
  expectIssued: SigningStatus["expectIssued"] = () => undefined;
  /** Called when a member has recorded a turn, before it answers. */
  onClaimed: () => void = () => undefined;
  /** The fields of the members' warnings. */
  readonly logged: object[] = [];
  /** By seat. */
  readonly records = new Map<number, { readonly refusals: RefusalLog; readonly metrics: Metrics }>();
  readonly #mesh: TestMesh;
  readonly #folder: string;
  readonly #stores: SqliteStore[] = [];

  private constructor(mesh: TestMesh, folder: string) {
    [this.#mesh, this.#folder] = [mesh, folder];
  }

  /** Sets each validator's `joint`, and its `holder` unless it has one. */
  static async start(mesh: TestMesh): Promise<JointMembers> {
    const members = new JointMembers(mesh, await scratchFolder());
    await members.restart();
    return members;
  }

  /** Posts the next version, by default with the sample settings and daily periods for a year. Returns its number. */
  post(changes: PostedVersion = {}): number {
    const { subject = 0, validFrom = seconds(this.#mesh.clock), validUntil = validFrom + 365 * DAY } = changes;
    const { version = this.book.newest(1n, BigInt(subject)) + 1, periodSeconds = DAY, graceSeconds = 3_600 } = changes;
    const settings = { ...jointTerms.settings, ...changes };
    const numbers = { version, scheme: 2, threshold: 2, shards: 2, replicas: 1, validFrom, validUntil, graceSeconds };
    const terms = asEventArguments({ ...numbers, rotationSeconds: periodSeconds, root: jointRoot(settings) });
    this.emit("MapRotated", { subject, terms, holders: changes.holders ?? encodeJointSettings(settings) });
    return version;
  }

  /** Applies an event of the fleet's map, such as `emit("MapInvalidated", { version: 1 })`. */
  emit(name: ShardEvent["name"], values: Readonly<Record<string, unknown>>): void {
    const args = asEventArguments({ fleetId: 1, subject: 0, ...values });
    this.book.apply({ contract: "shards", name, args } as unknown as ShardEvent);
  }

  /** Opens all members again from their files. */
  async restart(): Promise<void> {
    await this.close();
    await Promise.all(this.#mesh.validators.map((validator) => this.#open(validator)));
  }

  async close(): Promise<void> {
    await Promise.all(this.#stores.splice(0).map((store) => store.close()));
  }

  async #open(validator: Validator): Promise<void> {
    const store = await SqliteStore.open(join(this.#folder, `${validator.seat}.sqlite`), RefusalLog.SCHEMA);
    this.#stores.push(store);
    const turns = await JointTurns.open(store);
    const [refusals, metrics] = [new RefusalLog(store), createMetrics(false)];
    const warn = (fields: object): void => void this.logged.push({ seat: validator.seat, ...fields });
    turns.onSecondHolder = reportSecondHolders(refusals, metrics, { warn } as Pick<Logger, "warn">);
    this.records.set(validator.seat, { refusals, metrics });
    const nowSeconds = (): number => seconds(this.#mesh.clock) + validator.timeError;
    const signingStatus = this.#statusOf(validator, nowSeconds);
    const options: JointOptions = {
      context,
      signingStatus,
      nowSeconds,
      calling: { context, ledger: signingStatus, signatures: checks.device, nowSeconds },
      maps: { prove: () => this.prove() },
      turns: { claim: (...given) => turns.claim(...given).finally(() => this.onClaimed()) },
      refusals,
      metrics,
    };
    const routes = jointRoutes(options);
    validator.joint = async (call) => {
      validator.onCall(call);
      const route = routes.find(({ path }) => call.path.startsWith(path.replace(":fleet", "")));
      if (route === undefined) throw refused("not-found", `nothing is at ${call.path}`);
      return (await route.handle(exchangeOf(call), { kind: "anyone" })).body;
    };
    validator.holder ??= ({ path }) => {
      const [, fleet, subject] = /\/(\d+)\/(\d+)$/.exec(path) ?? [];
      if (subject === undefined) throw refused("not-found", `nothing is at ${path}`);
      return mapForSubject(options, Number(fleet), Number(subject));
    };
  }

  #statusOf(validator: Validator, nowSeconds: () => number): SigningStatus {
    const partial = (message: Uint8Array) => decodePartialAnswer(validator.partOf(message));
    const signer = { seat: validator.seat, partial, jointShard: (name: Uint8Array) => partial(name).partial };
    const status = new SigningStatus(this.#projection());
    return Object.defineProperties(Object.assign(status, { signer, silence: undefined, doubts: () => undefined }), {
      projection: { get: () => this.#projection() },
      finalised: { get: () => ({ number: 1, timestamp: nowSeconds() - this.ledgerAge }) },
      committee: { get: () => this.#mesh.trust },
      expectIssued: { get: () => this.expectIssued },
    });
  }

  #projection(): Projection {
    const projection = Object.assign(this.#mesh.projection(), { stateOf: () => this.book });
    Object.assign(projection.genesis?.parameters ?? {}, this.parameters);
    const listed = { revoked: this.#mesh.revoked, held: this.held };
    for (const listing of ["revoked", "held"] as const) {
      for (const index of listed[listing]) {
        const entries = solidityPacked(["uint32", "uint256"], [index >> 8, 1n << BigInt(index % 256)]);
        projection.bitmap.change(0, entries, (word, mask) => ({ ...word, [listing]: word[listing] | mask }));
      }
    }
    const office = { ...projection.office, generation: BigInt(this.#mesh.trust.generation) };
    return Object.defineProperty(projection, "office", { value: office });
  }
}

function exchangeOf({ path, body, binding, pskIdentity, certificate }: Call): Exchange {
  const [route = "", search] = path.split("?");
  return {
    body,
    parameters: { fleet: route.split("/").at(-1) },
    query: new Map(new URLSearchParams(search)),
    peer: { channelBinding: binding, pskIdentity, certificate },
    signal: new AbortController().signal,
  } as unknown as Exchange;
}

function asEventArguments(values: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const convert = (value: unknown): unknown =>
    typeof value === "number" ? BigInt(value) : value instanceof Uint8Array ? toHex0x(value) : value;
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, convert(value)]));
}
