/** `swarmkeep fleet profile`: shows or changes the usages and further names in a fleet's certificates. */
import type { Command } from "commander";

import { when } from "../../base/statements/time.js";
import { labelOf } from "../../fleet/profiles/standing.js";
import { setProfile, showProfile } from "../../registrar/operations/profile.js";
import type { ProfileResult } from "../../registrar/operations/profile-types.js";
import { type CommandContext, type Printable, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { withSession } from "../shared/sessions.js";
import { warn } from "../shared/warning.js";
import { PROFILE, profileNamed } from "./profile-file.js";
import { describeFields, describeReview } from "./profile-text.js";

interface ProfileOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

export function registerProfile(group: Command): void {
  group
    .command("profile")
    .description("show or change the usages and further names in a fleet's certificates")
    .argument("<fleet>", FLEET)
    .argument("[profile]", `the new profile: ${PROFILE}`)
    .option("--yes", "change the profile although devices have enrolled")
    .option("--dry-run", "show a sample certificate and the missing grants, but change nothing")
    .action(action(profile));
}

async function profile(context: CommandContext, options: ProfileOptions, named = "", given?: string): Promise<void> {
  const fleet = await fleetNumber(context, named, { what: "<fleet>", refusesAmbiguity: true });
  const { yes: confirmed, dryRun = false } = options;
  if (given === undefined) {
    const shown = await withSession(context, (session) => showProfile(session, { fleet }));
    const since = shown.issued === null ? "the default" : `signed ${when(shown.issued)}`;
    return print(context, shown, `, ${since}${shown.isInForce ? "" : "; not in force"}`, dryRun, []);
  }
  const request = { fleet, profile: await profileNamed(given), confirmed, dryRun };
  const result = await withSession(context, (session) => setProfile(session, request));
  const change = result.isChanged ? `, in place of ${labelOf(result.previous)}` : ", as before";
  const outcome = dryRun
    ? `nothing was changed (--dry-run)${result.needsConfirmation ? "; the change needs --yes" : ""}`
    : `in force     ${result.isChanged ? "from each device's next certificate on" : "by a new record"}`;
  print(context, result, change, dryRun, [outcome]);
}

function print(
  context: CommandContext,
  result: ProfileResult,
  remark: string,
  withSample: boolean,
  outcome: readonly string[],
): void {
  for (const warning of result.warnings) warn(context, warning);
  const lines = [
    `fleet        ${result.fleet}`,
    `profile      ${labelOf(result.profile)}${remark}`,
    ...describeFields(result.profile),
    ...describeReview(withSample ? result : { ...result, sample: null }),
    ...result.missed.map((account) => `not there    ${account} will fetch the profile once it is reachable`),
    ...outcome,
  ];
  // A profile is plain JSON, but its interface has no index signature.
  context.print(result as unknown as Printable, lines.join("\n"));
}
