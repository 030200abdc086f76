/** `shards owner-key`: creates the key that opens the sealed data of joint shards. */
import { generateKeyPairSync } from "node:crypto";
import { realpath } from "node:fs/promises";
import { dirname } from "node:path";

import type { Command } from "commander";

import { writeIfAbsent } from "../../base/runtime/atomic-file.js";
import { hasDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { outputFile, writeKeyOutput } from "../../base/runtime/output.js";
import { masterCode, ownerFingerprint } from "../../shards/core/master-approval.js";
import { ownerKeyText, parseOwnerPublicKey } from "../../shards/keys/owner-public-key.js";
import { type CommandContext, action } from "../../terminal/command.js";

export const LOSS_OF_OWNER_KEY =
  "Nobody can restore this key. Without it, data opens only on its device, by default for 90 days: older data is lost, and so is all data of revoked or lost devices.";

export function registerOwnerKey(group: Command): void {
  group
    .command("owner-key")
    .description("create the key with which a fleet's owner opens the sealed data of joint shards, offline")
    .requiredOption("--out <file>", "new file for the private key, outside all data folders")
    .action(action(create));
}

async function create(context: CommandContext, { out }: { readonly out: string }): Promise<void> {
  const path = await outputFile(out);
  if (path !== undefined) await expectOutsideDataFolders(path);
  const pair = generateKeyPairSync("x25519", {
    privateKeyEncoding: { format: "pem", type: "pkcs8" },
    publicKeyEncoding: { format: "pem", type: "spki" },
  });
  // Of two simultaneous commands only one creates the file, so that no printed public key loses its private key.
  const isCreated = path !== undefined && (await writeIfAbsent(path, pair.privateKey));
  if (!isCreated) await writeKeyOutput(out, Buffer.from(pair.privateKey));
  const owner = parseOwnerPublicKey(pair.publicKey);
  const [publicKey, code] = [ownerKeyText(owner), masterCode(ownerFingerprint(owner))];
  context.print(
    { file: out, publicKey, code },
    [
      `private key   ${out}, not encrypted: keep it secret, and back it up`,
      `public key    ${publicKey}`,
      `owner's code  ${code}`,
      LOSS_OF_OWNER_KEY,
      "Check a backup with `swarmkeep shards check-key FILE`.",
      `Next, at the registrar: \`swarmkeep shards generate --joint --fleet NUMBER --owner ${publicKey}\``,
    ].join("\n"),
  );
}

async function expectOutsideDataFolders(path: string): Promise<void> {
  let folder = await realpath(dirname(path)).catch((error: unknown) => Promise.reject(fileError(dirname(path), error)));
  while (!(await hasDataFolder(folder))) {
    if (folder === dirname(folder)) return;
    folder = dirname(folder);
  }
  throw new SwarmkeepError(`${path} is in the data folder ${folder}, and would be stolen or lost with it`, {
    kind: "usage",
    code: "owner-key-in-folder",
    advice: "Give a path outside it with --out, preferably on another machine.",
    details: { path, folder },
  });
}
