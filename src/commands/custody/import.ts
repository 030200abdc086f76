/** `keys import`: gives custodians a key that other software has made. */
import { realpath } from "node:fs/promises";

import type { Command } from "commander";

import { withCustodians } from "../../custody/client/choosing.js";
import { expectReplaced, importKey } from "../../custody/client/import/import-key.js";
import { MAXIMUM_KEY_FILE_BYTES, readKeyFile } from "../../custody/client/import/key-file.js";
import { COPIES_ELSEWHERE, findCopies } from "../../custody/client/import/other-copies.js";
import { type SecretKey, secretAs } from "../../custody/client/import/secret-key.js";
import { checkedName } from "../../custody/client/key-folder.js";
import { eraseFile } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readKeyPassphrase } from "../../base/runtime/passphrase.js";
import { action, readInput } from "../../terminal/command.js";
import { choose } from "../shared/options.js";
import { changing } from "./access.js";
import { requirementNote, warnOfIdleAttested } from "./attested-options.js";
import { printKey, recoveryNote } from "./describe.js";
import { type NewKeyOptions, parseNewKey, withNewKeyOptions } from "./options.js";
import { withRecoveryLock } from "./recovery-keys.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

interface ImportOptions extends NewKeyOptions, Consent {
  readonly keyPassphraseFile?: string;
  readonly deleteSource?: boolean;
  readonly kind?: string;
  readonly giveUp?: string;
}

type Kind = SecretKey["kind"];

const STANDARD_INPUT = "-";
const KINDS = { ed25519: "ed25519", x25519: "x25519", p256: "p256", secp256k1: "secp256k1" } as const;
const USES = { signing: "ed25519", decryption: "x25519" } as const;

export function registerImport(group: Command): void {
  withNewKeyOptions(
    group
      .command("import")
      .description(
        "give custodians an existing Ed25519, X25519, P-256 or secp256k1 key in shares, try it, and list other copies",
      )
      .argument("<name>", "name of the key in this folder")
      .argument(
        "<file>",
        "private key of OpenSSH or OpenSSL, identity of age, or keystore of Ethereum; - for standard input",
      )
      .option("--key-passphrase-file <file>", "file with the passphrase of the key's file")
      .option("--kind <kind>", "x25519 has an Ed25519 key decrypt the files of `age -R` (default: the file's kind)")
      .option("--delete-source", "overwrite and delete the key's file once custodians have replaced all its uses")
      .option(
        "--give-up <use>",
        "delete the file of an Ed25519 key although no key replaces its `decryption` or `signing`",
      )
      .option(...YES),
  ).action(
    action<ImportOptions>(async (context, options, name = "", file = "") => {
      checkedName(name);
      const isDeleted = options.deleteSource === true;
      if (isDeleted && file === STANDARD_INPUT) throw noFile();
      const kind = options.kind === undefined ? undefined : choose<Kind>(KINDS, options.kind, "--kind");
      const givenUp = options.giveUp === undefined ? undefined : choose<Kind>(USES, options.giveUp, "--give-up");
      const settings = await parseNewKey(context, options);
      const content = await readInput(file, MAXIMUM_KEY_FILE_BYTES);
      const secret = await readKeyFile(content, () => readKeyPassphrase({ file: options.keyPassphraseFile })).finally(
        () => content.fill(0),
      );
      try {
        const used = secretAs(secret, kind);
        if (isDeleted) {
          await confirmPermanent(context, options, () => [
            `about to overwrite and delete ${file} after the import: custodians never give the whole key back`,
          ]);
        }
        await changing(context, async (access) => {
          const creating = withRecoveryLock(access, { isAttended: true });
          const record = await withCustodians(access, name, { ...settings, kind: used.kind }, (key) =>
            importKey(creating, name, key, used),
          );
          if (isDeleted) await expectReplaced(access, secret, used.kind, givenUp);
          const copies = file === STANDARD_INPUT ? [] : await copiesOf(file, isDeleted);
          if (options.attested)
            warnOfIdleAttested(context, options, (await access.folder.readChoice(name))?.candidates);
          printKey(context, name, record, {
            ...(await requirementNote(access.folder, record)),
            ...(await recoveryNote(access.folder, name, record, settings.recoveryTo)),
            tried: true,
            ...(isDeleted && { deleted: file }),
            otherCopies: [...copies, ...COPIES_ELSEWHERE],
          });
        });
      } finally {
        secret.scalar.fill(0);
      }
    }),
  );
}

/** Lists the remaining copies of a key file. Also erases the file itself if `isDeleted` is set. */
async function copiesOf(file: string, isDeleted: boolean): Promise<readonly string[]> {
  const { files, links } = await findCopies(file);
  if (isDeleted) await eraseFile(await realpath(file));
  const own = isDeleted ? [] : [`${file}: the same command with --delete-source deletes it`];
  return [...own, ...files, ...(links === 0 ? [] : [`${links} other names (hard links) of ${file}`])];
}

function noFile(): SwarmkeepError {
  return new SwarmkeepError("--delete-source needs the path of a file, not standard input", {
    kind: "usage",
    code: "no-source",
    advice: "Leave out the option, and delete the file that the key came from.",
  });
}
