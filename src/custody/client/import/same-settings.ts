/** Compares the settings of a repeated import with the key that the first one has made. */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { isAmong, missingApprovers } from "../../core/approval.js";
import { requirementText } from "../../core/attested.js";
import { describeHours } from "../../core/hours.js";
import type { KeyRecord } from "../../core/record.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { NewKey } from "../custody-keys.js";
import type { KeyFolder } from "../key-folder.js";
import { custodianText } from "../../core/mandate.js";
import { recoveryPaths } from "../recovery-files.js";
import { readRequirement } from "../requirement-files.js";

type Settings = Omit<NewKey, "kind">;

/** Tolerance for the time between parsing `--lifetime` and writing the key's record. */
const IMPORT_SECONDS = 3_600;

/** Returns the settings in comparable form, keyed by their command-line options. */
function valuesOf(settings: Settings): Readonly<Record<string, unknown>> {
  const { threshold, custodians, policy, mandate, onlyAttested } = settings;
  return {
    "--custodian": sorted(custodians.map((one) => `${custodianText(one)},${one.shares}`)),
    "--threshold": threshold,
    "--user": sorted(policy.users),
    "--allow": sorted(policy.operations),
    "--daily": policy.dailyLimit,
    "--deletion-delay": policy.deletionDelay,
    "--hours": sorted((policy.hours ?? []).map(describeHours)),
    "--approvals": policy.approvals ?? 0,
    "--deletion-approvals": policy.deletionApprovals || 1,
    "--change-approvals": policy.changeApprovals || 1,
    "--standby": sorted((mandate?.standby ?? []).map(custodianText)),
    "--silence": mandate?.silence,
    "--refresh": mandate?.refresh,
    "--only-attested": onlyAttested && requirementText(onlyAttested),
  };
}

function sorted(values: readonly unknown[]): string {
  return [...new Set(values.map(String))].toSorted().join(" ");
}

/**
 * Checks that a repeated import asks for the settings that the existing key has.
 * @throws SwarmkeepError `key-exists`, which names the options that differ
 */
export async function expectSameSettings(
  folder: KeyFolder,
  name: string,
  record: KeyRecord,
  wanted: Settings,
): Promise<void> {
  const { plan } = record;
  const onlyAttested = await readRequirement(folder, plan.keyId);
  const [given, actual] = [valuesOf(wanted), valuesOf({ ...plan, ...(onlyAttested && { onlyAttested }) })];
  const options = Object.keys(given).filter((option) => given[option] !== actual[option]);

  // Besides the named approvers, expect only the recovery files that the first import added.
  const [named, approvers] = [wanted.policy.approvers ?? [], plan.policy.approvers ?? []];
  const files = missingApprovers({ customer: plan.customer, policy: wanted.policy });
  const hasApprovers = approvers.length === named.length + files && named.every((one) => isAmong(approvers, one));
  if (!hasApprovers || !equalBytes(plan.customer, folder.identity.pin)) options.push("--approver");

  // The same `--lifetime` now gives a later expiry, by the time elapsed since the first import.
  const later = wanted.policy.expires - plan.policy.expires;
  const passed = Math.floor(Date.now() / 1_000) - (await folder.time(name));
  if (later < 0 || later > Math.max(passed, 0) + IMPORT_SECONDS) options.push("--lifetime");

  // `--recovery-to` differs only if a recovery file is in the client's folder instead of the requested one. A file in
  // neither place is no mismatch, since users are supposed to move the files away.
  const { recoveryTo = [] } = wanted;
  const inFolder = recoveryTo.length === 0 ? [] : await recoveryPaths(folder, name, record);
  const inPlace = await recoveryPaths(folder, name, record, recoveryTo);
  if (inFolder.some((path) => !inPlace.includes(path))) options.push("--recovery-to");

  if (options.length > 0) throw otherSettings(name, options);
}

export function otherSettings(name: string, options: readonly string[]): SwarmkeepError {
  return new SwarmkeepError(
    `the key ${JSON.stringify(name)} already exists, with other values of ${options.join(", ")}`,
    {
      kind: "usage",
      code: "key-exists",
      advice: `Give the values that \`swarmkeep keys show ${name}\` prints, change them with \`swarmkeep keys rotate\`, or choose another name.`,
      details: { name, options: [...options] },
    },
  );
}
