/** `keys ...`: keys in the custody of several machines, which sign although none of them has the key. */
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import type { KeyKind } from "../../custody/core/plan.js";
import { createKey } from "../../custody/client/custody-keys.js";
import { withCustodians } from "../../custody/client/choosing.js";
import { changeClientSettings } from "../../custody/client/client-settings.js";
import { notedDeletions, presentKeys } from "../../custody/client/deleted-keys.js";
import { learnKeys } from "../../custody/client/restoring/learning.js";
import { KEYS_ROLE, checkedName, initialiseKeys } from "../../custody/client/key-folder.js";
import { encryptRecoveryFiles } from "../../custody/client/recovery-locks.js";
import { checkedRecipient } from "../../base/runtime/age.js";
import { fundLocally } from "../../committee/client/dev-account.js";
import { openDataFolder } from "../../base/runtime/data-folder.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { action } from "../../terminal/command.js";
import { type KeystoreOptions, choose, fastKeystore, keystoreCost } from "../shared/options.js";
import { describeKey, printKey, publicLine, recoveryNote } from "./describe.js";
import { changing, using } from "./access.js";
import { registerAgent } from "./agent.js";
import { registerApprove } from "./approve.js";
import { requirementNote, warnOfIdleAttested } from "./attested-options.js";
import { registerAudit } from "./audit.js";
import { registerCustodians } from "./custodians.js";
import { registerDerive } from "./derive.js";
import { choiceNote, registerExplain } from "./explain.js";
import { registerHeld } from "./held.js";
import { registerIdentify } from "./identify.js";
import { registerImport } from "./import.js";
import { type NewKeyOptions, parseNewKey, withNewKeyOptions } from "./options.js";
import { withRecoveryLock } from "./recovery-keys.js";
import { registerRotate } from "./rotate.js";
import { registerShow } from "./show.js";
import { registerUse } from "./use.js";

const KINDS = {
  ed25519: "ed25519",
  x25519: "x25519",
  prf: "prf",
  bls: "bls",
  p256: "p256",
  secp256k1: "secp256k1",
} as const;
const COORDINATORS = { client: "client", custodian: "custodian" } as const;

interface InitOptions {
  readonly mesh?: string;
  readonly coordinator?: string;
  readonly recoveryRecipient?: string;
}

export function register(group: Command): void {
  group
    .command("init")
    .description("create this client's own key, by which custodians know it; a second run keeps it")
    .option("--mesh <file>", "mesh file of the ledger that lists the versions of keys")
    .option("--coordinator <party>", "who coordinates operations: this `client` (default), or a `custodian` in turn")
    .option(
      "--recovery-recipient <recipient>",
      "encrypt the recovery files in this folder to this age recipient (age1...): those of new keys, and plain ones",
    )
    .addOption(fastKeystore())
    .action(
      action<KeystoreOptions & InitOptions>(async (context, options) => {
        const coordinator = options.coordinator && choose(COORDINATORS, options.coordinator, "--coordinator");
        const given = options.recoveryRecipient;
        const recoveryRecipient = given === undefined ? undefined : await checkedRecipient(given);
        const mesh = options.mesh === undefined ? undefined : await readMeshFile(options.mesh);
        const path = context.dataFolder(KEYS_ROLE);
        const passphrase = await context.passphrase(path);
        const folder = await openDataFolder(path, KEYS_ROLE);
        try {
          const { pin, account } = await initialiseKeys(folder, passphrase, keystoreCost(options), mesh);
          if (coordinator) await changeClientSettings(folder.path, { coordinator });
          if (recoveryRecipient) await changeClientSettings(folder.path, { recoveryRecipient });
          const encrypted = recoveryRecipient ? await encryptRecoveryFiles(folder.path, recoveryRecipient) : [];
          const isFunded = mesh !== undefined && account !== undefined && (await fundLocally(mesh, account));
          context.print(
            { folder: folder.path, pin: toHex0x(pin), account, ...(recoveryRecipient && { encrypted }) },
            [
              `pin          ${toHex0x(pin)}`,
              ...(account === undefined
                ? []
                : [
                    `account      ${account}; ${isFunded ? "funded" : "fund it"}: it pays for new versions of keys on the ledger`,
                  ]),
              ...encrypted.map((file) => `encrypted    ${file}`),
              `next         the operator of each custodian: swarmkeep custodian init ... --customer ${toHex0x(pin)}`,
            ].join("\n"),
          );
        } finally {
          await folder.close();
        }
      }),
    );

  withNewKeyOptions(
    group
      .command("create")
      .description("have custodians create a key in shares; repeat the command if it was interrupted")
      .argument("<name>", "name of the key in this folder")
      .option(
        "--kind <kind>",
        "ed25519 and bls sign, x25519 decrypts, prf derives keys; p256 and secp256k1 sign by ECDSA (experimental) with 2 * threshold - 1 shares",
        "ed25519",
      ),
  ).action(
    action<NewKeyOptions & { readonly kind: string }>(async (context, options, name = "") => {
      checkedName(name);
      const settings = {
        kind: choose<KeyKind>(KINDS, options.kind, "--kind"),
        ...(await parseNewKey(context, options)),
      };
      await changing(context, async (access) => {
        const creating = withRecoveryLock(access, { isAttended: true });
        const record = await withCustodians(access, name, settings, (key) => createKey(creating, name, key));
        const isChosen = typeof settings.custodians === "number";
        if (options.attested) warnOfIdleAttested(context, options, (await access.folder.readChoice(name))?.candidates);
        printKey(context, name, record, {
          ...(await requirementNote(access.folder, record)),
          ...(await choiceNote(access.folder, name, record, isChosen)),
          ...(await recoveryNote(access.folder, name, record, settings.recoveryTo)),
        });
      });
    }),
  );
  registerImport(group);

  group
    .command("list")
    .description("list the keys of this folder, without those that custodians have deleted")
    .action(
      action(async (context) => {
        await using(context, async (access) => {
          await learnKeys(access);
          const keys = await presentKeys(access, "all");
          const isBeingDeleted = await notedDeletions(access.folder);
          context.print(
            {
              keys: keys.map(({ name, record, damaged }) => ({
                name,
                damaged,
                ...(record === undefined ? {} : describeKey(name, record)),
                ...(record !== undefined && isBeingDeleted(record) && { isBeingDeleted: true }),
              })),
            },
            keys.length === 0
              ? "no keys"
              : keys
                  .map(({ name, record, damaged }) =>
                    record === undefined
                      ? `${name}  ${damaged ? "damaged" : "not finished"}`
                      : `${publicLine(name, record)}${isBeingDeleted(record) ? "  being deleted" : ""}`,
                  )
                  .join("\n"),
          );
        });
      }),
    );

  registerShow(group);
  registerHeld(group);
  registerRotate(group);
  registerCustodians(group);
  registerIdentify(group);
  registerExplain(group);
  registerUse(group);
  registerAudit(group);
  registerApprove(group);
  registerAgent(group);
  registerDerive(group);
}
