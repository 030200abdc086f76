/** `device` commands for the key that is rebuilt from shards. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { masterCode, ownerFingerprint } from "../../shards/core/master-approval.js";
import { encodeOneTimeSignature, messageDigest } from "../../shards/keys/one-time-keys.js";
import { when } from "../../base/statements/time.js";
import { shellWord } from "../../base/statements/shell.js";
import { type CommandContext, action } from "../../terminal/command.js";
import type { DeviceShards, Rebuilt } from "../../device/shards/shards-interface.js";
import { readPieces } from "./read-pieces.js";

/** Opens the device for a command and closes it afterwards. */
export type WithShards<Shards = DeviceShards> = (
  context: CommandContext,
  work: (shards: Shards, signal: AbortSignal) => Promise<void>,
) => Promise<void>;

interface UseOptions {
  readonly offline?: boolean;
}

export function offlineOption(command: Command): Command {
  return command.option("--offline", "use only the stored map and shards, without a connection");
}

/** Returns the fields with which commands describe a key from joint shards. */
export function jointFields({ period, turn, until, keepUntil, owner }: NonNullable<Rebuilt["joint"]>) {
  return { period, turn, periodEnds: when(until), keepUntil: when(keepUntil), owner };
}

/** A code has more digits than a key, so a mistyped one is reported as a code. */
async function ownerCode(given: string): Promise<string> {
  if (/^\w{67,}$/.test(given.trim()) && !given.trim().startsWith("age1")) return given;
  const { readOwnerOption } = await import("./owner-option.js");
  return masterCode(ownerFingerprint(await readOwnerOption(given)));
}

/** Adds the commands to the group `device`. */
export function registerShardCommands(group: Command, withShards: WithShards): void {
  offlineOption(
    group
      .command("reconstruct")
      .description("fetch and store this device's shards, and check that its key can be rebuilt")
      .option(
        "--owner <key>",
        "pin the owner with this public key or code, or a master's code, and fail unless the key is for it",
      ),
  ).action(
    action<UseOptions & { owner?: string }>((context, { offline = false, owner }) =>
      withShards(context, async (shards, signal) => {
        if (owner !== undefined) await shards.pinOwner(await ownerCode(owner));
        const { terms, entry, joint } = await shards.withSeed((_, rebuilt) => rebuilt, { offline, signal });
        const { version, validUntil, threshold, shards: count } = terms;
        const root = bytesToHex(entry.oneTime.root);
        const key = joint && jointFields(joint);
        context.print(
          {
            version,
            validUntil: when(validUntil),
            threshold,
            shards: count,
            oneTimeKeys: entry.oneTime.count,
            root,
            ...key,
          },
          [
            ...(key === undefined
              ? [
                  `rebuilt      from ${threshold} of ${count} shards of version ${version}, then erased`,
                  `valid until  ${when(validUntil)}`,
                ]
              : [
                  `joint key    of version ${version}, period ${key.period}, turn ${key.turn}; each takes the shards of ${threshold} of ${count} members`,
                  `valid until  ${key.periodEnds}, and in an outage until ${key.keepUntil}`,
                  `owner        ${key.owner}`,
                ]),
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
        const digest = await messageDigest(readPieces(file));
        const { signature, root, fleetId, version, ...joint } = await shards.signOnce(digest, { offline, signal });
        await writeOutput(out, encodeOneTimeSignature(signature), PUBLIC_FILE);
        const { index, count } = signature;
        const name = bytesToHex(root);
        const verify = `swarmkeep shards verify ${shellWord(file)} --signature ${shellWord(out)}`;
        const signed = `signed with key ${index} of ${count} of version ${version}`;
        const onLedger = `${verify} --mesh mesh.json --fleet ${fleetId}`;
        context.print(
          { index, count, root, file: out, fleetId, version, ...joint },
          joint.period !== undefined
            ? `${signed}, period ${joint.period}, turn ${joint.turn}: ${onLedger}`
            : [
                `${signed}: ${onLedger}`,
                `without the mesh, and so without a check of the signer: ${verify} --one-time-root ${name}`,
              ].join("\n"),
        );
      }),
    ),
  );
}
