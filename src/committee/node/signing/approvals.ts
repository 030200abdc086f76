/**
 * Statements approved by this validator's operator (docs/protocol/certificates.md, section 4): one file for each,
 * written by a local command on this machine. No network request creates one.
 */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { toHex0x } from "../../../base/encoding/hex.js";
import type { StatementRequest } from "../../core/api.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

/**
 * How long the approval of a grant counts. The expiry in that statement is the end of the grant's rights, so it does not
 * limit the time for its submission.
 */
const GRANT_APPROVAL_SECONDS = 7 * 86_400;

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
  const approval = { name: statement.name, values, digest: toHex0x(digest), approvedAt: seconds(systemClock) };
  await writeAtomically(approvalPath(folder, digest), `${JSON.stringify(approval, null, 2)}\n`);
}

/** Returns when a stored approval was given, in seconds since 1970; NaN if it is damaged, or of a version without that time. */
function timeOf(stored: Uint8Array): number {
  try {
    return Number((JSON.parse(new TextDecoder().decode(stored)) as { approvedAt?: unknown }).approvedAt);
  } catch {
    return NaN;
  }
}

async function stateOf(folder: string, digest: Uint8Array, { name }: StatementRequest) {
  const stored = await readIfPresent(approvalPath(folder, digest), 16_384);
  if (stored === undefined) return "missing";
  // The distance counts in both directions, so that a clock that was far ahead leaves no lasting approval.
  const isRecent = Math.abs(seconds(systemClock) - timeOf(stored)) < GRANT_APPROVAL_SECONDS;
  return name !== "Grant" || isRecent ? "approved" : "lapsed";
}

/** Returns whether the operator has approved the statement with this digest, and the approval has not lapsed. */
export async function isApproved(folder: string, digest: Uint8Array, statement: StatementRequest): Promise<boolean> {
  return (await stateOf(folder, digest, statement)) === "approved";
}

/** Checks that this validator's operator has approved the statement. @throws SwarmkeepError `not-approved` */
export async function expectApproval(folder: string, digest: Uint8Array, statement: StatementRequest): Promise<void> {
  const state = await stateOf(folder, digest, statement);
  if (state === "approved") return;
  const since = state === "lapsed" ? " in the last seven days" : "";
  throw new SwarmkeepError(
    `this validator's operator has not approved the ${statement.name} ${bytesToHex(digest)}${since}`,
    {
      kind: "refused",
      code: "not-approved",
      advice: "Its operator has to run `swarmkeep validator approve --statement FILE` on the validator's machine.",
    },
  );
}
