/** Shard maps: current versions, their validity, holders and limits. */
import type { JointSettings } from "../../../shards/core/joint/settings.js";
import type { ShardMapTerms } from "../../../shards/core/shard-map.js";
import type { MapStatus } from "../../../shards/ledger/shard-map-state.js";
import type { Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "shards",
  title: "Shards",
  group: "Secrets",
  order: 40,
  paths: ["/shards", "/shards/ids/:id", "/shards/:fleet/:subject", "/shards/:fleet/:subject/:version"],
};

/**
 * Subject of a shard map: `subject` is "0" for the whole fleet, device index + 1 for a single device, as on the ledger.
 */
export interface Whose {
  readonly fleetId: number;
  readonly subject: string;
}

/** Terms of a version, as on the ledger. Times are in seconds since 1970, like all times here. */
export interface VersionTerms
  extends Whose, Omit<ShardMapTerms, keyof Whose | "generation" | "scheme" | "root" | "holders"> {
  readonly root: string;
}

/**
 * A version's current state. Its validity reflects any shortening, and ends when the next version begins if that is
 * earlier. An invalidation ends it too, and leaves no grace.
 */
export interface VersionLine extends VersionTerms {
  readonly status: MapStatus;
  /** If `joint`, `threshold` and `shards` are those of the signers, and `rotationSeconds` is the period. */
  readonly scheme: "segments" | "Shamir" | "joint";
  readonly joint?: JointLine;
  /** Number of holders; undefined if the list on the ledger is invalid. */
  readonly holders: number | undefined;
  /** Transaction that published it. */
  readonly source: Source;
}

/** Whether a version can no longer be used, so that its holders delete its shards. */
export const isOver = ({ status }: Pick<VersionLine, "status">): boolean =>
  status === "ended" || status === "invalidated";

/** The details of a version of joint shards. */
export interface JointLine {
  /** Undefined if those on the ledger are invalid. */
  readonly settings:
    | (Omit<JointSettings, "oneTimeType" | "owner"> & Readonly<Record<"oneTimeType" | "owner" | "ownerCode", string>>)
    | undefined;
  /** Epoch of the version's newest committee; undefined if the index has none. */
  readonly epoch: number | undefined;
  /** Accounts of that committee. */
  readonly signers: readonly string[];
}

/** Start of the next version: from the ledger if it is published, otherwise according to the generator's schedule. */
export interface Turn {
  readonly kind: "begins" | "due";
  readonly version: number;
  readonly at: number;
  /** Transaction that published the next version. */
  readonly source?: Source;
}

/** Status of a subject's shards. */
export interface Schedule extends Whose {
  /** The newest version on the ledger. */
  readonly latest: VersionLine;
  /** The newest version that devices can use; undefined if there is none. */
  readonly current?: VersionLine;
  /**
   * When the next version begins or is due. Undefined if the newest version was invalidated, so that the next is due
   * immediately.
   */
  readonly turn?: Turn;
}

/** A holder of a version's shards. */
export interface HolderLine {
  readonly tlsPin: string;
  readonly endpoint: string;
  /** The validator or device that has this TLS key according to the ledger; undefined if there is none. */
  readonly who?: { readonly kind: "validator" | "device"; readonly value: string };
}

export interface Limit {
  readonly kind: "scope" | "device";
  /** The scope, or the device's index. */
  readonly name: string;
  readonly until: number;
  readonly source: Source;
}

export interface LimitLine extends Limit {
  readonly id: number;
}

export interface OfferLine {
  readonly id: number;
  readonly device: number;
  readonly endpoint: string;
  readonly tlsPin: string;
  readonly source: Source;
}

export interface VersionDetail extends VersionLine {
  /** The holders in the ledger's order; undefined if the list on the ledger is invalid. */
  readonly keepers: readonly HolderLine[] | undefined;
  /** The transaction that last set the holders. */
  readonly keepersSource: Source;
}

/** The map in force for a device or a fleet. */
export interface ShardsOf {
  readonly fleetId: number;
  /** The device's own map, or its fleet's; undefined if there is none. */
  readonly schedule?: Schedule;
  /** The current period of a device with joint shards. */
  readonly period?: { readonly number: number; readonly from: number; readonly until: number };
  /** The device's own limit, followed by the fleet's scope limits. */
  readonly limits: readonly (Limit & {
    /** Whether it currently excludes the affected devices from the version in force. */
    readonly bites: boolean;
  })[];
}

/** Holders of a shard under one version. */
export interface Place extends Whose {
  readonly id: number;
  readonly version: number;
  readonly status: MapStatus;
  /** Joint shards have neither ids nor holders. */
  readonly isJoint?: true;
  readonly keepers: readonly HolderLine[];
}

export interface ShardTotals {
  /** Number of fleets and devices that have a map. */
  readonly maps: number;
  readonly versions: number;
}
