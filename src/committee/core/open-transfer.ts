/**
 * Approvals for transferring a fleet to a grant that does not exist yet. The grant's number cannot be approved in
 * advance, since another account's grant may take that number. The operator approves the recipient's account instead,
 * and the validator checks the grant's owner on the finalised ledger.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { fromHex0x } from "../../base/encoding/hex.js";
import type { StatementRequest } from "./api.js";

/** Stands for any grant of the recipient. Grants are numbered from 1. */
export const ANY_GRANT = 0n;

/** Returns an approval's storage key: the statement's digest, hashed with the recipient for `ANY_GRANT` transfers. */
export function approvalName(
  { name, values }: StatementRequest,
  digest: Uint8Array,
  recipient: string | undefined,
): Uint8Array {
  const isOpen = name === "FleetTransfer" && values["grantId"] === ANY_GRANT && recipient !== undefined;
  return isOpen ? sha256(concatBytes(digest, fromHex0x(recipient))) : digest;
}
