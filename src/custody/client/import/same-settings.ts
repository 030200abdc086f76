/** Compares the settings of a repeated import with the key that the first one has made. */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { isAmong, missingApprovers } from "../../core/approval.js";
import { describeHours } from "../../core/hours.js";
import type { KeyRecord } from "../../core/record.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { NewKey } from "../custody-keys.js";
import type { KeyFolder } from "../key-folder.js";
import { custodianText } from "../new-key.js";
import { recoveryPaths } from "../recovery-files.js";

type Settings = Omit<NewKey, "kind">;

/** Between reading `--lifetime` and writing the key's record. */
const IMPORT_SECONDS = 3_600;

/** By the options that set them. */
function valuesOf({ threshold, custodians, policy, mandate }: Settings): Readonly<Record<string, unknown>> {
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
  };
}

function sorted(values: readonly unknown[]): string {
  return [...new Set(values.map(String))].toSorted().join(" ");
}

/** @throws SwarmkeepError `key-exists`, which names the options that differ */
export async function expectSameSettings(
  folder: KeyFolder,
  name: string,
  record: KeyRecord,
  wanted: Settings,
): Promise<void> {
  const { plan } = record;
  const [given, actual] = [wanted, plan].map(valuesOf) as [Record<string, unknown>, Record<string, unknown>];
  const options = Object.keys(given).filter((option) => given[option] !== actual[option]);

  // The others are the recovery files that the first import has added.
  const [named, approvers] = [wanted.policy.approvers ?? [], plan.policy.approvers ?? []];
  const files = missingApprovers({ customer: plan.customer, policy: wanted.policy });
  const hasApprovers = approvers.length === named.length + files && named.every((one) => isAmong(approvers, one));
  if (!hasApprovers || !equalBytes(plan.customer, folder.identity.pin)) options.push("--approver");

  // The same lifetime ends later by the time that has passed since.
  const later = wanted.policy.expires - plan.policy.expires;
  const passed = Math.floor(Date.now() / 1_000) - (await folder.time(name));
  if (later < 0 || later > Math.max(passed, 0) + IMPORT_SECONDS) options.push("--lifetime");

  // Files that are gone from both places were moved away, as they should be.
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
