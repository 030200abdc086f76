/** Orders a key's share holders for an operation, and builds the error for when too few of them take part. */
import { CryptoError } from "../../base/crypto/errors.js";
import { GatherError, type GatherOptions } from "../../committee/core/gather.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { seatsOf } from "./plan.js";
import type { KeyRecord } from "./record.js";
import type { Selection } from "./selection.js";

/** One share and its custodian. */
export interface ShareHolder {
  readonly seat: number;
  /** Position in the plan. */
  readonly custodian: number;
}

/** A share that was left out, and why. */
export type ShareFailure = GatherError<ShareHolder>["failures"][number];

export function shareHolders({ plan }: KeyRecord): ShareHolder[] {
  return seatsOf(plan).flatMap((seats, custodian) => seats.map((seat) => ({ seat, custodian })));
}

/** Options of `gather` for an operation: without a selection, holders are asked in the order of the plan. */
export function holdersToAsk(
  record: KeyRecord,
  { order, spare, patienceWith }: Partial<Selection> = {},
): Pick<GatherOptions<ShareHolder, never>, "members" | "needed" | "spare" | "patienceMilliseconds"> {
  const holders = shareHolders(record);
  return {
    members: order?.flatMap((position) => holders.filter(({ custodian }) => custodian === position)) ?? holders,
    needed: record.plan.threshold,
    ...(spare === undefined ? {} : { spare }),
    ...(patienceWith && { patienceMilliseconds: ({ custodian }) => patienceWith(custodian) }),
  };
}

/** The reason to leave out a share whose part does not match its verification key. */
export function wrongPart({ seat }: ShareHolder): CryptoError {
  return new CryptoError("proof", `the part of seat ${seat} has a wrong proof`, [seat]);
}

/**
 * Converts a `gather` error. If a threshold of shares were refused for the same reason, returns that refusal. Otherwise
 * returns `custody-too-few`, naming the missing custodians.
 * @param earlier failures of previous rounds
 */
export function asTooFew({ plan }: KeyRecord, error: unknown, earlier: readonly ShareFailure[] = []): unknown {
  if (!(error instanceof GatherError)) return error;
  const { good, needed } = error;
  const failures = [...earlier, ...(error as GatherError<ShareHolder>).failures];
  const refusals = failures.map(({ error: reason }) => reason).filter((reason) => reason instanceof SwarmkeepError);
  const common = refusals.find(
    ({ code, kind }) => kind === "refused" && refusals.filter((one) => one.code === code).length >= plan.threshold,
  );
  if (common !== undefined) return common;
  const missing = [...new Set(failures.map(({ member }) => plan.custodians[member.custodian]?.endpoint))];
  const reason = failures[0]?.error;
  return new SwarmkeepError(
    `${good} of the ${needed} shares that the key needs took part; missing: ${missing.join(", ")}${reason instanceof Error ? ` (${reason.message})` : ""}`,
    {
      kind: "network",
      code: "custody-too-few",
      advice:
        "Try again when more custodians can be reached. If they have moved, run `swarmkeep keys held --custodian pin@host:port`.",
      details: { good, needed, missing },
      cause: error,
    },
  );
}
