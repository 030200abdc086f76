/** `swarmkeep fleet code`: one-time codes for EST clients, and for devices that make their key at first boot. */
import { join } from "node:path";

import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope, parseDuration } from "../../base/runtime/option-values.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { keyFileExists } from "../../base/runtime/key-material.js";
import { when } from "../../base/statements/time.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { withSession } from "../shared/sessions.js";
import { FIRST_BOOT_FILE } from "../../fleet/batch-folder.js";
import { type InventoryDevice, openInventory } from "../../fleet/inventory/inventory.js";
import { readKeyToCertify } from "../../fleet/public-keys.js";
import { ANY_KEY_WARNING } from "../../registrar/batch-plan.js";
import { type CodeResult, code } from "../../registrar/operations/code.js";
import { batchPath } from "../../registrar/batches.js";
import { type Cell, listingText } from "./listing.js";
import { DEVICE } from "./named-devices.js";
import { warn } from "../shared/warning.js";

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
    .addOption(
      new Option("--all", "a code for each device of the batch that is not revoked, as CSV in --out").conflicts([
        "device",
        "csr",
      ]),
    )
    .option(
      "--csr <file>",
      "certificate request (PKCS#10) or public key that the code is for; by default the manifest's key",
    )
    .option("--scope <scope>", "scope of the device's certificate; by default that of the batch")
    .option("--lifetime <time>", "validity of the code", "24h")
    .option("--out <file>", "write the code to this file, readable by its owner only, instead of the standard output")
    .action(action(issueCodes));
}

async function issueCodes(context: CommandContext, options: CodeOptions, name = ""): Promise<void> {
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
  await withSession(context, async (session) => {
    const {
      codes: given,
      expires,
      missed,
      firstBoot,
      warnings,
    } = await code(session, { ...order, batch: name, device });
    for (const warning of warnings) warn(context, warning);
    const { index, code: characters } = given[0] as CodeResult["codes"][number];
    const devices = all ? (await openInventory(session.folder)).devices({ batch: name }) : undefined;
    if (out !== undefined) await writeOutput(out, devices ? codeTable(devices, given) : `${characters}\n`);
    if (firstBoot === "est") warn(context, ANY_KEY_WARNING);
    const usage = {
      agent: `on a device  swarmkeep device init --provisioning ${join(batchPath(session.registrar, name), FIRST_BOOT_FILE)} --code-file <file>`,
      est: "user name    any, such as the serial number",
      listed: `user name    ${all ? "the device's index" : index}`,
    };
    context.print(
      {
        ...(all ? { devices: given.length } : { device: index }),
        ...(out === undefined ? { code: characters } : { file: out }),
        expires,
        missed,
        ...(firstBoot && { firstBoot }),
      },
      [
        `code         ${out === undefined ? characters : `in ${out}`}`,
        usage[firstBoot ?? "listed"],
        `valid until  ${when(expires)}, once, for one key${firstBoot ? "; earlier codes are cancelled" : ""}`,
        ...missed.map((account) => `not there    ${account} does not have it`),
      ].join("\n"),
    );
  });
}

/** @param given in the order of `devices`, without the revoked ones */
async function* codeTable(
  devices: AsyncIterable<InventoryDevice>,
  given: CodeResult["codes"],
): AsyncGenerator<Uint8Array> {
  async function* rows() {
    let position = 0;
    for await (const { index, serial } of devices) {
      if (given[position]?.index === index) yield { serial, index, code: given[position++]?.code };
    }
  }
  const columns = (["serial", "index", "code"] as const).map((heading) => ({
    heading,
    cell: (row: Record<typeof heading, Cell>) => row[heading],
  }));
  for await (const part of listingText("csv", { name: "codes", columns, rows: rows() })) yield Buffer.from(part);
}
