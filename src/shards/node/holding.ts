/**
 * Stores shards, in a validator or a gateway-class device (docs/protocol/shards.md, section 8): accepts them from
 * the fleet's registrar, returns each only to its device while the map is active and the device is not revoked, returns
 * samples to the registrar, and deletes ended versions. A map's subject is either a whole fleet or a single device.
 */
import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import { type MapStatus, type MapVersion, SERVED, ShardMapState } from "../ledger/shard-map-state.js";
import {
  type MapName,
  type SampleRequest,
  type ShardAnswer,
  type ShardDelivery,
  type SignedContent,
  collectionName,
  contentHash,
  decodeDeliveryContent,
  decodeSampleContent,
  decodeShardRequest,
  decodeSignedContent,
  mapOfCollection,
} from "../core/messages.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { scopesOverlap } from "../../base/statements/scope.js";
import { when } from "../../base/statements/time.js";
import type { ShardStore } from "../store/shard-store.js";
import {
  type CertifiedDevice,
  type MeshContext,
  type ObservedLedger,
  expectOfRegistrar,
} from "../../committee/node/published.js";

export interface HoldingOptions extends ErasingOptions {
  readonly context: MeshContext;
  readonly ledger: Pick<ObservedLedger, "projection">;
  readonly store: ShardStore;
  readonly nowSeconds: () => number;
  /**
   * Capacity in bytes that is divided equally among registrars. Unset for a holder that serves only selected fleets.
   */
  readonly quota?: number;
  /** Returns whether this holder stores shards of a fleet; all fleets by default. */
  readonly isOffered?: (fleetId: number) => boolean;
}

/** Versions of one subject that may be delivered before they are on the ledger. */
const VERSIONS_AHEAD = 4;
/** Limit on a fleet's delivered versions that are not on the ledger yet, across all subjects. */
const PENDING_VERSIONS = 64;
const OVER: ReadonlySet<MapStatus> = new Set(["ended", "invalidated"]);
/** Maximum validity of a registrar's signature, so that an old one is useless. */
const MAXIMUM_SIGNATURE_SECONDS = 3_600;

export class Holding {
  readonly #options: HoldingOptions;

  constructor(options: HoldingOptions) {
    this.#options = options;
  }

