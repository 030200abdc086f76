/** `swarmkeep fleet factory-keys`: lets stock EST clients enrol with their factory certificates. */
import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { visibleText } from "../../base/statements/text.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { withSession } from "../shared/sessions.js";
import { type BatchFolder, openBatchFolder } from "../../fleet/batch-folder.js";
import { storeFactoryChoice } from "../../fleet/factory-choice.js";
import { type FactoryKeyOf, giveFactoryKeys, keysOfCertificates, keysOfManifest } from "../../fleet/factory-keys.js";
import { expectCsrPermitted, policyOf } from "../../fleet/fleet-policy.js";
import { soundFactoryKeys } from "../../fleet/former-ca/compromised-keys.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import type { RegisterResult } from "../../registrar/operations/register-types.js";
import { batchPath } from "../../registrar/batches.js";
import { keepProfile } from "../../registrar/profiles/keeping.js";
import { warn } from "../shared/warning.js";

const MAXIMUM_FILE_BYTES = 256 << 20;
const NEW_KEYS = {
  allowed:
    "new keys     allowed: a dishonest validator that a device contacts can get its own key certified as that device",
  refused: "new keys     refused: the factory key has to sign the request; see `fleet factory-keys --any-key`",
} as const;

interface FactoryOptions {
  readonly certificates?: string;
  readonly anyKey?: boolean;
  readonly needsLabel?: boolean;
  readonly withdraw?: boolean;
}

export function registerFactoryKeys(group: Command): void {
  group
    .command("factory-keys")
    .description(
      "let the devices of a batch enrol by EST with their factory certificates (802.1AR); replaces the previous choice",
    )
    .argument("<name>", "name of the batch")
    .option(
      "--certificates <file>",
      "all certificates of the batch, matched by serial number; by default the inventory's keys",
    )
    .option(
      "--any-key",
      "also certify keys other than the factory's; a dishonest validator that a device contacts can then get its own key certified as that device",
    )
    .option(
      "--needs-label",
      "serve only clients that name the fleet in their EST label; for keys that another fleet has listed first",
    )
    .addOption(
      new Option("--withdraw", "accept no factory certificate of this batch any more").conflicts([
        "certificates",
        "anyKey",
        "needsLabel",
      ]),
    )
    .action(action(factoryKeys));
}

async function factoryKeys(context: CommandContext, options: FactoryOptions, name = ""): Promise<void> {
  await withSession(context, (session) =>
    session.inTurn(async (turn) => {
      const { registrar } = turn;
      const batch = await openBatchFolder(batchPath(registrar, name));
      const fleetId = batch.facts.registered?.fleetId;
      if (fleetId === undefined) {
        throw new SwarmkeepError(`the batch ${name} is not registered yet`, {
          kind: "usage",
          code: "not-registered",
          advice: `Run \`swarmkeep fleet register ${name}\` first.`,
        });
      }
      const { anyKey = false, needsLabel = false } = options;
      const chosen = await chosenKeys(registrar, batch, fleetId, options);
      const { keyOf, warnings } = await soundFactoryKeys(registrar.folder.path, batch, chosen);
      for (const warning of warnings) warn(context, warning);
      const order = { batch, fleetId, keyOf, anyKey, needsLabel };
      const keys = await turn.connected(async (connection) => {
        const { ledger, validators } = connection;
        if (options.withdraw !== true) {
          expectCsrPermitted(await policyOf(ledger, fleetId), "factory certificates");
          for (const warning of (await keepProfile(turn, connection, fleetId)).warnings) warn(context, warning);
        }
        await storeFactoryChoice(order);
        return giveFactoryKeys(ledger, await validators(), registrar.wallet, order);
      });
      const lines = [
        listedLine(keys),
        ...(keys === 0 ? [] : [anyKey ? NEW_KEYS.allowed : NEW_KEYS.refused]),
        ...(needsLabel ? [`address      /.well-known/est/fleet${fleetId}/simpleenroll`] : []),
      ];
      context.print({ fleet: fleetId, keys, anyKey, needsLabel }, lines.join("\n"));
    }),
  );
}

async function chosenKeys(
  { folder }: RegistrarFolder,
  batch: BatchFolder,
  fleetId: number,
  { certificates, withdraw }: FactoryOptions,
): Promise<FactoryKeyOf> {
  if (withdraw === true) return () => undefined;
  if (certificates === undefined) return keysOfManifest(batch);
  const { base, count } = batch.facts;
  const devices = new Map<string, number>();
  for await (const { index, serial } of (await openInventory(folder.path)).devices({ fleetId })) {
    if (serial !== undefined && index >= base && index < base + count) devices.set(serial, index);
  }
  return keysOfCertificates(await readInput(certificates, MAXIMUM_FILE_BYTES), devices);
}

const listedLine = (keys: number): string =>
  `factory keys ${keys} devices can enrol by EST with their factory certificate`;

/** Returns the lines about the factory keys of a batch that was just registered. */
export function factoryKeyLines(context: CommandContext, name: string, sent: RegisterResult["factoryKeys"]): string[] {
  if (sent === null) return [];
  if (sent.keys !== null) return [listedLine(sent.keys), NEW_KEYS.refused];
  return [
    ...(sent.problem === null ? [] : [`factory keys not sent: ${visibleText(sent.problem)}`]),
    `factory keys for EST with factory certificates, run: ${context.next(`fleet factory-keys ${name}`)}`,
  ];
}
