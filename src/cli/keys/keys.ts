/** `keys ...`: keys in the custody of several machines, which sign although none of them has the key. */
import type { Command } from "commander";
import { hexlify } from "ethers";

import type { KeyKind } from "../../custody/plan.js";
import { type KeyRecord, encodeRecord } from "../../custody/record.js";
import {
  approveRotation,
  cancelChange,
  createKey,
  deleteKey,
  inspectKey,
  isCustomerOf,
  rotateKey,
  storedRecord,
} from "../../operator/custody/custody-keys.js";
import { withCustodians } from "../../operator/custody/choosing.js";
import { changeClientSettings } from "../../operator/custody/client-settings.js";
import { addRecord, exportedRecord } from "../../operator/custody/exported-keys.js";
import { KEYS_ROLE, checkedName, initialiseKeys } from "../../operator/custody/key-folder.js";
import { fundLocally } from "../../operator/dev-account.js";
import { custodianText, mandateParts, parseCustodian } from "../../operator/custody/new-key.js";
import { PUBLIC_FILE, writeAtomically } from "../../runtime/atomic-file.js";
import { openDataFolder } from "../../runtime/data-folder.js";
import { SwarmkeepError } from "../../runtime/errors.js";
import { readMeshFile } from "../../runtime/mesh-file.js";
import { when } from "../../statements/time.js";
import { action, parseHex, readInput } from "../shared/command.js";
import { type KeystoreOptions, choose, fastKeystore, keystoreCost } from "../shared/options.js";
import { describeKey, describeMandate, describePolicy, printKey, publicLine } from "./describe.js";
import { changing, using } from "./access.js";
import { registerAgent } from "./agent.js";
import { registerApprove } from "./approve.js";
import { registerAudit } from "./audit.js";
import { registerCustodians } from "./custodians.js";
import { registerDerive } from "./derive.js";
import { choiceNote, registerExplain } from "./explain.js";
import { registerIdentify } from "./identify.js";
import { registerImport } from "./import.js";
import {
  type MandateOptions,
  type NewKeyOptions,
  type PolicyOptions,
  parseMandate,
  parseNewKey,
  parsePolicy,
  parseThreshold,
  withNewKeyOptions,
  withRules,
} from "./options.js";
import { registerUse } from "./use.js";

const KINDS = { ed25519: "ed25519", x25519: "x25519", prf: "prf", bls: "bls" } as const;
const COORDINATORS = { client: "client", custodian: "custodian" } as const;

interface InitOptions {
  readonly mesh?: string;
  readonly coordinator?: string;
}

interface RotateOptions extends PolicyOptions, MandateOptions {
  readonly without?: readonly string[];
  readonly custodian?: readonly string[];
  readonly threshold?: string;
  readonly cancel?: boolean;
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
            { folder: folder.path, pin: hexlify(pin), account },
            [
              `pin          ${hexlify(pin)}`,
              ...(account === undefined
                ? []
                : [
                    `account      ${account}; ${isFunded ? "funded" : "fund it"}: it pays for new versions of keys on the ledger`,
                  ]),
              `next         the operator of each custodian: swarmkeep holder init ... --customer ${hexlify(pin)}`,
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
      .option("--kind <kind>", "ed25519 and bls sign, x25519 decrypts, prf derives keys", "ed25519"),
  ).action(
    action<NewKeyOptions & { readonly kind: string }>(async (context, options, name = "") => {
      checkedName(name);
      const settings = { kind: choose<KeyKind>(KINDS, options.kind, "--kind"), ...(await parseNewKey(options)) };
      await changing(context, async (access) => {
        const record = await withCustodians(access, name, settings, (key) => createKey(access, name, key));
        const isChosen = typeof settings.custodians === "number";
        printKey(context, name, record, await choiceNote(access.folder, name, isChosen));
      });
    }),
  );
  registerImport(group);

