/**
 * `swarmkeep shards ...`: generates devices' keys and distributes them in shards; verifies one-time signatures of
 * devices.
 */
import type { Command } from "commander";

import { fromHex0x } from "../../base/encoding/hex.js";
import { decodeHolders } from "../../shards/core/shard-map.js";
import { type Run } from "../../shards/client/registrar/shard-folder.js";
import { checkHolders, replaceHolders } from "../../shards/client/registrar/shard-keeping.js";
import { type VersionInForce, isWithoutShards, versionInForce } from "../../shards/client/registrar/shard-recovery.js";
import { type SettingsChanges, isKnownRetention, nextSettings } from "../../shards/client/registrar/shard-settings.js";
import { createMaster, createTokenMaster } from "../../shards/client/registrar/shard-master.js";
import { answerRootRequests } from "../../shards/client/registrar/root-answers.js";
import { expectStillJoint, leaveJoint, readJointFleet } from "../../shards/client/registrar/joint/rotation.js";
import { noVersion } from "../../shards/client/registrar/shard-retention.js";
import { type Generator, countOf, generateShards } from "../../shards/client/registrar/shard-runs.js";
import { type GeneratorTurn, type ShardEvent, keepShards } from "../../shards/client/registrar/shard-service.js";
import { systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readPin } from "../../base/runtime/passphrase.js";
import { DEFAULT_RETAIN_SECONDS, retainedUntil } from "../../shards/keys/retention.js";
import { masterCode } from "../../shards/core/master-approval.js";
import { signingMaster } from "../../shards/keys/root-signature.js";
import { when } from "../../base/statements/time.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { pasteable } from "../../base/runtime/service-role.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { warnOfEnding } from "./retention.js";
import { expectAgents } from "../../fleet/agent-need.js";
import { type CommandContext, action, asSwarmkeepError, renderError } from "../../terminal/command.js";
import { type DailyFeesOptions, dailyFeesOf, dailyFeesOption } from "../shared/daily-fees.js";
import { type TokenOptions, tokenKeyLocation, withTokenOptions } from "../shared/options.js";
import { withRegistrar } from "../shared/sessions.js";
import { type DeliveryOptions, devicePassphraseOption, passphrasesOf, printKeyEvent } from "../fleet/channel-keys.js";
import { keepKeys } from "../../fleet/channel-keys/service.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { approvalSteps, checkJoint, describeJoint, generateJointly, tellJoint } from "./joint.js";
import {
  type GenerateOptions,
  type SettingsOptions,
  changesOf,
  expectOptionsOfWay,
  generateOptions,
  jointChangesOf,
  settingsOptions,
} from "./settings-options.js";
import { withGenerator, withTurns } from "./turns.js";
import { registerMapCommands } from "./map-commands.js";
import { registerVerify } from "./verify.js";

export function registerGeneratorCommands(group: Command): void {
  withTokenOptions(
    group.command("init").description("create the master secret for shards from the registrar; joint shards need none"),
    "it contains the registrar's account",
  ).action(action(init));
  generateOptions(
    group
      .command("generate")
      .description(
        "create the next version of a fleet's shards, at first joint ones for --owner; repeat the command to continue after an interruption",
      ),
  ).action(action(generate));
  settingsOptions(
    group
      .command("run")
      .description(
        "rotate a fleet's shards on schedule, monitor their holders, and deliver its channel keys, until stopped",
      ),
  )
    .option("--interval <time>", "interval between checks", "30s")
    .addOption(dailyFeesOption())
    .addOption(devicePassphraseOption())
    .action(action(serve));
  group
    .command("check")
    .description(
      "check that the holders of a fleet's newest version still have its shards, and answer devices' requests for their roots; exits with 4 if one fails and is not replaced",
    )
    .requiredOption("--fleet <fleet>", FLEET)
    .option("--replace", "replace holders that fail, with copies of their shards from the others")
    .action(action(check));
  registerMapCommands(group);
  registerVerify(group);
}

async function init(context: CommandContext, options: TokenOptions): Promise<void> {
  // Validate the token options before opening the folder, so that mistakes are reported immediately.
  tokenKeyLocation(options, "");
  await withRegistrar(context, async (registrar) => {
    const folder = registrar.folder.file("shards");
    const next = "devices get their shard root from `swarmkeep fleet provision`, or with their first shards";
    const place = tokenKeyLocation(options, `swarmkeep shards ${registrar.address}`);
    if (place === undefined) {
      await createMaster(registrar);
      return context.print({ folder }, `the master was created: ${next}`);
    }
    const isNew = await createTokenMaster(registrar, place, await readPin());
    const what = isNew ? "the master was created in" : "an existing master is used from";
    context.print({ folder, ...place, isNew }, `${what} the token ${place.token} as ${place.key}: ${next}`);
  });
}

