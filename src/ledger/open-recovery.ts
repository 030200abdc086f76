/**
 * The root key's request for a recovery, while it can still replace the committee. It is read from the contract, because
 * snapshots do not have it, and neither its expiry nor its completion has an event of its own.
 */
import { ZeroAddress } from "ethers";

import { when } from "../base/statements/time.js";
import { RELEASES, type Release } from "./release.js";
import type { MeshContracts } from "./contracts.js";

/** Stages of a request, as numbered by the contract. */
export const RECOVERY_STAGE = { none: 0n, requested: 1n, cancelled: 2n, begun: 3n, expired: 4n } as const;

export type OpenRecovery = {
  readonly number: number;
  /** Seconds since 1970 after which it can begin. Null for compromised keys, for which it waits for declarations. */
  readonly deadline: number | null;
  readonly hasBegun: boolean;
  /** Whether the committee can still cancel it after the deadline. */
  readonly cancelsLate: boolean;
};

/** Reads the open request at the newest block, without a proof. Takes one call if there has never been a request. */
export async function readOpenRecovery(ledger: {
  readonly contracts: MeshContracts;
  release(): Promise<Release> | Release;
}): Promise<OpenRecovery | undefined> {
  const { recovery, groupKeys, anchor } = ledger.contracts;
  const { number, generation, until, isCompromised, stage } = await recovery.standing();
  if (stage !== RECOVERY_STAGE.requested && stage !== RECOVERY_STAGE.begun) return undefined;
  if (generation !== (await groupKeys.generation())) return undefined;
  const { canDissolve, cancelsLate } = RELEASES[await ledger.release()];
  if (canDissolve && (await anchor.beneficiary()) !== ZeroAddress) return undefined;
  return {
    number: Number(number),
    deadline: isCompromised ? null : Number(until),
    hasBegun: stage === RECOVERY_STAGE.begun,
    cancelsLate: cancelsLate && !isCompromised,
  };
}

/** Returns the warning about a request, and the sentence that says what to do. @param now seconds since 1970 */
export function describeRecovery(open: OpenRecovery, now: number): { message: string; remedy: string } {
  return {
    message: `the root key has requested a new committee and new group keys (request ${open.number}): ${progressOf(open, now)}`,
    remedy: `If the founder did not request it, the root key is stolen: ${defenceOf(open, now)}.`,
  };
}

function progressOf({ deadline, hasBegun }: OpenRecovery, now: number): string {
  if (deadline === null) {
    return `it states that the keys are compromised, and ${hasBegun ? "has begun" : "can begin once more than a third of the members have declared that"}`;
  }
  if (hasBegun) return `its deadline was ${when(deadline)}, and it has begun`;
  if (now > deadline) return `its deadline was ${when(deadline)}, and it can begin at any moment`;
  return `it can begin unless it is cancelled by ${when(deadline)}`;
}

function defenceOf({ deadline, hasBegun, cancelsLate }: OpenRecovery, now: number): string {
  const guide = "docs/operate/thefts.md";
  if (deadline === null && !hasBegun) return `declare no compromise, and follow ${guide}`;
  const isCancellable = cancelsLate || (!hasBegun && now <= (deadline ?? 0));
  return isCancellable
    ? `run \`swarmkeep mesh cancel-recovery\` now, then follow ${guide}`
    : `the request can no longer be cancelled; see ${guide}`;
}