  group
    .command("list")
    .description("list the keys of this folder")
    .action(
      action(async (context) => {
        await using(context, async ({ folder }) => {
          const keys = await folder.all();
          context.print(
            {
              keys: keys.map(({ name, record, damaged }) => ({
                name,
                damaged,
                ...(record === undefined ? {} : describeKey(name, record)),
              })),
            },
            keys.length === 0
              ? "no keys"
              : keys
                  .map(({ name, record, damaged }) =>
                    record === undefined
                      ? `${name}  ${damaged ? "damaged" : "not finished"}`
                      : publicLine(name, record),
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
        await using(context, async (access) => {
          const record = await storedRecord(access.folder, name);
          if (options.out !== undefined) await writeAtomically(options.out, encodeRecord(record), PUBLIC_FILE);
          const custodians = await inspectKey(access, record);
          printKey(context, name, record, {
            directory: await access.directory?.reader.listingOf(record),
            policy: describePolicy(record.plan.policy),
            mandate: describeMandate(record.plan),
            custodians: custodians.map(({ pin, endpoint, device, shares, state, problem, deletion, changes }) => ({
              pin: hexlify(pin),
              endpoint,
              device,
              shares,
              state,
              problem,
              deletion: deletion === 0 ? undefined : when(deletion),
              changes: changes.map(({ plan, due }) => ({
                custodians: plan.custodians.map((one) => `${custodianText(one)},${one.shares}`),
                policy: describePolicy(plan.policy),
                from: when(due),
              })),
            })),
          });
        });
      }),
    );

  group
    .command("add")
    .description("add a key that another client has created and that this client may use")
    .argument("<name>", "name of the key in this folder")
    .argument("<file>", "its record; - for standard input")
    .action(
      action(async (context, _options, name = "", file = "") => {
        const record = recordIn(await readInput(file, 65_536), file);
        await changing(context, async (access) => {
          await addRecord(access, name, record);
          printKey(context, name, record);
        });
      }),
    );

  withRules(
    group
      .command("rotate")
      .description("replace all shares of a key, and custodians if needed; the public key stays")
      .argument("<name>")
      .option("--without <pin...>", "custodians that are to have no share any more")
      .option("--custodian <pin@host:port...>", "new custodians, which another user of the key has to approve")
      .option("--threshold <n>", "a higher threshold")
      .option(
        "--user <user...>",
        "the others that may use the key from now on; this and the following need an approval too",
      )
      .option("--allow <operation...>", "what the key may sign from now on")
      .option("--daily <n>", "operations a day that each share takes part in; 0 for no limit")
      .option("--deletion-delay <duration>", "time in which deletions and changes can be cancelled"),
  )
    .option("--cancel", "cancel the changes that were requested")
    .action(
      action<RotateOptions>(async (context, options, name = "") => {
        const policy = parsePolicy(options);
        const rotation = {
          without: (options.without ?? []).map((pin) => parseHex(pin, "--without", 32)),
          custodians: (options.custodian ?? []).map(parseCustodian),
          threshold: parseThreshold(options.threshold),
          policy,
          mandate: mandateParts(parseMandate(options)),
        };
        await changing(context, async (access) => {
          if (options.cancel === true) {
            await cancelChange(access, await storedRecord(access.folder, name));
            return context.print({ name, cancelled: true }, `${name} keeps its custodians and its policy`);
          }
          const { record } = await access.folder.read(name);
          const isNew =
            rotation.custodians.length > 0 || Object.keys(policy).length > 0 || rotation.mandate !== undefined;
          if (record !== undefined && isNew && !isCustomerOf(access, record)) {
            await approveRotation(access, record, rotation);
            context.print(
              { name, approved: true },
              "approved     the customer of the key can now run the same command",
            );
          } else {
            printKey(context, name, await rotateKey(access, name, rotation));
          }
        });
      }),
    );

  group
    .command("delete")
    .description("have custodians delete a key after the delay of its policy; until then it does nothing")
    .argument("<name>")
    .option("--cancel", "keep the key")
    .action(
      action<{ readonly cancel?: boolean }>(async (context, options, name = "") => {
        await using(context, async (access) => {
          const deletion = await deleteKey(access, await storedRecord(access.folder, name), options.cancel === true);
          const time = deletion === 0 ? null : when(deletion);
          context.print(
            { name, deletion: time },
            time === null
              ? `${name} is kept`
              : `deleted at   ${time}\nuntil then   ${context.next(`keys delete --cancel ${name}`)}`,
          );
        });
      }),
    );
  registerCustodians(group);
  registerIdentify(group);
  registerExplain(group);
  registerUse(group);
  registerAudit(group);
  registerApprove(group);
  registerAgent(group);
  registerDerive(group);
}

/** @throws SwarmkeepError `malformed` */
function recordIn(bytes: Uint8Array, file: string): KeyRecord {
  try {
    return exportedRecord(bytes);
  } catch (cause) {
    throw new SwarmkeepError(`${file} is not the record of a key`, {
      kind: "refused",
      code: "malformed",
      advice: "Give the file that `swarmkeep keys show NAME --out FILE` writes on a client that has the key.",
      details: { file },
      cause,
    });
  }
}