export function describeRun(run: Run): { readonly fields: Record<string, number | string>; readonly text: string } {
  const {
    fleetId,
    version,
    threshold,
    shards,
    replicas,
    validFrom,
    validSeconds,
    retainSeconds = DEFAULT_RETAIN_SECONDS,
  } = run;
  const holders = decodeHolders(fromHex0x(run.holders)).length;
  const until = when(validFrom + validSeconds);
  const retained =
    retainSeconds === 0
      ? "the next version"
      : when(retainedUntil(validFrom + validSeconds + run.graceSeconds, retainSeconds));
  return {
    fields: {
      fleetId,
      version,
      devices: countOf(run),
      threshold,
      shards,
      replicas,
      holders,
      validUntil: until,
      retainSeconds,
    },
    text: [
      `version      ${version} of fleet ${fleetId}: ${countOf(run)} devices`,
      `shards       ${threshold} of ${shards} rebuild a key, ${replicas} copies of each with ${holders} holders`,
      `valid until  ${until}`,
      isKnownRetention(run, retainSeconds)
        ? `sealed data  opens until ${retained}`
        : `sealed data  opens at this registrar at any time, and on its device until ${retained}`,
    ].join("\n"),
  };
}

async function generate(context: CommandContext, options: GenerateOptions): Promise<void> {
  if (options.joint !== undefined) expectOptionsOfWay(options, options.joint);
  const fleetId = await fleetNumber(context, options.fleet);
  const [changes, jointChanges] = [changesOf(fleetId, options), await jointChangesOf(fleetId, options)];
  // An owner for the registrar's way is refused below, which explains more than a missing master would.
  await withGenerator(context, { fleetId, becomesJoint: options.joint ?? "owner" in options }, async (generator) => {
    await expectAgents(generator.batches, generator.ledger, fleetId, "shards");
    const fleet = await readJointFleet(generator, fleetId);
    if (fleet !== undefined && options.joint === undefined) expectStillJoint(fleet);
    const isJoint = options.joint ?? (fleet !== undefined || (await isWithoutShards(generator, fleetId)));
    expectOptionsOfWay(options, isJoint);
    if (isJoint) return generateJointly(context, generator, fleet, jointChanges);
    if (fleet !== undefined) return goBack(context, generator, changes);
    const inForce = await versionInForce(generator, changes.fleetId);
    if (inForce !== undefined && inForce.run === undefined)
      process.stderr.write(`warning: ${pasteable(describeUnknown(inForce))}\n`);
    else if (inForce?.unconfirmedSeconds !== undefined && changes.retainSeconds === undefined)
      process.stderr.write(`warning: ${pasteable(describeUnconfirmed(inForce))}\n`);
    const order = nextSettings(inForce?.order, changes);
    const { fields, text } = describeRun(
      await generateShards(generator, order, (ending) => warnOfEnding(context, ending)),
    );
    context.print(fields, text);
  });
}

async function goBack(context: CommandContext, generator: Generator, changes: SettingsChanges): Promise<void> {
  const code = masterCode((await signingMaster(generator.source)).publicKey);
  const { fields, text } = describeRun(await leaveJoint(generator, changes, (ending) => warnOfEnding(context, ending)));
  const note = "approval     a device that has used joint shards gets no key until this master is approved";
  const steps = await approvalSteps(generator.folder, code, [changes.fleetId]);
  const former = `a device that has had a root from this master needs \`swarmkeep shards replace-master\` first, or its own \`swarmkeep device reconstruct --owner ${code}\``;
  context.print({ ...fields, code, needsApproval: true }, [text, note, ...steps, former].join("\n"));
}

async function serve(
  context: CommandContext,
  options: SettingsOptions & DailyFeesOptions & DeliveryOptions & { readonly interval: string },
): Promise<void> {
  const changes = changesOf(await fleetNumber(context, options.fleet), options);
  const intervalSeconds = parseDuration(options.interval, "--interval");
  const controller = new AbortController();
  const stop = (): void => controller.abort();
  process.once("SIGINT", stop).once("SIGTERM", stop);
  try {
    const { fleetId } = changes;
    const keep = async (turn: GeneratorTurn, registrar: RegistrarFolder): Promise<void> => {
      const passphrases = await passphrasesOf(context, registrar, options);
      context.print(
        { event: "started", fleetId, intervalSeconds },
        `started      checks the shards of fleet ${fleetId} and their holders every ${intervalSeconds} s, and reports changes; Ctrl-C stops it`,
      );
      const loops = [
        keepShards(
          { turn, changes, clock: systemClock, intervalSeconds, onEvent: (event) => tell(context, event) },
          controller.signal,
        ),
        keepKeys(
          registrar,
          { fleetId, passphrases, onEvent: (event) => printKeyEvent(context, event) },
          controller.signal,
        ),
      ];
      // If either loop fails, stop the other and wait for it before the folder is closed.
      await Promise.allSettled(loops.map((loop) => loop.finally(stop)));
      await Promise.all(loops);
    };
    await withTurns(context, { fleetId }, keep, { dailyFees: dailyFeesOf(options) });
  } finally {
    process.off("SIGINT", stop).off("SIGTERM", stop);
  }
}