  /**
   * Stores shards delivered by the fleet's registrar, also for one of the next versions, which are not on the ledger
   * yet. Returns their number, once they are on disk.
   */
  async take(body: Uint8Array): Promise<number> {
    const signed = decodeSignedContent(body);
    const delivery = decodeDeliveryContent(signed.content);
    this.#expectRegistrar(
      signed,
      delivery,
      delivery.shards.map(({ device }) => device),
    );
    const version = this.#version(delivery);
    if (version !== undefined && OVER.has(this.#statusOf(version))) {
      throw notServed(delivery, this.#statusOf(version));
    }
    if (this.#isDropped(delivery)) throw notServed(delivery, "ended");
    if (version === undefined) this.#expectNext(delivery);
    this.#expectShare(delivery);
    if (version === undefined) await this.#makeRoom(delivery);
    await this.#options.store.put(collectionName(delivery), delivery.shards);
    return delivery.shards.length;
  }

  /**
   * Returns a device's own shards, if it may have them. The response for others' shards is the same as for unknown
   * ones.
   */
  async give(body: Uint8Array, { index, scope }: CertifiedDevice): Promise<ShardAnswer> {
    const shards: (Uint8Array | null)[] = [];
    for (const id of decodeShardRequest(body)) {
      const found = await this.#find(id, index);
      if (found !== undefined) this.#expectServed(found.name, index, scope);
      shards.push(found?.bytes ?? null);
    }
    return { shards, count: 0, bytes: 0 };
  }

  /** Returns the newest shard of the device's own fleet, ignoring shards of other fleets with the same id. */
  async #find(id: Uint8Array, index: number): Promise<{ name: MapName; bytes: Uint8Array } | undefined> {
    const { store, ledger } = this.#options;
    const fleetId = ledger.projection.batchOf(BigInt(index))?.fleetId;
    for (const collection of store.collectionsOf(id).toReversed()) {
      const name = mapOfCollection(collection);
      if (name === undefined || BigInt(name.fleetId) !== fleetId) continue;
      const found = await store.get(collection, id);
      if (found?.device === index) return { name, bytes: found.bytes };
    }
    return undefined;
  }

  /** Decodes a signed list of ids, and checks that the fleet's registrar has signed it. */
  registrarRequest(body: Uint8Array): SampleRequest {
    const signed = decodeSignedContent(body);
    const request = decodeSampleContent(signed.content);
    this.#expectRegistrar(signed, request, []);
    return request;
  }

  /** Returns shards by id, and the stored amount of the version, to the registrar. */
  async show(body: Uint8Array): Promise<ShardAnswer> {
    const { store } = this.#options;
    const request = this.registrarRequest(body);
    const collection = collectionName(request);
    const shards = await Promise.all(request.ids.map(async (id) => (await store.kept(collection, id))?.bytes ?? null));
    const usage = store.usage().find((one) => one.collection === collection);
    return { shards, count: usage?.shards ?? 0, bytes: usage?.bytes ?? 0 };
  }

  /** Deletes ended versions. Returns their names. */
  async deleteExpired(): Promise<readonly string[]> {
    const { store } = this.#options;
    const now = this.#options.nowSeconds();
    const over = store.usage().filter(({ collection }) => {
      const name = mapOfCollection(collection);
      if (name === undefined) return false;
      const version = this.#version(name);
      if (version === undefined) return this.#isDropped(name);
      // Erasure normally goes by witnessed time, in case the clock has jumped ahead. The system clock suffices once two
      // newer versions exist, because the registrar itself keeps only two.
      const isReplaced = this.#version({ ...name, version: name.version + 2 }) !== undefined;
      return OVER.has(this.#statusOf(version, isReplaced ? now : erasureTime(this.#options, now)));
    });
    for (const { collection } of over) await store.drop(collection);
    return over.map(({ collection }) => collection);
  }

  /**
   * Checks that a delivery is at most `VERSIONS_AHEAD` versions ahead of the ledger, and that a single device's map
   * contains only that device's shards.
   * @throws SwarmkeepError `wrong-subject`, `version-ahead`
   */
  #expectNext({ fleetId, subject, version, shards }: ShardDelivery): void {
    const { ledger } = this.#options;
    const newest = ledger.projection.stateOf(ShardMapState).newest(BigInt(fleetId), BigInt(subject));
    if (subject !== 0 && shards.some(({ device }) => device + 1 !== subject)) {
      throw new SwarmkeepError(`subject ${subject} is not the device of all these shards`, {
        kind: "refused",
        code: "wrong-subject",
        advice: "Deliver shards of several devices with subject 0, the fleet; a device's own subject is its index + 1.",
        details: { fleetId, subject, version },
      });
    }
    if (version > newest + VERSIONS_AHEAD) {
      throw new SwarmkeepError(
        `the newest version of subject ${subject} is ${newest} at this holder, but version ${version} was delivered`,
        {
          kind: "refused",
          code: "version-ahead",
          advice: `Deliver at most ${VERSIONS_AHEAD} versions before they are on the ledger.`,
          details: { fleetId, subject, version, newest },
        },
      );
    }
  }

  /**
   * Evicts a fleet's oldest unregistered versions beyond the limit. A registrar could otherwise create any number for
   * free.
   */
  async #makeRoom(delivery: MapName): Promise<void> {
    const { store } = this.#options;
    const name = collectionName(delivery);
    const pending = store.usage().flatMap(({ collection }) => {
      const map = mapOfCollection(collection);
      return map?.fleetId === delivery.fleetId && this.#version(map) === undefined ? [collection] : [];
    });
    if (pending.includes(name)) return;
    const tooMany = Math.max(0, pending.length + 1 - PENDING_VERSIONS);
    for (const old of pending.slice(0, tooMany)) await store.drop(old);
  }

