/** `shards` commands with which a fleet's owner opens the sealed data of its devices. */
import { readFile, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import type { Command } from "commander";

import { type Delegation, type SealingMaster, openSealingMaster } from "../../sealing/client/shard-opening.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { FLEET_KEY, keepPrevious, keyMaterialIn } from "../../base/runtime/key-material.js";
import { outputFile, writeOutput } from "../../base/runtime/output.js";
import { wipe } from "../../base/runtime/kdf.js";
import { readOwnOrder } from "../../shards/client/registrar/joint/order.js";
import type { FleetKey } from "../../shards/keys/fleet-key.js";
import { WHILE_IN_FORCE } from "../../shards/keys/retention.js";
import { openWithFleetKey, ownerKeyNeeded } from "../../sealing/keys/fleet-opening.js";
import { FORMAT } from "../../sealing/keys/sealed-data.js";
import { when } from "../../base/statements/time.js";
import { DEVICE, indexOfNamed } from "../fleet/named-devices.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withTrustOptions } from "../certificates/drl.js";
import { readPieces } from "../shards/read-pieces.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { registerCheckKey } from "./check-key.js";
import { type OwnerOptions, expectNoBundle, openAsOwner } from "./open-as-owner.js";
import { type KeyFileOptions, withCustodyKey, withKeyFile } from "./opening-keys.js";
import { registerOwnerKey } from "./owner-key.js";
import { contextOptions, dataContextOf, writeOpened } from "./sealed-files.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

interface OpenOptions extends OwnerOptions, KeyFileOptions {
  readonly key?: string;
  readonly custody?: string;
  readonly ownerKey?: string;
}

interface DelegateOptions extends Consent {
  readonly fleet: string;
  readonly out: string;
  readonly device?: string;
  readonly replace?: boolean;
  readonly anotherKey?: boolean;
}

export function registerOpeningCommands(group: Command): void {
  registerOwnerKey(group);
  registerCheckKey(group);
  const opening = group
    .command("open")
    .description("decrypt a file that a device sealed, with the owner's key, a delegated key or the registrar's master")
    .argument("<file>", "file to decrypt")
    .requiredOption("--out <file>", "file for the content; written only if all of it is authentic")
    .option(
      "--key <file>",
      "the owner's private key, or a key from `shards delegate`, in place of the registrar's folder",
    )
    .option("--key-passphrase-file <file>", "file with the passphrase of the key's file")
    .option("--custody <folder>", "data folder of `swarmkeep keys` with the owner's key")
    .option("--owner-key <name>", "the owner's key is this x25519 key in custody")
    .option("--device <device>", `open only data that is proven to be of this device: ${DEVICE}; with a key its index`)
    .option(
      "--fleet <fleet>",
      "open only data that is proven to be of this fleet; an owner's key takes the proof from a trust bundle, by default KEY.bundle",
    );
  contextOptions(withTrustOptions(opening)).action(action(open));
  group
    .command("delegate")
    .description(
      "write a key that opens one fleet's sealed data, except that of joint shards, and can neither sign nor derive shards",
    )
    .requiredOption("--fleet <fleet>", FLEET)
    .requiredOption("--out <file>", "file for the key, which is secret")
    .option("--replace", "keys that were delegated before do not open versions generated from now on")
    .option("--device <device>", "write only this device's retained keys, encrypted for its `device restore-keys`")
    .option(
      "--another-key",
      "with --device: a first-boot device that lost its folder may request its root for a new key",
    )
    .option(...YES)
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
  const { key: path, custody, ownerKey } = options;
  if (custody !== undefined && ownerKey !== undefined) {
    return withCustodyKey(context, custody, ownerKey, (key) => openAsOwner(context, key, options, file));
  }
  if (path === undefined) return openAsRegistrar(context, undefined, options, file);
  return withKeyFile(path, options, (key) =>
    "fleetId" in key ? openAsRegistrar(context, key, options, file) : openAsOwner(context, key, options, file),
  );
}

/** @param key undefined for the master in the registrar's folder */
async function openAsRegistrar(
  context: CommandContext,
  key: FleetKey | undefined,
  options: OpenOptions,
  file: string,
): Promise<void> {
  if (key === undefined) await expectNotJoint(file);
  expectNoBundle(options);
  const { out } = options;
  const indexOf = (text: string) => (key === undefined ? indexOfNamed(context, text) : parseCount(text, "--device"));
  const device = options.device === undefined ? undefined : await indexOf(options.device);
  const fleetId = options.fleet === undefined ? undefined : await fleetNumber(context, options.fleet);
  const given = { ...dataContextOf(options), device, fleetId };
  const origin = await (key === undefined
    ? withMaster(context, (master) => writeOpened(file, out, (sealed) => master.open(sealed, given)))
    : writeOpened(file, out, (sealed) => openWithFleetKey(key, sealed, given)));
  context.print(
    { file: out, ...origin, origin: "proven" },
    `opened in ${out}: sealed by device ${origin.device} of fleet ${origin.fleetId} under version ${origin.version}`,
  );
}

/** Asks for the owner's key before a missing folder or master is reported. Skips pipes, which can be read only once. */
async function expectNotJoint(file: string): Promise<void> {
  if ((await stat(file).catch(() => undefined))?.isFile() !== true) return;
  for await (const start of readPieces(file)) {
    if (start[0] === FORMAT.joint) throw ownerKeyNeeded();
    return;
  }
}

async function delegate(context: CommandContext, options: DelegateOptions): Promise<void> {
  const { out, replace = false, anotherKey = false } = options;
  const fleetId = await fleetNumber(context, options.fleet);
  if (replace && options.device !== undefined) {
    throw new SwarmkeepError("--replace applies to the key of a fleet, not to --device", {
      kind: "usage",
      code: "option-conflict",
      advice: "Give one of them.",
    });
  }
  const device = options.device === undefined ? undefined : await indexOfNamed(context, options.device, { fleetId });
  if (replace) {
    await confirmPermanent(context, options, () => [
      `about to replace the delegated keys of fleet ${fleetId}: earlier ones, and earlier backups, will not open later versions`,
    ]);
  }
  const isJoint = (await readOwnOrder(join(context.dataFolder("registrar"), "shards"), fleetId)) !== undefined;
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
  const later = isJoint ? "these versions" : "these and all later versions from this registrar's master";
  const joint = isJoint ? [`fleet ${fleetId} now has joint shards, whose data opens only with the owner's key`] : [];
  const use =
    device === undefined
      ? `${out} opens ${later} for fleet ${fleetId}, also after their retention: keep it secret`
      : `${out} has these versions for \`swarmkeep device restore-keys\` on device ${device}`;
  context.print(
    { file: out, previous, fleetId, device, versions: versions.map(describeVersion) },
    [...versions.map(describeVersion).map(lineOf), ...moved, use, ...joint].join("\n"),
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