function tell(context: CommandContext, event: ShardEvent): void {
  switch (event.event) {
    case "rotated": {
      const { fields, text } = describeRun(event.run);
      return context.print({ event: event.event, ...fields }, text);
    }
    case "joint":
      return tellJoint(context, event.fleet);
    case "joint-renewed": {
      const { fields, text } = describeJoint(event.posted);
      return context.print({ event: "rotated", ...fields }, text);
    }
    case "version-recovered": {
      const { fields, text } = describeRun(event.run);
      const note =
        "recovered    the ledger has a version that this folder lacked; its entries were read from the holders";
      return context.print({ event: event.event, ...fields }, `${note}\n${text}`);
    }
    case "version-unknown": {
      const { version, order } = event.inForce;
      return context.print(
        { event: event.event, fleetId: order.fleetId, version },
        `unknown      ${describeUnknown(event.inForce)}`,
      );
    }
    case "retention-unconfirmed": {
      const { version, order, unconfirmedSeconds } = event.inForce;
      return context.print(
        { event: event.event, fleetId: order.fleetId, version, unconfirmedSeconds },
        `unconfirmed  ${describeUnconfirmed(event.inForce)}`,
      );
    }
    case "retention-ending":
      return warnOfEnding(context, event.ending);
    case "holder-failed":
      return context.print(
        { event: event.event, holder: event.holder.endpoint, problem: event.problem },
        `failed       ${event.holder.endpoint}: ${event.problem}`,
      );
    case "holders-replaced": {
      const endpoints = event.holders.map(({ endpoint }) => endpoint);
      return context.print({ event: event.event, holders: endpoints }, `holders      ${endpoints.join(", ")}`);
    }
    case "failed":
      process.stderr.write(renderError(asSwarmkeepError(event.error), context.globals.json === true));
  }
}

const daysOf = (retainSeconds = DEFAULT_RETAIN_SECONDS): number => Number((retainSeconds / 86_400).toFixed(2));

function describeUnconfirmed({ version, order, unconfirmedSeconds }: VersionInForce): string {
  const next = `until one does, later versions get ${daysOf(order.retainSeconds)} days unless --retain is given`;
  return `version ${version} has ${daysOf(unconfirmedSeconds)} days of retention, but no holder confirms that it came from this master; ${next}`;
}

function describeUnknown({ version, order }: VersionInForce): string {
  const keys = `the next one gets ${order.oneTimeKeys} one-time keys and ${daysOf(order.retainSeconds)} days of retention unless --one-time-keys and --retain are given`;
  return `neither this folder nor the holders have all entries of version ${version}, so its holders cannot be checked; ${keys}. If its devices have another master, this one needs an approval: see \`swarmkeep shards master-code\``;
}

async function check(
  context: CommandContext,
  options: { readonly fleet: string; readonly replace?: boolean },
): Promise<void> {
  const fleetId = await fleetNumber(context, options.fleet);
  await withGenerator(context, { fleetId }, async (generator) => {
    const fleet = await readJointFleet(generator, fleetId);
    if (fleet !== undefined) return checkJoint(context, generator, fleet);
    const run = (await versionInForce(generator, fleetId))?.run;
    if (run === undefined) throw noVersion(fleetId);
    await answerRootRequests(generator, run);
    const checks = await checkHolders(generator, run);
    const failed = checks.filter(({ isGood }) => !isGood).map(({ holder }) => holder);
    const replaced = options.replace === true && failed.length > 0;
    if (replaced) await replaceHolders(generator, run, failed);
    const rows = checks.map(({ holder, isGood, shards, bytes, problem }) => ({
      holder: holder.endpoint,
      isGood,
      shards,
      bytes,
      problem,
    }));
    const lines = rows.map(({ holder, isGood, shards, bytes, problem }) =>
      isGood ? `good         ${holder}: ${shards} shards, ${bytes} bytes` : `failed       ${holder}: ${problem}`,
    );
    lines.unshift(`version      ${run.version} of fleet ${fleetId}`);
    if (replaced) lines.push(`replaced     ${failed.length}: copies of their shards are with other holders`);
    context.print({ fleetId, version: run.version, holders: rows, replaced }, lines.join("\n"));
    if (failed.length === 0 || replaced) return;
    throw new SwarmkeepError(`${failed.length} of ${checks.length} holders of fleet ${fleetId} failed the check`, {
      kind: "refused",
      code: "holders-failed",
      advice: "Start the holders that are down, or run the command again with --replace.",
      details: { holders: failed.map(({ endpoint }) => endpoint) },
    });
  });
}
