/** `keys ...`: keys in the custody of several machines, which sign although none of them has the key. */
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import type { KeyKind } from "../../custody/core/plan.js";
import { encodeRecord } from "../../custody/core/record.js";
import { createKey, inspectKey, storedRecord } from "../../custody/client/custody-keys.js";
import { withCustodians } from "../../custody/client/choosing.js";
import { changeClientSettings } from "../../custody/client/client-settings.js";
import { notedDeletions, presentKeys } from "../../custody/client/deleted-keys.js";
import { learnKeys } from "../../custody/client/restoring/learning.js";
import { KEYS_ROLE, checkedName, initialiseKeys } from "../../custody/client/key-folder.js";
import { fundLocally } from "../../committee/client/dev-account.js";
import { custodianText } from "../../custody/client/new-key.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { openDataFolder } from "../../base/runtime/data-folder.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { when } from "../../base/statements/time.js";
import { action } from "../../terminal/command.js";
import { type KeystoreOptions, choose, fastKeystore, keystoreCost } from "../shared/options.js";
import {
  changeText,
  describeKey,
  describeMandate,
  describePolicy,
  printKey,
  publicLine,
  recoveryNote,
} from "./describe.js";
import { changing, using, usingKey } from "./access.js";
import { registerAgent } from "./agent.js";
import { registerApprove } from "./approve.js";
import { registerAudit } from "./audit.js";
import { registerCustodians } from "./custodians.js";
import { registerDerive } from "./derive.js";
import { choiceNote, registerExplain } from "./explain.js";
import { registerHeld } from "./held.js";
import { registerIdentify } from "./identify.js";
import { registerImport } from "./import.js";
import { type NewKeyOptions, parseNewKey, withNewKeyOptions } from "./options.js";
import { registerRotate } from "./rotate.js";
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
}

export function register(group: Command): void {
  group
    .command("init")
    .description("create this client's own key, by which custodians know it; a second run keeps it")
    .option("--mesh <file>", "mesh file of the ledger that lists the versions of keys")
    .option("--coordinator <party>", "who coordinates operations: this `client` (default), or a `custodian` in turn")
    .addOption(fastKeystore())
    .action(
      action<KeystoreOptions & InitOptions>(async (context, options) => {
        const coordinator = options.coordinator && choose(COORDINATORS, options.coordinator, "--coordinator");
        const mesh = options.mesh === undefined ? undefined : await readMeshFile(options.mesh);
        const path = context.dataFolder(KEYS_ROLE);
        const passphrase = await context.passphrase(path);
        const folder = await openDataFolder(path, KEYS_ROLE);
        try {
          const { pin, account } = await initialiseKeys(folder, passphrase, keystoreCost(options), mesh);
          if (coordinator) await changeClientSettings(folder.path, { coordinator });
          const isFunded = mesh !== undefined && account !== undefined && (await fundLocally(mesh, account));
          context.print(
            { folder: folder.path, pin: toHex0x(pin), account },
            [
              `pin          ${toHex0x(pin)}`,
              ...(account === undefined
                ? []
                : [
                    `account      ${account}; ${isFunded ? "funded" : "fund it"}: it pays for new versions of keys on the ledger`,
                  ]),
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
      const settings = { kind: choose<KeyKind>(KINDS, options.kind, "--kind"), ...(await parseNewKey(options)) };
      await changing(context, async (access) => {
        const record = await withCustodians(access, name, settings, (key) => createKey(access, name, key));
        const isChosen = typeof settings.custodians === "number";
        printKey(context, name, record, {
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

  group
    .command("show")
    .description("show a key, its policy, and which of its custodians can sign")
    .argument("<name>")
    .option("--out <file>", "write the key's record, which other clients need to use the key (`keys add`)")
    .action(
      action<{ readonly out?: string }>(async (context, options, name = "") => {
        await usingKey(context, name, async (access) => {
          const record = await storedRecord(access.folder, name);
          if (options.out !== undefined) await writeOutput(options.out, encodeRecord(record), PUBLIC_FILE);
          const custodians = await inspectKey(access, record);
          const described = custodians.map(({ pin, endpoint, device, shares, state, problem, deletion, changes }) => ({
            pin: toHex0x(pin),
            endpoint,
            device,
            shares,
            state,
            problem,
            deletion: deletion === 0 ? undefined : when(deletion),
            changes: changes.map(({ plan, missing, due }) => ({
              customer: toHex0x(plan.customer),
              custodians: plan.custodians.map((one) => `${custodianText(one)},${one.shares}`),
              policy: describePolicy(plan.policy),
              missingApprovals: missing,
              from: missing === 0 ? when(due) : undefined,
            })),
          }));
          printKey(
            context,
            name,
            record,
            {
              directory: await access.directory?.reader.listingOf(record),
              customer: toHex0x(record.plan.customer),
              policy: describePolicy(record.plan.policy),
              ...(await recoveryNote(access.folder, name, record)),
              mandate: describeMandate(record.plan),
              custodians: described,
            },
            {
              // In text output, list each change once instead of repeating its whole policy for every custodian.
              custodians: described.map((one) => ({ ...one, changes: one.changes.length || undefined })),
              changes: [...new Set(custodians.flatMap(({ changes }) => changes.map((one) => changeText(record, one))))],
            },
          );
        });
      }),
    );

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
