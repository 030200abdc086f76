/** Settings of a daemon for custody. */
import { existsSync } from "node:fs";

import { isLabel } from "../core/beacon.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

/** The folder of a custodian, in the data folder of its process. */
export const CUSTODY_FOLDER = "custody";

/** The part of a process's settings that concerns custody. */
export interface CustodySettings {
  /** Pins of clients that may create custody keys here, 64 lower-case hexadecimal digits each; absent for none. */
  readonly customers?: readonly string[];
  /**
   * Where the machine is, at most 32 printable characters. It is published in the custodian's trust beacons (signed
   * status reports).
   */
  readonly region?: string;
  /** File with the machine's voucher or attestation record, for its trust beacons. */
  readonly attestation?: string;
}

export interface CustodianSettings extends CustodySettings {
  /** The daemon's public `host:port`. */
  readonly endpoint?: string;
}

const MAXIMUM_CUSTOMERS = 256;

/**
 * Validates the customers' pins and the region.
 * @throws SwarmkeepError `bad-customer`, `bad-region`
 */
export function checkCustody({ customers = [], region = "" }: CustodySettings): void {
  if (typeof region !== "string" || !isLabel(region)) {
    throw new SwarmkeepError(`${JSON.stringify(region)} is not a valid region`, {
      kind: "usage",
      code: "bad-region",
      advice: "Use at most 32 printable ASCII characters, such as eu-north.",
    });
  }
  const isList = Array.isArray(customers) && customers.length <= MAXIMUM_CUSTOMERS;
  if (isList && customers.every((pin) => typeof pin === "string" && /^[0-9a-f]{64}$/.test(pin))) return;
  throw new SwarmkeepError(`customers are given by their pins, and there are at most ${MAXIMUM_CUSTOMERS}`, {
    kind: "usage",
    code: "bad-customer",
    advice: "Copy the pin that the customer's `swarmkeep keys init` prints.",
  });
}

/** Whether the process is a custodian. Existing keys stay in custody also if no customers are left. */
export function isCustodian(folder: Pick<DataFolder, "file">, { customers }: CustodySettings): boolean {
  return customers !== undefined || existsSync(folder.file(CUSTODY_FOLDER));
}
