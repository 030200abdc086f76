/** The fields that the requests and results of `revoke`, `hold` and `release` share. */
import type { Confined, DeviceName } from "../requests.js";

export interface DevicesRequest extends Confined {
  /** At least one device, and at most a million. */
  readonly devices: readonly DeviceName[];
}

export type SentTransaction = {
  readonly hash: string;
  readonly block: number;
  readonly gasUsed: number;
};

export type ChangeResult = {
  /** The indexes of the devices that were in the requested state before. Nothing was sent for them. */
  readonly already: readonly number[];
  /** Empty if nothing has changed. Many devices, or holds in several batches, need several transactions. */
  readonly transactions: readonly SentTransaction[];
  readonly warnings: readonly string[];
};

/** Wraps the sending of each transaction, to show progress. `number` counts from 1 to `parts`. */
export type PartRunner = <T>(
  part: { readonly number: number; readonly parts: number; readonly devices: readonly number[] },
  send: () => Promise<T>,
) => Promise<T>;
