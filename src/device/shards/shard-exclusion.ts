/**
 * Records that members exclude this device from its shards (docs/protocol/shards.md, section 5), so that it also
 * stops offline and after a restart. Only a revocation, which is permanent, erases anything: a hold or a limit may end.
 */
import { existsSync } from "node:fs";

import type { SwarmkeepError } from "../../base/runtime/errors.js";
import { judgeFailures, tooFewAnswers } from "../mesh/refusals.js";
import { RemoteError } from "../../base/net/error-body.js";
import type { GatherError } from "../../committee/core/gather.js";
import { EXCLUSIONS, type Exclusion, excluded } from "../../shards/core/exclusion.js";
import { eraseFile, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type Quorum, agreedByMoreThan } from "../../base/statements/quorum.js";

export interface ShardStanding {
  /**
   * Checks that the device may use its shards.
   * @throws SwarmkeepError `revoked`, `on-hold` or `map-limited` while an exclusion is recorded
   */
  expectGood(): Promise<void>;
  /** Records an exclusion, and returns its error. */
  record(exclusion: Exclusion): Promise<SwarmkeepError>;
  /** Lifts a hold or a limit. Called once members serve this device again. */
  clear(): Promise<void>;
}

/** Name of the exclusion's file in a device's folder. */
export const EXCLUSION_FILE = "shard-exclusion";

export async function recordedExclusion(path: string): Promise<Exclusion | undefined> {
  // Each signature asks, and a failed read takes longer than the signature.
  const content = existsSync(path) ? await readIfPresent(path) : undefined;
  if (content === undefined) return undefined;
  const text = new TextDecoder().decode(content).trim();
  // Treat a damaged file as a hold, which stops the device without erasing anything.
  return EXCLUSIONS.find((one) => one === text) ?? "held";
}

/**
 * Creates the store for a device's exclusion.
 * @param path file of the exclusion
 * @param erase erases the keys after a revocation
 */
export function shardStanding(path: string, index: number, erase: () => Promise<void>): ShardStanding {
  const eraseAfter = async (exclusion: Exclusion): Promise<void> => {
    if (exclusion === "revoked") await erase();
  };
  const recorded = (): Promise<Exclusion | undefined> => recordedExclusion(path);
  return {
    async expectGood() {
      const exclusion = await recorded();
      if (exclusion === undefined) return;
      // Completes an erasure that a crash interrupted.
      await eraseAfter(exclusion);
      throw excluded(index, exclusion);
    },
    async record(exclusion) {
      if ((await recorded()) !== "revoked") await writeAtomically(path, `${exclusion}\n`);
      await eraseAfter(exclusion);
      return excluded(index, exclusion);
    },
    async clear() {
      // Never clear a revocation: members keep signing maps for a self-revoked device until the revocation is final on
      // the ledger.
      if ((await recorded()) !== "revoked") await eraseFile(path);
    },
  };
}

/** Returns the error on which more than f members agree, or else `too-few-validators`. Records an exclusion. */
export async function refusalOf<Member>(
  error: GatherError<Member>,
  quorum: Quorum,
  standing: ShardStanding,
): Promise<SwarmkeepError> {
  const exclusion = exclusionIn(error, quorum);
  if (exclusion !== undefined) return standing.record(exclusion);
  const verdict = judgeFailures(error, quorum, 0);
  return verdict.next === "give-up" ? verdict.error : tooFewAnswers(error);
}

/**
 * Returns the exclusion if more than f members report one, so at least one honest member. It is a revocation only if
 * more than f say so: fewer must not be able to turn a hold into an erasure.
 */
function exclusionIn<Member>({ failures }: GatherError<Member>, { f }: Quorum): Exclusion | undefined {
  const reported = failures.flatMap(({ error }) =>
    EXCLUSIONS.filter((one) => error instanceof RemoteError && error.details["exclusion"] === one),
  );
  if (reported.length <= f) return undefined;
  const agreed = agreedByMoreThan(f, reported);
  return EXCLUSIONS.find((one) => agreed.includes(one)) ?? "held";
}
