/** Describes missing channel keys, so that all commands and daemons report them in the same words. */
import { basename } from "node:path";

import { RemoteError } from "../../base/net/error-body.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { KeyedBatch } from "./keyed-batch.js";
import { type Holding, missingOf } from "./survey.js";

export type Shortage = {
  readonly fleet: number;
  readonly batch: string;
  /** Accounts of the members that lack keys, or gave no answer. */
  readonly members: readonly string[];
  /** Total number of keys missing at these members. */
  readonly keys: number;
  /** Whether so many members are known to store none of the batch's keys that the rest cannot form a quorum. */
  readonly blocksEnrolment: boolean;
  readonly message: string;
  readonly remedy: string;
};

/** Returns an entry for each batch of which a member lacks keys. @param t size of a quorum */
export function shortagesOf(holdings: readonly Holding[], t: number): Shortage[] {
  const incomplete = new Set(holdings.filter((one) => missingOf(one) > 0).map(({ keyed }) => keyed));
  return [...incomplete].map((keyed) =>
    shortageOf(
      keyed,
      holdings.filter((one) => one.keyed === keyed),
      t,
    ),
  );
}

function shortageOf(keyed: KeyedBatch, all: readonly Holding[], t: number): Shortage {
  const batch = basename(keyed.batch.path);
  const lacking = all.filter((one) => missingOf(one) > 0);
  const blocksEnrolment =
    all.length - lacking.filter(({ held, unconfirmed = 0 }) => held === 0 && unconfirmed === 0).length < t;
  const count = `${all.length - lacking.length} of ${all.length} members confirm the channel keys of batch ${batch}`;
  return {
    fleet: keyed.fleetId,
    batch,
    members: lacking.map(({ member }) => member.account),
    keys: lacking.reduce((sum, one) => sum + missingOf(one), 0),
    blocksEnrolment,
    message: `${count}, and an enrolment needs ${t}: ${lacking.map(describe).join(", ")}`,
    remedy: remedyOf(batch, lacking),
  };
}

function describe(holding: Holding): string {
  const { member, held, unconfirmed = 0, error } = holding;
  const lack =
    unconfirmed >= missingOf(holding) ? `has ${missingOf(holding)} unconfirmed` : `lacks ${missingOf(holding)}`;
  const state = held === undefined ? "was not checked" : lack;
  return `${member.account} ${state}${error instanceof Error ? ` (${error.message})` : ""}`;
}

function remedyOf(batch: string, lacking: readonly Holding[]): string {
  const command = `\`swarmkeep fleet keys ${batch}\``;
  if (lacking.some(({ isReleased, held }) => !isReleased && held !== undefined)) {
    return `Release the keys for this account with ${command}. If a thief may have them, add --withhold instead.`;
  }
  for (const { error } of lacking) {
    // Show advice only from local errors: text sent by a member is not trusted.
    if (error instanceof SwarmkeepError && !(error instanceof RemoteError) && error.kind === "environment")
      return error.advice;
  }
  return `\`swarmkeep fleet run\` sends them to every member that answers; ${command} does so once.`;
}
