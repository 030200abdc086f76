/** `swarmkeep backup`, `restore` and `passphrase change`. */
import { createReadStream, existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { isatty } from "node:tty";

import type { Command } from "commander";

import { rememberRecipient, rememberedRecipient } from "../../base/runtime/backup-recipient.js";
import { roleOfFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { PASSPHRASE_VARIABLE, givenPassphrase, isSealed, readPassphrase } from "../../base/runtime/passphrase.js";
import { shellWord } from "../../base/statements/shell.js";
import { type CommandContext, action, parseHex } from "../../terminal/command.js";
import { shownRole } from "../../terminal/founder-role.js";
import { typedPassphrase } from "../../terminal/typed-passphrase.js";
import {
  type IdentityOption,
  type RecipientOption,
  identityOption,
  keySource,
  ownPerson,
  recipientOption,
} from "../shared/age-keys.js";
import { chosenLock, expectOtherPassphrase, recipientMissing } from "../shared/backup-lock.js";
import type { ArchiveSource, Manifest } from "./archive.js";
import { backUp } from "./backup.js";
import { checkBackup } from "./check.js";
import { type RoleOption, chosenFolder, withRoleOption } from "./chosen-folder.js";
import { changePassphrase } from "./passphrase-change.js";
import { type Restored, restore } from "./restore.js";
import { passphraseChoice } from "./restored-passphrase.js";
import { isWholeMesh, stepsAfterRestore } from "./roles.js";

/** Files that name a folder of `swarmkeep keys`, which needs the same passphrase. */
const CUSTODY_LINKS = ["custody.json", "root-custody.json", "account-custody.json"];
const SHOWN_PATHS = 5;

const SAME_IN_CUSTODY = "Its keys are in custody: give the folder of `swarmkeep keys` the same passphrase.";

type BackupOptions = RoleOption & RecipientOption & { readonly out: string; readonly withShares?: boolean };
type RestoreOptions = RoleOption & IdentityOption & { check?: boolean; replace?: boolean; sha256?: string };

export function registerBackup(group: Command): void {
  withRoleOption(group)
    .description(
      "write an encrypted backup of a data folder of any role, with its passphrase, even while it is in use; the folder remembers the recipient",
    )
    .requiredOption("--out <file>", "the archive (tar.gz, encrypted with age); - for the standard output")
    .addOption(recipientOption("the backup"))
    .option("--with-shares", "include a validator's shares of the group keys; destroy this backup within the epoch")
    .action(action(writeBackup));
}

async function writeBackup(context: CommandContext, options: BackupOptions): Promise<void> {
  const folder = chosenFolder(context, options);
  // Fails for a wrong folder before anything is asked.
  await roleOfFolder(folder);
  const lock = await chosenLock(folder, options, "the backup");
  if (lock === undefined) {
    const words = ["backup", options.role && `--role ${options.role}`, options.withShares && "--with-shares"];
    throw recipientMissing(
      "the backup",
      context.next(`${words.filter(Boolean).join(" ")} --out ${shellWord(options.out)}`),
    );
  }
  const passphrase = isSealed(folder) ? await context.passphrase(folder) : undefined;
  expectOtherPassphrase(lock, passphrase);
  const backup = await backUp(folder, options.out, { lock, passphrase, withShares: options.withShares });
  const [{ sha256, changing }, [recipient]] = [backup, "recipients" in lock ? lock.recipients : []];
  const lines = [
    `${options.out}: ${contentOf(backup)}`,
    `SHA-256 ${sha256}`,
    `encrypted ${recipient === undefined ? "under the typed passphrase" : `to ${recipient}`}`,
    ...(recipient === undefined ? [] : await remember(folder, recipient)),
    ...(backup.previous === undefined
      ? []
      : [`The previous backup is now ${backup.previous}: delete it when it is no longer needed.`]),
    ...omissionsOf(backup),
    ...(changing.length === 0 ? [] : [`files that kept changing, each copied intact: ${some(changing)}`]),
    ...(hasCustomerShares(folder)
      ? [
          "The backup contains shares of customers' keys, which rotating or deleting a key does not erase: keep only the newest backup.",
        ]
      : []),
    "Move it to another machine, and check there that your key opens it, with `restore --check`.",
  ];
  context.print(
    { file: options.out, folder: resolve(folder), ...backup, recipient: recipient ?? null },
    lines.join("\n"),
  );
}

/** Stores the recipient of later backups, and returns lines about a change. A full or read-only disk fails no backup. */
async function remember(folder: string, recipient: string): Promise<string[]> {
  const before = await rememberedRecipient(folder).catch(() => undefined);
  if (before === recipient) return [];
  try {
    await rememberRecipient(folder, recipient);
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    return [`The folder cannot remember this recipient, so give it again next time: ${error.message}`];
  }
  return before === undefined
    ? []
    : [`Later backups go there too. Earlier ones, and a spare root key, still need the key of ${before}.`];
}

export function registerRestore(group: Command): void {
  withRoleOption(group)
    .description(
      "restore a data folder from its backup, or check a backup; the folder gets the passphrase that is given, and a missing passphrase file gets that of the backup",
    )
    .argument("<backup>", "a file of `swarmkeep backup`; - for the standard input")
    .addOption(identityOption("the backup"))
    .option("--check", "restore nothing: check that the backup is whole, and that its keys open; works on any machine")
    .option("--replace", "move an existing data folder aside; it is not deleted")
    .option("--sha256 <digest>", "refuse a backup that does not have this digest, which `backup` printed")
    .action(
      action<RestoreOptions>(async (context, options, name) => {
        const sha256 = options.sha256 === undefined ? undefined : parseHex(options.sha256, "--sha256", 32);
        const key = keySource(options, name === "-" ? "the backup" : name, ownPerson(name === "-"));
        if (options.check === true) return check(context, options, { name, sha256, key });
        const folder = chosenFolder(context, options);
        const [replace, { passphrase }] = [options.replace === true, context];
        const { laterShards, ...restored } = await restore(piecesOf(name), folder, {
          name,
          replace,
          sha256,
          key,
          passphrase,
          choice: passphraseChoice(context.globals, folder),
        });
        const next = [...passphraseSteps(restored), ...stepsAfterRestore(restored.role), ...laterShards];
        const lines = [
          `${restored.folder}: ${contentOf(restored)}, as of ${dateOf(restored)}`,
          ...(restored.setAside === undefined ? [] : [`The earlier data is in ${restored.setAside}.`]),
          ...omissionsOf(restored),
          ...next,
        ];
        context.print({ ...restored, next }, lines.join("\n"));
      }),
    );
}

function passphraseSteps({
  folder,
  resealed,
  passphraseFile,
  lacksPassphrase,
}: Omit<Restored, "laterShards">): string[] {
  if (passphraseFile !== undefined) return [`Its passphrase is now in ${passphraseFile}, for --passphrase-file.`];
  if (lacksPassphrase) return ["This backup has no passphrase. The folder needs the one that it had at that time."];
  if (!resealed) return [];
  return [
    "The backup had another passphrase, so the folder was sealed again under the one of this command.",
    ...(usesCustody(folder) ? [SAME_IN_CUSTODY] : []),
  ];
}

function usesCustody(folder: string): boolean {
  return CUSTODY_LINKS.some((name) => existsSync(join(folder, name)));
}

async function check(context: CommandContext, options: RoleOption, source: ArchiveSource): Promise<void> {
  // The role's own folder, if there is one, is read only for the spelling of its passphrase.
  const folder = chosenFolder(context, options, "");
  const passphrase = () => context.passphrase(folder !== "" && isSealed(folder) ? folder : undefined);
  const checked = await checkBackup(piecesOf(source.name), source, passphrase);
  const { meshId, keys, stores, unopened, unread, hasPassphrase } = checked;
  const opener = hasPassphrase ? "the passphrase in the backup" : "this passphrase";
  const verdict = unopened.length + unread.length === 0 ? "is good" : "was checked only in part, and showed no fault";
  const lines = [
    `${source.name === "-" ? "The backup" : source.name} ${verdict}. Nothing was restored.`,
    `  role      ${shownRole(checked.role)}`,
    `  mesh      ${meshId ?? "not named in the backup"}`,
    `  made      ${dateOf(checked)}`,
    `  content   ${checked.entries} files and folders, ${checked.bytes} bytes`,
    `  keys      ${keys === 0 ? "none, so no passphrase is needed" : `${keys} opened with ${opener}`}`,
    `  stores    ${stores === 0 ? "none" : `${stores} read`}`,
    `  SHA-256   ${checked.sha256}`,
    ...(unopened.length === 0 ? [] : [`not opened, since they have another passphrase or key: ${some(unopened)}`]),
    ...(unread.length === 0 ? [] : [`too large to read, so only the archive's checksum covers them: ${some(unread)}`]),
    ...omissionsOf(checked),
  ];
  context.print({ file: source.name, ...checked, meshId: meshId ?? null }, lines.join("\n"));
}

export function registerPassphrase(group: Command): void {
  withRoleOption(group.command("change"))
    .description(
      "seal all secrets of a data folder under a new passphrase; stop its process first, and repeat this after a crash",
    )
    .option("--new-passphrase-file <file>", "the new passphrase; prompted for if omitted")
    .action(
      action<RoleOption & { newPassphraseFile?: string }>(async (context, options) => {
        const folder = resolve(chosenFolder(context, options));
        const hasOwn = isWholeMesh(await roleOfFolder(folder));
        const old = (inner: string): Promise<string> =>
          hasOwn ? readPassphrase({ file: join(folder, "passphrase") }, inner) : context.passphrase(inner);
        // Read the old passphrase now, so that a terminal prompts for it before the new one. Ignore the error about an
        // interrupted earlier change, which `changePassphrase` finishes once it holds the lock.
        await old(folder).catch((error: unknown) => {
          if (!(error instanceof SwarmkeepError) || error.code !== "passphrase-change-unfinished") throw error;
        });
        const change = await changePassphrase(folder, { old, next: await newPassphrase(options.newPassphraseFile) });
        const lines = [
          `${folder} has the new passphrase; ${change.files} files were sealed again`,
          ...(change.unchanged.length === 0
            ? []
            : [`unchanged, since the old passphrase does not open them: ${some(change.unchanged)}`]),
          ...(usesCustody(folder) ? [SAME_IN_CUSTODY] : []),
          change.former === undefined
            ? "Write the new passphrase to the file from which this folder's passphrase is read."
            : `Folders elsewhere that used its passphrase still need the old one, now in ${change.former}: change them too, then remove it.`,
          "Earlier backups contain the old passphrase, and still restore.",
        ];
        context.print({ folder, ...change }, lines.join("\n"));
      }),
    );
}

function hasCustomerShares(folder: string): boolean {
  const path = join(folder, "custody", "keys");
  return existsSync(path) && readdirSync(path).length > 0;
}

async function newPassphrase(file: string | undefined): Promise<string> {
  if (file !== undefined) return readPassphrase({ file });
  if (!isatty(0) || !isatty(2)) {
    throw new SwarmkeepError("no new passphrase was given", {
      kind: "usage",
      code: "passphrase-missing",
      advice: "Give --new-passphrase-file, with a file that only you can read.",
    });
  }
  const environment = { [PASSPHRASE_VARIABLE]: await typedPassphrase(undefined, true) };
  return (await givenPassphrase({ environment })).for();
}

async function* piecesOf(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* path === "-" ? process.stdin : createReadStream(path);
  } catch (error) {
    throw fileError(path, error);
  }
}

function dateOf({ createdAt }: Manifest): string {
  return new Date(createdAt * 1_000).toISOString();
}

function contentOf({ role, entries, bytes }: Manifest): string {
  return `role ${shownRole(role)}, ${entries} files and folders, ${bytes} bytes`;
}

function omissionsOf({ leftOut }: Manifest): string[] {
  return leftOut.map(({ path, reason }) => `left out: ${path} (${reason})`);
}

function some(paths: readonly string[]): string {
  const more = paths.length - SHOWN_PATHS;
  return paths.slice(0, SHOWN_PATHS).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
