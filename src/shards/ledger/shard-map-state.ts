/**
 * Shard map state built from ledger events: versions with their holders and validity, and limits, which exclude a
 * device or a scope from a given time on. Times follow the rules of `IShardMap`.
 */
import type { LedgerEvent, LedgerEventNamed } from "../../ledger/events.js";
import type { Horizon } from "../../ledger/horizon.js";
import type { PartState } from "../../ledger/projection.js";

export type MapFields = LedgerEventNamed<"MapRotated">["args"]["terms"];

/** Current state of a version of a map. */
export interface MapVersion {
  readonly fleetId: bigint;
  /** 0 for the whole fleet, device index + 1 for a single device. */
  readonly subject: bigint;
  readonly map: MapFields;
  /** The holder list as hexadecimal CBOR. */
  readonly holders: string;
  readonly invalidated: boolean;
  /** True if it was not copied when the mesh moved to other contracts: no device gets shards under it. */
  readonly isLeft?: boolean;
}

/** A gateway-class device that offers to keep shards. */
export interface OfferedHolder {
  readonly index: bigint;
  readonly tlsPin: string;
  readonly endpoint: string;
}

export type ShardEvent = Extract<LedgerEvent, { contract: "shards" }>;

/** Status of a version at a time: `IShardMap.Status`. */
export type MapStatus = "pending" | "active" | "grace" | "ended" | "invalidated";

/** Versions whose shards devices can fetch. */
export const SERVED: ReadonlySet<MapStatus> = new Set(["active", "grace"]);

/**
 * Returns a version's status at a given time, by the same rules as the contract.
 * @param terms `end` is the earlier of the version's own end and the start of the next version
 */
export function mapStatus(
  terms: {
    readonly validFrom: number;
    readonly end: number;
    readonly graceSeconds: number;
    readonly invalidated: boolean;
  },
  time: number,
): MapStatus {
  const { validFrom, end, graceSeconds, invalidated } = terms;
  if (invalidated) return "invalidated";
  if (time < validFrom) return "pending";
  if (time < end) return "active";
  return time < end + graceSeconds ? "grace" : "ended";
}

/** Whether a limit applies at `time` to a version that begins at `validFrom`. */
export function limitConcerns(until: number, validFrom: number, time: number): boolean {
  return time > until && validFrom < until;
}

/**
 * Adds a limit, the time after which a device or scope is excluded. An earlier time replaces the last limit. A later
 * time is appended instead, although the contract keeps only the newest: replacing would readmit an excluded device
 * until the later time.
 */
export function withLimit(limits: readonly number[] | undefined, until: number): readonly number[] {
  const before = limits ?? [];
  return [...((before.at(-1) ?? 0) >= until ? before.slice(0, -1) : before), until];
}

/** Seconds for which a version is kept after its grace period. */
const ENDED_SECONDS = 30 * 86_400;

export class ShardMapState implements PartState {
  readonly name = "shards";
  /** Consecutive versions in ascending order, by fleet and subject. */
  #versions = new Map<string, MapVersion[]>();
  #scopes = new Map<bigint, Map<string, readonly number[]>>();
  #devices = new Map<bigint, Map<bigint, readonly number[]>>();
  #holders = new Map<bigint, Map<bigint, OfferedHolder>>();

