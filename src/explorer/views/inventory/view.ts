/**
 * A registrar's devices by their names, with their certificates and refused requests. This data is private, so requests
 * need the explorer's access key (`access-key.ts`).
 */
import type { DeviceReport, DeviceState, DeviceStatus, FleetSummary } from "../../../fleet/answers/answers.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "inventory",
  title: "Inventory",
  group: "Devices",
  order: 25,
  isPrivate: true,
  paths: ["/inventory"],
};

/** Selections of devices, with their titles. `overdue` includes those whose certificates have ended, as the commands do. */
export const SELECTIONS = {
  active: "Active",
  overdue: "Overdue",
  "never-enrolled": "Never enrolled",
  refused: "Refused",
  cloned: "Cloned",
  held: "On hold",
  revoked: "Revoked",
} as const;
export type Selection = keyof typeof SELECTIONS;

export const TONES: Readonly<Record<DeviceState, "good" | "warning" | "bad" | "note">> = {
  active: "good",
  overdue: "warning",
  expired: "bad",
  "never-enrolled": "note",
  held: "warning",
  unknown: "warning",
  revoked: "bad",
};

/** When an answer was computed, and warnings about missing data. */
export interface Basis {
  /** Seconds since 1970. */
  readonly asOf: number;
  readonly warnings: readonly string[];
}

export interface Inventory extends Basis {
  readonly devices: number;
  /** Device counts by filter. A count is null if validators did not return the data that it needs. */
  readonly counts: Readonly<Record<Selection, number | null>>;
  readonly fleets: readonly FleetSummary[];
}

export type InventoryLine = DeviceStatus;

export interface InventoryDetail extends Basis {
  readonly device: DeviceReport;
  /** The state that the device's certificates alone give it, which applies unless it is revoked or held. */
  readonly stateIfUnlisted: DeviceState;
}

/** Maximum number of devices in a request for names: with 13 digits each, they fit into a parameter. */
export const NAMES_AT_ONCE = 20;

export interface Names {
  /** Names by "fleet 3" and "device 512". Others than the registrar's are left out. */
  readonly labels: Readonly<Record<string, string>>;
}
