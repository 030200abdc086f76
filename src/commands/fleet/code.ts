/** `swarmkeep fleet code`: one-time codes for EST clients, and for devices that make their key at first boot. */
import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope, parseDuration } from "../../base/runtime/option-values.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { keyFileExists } from "../../base/runtime/key-material.js";
import { when } from "../../base/statements/time.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { withRegistrar, withValidators } from "../shared/sessions.js";
import { withLedger } from "../../committee/client/ledger.js";
import { FIRST_BOOT_FILE, openBatchFolder } from "../../fleet/batch-folder.js";
import { type GivenCode, giveCodes } from "../../fleet/enrolment-code.js";
import { type InventoryDevice, openInventory } from "../../fleet/inventory/inventory.js";
import { readKeyToCertify } from "../../fleet/public-keys.js";
import { batchPath } from "./batches.js";
import { type Cell, listingText } from "./listing.js";
import { DEVICE, namedDevice, warn } from "./named-devices.js";

export const ANY_KEY_WARNING =
  "with --first-boot est, a code enrols any key: the validator that a device contacts, or another that sees the request, could enrol its own key instead. --first-boot agent prevents that";

interface CodeOptions {
  readonly device?: string;
  readonly all?: boolean;
  readonly csr?: string;
  readonly scope?: string;
  readonly lifetime: string;
  readonly out?: string;
}

export function registerCode(group: Command): void {
  group
    .command("code")
    .description(
      "create a one-time code for a device's enrolment by EST or at first boot, and send its hash to the validators",
    )
    .argument("<name>", "name of the batch")
    .option("--device <device>", DEVICE)
    .addOption(new Option("--all", "a code for each device of the batch, as CSV in --out").conflicts(["device", "csr"]))
    .option(
      "--csr <file>",
      "certificate request (PKCS#10) or public key that the code is for; by default the manifest's key",
    )
    .option("--scope <scope>", "scope of the device's certificate; by default that of the batch")
    .option("--lifetime <time>", "validity of the code", "24h")
    .option("--out <file>", "write the code to this file, readable by its owner only, instead of the standard output")
    .action(action(code));
}

async function code(context: CommandContext, options: CodeOptions, name = ""): Promise<void> {
  const { device, all = false, csr, scope, out } = options;
  if ((all ? out : device) === undefined) {
    throw new SwarmkeepError("codes need either --device, or both --all and --out", {
      kind: "usage",
      code: "missing-mandatory-option-value",
      advice: "Name one device, or the file for the codes of the whole batch.",
    });
  }
  if (all && out !== undefined && (await readReplaced(out, 1 << 30))?.length)
    throw keyFileExists(out, "content that may be valid codes");
  const order = {
    lifetimeSeconds: parseDuration(options.lifetime, "--lifetime"),
    ...(scope !== undefined && { scope: checkedScope(scope) }),
    ...(csr !== undefined && { key: await readKeyToCertify(await readInput(csr, 1 << 16), csr) }),
  };
  await withRegistrar(context, async (registrar) => {
    const batch = await openBatchFolder(batchPath(registrar, name));
    const chosen = device !== undefined && { index: (await namedDevice(context, registrar, device, name)).index };
    const given = await withLedger(registrar.mesh, (ledger) =>
      withValidators(ledger, (validators) =>
        giveCodes(ledger, validators, registrar.wallet, batch, { ...order, ...chosen }),
      ),
    );
    const { index, code: characters, expiry } = given[0] as GivenCode;
    const devices = all ? (await openInventory(registrar.folder.path)).devices({ batch: name }) : undefined;
    if (out !== undefined) await writeOutput(out, devices ? codeTable(devices, given) : `${characters}\n`);
    const firstBoot = order.key === undefined ? batch.facts.firstBoot : undefined;
    if (firstBoot === "est") warn(context, ANY_KEY_WARNING);
    const failed = given.flatMap(({ validators }) => validators.filter(({ error }) => error !== undefined));
    const missed = [...new Set(failed.map(({ account }) => account))];
    const usage = {
      agent: `on a device  swarmkeep device init --provisioning ${batch.file(FIRST_BOOT_FILE)} --code-file <file>`,
      est: "user name    any, such as the serial number",
      listed: `user name    ${all ? "the device's index" : index}`,
    };
    context.print(
      {
        ...(all ? { devices: given.length } : { device: index }),
        ...(out === undefined ? { code: characters } : { file: out }),
        expires: expiry,
        missed,
        ...(firstBoot && { firstBoot }),
      },
      [
        `code         ${out === undefined ? characters : `in ${out}`}`,
        usage[firstBoot ?? "listed"],
        `valid until  ${when(expiry)}, once, for one key${firstBoot ? "; earlier codes are cancelled" : ""}`,
        ...missed.map((account) => `not there    ${account} does not have it`),
      ].join("\n"),
    );
  });
}

/** @param given in the order of `devices` */
async function* codeTable(
  devices: AsyncIterable<InventoryDevice>,
  given: readonly GivenCode[],
): AsyncGenerator<Uint8Array> {
  async function* rows() {
    let position = 0;
    for await (const { index, serial } of devices) yield { serial, index, code: given[position++]?.code };
  }
  const columns = (["serial", "index", "code"] as const).map((heading) => ({
    heading,
    cell: (row: Record<typeof heading, Cell>) => row[heading],
  }));
  for await (const part of listingText("csv", { name: "codes", columns, rows: rows() })) yield Buffer.from(part);
}
