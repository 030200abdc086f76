/** The commands of `swarmkeep shards` that change existing maps: they end versions, exclude devices, and offer holders. */
import type { Command } from "commander";

import { blockTime, withSender, withLedger } from "../../committee/client/ledger.js";
import { type Generator } from "../../shards/client/registrar/shard-runs.js";
import { eraseDueKeys } from "../../shards/client/registrar/shard-service.js";
import {
  invalidateShards,
  isInvalidated,
  limitAfter,
  offerHolder,
  shortenShards,
  withdrawHolder,
} from "../../shards/client/registrar/map-changes.js";
import { noteWithdrawal } from "../../shards/client/registrar/withdrawals.js";
import type { MapName } from "../../shards/core/messages.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { parseCount, parseDuration, checkedScope } from "../../base/runtime/option-values.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { warnOfEnding } from "./retention.js";
import { type CommandContext, action, asSwarmkeepError, parseHex } from "../../terminal/command.js";
import { withSharedRegistrar } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";
import { DEVICE, confirmDevices, namedDevice } from "../fleet/named-devices.js";
import { warn } from "../shared/warning.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { warnOfInvalidation } from "./joint.js";
import { warnOfUnerased } from "./turns.js";

export function registerMapCommands(group: Command): void {
  group
    .command("invalidate")
    .description(
      "end a version of a fleet's shards permanently, which voids its earlier signatures; `shards shorten` only ends it",
    )
    .requiredOption("--fleet <fleet>", FLEET)
    .requiredOption("--version <number>", "version of the shards")
    .option(...YES)
    .action(action(invalidate));
  group
    .command("shorten")
    .description("shorten the validity of a version of a fleet's shards")
    .requiredOption("--fleet <fleet>", FLEET)
    .requiredOption("--version <number>", "version of the shards")
    .requiredOption("--lifetime <time>", "remaining validity from now on, such as 15m")
    .option("--grace <time>", "grace period after that; by default none")
    .action(action(shorten));
  group
    .command("limit")
    .description("exclude a device, or a fleet's devices in a scope, from the current versions")
    .option("--fleet <fleet>", `${FLEET}, with --scope`)
    .option("--scope <scope>", "scope of the devices to exclude")
    .option("--device <device>", `device to exclude: ${DEVICE}`)
    .option(...YES)
    .option("--in <time>", "delay before the exclusion applies", "1s")
    .action(action(limit));
  group
    .command("offer")
    .description("register a gateway-class device as a holder for its fleet")
    .requiredOption("--device <device>", `the gateway: ${DEVICE}`)
    .requiredOption("--pin <hex>", "pin of its TLS key, as printed by `holder init`")
    .requiredOption("--endpoint <host:port>", "public address of the holder")
    .action(action(offer));
  group
    .command("withdraw")
    .description("remove a gateway-class device as a holder for its fleet")
    .requiredOption("--device <device>", `the gateway: ${DEVICE}`)
    .action(action(withdraw));
}

interface VersionOptions {
  readonly fleet: string;
  readonly version: string;
}

async function nameOf(context: CommandContext, { fleet, version }: VersionOptions): Promise<MapName> {
  return {
    fleetId: await fleetNumber(context, fleet),
    subject: 0,
    version: parseCount(version, "--version", 0xffff_ffff),
  };
}

/** The withdrawal stands without its record, so a failure only warns. */
function record(
  context: CommandContext,
  { ledger }: Pick<Generator, "ledger">,
  { folder }: RegistrarFolder,
  name: MapName,
): Promise<void> {
  return noteWithdrawal(ledger, folder.file("shards"), name).catch((error: unknown) =>
    warn(
      context,
      `this change is not recorded, so a restored local mesh would lose it: ${asSwarmkeepError(error).message}`,
    ),
  );
}