  apply(event: LedgerEvent): void {
    if (event.contract !== "shards" || event.name === "EIP712DomainChanged") return;
    const { fleetId } = event.args;
    switch (event.name) {
      case "MapRotated": {
        const { subject, terms: map, holders } = event.args;
        const version: MapVersion = { fleetId, subject, map, holders, invalidated: false };
        // After a move to new contracts, the numbers of versions that were not copied are reused, so drop the old
        // entries.
        const versions = inner(this.#versions, nameOf(fleetId, subject), () => []);
        const position = placeOf(versions, Number(map.version));
        // The first version after a move can skip numbers. The list then restarts, because it must be consecutive.
        versions.splice(position > versions.length ? 0 : Math.max(0, position), Infinity, version);
        return;
      }
      case "MapAdopted": {
        const { subject, version } = event.args;
        // A move to new contracts copies only the newest two versions.
        for (const one of [version - 1n, version])
          this.#change(fleetId, subject, one, (was) => ({ ...was, isLeft: false }));
        return;
      }
      case "MapShortened": {
        const { subject, version, validUntil, graceSeconds } = event.args;
        this.#change(fleetId, subject, version, (was) => ({ ...was, map: { ...was.map, validUntil, graceSeconds } }));
        return;
      }
      case "MapInvalidated":
        this.#change(fleetId, event.args.subject, event.args.version, (was) => ({ ...was, invalidated: true }));
        return;
      case "HoldersReplaced": {
        const { subject, version, holders } = event.args;
        this.#change(fleetId, subject, version, (was) => ({ ...was, holders }));
        return;
      }
      case "ScopeLimited": {
        const limits = inner(this.#scopes, fleetId, () => new Map<string, readonly number[]>());
        limits.set(event.args.scope, withLimit(limits.get(event.args.scope), Number(event.args.until)));
        return;
      }
      case "DeviceLimited": {
        const limits = inner(this.#devices, fleetId, () => new Map<bigint, readonly number[]>());
        limits.set(event.args.index, withLimit(limits.get(event.args.index), Number(event.args.until)));
        return;
      }
      case "HolderAdded": {
        const { index, tlsPin, endpoint } = event.args;
        inner(this.#holders, fleetId, () => new Map()).set(index, { index, tlsPin, endpoint });
        return;
      }
      case "HolderRemoved":
        this.#holders.get(fleetId)?.delete(event.args.index);
        return;
    }
  }

  /**
   * Marks all versions as left behind when the mesh moves to new contracts. `MapAdopted` events restore the copied
   * ones. Limits and offers are kept.
   */
  onMove(): void {
    for (const versions of this.#versions.values()) {
      for (const [i, version] of versions.entries()) versions[i] = { ...version, isLeft: true };
    }
  }

  /**
   * Drops the oldest versions that ended a month ago. The newest two stay: members check them against storage proofs,
   * and a move to new contracts copies them.
   */
  prune({ time }: Horizon): void {
    const hasEnded = (version: MapVersion): boolean =>
      this.statusAt({ ...version, invalidated: false, isLeft: false }, time - ENDED_SECONDS) === "ended";
    for (const versions of this.#versions.values()) {
      versions.splice(
        0,
        versions.findIndex((version, i) => i >= versions.length - 2 || !hasEnded(version)),
      );
    }
  }

  save() {
    return { versions: this.#versions, scopes: this.#scopes, devices: this.#devices, holders: this.#holders };
  }

  restore({ versions, scopes, devices, holders }: ReturnType<ShardMapState["save"]>): void {
    [this.#versions, this.#scopes, this.#devices, this.#holders] = [versions, scopes, devices, holders];
  }

  /** Number of the newest version; 0 before the first. */
  newest(fleetId: bigint, subject: bigint): number {
    return Number(this.versions(fleetId, subject).at(-1)?.map.version ?? 0n);
  }

  /** Whether a version was on the ledger, and ended so long ago that it was dropped. */
  isDropped(fleetId: bigint, subject: bigint, version: number): boolean {
    return version >= 1 && placeOf(this.versions(fleetId, subject), version) < 0;
  }

  versions(fleetId: bigint, subject: bigint): readonly MapVersion[] {
    return this.#versions.get(nameOf(fleetId, subject)) ?? [];
  }

  version(fleetId: bigint, subject: bigint, version: number): MapVersion | undefined {
    const versions = this.versions(fleetId, subject);
    return versions[placeOf(versions, version)];
  }

  /** All versions of all subjects. */
  all(): readonly MapVersion[] {
    return [...this.#versions.values()].flat();
  }

  statusAt({ fleetId, subject, map, invalidated, isLeft = false }: MapVersion, time: number): MapStatus {
    const next = this.version(fleetId, subject, Number(map.version) + 1);
    const { validFrom, validUntil, graceSeconds } = map;
    const terms = {
      validFrom: Number(validFrom),
      end: Math.min(Number(validUntil), next === undefined ? Infinity : Number(next.map.validFrom)),
      graceSeconds: Number(graceSeconds),
      invalidated: invalidated || isLeft,
    };
    return mapStatus(terms, time);
  }

  /**
   * Whether a limit excludes a device with a certified scope from a version. `covers` tells which limited scopes apply
   * to it.
   */
  isLimited(version: MapVersion, index: bigint, covers: (scope: string) => boolean, time: number): boolean {
    const concerns = (until: number): boolean => limitConcerns(until, Number(version.map.validFrom), time);
    if (this.#devices.get(version.fleetId)?.get(index)?.some(concerns) === true) return true;
    const scopes = this.#scopes.get(version.fleetId) ?? [];
    return [...scopes].some(([scope, limits]) => limits.some(concerns) && covers(scope));
  }

  /** Returns the scopes and device indexes that have a limit. */
  limited(): readonly (readonly [fleetId: bigint, target: string | bigint])[] {
    return [...this.#scopes, ...this.#devices].flatMap(([fleetId, limits]) =>
      [...limits.keys()].map((target) => [fleetId, target] as const),
    );
  }

  offered(fleetId: bigint): readonly OfferedHolder[] {
    return [...(this.#holders.get(fleetId)?.values() ?? [])];
  }

  #change(fleetId: bigint, subject: bigint, version: bigint, to: (was: MapVersion) => MapVersion): void {
    const versions = this.#versions.get(nameOf(fleetId, subject)) ?? [];
    const place = placeOf(versions, Number(version));
    const was = versions[place];
    if (was !== undefined) versions[place] = to(was);
  }
}

function placeOf(versions: readonly MapVersion[], version: number): number {
  return version - Number(versions[0]?.map.version ?? 1n);
}

function nameOf(fleetId: bigint, subject: bigint): string {
  return `${fleetId}/${subject}`;
}

function inner<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const found = map.get(key) ?? make();
  map.set(key, found);
  return found;
}