  /**
   * Checks that a registrar stays within its equal part of this holder's storage.
   * @throws SwarmkeepError `share-full`
   */
  #expectShare({ fleetId, shards }: ShardDelivery): void {
    const { ledger, store, quota } = this.#options;
    if (quota === undefined) return;
    const { fleets, grants } = ledger.projection;
    const registrarOf = (id: number): string | undefined => fleets.get(BigInt(id))?.registrar;
    const registrars = new Set([...grants.values()].map(({ registrar }) => registrar));
    const share = Math.floor(quota / Math.max(1, registrars.size));
    const own = registrarOf(fleetId);
    const kept = store.usage().reduce((sum, { collection, bytes }) => {
      const map = mapOfCollection(collection);
      return map !== undefined && registrarOf(map.fleetId) === own ? sum + bytes : sum;
    }, 0);
    const wanted = shards.reduce((sum, { bytes }) => sum + bytes.length, kept);
    if (wanted <= share) return;
    throw new SwarmkeepError(
      `this registrar's shards would take ${wanted} bytes at this holder, but its share is ${share}`,
      {
        kind: "refused",
        code: "share-full",
        advice: "End versions that are no longer used, or remove this holder from the list of holders.",
        details: { fleetId, wanted, share },
      },
    );
  }

  #version({ fleetId, subject, version }: MapName): MapVersion | undefined {
    return this.#options.ledger.projection.stateOf(ShardMapState).version(BigInt(fleetId), BigInt(subject), version);
  }

  #isDropped({ fleetId, subject, version }: MapName): boolean {
    return this.#options.ledger.projection.stateOf(ShardMapState).isDropped(BigInt(fleetId), BigInt(subject), version);
  }

  #statusOf(version: MapVersion, time = this.#options.nowSeconds()): MapStatus {
    return this.#options.ledger.projection.stateOf(ShardMapState).statusAt(version, time);
  }

  #expectServed(name: MapName, index: number, scope: string): void {
    const { ledger, nowSeconds } = this.#options;
    const version = this.#version(name);
    const status = version === undefined ? "pending" : this.#statusOf(version);
    if (version === undefined || !SERVED.has(status)) throw notServed(name, status);
    const covers = (limited: string): boolean => scopesOverlap(limited, scope);
    if (!ledger.projection.stateOf(ShardMapState).isLimited(version, BigInt(index), covers, nowSeconds())) return;
    throw new SwarmkeepError(`device ${index} is excluded from version ${name.version} of its shards`, {
      kind: "refused",
      code: "map-limited",
      advice: "Its registrar ended this version early for this device; use the next version.",
      details: { index, ...name },
    });
  }

  #expectRegistrar(
    { content, expiry, signature }: SignedContent,
    { fleetId }: MapName,
    devices: readonly number[],
  ): void {
    const { context, ledger, nowSeconds, isOffered } = this.#options;
    const now = nowSeconds();
    if (isOffered?.(fleetId) === false) {
      throw new SwarmkeepError(`this holder was not added to fleet ${fleetId}`, {
        kind: "refused",
        code: "not-offered",
        advice: "Add it on the ledger first (`swarmkeep shards offer`), and wait until the transaction is final.",
        details: { fleetId },
      });
    }
    if (expiry <= now || expiry > now + MAXIMUM_SIGNATURE_SECONDS) {
      throw new SwarmkeepError(
        `the request expires at ${when(expiry)}, but the current time is ${when(now)} at this holder`,
        {
          kind: "refused",
          code: "expired",
          advice: `Sign it again for at most ${MAXIMUM_SIGNATURE_SECONDS} seconds, and compare the clocks.`,
          details: { expiry, now },
        },
      );
    }
    const values = { fleetId, contentHash: contentHash(content), expiry };
    const digest = statementDigest(context.separators.shards, "ShardDelivery", values);
    const message = { fleetId, digest, signature, devices: devices.map((index) => ({ index })) };
    expectOfRegistrar(ledger.projection, message, "shards");
  }
}

function notServed(name: MapName, status: string): SwarmkeepError {
  return new SwarmkeepError(`version ${name.version} of the shards of fleet ${name.fleetId} is ${status}`, {
    kind: "refused",
    code: "map-not-served",
    advice: "Fetch the newest map.",
    details: { ...name, status },
  });
}
