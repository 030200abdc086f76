/** `device` commands for sealed data. */
import { stat } from "node:fs/promises";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import type { SealOptions, SealedVersion } from "../../sealing/client/sealing.js";
import type { SealingShards } from "../../device/sealing.js";
import { type WithShards, offlineOption } from "../shards/device.js";
import { readPieces } from "../shards/read-pieces.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { writeOutput } from "../../base/runtime/output.js";
import { type Source, syntheticIv } from "../../shards/keys/deterministic-aead.js";
import { MAXIMUM_KEY_BYTES } from "../../shards/keys/fleet-key.js";
import { contextAt } from "../../sealing/keys/sealed-data.js";
import { when } from "../../base/statements/time.js";
import { action, readInput } from "../../terminal/command.js";
import { type ContextOptions, contextOptions, dataContextOf, namingSealed, writeOpened } from "./sealed-files.js";

interface MessageOptions extends ContextOptions {
  readonly offline?: boolean;
}

/** Adds the commands to the group `device`. */
export function registerSealingCommands(group: Command, withShards: WithShards<SealingShards>): void {
  const command = (name: string, description: string): Command => group.command(name).description(description);

  messageOptions(
    command("iv", "compute the synthetic IV of a file from key, domain, associated data and content")
      .argument("<file>", "the file")
      .option("--length <bytes>", "12 or 16", "16"),
  ).action(
    action<MessageOptions & { length: string }>((context, options, file = "") =>
      withShards(context, async (shards, signal) => {
        const length = options.length === "12" ? 12 : options.length === "16" ? 16 : undefined;
        if (length === undefined) throw badLength(options.length);
        const [source, given] = [await fileSource(file), sealOptions(options, signal)];
        const iv = await shards.withMessageKeys(
          (keys, version) => syntheticIv(keys, contextAt(version, given), source, length),
          given,
        );
        context.print({ iv }, bytesToHex(iv));
      }),
    ),
  );

  messageOptions(
    command("seal", "encrypt a file of any size without randomness, and print until when it can be opened")
      .argument("<file>", "file to encrypt")
      .requiredOption("--out <file>", "file for the result"),
  ).action(
    action<MessageOptions & { out: string }>((context, { out, ...options }, file = "") =>
      withShards(context, async (shards, signal) => {
        const source = await fileSource(file);
        const sealed = await shards.seal(source, (pieces) => writeOutput(out, pieces), sealOptions(options, signal));
        context.print(fieldsOf(out, sealed), `sealed in ${out} under ${keyOf(sealed)}\n${lifeOf(sealed)}`);
      }),
    ),
  );

  messageOptions(
    command("open", "decrypt a file that `device seal` encrypted under a version that is still retained")
      .argument("<file>", "file to decrypt")
      .requiredOption("--out <file>", "file for the content; written only if all of it is authentic"),
  ).action(
    action<MessageOptions & { out: string }>((context, { out, ...options }, file = "") =>
      withShards(context, async (shards, signal) => {
        const { version } = await writeOpened(file, out, (sealed) => shards.open(sealed, sealOptions(options, signal)));
        context.print({ file: out, version }, `opened in ${out}`);
      }),
    ),
  );

  messageOptions(
    command("reseal", "move a sealed file to the version in force, so that it can be opened for longer")
      .argument("<file>", "the sealed file")
      .option("--out <file>", "file for the result; by default the sealed file is replaced"),
  ).action(
    action<MessageOptions & { out?: string }>((context, options, file = "") =>
      withShards(context, async (shards, signal) => {
        const { out = file } = options;
        const write = (pieces: AsyncIterable<Uint8Array>): Promise<void> => writeOutput(out, pieces);
        const { from, ...sealed } = await shards
          .reseal(() => readPieces(file), write, sealOptions(options, signal))
          .catch(namingSealed(file));
        context.print(
          { ...fieldsOf(out, sealed), from },
          `resealed in ${out} from version ${from} to ${keyOf(sealed)}\n${lifeOf(sealed)}`,
        );
      }),
    ),
  );

  offlineOption(
    command(
      "restore-keys",
      "restore the keys of this device's sealed data after the loss of its folder, or replace a false root",
    ).argument("<file>", "the keys, as written by `shards delegate --device`"),
  ).action(
    action<{ offline?: boolean }>((context, { offline = false }, file = "") =>
      withShards(context, async (shards, signal) => {
        const versions = await shards.restoreKeys(await readInput(file, MAXIMUM_KEY_BYTES), { offline, signal });
        context.print({ versions }, `restored the keys of versions: ${versions.join(", ") || "none"}`);
      }),
    ),
  );
}

function messageOptions(command: Command): Command {
  return contextOptions(offlineOption(command));
}

function sealOptions(options: MessageOptions, signal: AbortSignal): SealOptions {
  return { ...dataContextOf(options), offline: options.offline === true, signal };
}

function fieldsOf(file: string, { version, retainedUntil, endsWithVersion, ...joint }: SealedVersion) {
  return { file, version, retainedUntil: when(retainedUntil), endsWithVersion, ...joint };
}

function keyOf({ version, period, turn }: SealedVersion): string {
  return period === undefined ? `version ${version}` : `version ${version}, period ${period}, turn ${turn}`;
}

function lifeOf({ retainedUntil, endsWithVersion, owner }: SealedVersion): string {
  if (owner !== undefined) {
    const end = endsWithVersion ? "its next key" : when(retainedUntil);
    return `opens on this device until ${end}, and with the owner's key at any time\nowner ${owner}`;
  }
  return endsWithVersion
    ? `opens until the next version, at the latest until ${when(retainedUntil)}: the registrar retains no versions`
    : `opens until ${when(retainedUntil)}; \`swarmkeep device reseal\` extends that`;
}

function badLength(length: string): SwarmkeepError {
  return new SwarmkeepError(`--length must be 12 or 16, not ${JSON.stringify(length)}`, {
    kind: "usage",
    code: "bad-choice",
    advice: "Give one of them.",
    details: { length },
  });
}

/** A file that can be read several times. */
async function fileSource(path: string): Promise<Source> {
  const { size } = await stat(path).catch((error: unknown) => {
    throw fileError(path, error);
  });
  return { length: size, chunks: () => readPieces(path) };
}
