/** `shards` commands with which a fleet's owner opens the sealed data of its devices. */
import { readFile } from "node:fs/promises";
import { basename, dirname } from "node:path";

import type { Command } from "commander";

import { type Delegation, type SealingMaster, openSealingMaster } from "../../sealing/client/shard-opening.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { FLEET_KEY, keepPrevious, keyMaterialIn } from "../../base/runtime/key-material.js";
import { outputFile, writeOutput } from "../../base/runtime/output.js";
import { wipe } from "../../base/runtime/kdf.js";
import { type FleetKey, MAXIMUM_KEY_BYTES, decodeFleetKey, wipeFleetKey } from "../../shards/keys/fleet-key.js";
import { WHILE_IN_FORCE } from "../../shards/keys/retention.js";
import { openWithFleetKey } from "../../sealing/keys/fleet-opening.js";
import type { Origin } from "../../sealing/keys/sealed-data.js";
import { when } from "../../base/statements/time.js";
import { DEVICE, indexOfNamed } from "../fleet/named-devices.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { type ContextOptions, contextOptions, dataContextOf, writeOpened } from "./sealed-files.js";

interface OpenOptions extends ContextOptions {
  readonly out: string;
  readonly key?: string;
  readonly device?: string;
}

interface DelegateOptions {
  readonly fleet: string;
  readonly out: string;
  readonly device?: string;
  readonly replace?: boolean;
  readonly anotherKey?: boolean;
}

export function registerOpeningCommands(group: Command): void {
  contextOptions(
    group
      .command("open")
      .description("decrypt a file that a device sealed, with the registrar's master or a delegated key, offline")
      .argument("<file>", "file to decrypt")
      .requiredOption("--out <file>", "file for the content; written only if all of it is authentic")
      .option("--key <file>", "key from `shards delegate`, in place of the registrar's folder")
      .option("--device <device>", `accept only data of this device: ${DEVICE}; with --key its index`),
  ).action(action(open));
  group
    .command("delegate")
    .description("write a key that opens the sealed data of one fleet, and can neither sign nor derive shards")
    .requiredOption("--fleet <number>", "number of the fleet")
    .requiredOption("--out <file>", "file for the key, which is secret")
    .option("--replace", "keys that were delegated before do not open versions generated from now on")
    .option("--device <device>", "write only this device's retained keys, encrypted for its `device restore-keys`")
    .option(
      "--another-key",
      "with --device: a first-boot device that lost its folder may request its root for a new key",
    )
    .action(action(delegate));
}

async function withMaster<T>(context: CommandContext, work: (master: SealingMaster) => Promise<T>): Promise<T> {
  const folder = context.dataFolder("registrar");
  const master = await openSealingMaster(folder, await context.passphrase(folder));
  try {
    return await work(master);
  } finally {
    await master.close();
  }
}

async function open(context: CommandContext, options: OpenOptions, file = ""): Promise<void> {
  const { out } = options;
  const indexOf = (text: string) =>
    options.key === undefined ? indexOfNamed(context, text) : parseCount(text, "--device");
  const device = options.device === undefined ? undefined : await indexOf(options.device);
  const given = { ...dataContextOf(options), device };
  let origin: Origin;
  if (options.key === undefined) {
    origin = await withMaster(context, (master) => writeOpened(file, out, (sealed) => master.open(sealed, given)));
  } else {
    const key = await readFleetKey(options.key);
    origin = await writeOpened(file, out, (sealed) => openWithFleetKey(key, sealed, given)).finally(() =>
      wipeFleetKey(key),
    );
  }
  context.print(
    { file: out, ...origin },
    `opened in ${out}: sealed by device ${origin.device} of fleet ${origin.fleetId} under version ${origin.version}`,
  );
}

async function readFleetKey(path: string): Promise<FleetKey> {
  const content = await readInput(path, MAXIMUM_KEY_BYTES);
  try {
    return decodeFleetKey(content);
  } catch (cause) {
    throw new SwarmkeepError(`${path} is not a key delegated for a fleet`, {
      kind: "usage",
      code: "bad-fleet-key",
      advice: "Give the file that `swarmkeep shards delegate` wrote without --device.",
      details: { path },
      cause,
    });
  } finally {
    wipe(content);
  }
}

async function delegate(context: CommandContext, options: DelegateOptions): Promise<void> {
  const { out, replace = false, anotherKey = false } = options;
  const fleetId = parseCount(options.fleet, "--fleet");
  if (replace && options.device !== undefined) {
    throw new SwarmkeepError("--replace applies to the key of a fleet, not to --device", {
      kind: "usage",
      code: "option-conflict",
      advice: "Give one of them.",
    });
  }
  const device = options.device === undefined ? undefined : await indexOfNamed(context, options.device, { fleetId });
  const { content, versions } = await withMaster(context, (master) =>
    device === undefined ? master.delegate(fleetId, { replace }) : master.keysOfDevice(fleetId, device, { anotherKey }),
  );
  let previous: string | undefined;
  try {
    if (device === undefined) previous = await keepOtherKey(out, content);
    await writeOutput(out, content);
  } finally {
    wipe(content);
  }
  const moved = previous === undefined ? [] : [`the key that was in ${out} is now in ${previous}`];
  const use =
    device === undefined
      ? `${out} opens these and all later versions of fleet ${fleetId}, also after their retention: keep it secret`
      : `${out} has these versions for \`swarmkeep device restore-keys\` on device ${device}`;
  context.print(
    { file: out, previous, fleetId, device, versions: versions.map(describeVersion) },
    [...versions.map(describeVersion).map(lineOf), ...moved, use].join("\n"),
  );
}

/**
 * If `out` already contains a different key for opening a fleet's sealed data, moves it aside and returns its new
 * folder. It may be the only remaining key for expired shard versions.
 */
async function keepOtherKey(out: string, content: Uint8Array): Promise<string | undefined> {
  const path = await outputFile(out);
  if (path === undefined || (await keyMaterialIn(path)) !== FLEET_KEY) return undefined;
  const earlier = await readFile(path);
  const isSame = earlier.equals(content);
  wipe(earlier);
  return isSame ? undefined : keepPrevious(dirname(path), [basename(path)]);
}

function describeVersion({ version, until }: Delegation["versions"][number]) {
  return { version, retainedUntil: until === WHILE_IN_FORCE ? null : when(until) };
}

function lineOf({ version, retainedUntil }: ReturnType<typeof describeVersion>): string {
  return `version ${version}  retained until ${retainedUntil ?? "the next version"}`;
}
