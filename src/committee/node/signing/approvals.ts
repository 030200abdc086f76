/**
 * Statements approved by this validator's operator (docs/protocol/certificates.md, section 4): one file for each,
 * written by a local command on this machine. No network request creates one.
 */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { toHex0x } from "../../../base/encoding/hex.js";
import type { StatementRequest } from "../../core/api.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

function approvalPath(folder: string, digest: Uint8Array): string {
  return join(folder, `${bytesToHex(digest)}.json`);
}

/** Stores an approval. `folder` is `approvals` of the validator's data folder. */
export async function approve(folder: string, digest: Uint8Array, statement: StatementRequest): Promise<void> {
  const values = Object.fromEntries(
    Object.entries(statement.values).map(([name, value]) => [
      name,
      value instanceof Uint8Array ? toHex0x(value) : value.toString(),
    ]),
  );
  const approval = { name: statement.name, values, digest: toHex0x(digest) };
  await writeAtomically(approvalPath(folder, digest), `${JSON.stringify(approval, null, 2)}\n`);
}

/** Returns whether the operator approved the statement with this digest. */
export async function isApproved(folder: string, digest: Uint8Array): Promise<boolean> {
  return (await readIfPresent(approvalPath(folder, digest), 16_384)) !== undefined;
}

/** Checks that this validator's operator has approved the statement. @throws SwarmkeepError `not-approved` */
export async function expectApproval(folder: string, digest: Uint8Array, statement: StatementRequest): Promise<void> {
  if (await isApproved(folder, digest)) return;
  throw new SwarmkeepError(`this validator's operator has not approved the ${statement.name} ${bytesToHex(digest)}`, {
    kind: "refused",
    code: "not-approved",
    advice: "Its operator has to run `swarmkeep validator approve --statement FILE` on the validator's machine.",
  });
}
