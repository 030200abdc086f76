/** `swarmkeep fleet add`: registers the devices of a list, and writes their join tokens. */
import type { Command } from "commander";

import { seconds, systemClock } from "../../base/runtime/clock.js";
import { hasDataFolder } from "../../base/runtime/data-folder.js";
import { LIFETIMES, parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { visibleText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import { NEW_BATCH_ROLES } from "../../fleet/inventory/import.js";
import { NOBODY } from "../../fleet/inventory/label-holders.js";
import { folderProfiles } from "../../fleet/profiles/standing.js";
import { compareWithFleet } from "../../registrar/onboarding/known-devices.js";
import { namedFleet } from "../../registrar/onboarding/named-fleet.js";
import { type OnboardPlan, planOnboarding } from "../../registrar/onboarding/plan.js";
import { onboardPlanned } from "../../registrar/onboarding/steps.js";
import type { DeviceToken, OnboardRequest } from "../../registrar/operations/onboard-types.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withSession } from "../shared/sessions.js";
import {
  type ListFlags,
  describeChanges,
  describeList,
  listOptionsOf,
  listSourceOf,
  similarSerialsOption,
  withListOptions,
} from "./list-options.js";
import { warn } from "../shared/warning.js";
import { PROFILE, profileNamed } from "./profile-file.js";
import { describeReview, notedLabel } from "./profile-text.js";
import { classOption, lastingNameOption } from "./provision.js";
import { allowOverlapOption, newFleetOption } from "./register.js";
import { checkTokenFile } from "./token-file.js";
import { updateTokenTable } from "./token-table.js";

interface AddOptions extends ListFlags {
  readonly inventory?: string;
  readonly out: string;
  readonly reissue?: true | readonly string[];
  readonly update?: boolean;
  readonly allowSimilarSerials?: boolean;
  readonly tokenLifetime: string;
  readonly scope?: string;
  readonly allowOverlap?: boolean;
  readonly newFleet?: boolean;
  readonly lifetime?: string;
  readonly class?: string;
  readonly lastingName?: readonly string[];
  readonly grant?: string;
  readonly quota?: string;
  readonly profile?: string;
}

export function registerAdd(group: Command): void {
  const command = group
    .command("add")
    .description("register the new devices of a list, and write a token for each one's `device join`")
    .argument("<name>", "name of the fleet, which the first call creates")
    .option("--inventory <file>", "the devices' serial numbers, with or without their public keys: CSV or xlsx")
    .requiredOption(
      "--out <file>",
      "CSV file for the tokens, readable by its owner only; its other rows and columns stay",
    )
    .option("--update", "store the changed cells of devices that are registered already")
    .addOption(similarSerialsOption())
    .option(
      "--reissue [device...]",
      "cancel and replace the tokens of these devices; by default of those that can neither renew nor use their token",
    )
    .option("--token-lifetime <time>", "validity of new tokens, from 1m to 30d", "24h")
    .option(
      "--scope <scope>",
      "scope of the new devices' certificates; by default the fleet's, at first its name below the grant's group",
    )
    .addOption(allowOverlapOption())
    .addOption(newFleetOption())
    .option(
      "--lifetime <time>",
      "lifetime of the new devices' certificates; by default the fleet's, at first enough for the mesh's outage budget",
    )
    .addOption(classOption())
    .addOption(lastingNameOption())
    .option(
      "--profile <profile>",
      `for a new fleet: the usages and further names of its certificates; ${PROFILE}; by default peer`,
    )
    .option("--grant <number>", "for a new fleet: the grant to use, if there are several")
    .option("--quota <number>", "for a new fleet: certificates for each device in each period; by default 4");
  withListOptions(command, NEW_BATCH_ROLES).action(action(add));
}

async function add(context: CommandContext, options: AddOptions, name = ""): Promise<void> {
  const { out } = options;
  const plan = await planOnboarding(await requestOf(options, name));
  if (options.dryRun === true) return showPlan(context, plan);
  const shown = plan.list && describeList(plan.list);
  await withSession(context, async (session) => {
    const { meshId } = session.registrar.mesh;
    // Before the registration, so that a mistyped name does not create a second fleet.
    const file = await checkTokenFile(out, { meshId, fleetId: (await namedFleet(session.folder, name)).fleetId });
    const result = await onboardPlanned(session, plan);
    const { fleet, added, updated, changes, changedCells, tokens, missed } = result;
    for (const warning of result.warnings) warn(context, warning);
    const { isWritten, count } = await updateTokenTable(context, session, file, fleet, tokens);
    const isUpdate = options.update === true;
    if (changedCells > 0 && !isUpdate) warn(context, "the list has changed cells, which only --update stores");
    const fresh = tokens.filter(({ isNew }) => isNew);
    const expires = fresh.find((one) => one.expires !== null)?.expires ?? null;
    const expired = tokens.filter(hasExpired).length;
    const isChanged = result.isChanged || isWritten;
    // The file does not show which of its rows have to go to their devices again.
    const reissued = options.reissue ? fresh.map(({ serialNumber }) => serialNumber) : [];
    const profile = await notedLabel(session.folder, fleet);
    const key = expires === null && added > 0 ? " --key <file>" : "";
    context.print(
      {
        name,
        fleet,
        profile,
        added,
        updated,
        changes,
        changedCells,
        issued: fresh.length,
        reissued,
        expires,
        expired,
        file: out,
        tokens: count,
        isChanged,
        missed,
      },
      [
        ...(added > 0 ? (shown?.lines ?? []) : []),
        ...describeChanges(result, isUpdate),
        ...reissued.map((serial) => `reissued     ${visibleText(serial)}`),
        `fleet        ${fleet} (${name})`,
        ...(profile === undefined ? [] : [`profile      ${profile}`]),
        `devices      ${added} added${isUpdate ? `, ${updated} updated` : ""}`,
        `tokens       ${fresh.length} new, ${count} in ${out}`,
        ...(expires === null ? [] : [`valid until  ${when(expires)}, once each; keep them secret`]),
        ...(expired > 0 && !options.reissue
          ? [`expired      ${expired}; --reissue replaces those that devices still need`]
          : []),
        ...missed.map((account) => `not there    ${account} does not have the codes`),
        ...(fresh.length > 0 ? [`on a device  swarmkeep device join --token-file <file>${key}`] : []),
        ...(isChanged || changedCells > 0 ? [] : ["nothing changed"]),
      ].join("\n"),
    );
  });
}

/** Only a new fleet and a profile need the passphrase and the ledger. Without a registrar's folder, all devices are new. */
async function showPlan(context: CommandContext, plan: OnboardPlan): Promise<void> {
  const [{ name }, folder, shown] = [
    plan.request,
    context.dataFolder("registrar"),
    plan.list && describeList(plan.list),
  ];
  const { fleetId, first } = await namedFleet(folder, name);
  const comparison = await compareWithFleet(folder, fleetId, plan);
  const hasProfile = (plan.profile ?? first?.profile ?? (await folderProfiles(folder, fleetId ?? 0))[0]) !== undefined;
  const needsLedger = hasProfile || (fleetId === undefined && (await hasDataFolder(folder)));
  const rehearsal = needsLedger ? await withSession(context, (session) => onboardPlanned(session, plan)) : undefined;
  const [{ devices, changes, changedCells }, { warnings }] = [comparison, rehearsal ?? comparison];
  const preview = hasProfile ? rehearsal?.preview : undefined;
  for (const warning of warnings) warn(context, warning);
  const [count, unknown] = [devices.length, devices.filter((index) => index === NOBODY).length];
  context.print(
    { name, count, new: unknown, changes, changedCells, inventory: shown?.value, preview },
    [
      ...(shown?.lines ?? []),
      ...describeChanges(comparison, false),
      ...(preview === undefined ? [] : describeReview(preview)),
      `devices      ${count}${unknown < count ? `, of which ${unknown} new` : ""}; nothing was stored (--dry-run)`,
    ].join("\n"),
  );
}

const hasExpired = ({ expires }: DeviceToken): boolean => expires !== null && expires <= seconds(systemClock);

async function requestOf(options: AddOptions, name: string): Promise<OnboardRequest> {
  const { inventory, scope, reissue, update, allowSimilarSerials, lifetime, grant, quota } = options;
  const limits = { minimum: 60, maximum: MAXIMUM_CODE_LIFETIME };
  return {
    name,
    scope,
    allowOverlap: options.allowOverlap,
    newFleet: options.newFleet,
    reissue,
    update,
    allowSimilarSerials,
    dryRun: options.dryRun,
    ...(options.profile !== undefined && { profile: await profileNamed(options.profile) }),
    lastingNames: options.lastingName,
    tokenLifetimeSeconds: parseDuration(options.tokenLifetime, "--token-lifetime", limits),
    ...(lifetime !== undefined && { lifetimeSeconds: parseDuration(lifetime, "--lifetime", LIFETIMES) }),
    ...(options.class !== undefined && { deviceClass: parseCount(options.class, "--class", 0xff) }),
    ...(grant !== undefined && { grant: parseCount(grant, "--grant") }),
    ...(quota !== undefined && { quota: parseCount(quota, "--quota", 0xffff) }),
    ...(inventory !== undefined && {
      ...listOptionsOf(options, NEW_BATCH_ROLES),
      inventory: await listSourceOf(inventory),
    }),
  };
}
