/** The request and the result of `onboard`. */
import type { CellChange } from "../../fleet/inventory/stored-rows.js";
import type { ProfileChoice } from "../../fleet/profiles/choice.js";
import type { ProfileReview } from "../../fleet/profiles/review-types.js";
import type { Confined, DeviceName } from "../requests.js";
import type { NewDevice } from "./add-types.js";
import type { ProvisionRequest } from "./provision-types.js";
import type { FleetTerms } from "./register-types.js";

/**
 * Needs `devices`, `inventory` or `reissue`. The terms apply only to new devices, and default to those of the fleet's
 * first ones. `grant`, `quota`, `allowOverlap` and `newFleet` apply only to a new fleet.
 */
export interface OnboardRequest
  extends
    Pick<
      ProvisionRequest,
      "inventory" | "columns" | "sheet" | "encoding" | "lifetimeSeconds" | "deviceClass" | "lastingNames"
    >,
    Pick<FleetTerms, "grant" | "quota" | "allowOverlap" | "newFleet">,
    Pick<Confined, "orderedBy"> {
  /** The fleet's name in this folder: 1 to 56 letters, digits, dots, hyphens and underscores. */
  readonly name: string;
  /** Up to 50,000 devices, as in `inventory`. Either all have a key, or none has: they then make it when they join. */
  readonly devices?: readonly NewDevice[] | undefined;
  /** The scope of the devices' certificates; for a new fleet by default its name below the grant's group. */
  readonly scope?: string | undefined;
  /** The validity of new tokens: from a minute to 30 days, and one day by default. */
  readonly tokenLifetimeSeconds?: number | undefined;
  /**
   * The devices that get a new token, which cancels their earlier one. `true` selects those that can neither renew nor
   * use their token: among the given devices, or else in the whole fleet.
   */
  readonly reissue?: boolean | readonly DeviceName[] | undefined;
  /** Stores the given cells of devices that are registered already. A field or column that is not given stays. */
  readonly update?: boolean | undefined;
  /** Adds a device although its serial number equals that of a device that is not given, but for zeros or an exponent. */
  readonly allowSimilarSerials?: boolean | undefined;
  /** The profile of a new fleet's certificates; by default `peer`. An existing fleet must have it: see `setProfile`. */
  readonly profile?: ProfileChoice | undefined;
  /** Changes nothing, returns no tokens, and reports missing grants in `preview`. */
  readonly dryRun?: boolean | undefined;
}

/** The newest join token of a device, which may be used or expired. */
export type DeviceToken = {
  readonly serialNumber: string;
  readonly index: number;
  /** A secret, unless the device's public key is listed. */
  readonly token: string;
  /** Seconds since 1970; null if the device's public key is listed. */
  readonly expires: number | null;
  /** Whether this call has issued it. */
  readonly isNew: boolean;
};

export type OnboardResult = {
  /** 0 in a dry run for a new fleet. */
  readonly fleet: number;
  /** The number of devices that this call has registered. */
  readonly added: number;
  /** The number of devices whose cells this call has changed; 0 without `update`. */
  readonly updated: number;
  /** The first 1,000 cells in which the given devices differed from the inventory. Only `update` stores them. */
  readonly changes: readonly CellChange[];
  /** The number of all such cells. */
  readonly changedCells: number;
  /** False if no device was registered or updated, and no token issued. */
  readonly isChanged: boolean;
  /**
   * For the devices that the request lists or selects, in the order of their indexes. Revoked devices have none. Those
   * from another operation or registrar have none before a reissue.
   */
  readonly tokens: readonly DeviceToken[];
  /** The accounts of the validators that did not take the codes. A quorum has them. */
  readonly missed: readonly string[];
  readonly warnings: readonly string[];
  /** Set in a dry run. */
  readonly preview?: ProfileReview;
};
