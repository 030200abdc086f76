/** `shards owner-key`: creates the key that opens the sealed data of joint shards. */
import { generateKeyPairSync } from "node:crypto";
import { realpath } from "node:fs/promises";
import { dirname } from "node:path";

import type { Command } from "commander";

import { PUBLIC_FILE, writeIfAbsent } from "../../base/runtime/atomic-file.js";
import { hasDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { unusedOption } from "../../base/runtime/option-values.js";
import { outputFile, writeKeyOutput, writeOutput } from "../../base/runtime/output.js";
import { masterCode, ownerFingerprint } from "../../shards/core/master-approval.js";
import { ownerKeyText, parseOwnerPublicKey } from "../../shards/keys/owner-public-key.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withTrustOptions } from "../certificates/drl.js";
import { type TrustOptions, commandTrust } from "../shared/trust.js";
import { bundleBeside, hasTrust } from "./owner-bundle.js";

export const LOSS_OF_OWNER_KEY =
  "Nobody can restore this key. Without it, data opens only on its device, by default for 90 days: older data is lost, and so is all data of revoked or lost devices.";

export function registerOwnerKey(group: Command): void {
  withTrustOptions(group.command("owner-key"))
    .description(
      "create the key with which a fleet's owner opens the sealed data of joint shards; stores a given trust bundle beside it, as FILE.bundle",
    )
    .requiredOption("--out <file>", "new file for the private key, outside all data folders")
    .action(action(create));
}

async function create(context: CommandContext, options: TrustOptions & { readonly out: string }): Promise<void> {
  const { out } = options;
  const path = await outputFile(out);
  if (path !== undefined) await expectOutsideDataFolders(path);
  if (path === undefined && hasTrust(options)) throw unusedOption("a trust bundle", "unless --out is a file");
  const verified = hasTrust(options) ? await commandTrust(context, options) : undefined;
  const pair = generateKeyPairSync("x25519", {
    privateKeyEncoding: { format: "pem", type: "pkcs8" },
    publicKeyEncoding: { format: "pem", type: "spki" },
  });
  // Of two simultaneous commands only one creates the file, so that no printed public key loses its private key.
  const isCreated = path !== undefined && (await writeIfAbsent(path, pair.privateKey));
  if (!isCreated) await writeKeyOutput(out, Buffer.from(pair.privateKey));
  const bundle = bundleBeside(out);
  if (verified !== undefined) await writeOutput(bundle, verified.bundle, PUBLIC_FILE);
  const owner = parseOwnerPublicKey(pair.publicKey);
  const [publicKey, code] = [ownerKeyText(owner), masterCode(ownerFingerprint(owner))];
  context.print(
    { file: out, publicKey, code, ...(verified && { bundle }) },
    [
      `private key   ${out}, not encrypted: keep it secret, and back it up`,
      `public key    ${publicKey}`,
      `owner's code  ${code}`,
      ...(verified ? [`trust bundle  ${bundle}, which proves the origin of sealed data`] : []),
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
