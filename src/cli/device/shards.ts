/** `device` commands for the key that is rebuilt from shards: sign once, compute IVs, seal and open files. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";

import type { Command } from "commander";

import type { Agent } from "../../device/agent.js";
import type { DeviceShards } from "../../device/shards.js";
import { PUBLIC_FILE } from "../../runtime/atomic-file.js";
import { writeCheckedOutput, writeOutput } from "../../runtime/output.js";
import { SwarmkeepError, fileError } from "../../runtime/errors.js";
import {
  type MessageContext,
  type Source,
  openStream,
  sealStream,
  syntheticIv,
} from "../../shards/deterministic-aead.js";
import { encodeOneTimeSignature, messageDigest } from "../../shards/one-time-keys.js";
import { when } from "../../statements/time.js";
import { shellWord } from "../../statements/shell.js";
import { type CommandContext, action, parseHex } from "../shared/command.js";

type WithAgent = (context: CommandContext, work: (agent: Agent, signal: AbortSignal) => Promise<void>) => Promise<void>;

interface UseOptions {
  readonly offline?: boolean;
}

interface MessageOptions extends UseOptions {
  readonly domain: string;
  readonly associatedData?: string;
}

/** Adds the commands to the group `device`. @param withAgent opens the device for a command and closes it afterwards */
export function registerShardCommands(group: Command, withAgent: WithAgent): void {
  const withShards = (
    context: CommandContext,
    work: (shards: DeviceShards, signal: AbortSignal) => Promise<void>,
  ): Promise<void> => withAgent(context, async (agent, signal) => work(await agent.shards(), signal));

  offlineOption(
    group
      .command("reconstruct")
      .description("fetch and store this device's shards, and check that its key can be rebuilt"),
  ).action(
    action<UseOptions>((context, { offline = false }) =>
      withShards(context, async (shards, signal) => {
        const { terms, entry } = await shards.withSeed((_, rebuilt) => rebuilt, { offline, signal });
        const { version, validUntil, threshold, shards: count } = terms;
        const root = Buffer.from(entry.oneTime.root).toString("hex");
        context.print(
          { version, validUntil: when(validUntil), threshold, shards: count, oneTimeKeys: entry.oneTime.count, root },
          [
            `rebuilt      from ${threshold} of ${count} shards of version ${version}, then erased`,
            `valid until  ${when(validUntil)}`,
            `one-time     ${entry.oneTime.count} keys under ${root}`,
          ].join("\n"),
        );
      }),
    ),
  );

  offlineOption(
    group
      .command("sign")
      .description("sign a file of any size with the next one-time key")
      .argument("<file>", "file to sign")
      .requiredOption("--out <file>", "file for the signature"),
  ).action(
    action<UseOptions & { out: string }>((context, { out, offline = false }, file = "") =>
      withShards(context, async (shards, signal) => {
        const digest = await messageDigest(fileSource(file, (await sizeOf(file)).size).chunks());
        const { signature, root } = await shards.signOnce(digest, { offline, signal });
        await writeOutput(out, encodeOneTimeSignature(signature), PUBLIC_FILE);
        const { index, count } = signature;
        const name = Buffer.from(root).toString("hex");
        const verify = `swarmkeep shards verify ${shellWord(file)} --signature ${shellWord(out)}`;
        context.print(
          { index, count, root, file: out },
          [
            `signed with key ${index} of ${count}: ${verify} --mesh mesh.json`,
            `without the mesh, and so without a check of the signer: ${verify} --root ${name}`,
          ].join("\n"),
        );
      }),
    ),
  );

  messageOptions(
    group
      .command("iv")
      .description("compute the synthetic IV of a file from key, domain, associated data and content")
      .argument("<file>", "the file")
      .option("--length <bytes>", "12 or 16", "16"),
  ).action(
    action<MessageOptions & { length: string }>((context, options, file = "") =>
      withShards(context, async (shards, signal) => {
        const length = options.length === "12" ? 12 : options.length === "16" ? 16 : undefined;
        if (length === undefined) throw badLength(options.length);
        const source = fileSource(file, (await sizeOf(file)).size);
        const iv = await shards.withMessageKeys(
          (keys, epoch) => syntheticIv(keys, contextOf(options, epoch), source, length),
          { offline: options.offline === true, signal },
        );
        context.print({ iv }, Buffer.from(iv).toString("hex"));
      }),
    ),
  );

  messageOptions(
    group
      .command("seal")
      .description("encrypt a file of any size without randomness, under the key of the current version of the shards")
      .argument("<file>", "file to encrypt")
      .requiredOption("--out <file>", "file for the result"),
  ).action(
    action<MessageOptions & { out: string }>((context, options, file = "") =>
      withShards(context, async (shards, signal) => {
        const source = fileSource(file, (await sizeOf(file)).size);
        const epoch = await shards.withMessageKeys(
          async (keys, version, budget) => {
            await writeOutput(options.out, sealStream(keys, contextOf(options, version), source, budget));
            return version;
          },
          { offline: options.offline === true, signal },
        );
        context.print({ file: options.out, version: epoch }, `sealed in ${options.out} under version ${epoch}`);
      }),
    ),
  );

  messageOptions(
    group
      .command("open")
      .description("decrypt a file that `device seal` encrypted under the current version of the shards")
      .argument("<file>", "file to decrypt")
      .requiredOption("--out <file>", "file for the content; written only if all of it is authentic"),
  ).action(
    action<MessageOptions & { out: string }>((context, options, file = "") =>
      withShards(context, async (shards, signal) => {
        const source = fileSource(file, (await sizeOf(file)).size);
        await shards.withMessageKeys(
          (keys, epoch) =>
            writeCheckedOutput(options.out, () => openStream(keys, contextOf(options, epoch), source.chunks())),
          { offline: options.offline === true, signal },
        );
        context.print({ file: options.out }, `opened in ${options.out}`);
      }),
    ),
  );
}

function offlineOption(command: Command): Command {
  return command.option("--offline", "use only the stored map and shards, without a connection");
}

function messageOptions(command: Command): Command {
  return offlineOption(command)
    .option("--domain <text>", "domain separation for the application", "file")
    .option("--associated-data <hex>", "data to authenticate that is not part of the output");
}

function contextOf({ domain, associatedData = "" }: MessageOptions, epoch: number): MessageContext {
  return { domain, epoch, associatedData: parseHex(associatedData, "--associated-data") };
}

function badLength(length: string): SwarmkeepError {
  return new SwarmkeepError(`--length must be 12 or 16, not ${JSON.stringify(length)}`, {
    kind: "usage",
    code: "bad-choice",
    advice: "Give one of them.",
    details: { length },
  });
}

async function sizeOf(path: string): Promise<{ readonly size: number }> {
  const { size } = await stat(path).catch((error: unknown) => {
    throw fileError(path, error);
  });
  return { size };
}

/** A file that can be read several times. */
function fileSource(path: string, length: number): Source {
  return { length, chunks: () => createReadStream(path, { highWaterMark: 1 << 20 }) as AsyncIterable<Uint8Array> };
}
