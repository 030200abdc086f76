/** The request and the result of `add`. */
import type { FirstBootClient } from "../../ca/core/first-boot.js";
import type { DeviceRow } from "../../fleet/inventory/given-rows.js";
import type { Confined } from "../requests.js";

/** A device for `add`. */
export interface NewDevice extends DeviceRow {
  /** No other device of the fleet may have it, unless that device is revoked. */
  readonly serialNumber: string;
}

/** Scope, lifetime, class and `firstBoot` default to those of the fleet's first batch. */
export interface AddRequest extends Confined {
  readonly fleet: number;
  /** 1 to 100 devices. Either all have a key, or none has: they then make it at first boot. */
  readonly devices: readonly NewDevice[];
  /** Whether each device gets a one-time code. */
  readonly withCodes?: boolean | undefined;
  /** The validity of the codes: from a minute to 30 days, and one day by default. */
  readonly codeLifetimeSeconds?: number | undefined;
  /** The client of devices without a key; `agent` if the fleet's first batch has none. */
  readonly firstBoot?: FirstBootClient | undefined;
  /** The scope of the devices' certificates. */
  readonly scope?: string | undefined;
  /** The lifetime of the devices' certificates. */
  readonly lifetimeSeconds?: number | undefined;
  readonly deviceClass?: number | undefined;
}

/** A device that `add` has registered. */
export type AddedDevice = {
  /** As the request has it. */
  readonly serialNumber: string;
  readonly index: number;
  /** A secret; null without `withCodes`. */
  readonly code: string | null;
  /** The content of the agent's provisioning file; null with `firstBoot: "est"`. */
  readonly provisioning: string | null;
};

/** A device that `add` has left out. */
export type RefusedDevice = {
  /** Its position in the request's `devices`, from 0. */
  readonly position: number;
  /** The code of the error, such as `serial-taken`. */
  readonly code: string;
  readonly message: string;
  readonly advice: string;
};

export type AddResult = {
  readonly fleet: number;
  /** The name of the batch, which simultaneous requests share. */
  readonly batch: string;
  /** In the order of the request. At least one. */
  readonly devices: readonly AddedDevice[];
  readonly refused: readonly RefusedDevice[];
  /** The end of the codes in seconds since 1970; null without codes. */
  readonly expires: number | null;
  /** The accounts of the validators that did not take codes or names. A quorum has them. */
  readonly missed: readonly string[];
  readonly warnings: readonly string[];
};
