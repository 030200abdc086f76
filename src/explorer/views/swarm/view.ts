/** The picture of the swarm at the top of the overview: validators, and each fleet's devices as cells. */
import type { DeviceState } from "../../../fleet/answers/answers.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = { name: "swarm", title: "Swarm", paths: [] };

/** Stands in place of a fleet's number for the cluster that all smaller fleets share. Fleets are numbered from 1. */
export const OTHER_FLEETS = 0;

/** One device, or a block of consecutive devices of a cluster. Counts of zero are left out. */
export interface Cell {
  /** The index of the device, or of the block's first one. */
  readonly index: number;
  /** The index of the block's last device. Devices of other clusters may lie between the two. */
  readonly last?: number;
  readonly revoked?: number;
  readonly held?: number;
}

/** Devices of a cluster, counted from 0 in the order of their indexes. */
export interface Part {
  readonly from: number;
  readonly count: number;
}

/** The devices of one fleet, or of all smaller fleets. */
export interface Cluster extends Part {
  readonly fleetId: number;
  /** Number of fleets in the cluster. */
  readonly fleets: number;
  /** The last part of the fleet's first scope, such as `harbour` for `grp:city/harbour`; empty for several fleets. */
  readonly place: string;
  /** Devices in each cell; the last cell may have fewer. */
  readonly unit: number;
  readonly cells: readonly Cell[];
}

export interface SwarmValidator {
  readonly account: string;
  /** Whether a draw can select it. */
  readonly isEligible: boolean;
  /** Set if the validator is a device. `cluster` is the `fleetId` of the cluster that has its cell. */
  readonly device?: { readonly index: number; readonly cluster: number };
}

/** Everything in the picture that the ledger shows, except the seats, which `/health` has. */
export interface Swarm {
  /** The members in office, and the first candidates. */
  readonly validators: readonly SwarmValidator[];
  /** Number of further candidates. */
  readonly moreCandidates: number;
  /** The largest first; only the requested part if the request names one. */
  readonly clusters: readonly Cluster[];
}

/** The registrar's data about a cell. */
export interface KnownCell {
  readonly index: number;
  /** Of a device: its state, its name or serial number (shortened), and the start of its newest certificate. */
  readonly state?: DeviceState;
  readonly name?: string;
  readonly issued?: number;
  /** Of a block: its numbers of devices that are active, overdue or expired, and never enrolled. */
  readonly counts?: readonly [active: number, overdue: number, neverEnrolled: number];
}

/** The registrar's data for a `Swarm`. Devices of other registrars are left out. */
export interface KnownSwarm {
  readonly clusters: readonly {
    readonly fleetId: number;
    /** The name of the fleet's first batch, which `fleet add` takes as the fleet's name. */
    readonly name?: string;
    readonly unit: number;
    readonly cells: readonly KnownCell[];
  }[];
}