async function invalidate(context: CommandContext, options: VersionOptions & Consent): Promise<void> {
  const name = await nameOf(context, options);
  await withRegistrarOnLedger(context, async (on, registrar) => {
    const already = await isInvalidated(on.ledger, name);
    if (!already) {
      await warnOfInvalidation(context, on.ledger, name);
      await confirmPermanent(context, options, () => [
        `about to invalidate version ${name.version} of fleet ${name.fleetId}, and with it all signatures that its devices have made`,
        "To end a version and keep its signatures, use `swarmkeep shards shorten` instead.",
      ]);
      await invalidateShards(on, name);
    }
    await record(context, on, registrar, name);
    context.print(
      { ...name, invalidated: true, ...(already && { already }) },
      `version ${name.version} of fleet ${name.fleetId} ${already ? "was already" : "is"} invalidated`,
    );
    // The invalidation needs neither the master nor the fleet's lock, and stands without them.
    await eraseDueKeys(registrar, name.fleetId, (ending) => warnOfEnding(context, ending)).catch((error: unknown) =>
      warnOfUnerased(context, name.fleetId, error),
    );
  });
}

async function shorten(
  context: CommandContext,
  options: VersionOptions & { readonly lifetime: string; readonly grace?: string },
): Promise<void> {
  const name = await nameOf(context, options);
  const seconds = parseDuration(options.lifetime, "--lifetime");
  const grace = options.grace === undefined ? 0 : parseDuration(options.grace, "--grace");
  await withRegistrarOnLedger(context, async (on, registrar) => {
    const until = (await blockTime(on.ledger.endpoint)) + seconds;
    await shortenShards(on, name, until, grace);
    await record(context, on, registrar, name);
    context.print(
      { ...name, validUntil: when(until), graceSeconds: grace },
      `version ${name.version} of fleet ${name.fleetId} ends at ${when(until)}`,
    );
  });
}

interface LimitOptions extends Consent {
  readonly fleet?: string;
  readonly scope?: string;
  readonly device?: string;
  readonly in: string;
}

async function limit(context: CommandContext, { fleet, scope, device, yes, in: later }: LimitOptions): Promise<void> {
  const seconds = parseDuration(later, "--in");
  if ((device === undefined) === (scope === undefined || fleet === undefined)) {
    throw new SwarmkeepError("either --device or --fleet and --scope are required", {
      kind: "usage",
      code: "option-conflict",
      advice: "Give one device, or a fleet and the scope of its devices.",
    });
  }
  const fleetId = fleet === undefined ? undefined : await fleetNumber(context, fleet);
  await withRegistrarOnLedger(context, async (on, registrar) => {
    const named = device === undefined ? undefined : await namedDevice(context, registrar, device);
    const target =
      named === undefined
        ? { fleetId: fleetId as number, scope: checkedScope(scope as string) }
        : { device: named.index };
    const change = "exclude from the current shards";
    await (named === undefined
      ? confirmPermanent(context, { yes }, () => [`about to ${change}: the devices of fleet ${fleetId} in ${scope}`])
      : confirmDevices(context, change, [named], { yes }));
    const until = await limitAfter(on, target, seconds);
    const who = named === undefined ? `devices in ${scope}` : `device ${named.index}`;
    context.print(
      { fleet: fleetId?.toString(), scope, device: named && String(named.index), until: when(until) },
      `${who} cannot fetch these shards after ${when(until)}`,
    );
  });
}

async function offer(
  context: CommandContext,
  { device, pin, endpoint }: { readonly device: string; readonly pin: string; readonly endpoint: string },
): Promise<void> {
  const tlsPin = parseHex(pin, "--pin", 32);
  await withRegistrarOnLedger(context, async (on, registrar) => {
    const { index } = await namedDevice(context, registrar, device);
    const already = (await offerHolder(on, index, tlsPin, endpoint)) === undefined;
    context.print(
      { device: index, endpoint, ...(already && { already }) },
      `${already ? "unchanged: " : ""}device ${index} will keep shards of later versions at ${endpoint}`,
    );
  });
}

async function withdraw(context: CommandContext, { device }: { readonly device: string }): Promise<void> {
  await withRegistrarOnLedger(context, async (on, registrar) => {
    const { index } = await namedDevice(context, registrar, device);
    const withdrawn = (await withdrawHolder(on, index)) !== undefined;
    context.print(
      { device: index, withdrawn },
      withdrawn
        ? `device ${index} will keep no shards of later versions`
        : `unchanged: device ${index} is not a holder`,
    );
  });
}

async function withRegistrarOnLedger(
  context: CommandContext,
  work: (on: Pick<Generator, "ledger" | "sender">, registrar: RegistrarFolder) => Promise<void>,
): Promise<void> {
  await withSharedRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withSender(ledger.endpoint, registrar, (sender) => work({ ledger, sender }, registrar)),
    ),
  );
}
