/** Parses account addresses entered by users. */
import { getAddress } from "ethers";

import { SwarmkeepError } from "../base/statements/errors.js";

/** Validates an Ethereum address and returns its checksummed form. @throws SwarmkeepError `bad-address` */
export function parseAddress(given: string, what: string): string {
  try {
    return getAddress(given);
  } catch {
    throw new SwarmkeepError(`${what} must be an address, 0x and 40 digits, not ${JSON.stringify(given)}`, {
      kind: "usage",
      code: "bad-address",
      advice: "Copy the complete address; its capital letters are a checksum.",
    });
  }
}
