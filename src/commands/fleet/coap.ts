/** `swarmkeep fleet coap`: gives a CoAP gateway its keys for the devices of a batch. */
import type { Command } from "commander";

import { writeGatewayKeys } from "../../coap/folder.js";
import { storedProvisioning } from "../../ca/client/provisioning/early-delivery.js";
import { deliveryPath, openBatchFolder } from "../../fleet/batch-folder.js";
import { gatewayKeys } from "../../fleet/gateway-keys.js";
import { checkedGatewayName } from "../../ca/core/pre-shared-key.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readPassphrase } from "../../base/runtime/passphrase.js";
import { shellWord } from "../../base/statements/shell.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { type KeystoreOptions, fastKeystore, keystoreCost } from "../shared/options.js";
import { withRegistrar } from "../shared/sessions.js";
import { batchPath } from "../../registrar/batches.js";
import { DEVICE, namedDevices } from "./named-devices.js";

interface CoapOptions extends KeystoreOptions {
  readonly gateway: string;
  readonly out: string;
  readonly gatewayPassphraseFile: string;
  readonly device?: readonly string[];
  readonly devicePassphraseFile?: string;
}

export function registerCoap(group: Command): void {
  group
    .command("coap")
    .description("write a CoAP gateway's folder, with keys that only this gateway shares with the devices of a batch")
    .argument("<name>", "name of the batch")
    .requiredOption("--gateway <name>", "name of the gateway, from which its devices derive the same keys")
    .requiredOption("--out <folder>", "the gateway's data folder; one that exists keeps the keys of other batches")
    .requiredOption("--gateway-passphrase-file <file>", "passphrase that seals the gateway's keys")
    .option(
      "--device <device...>",
      `devices that the gateway serves, by ${DEVICE}; by default all with a pre-shared key`,
    )
    .option("--device-passphrase-file <file>", "passphrase of the deliveries; by default that of the data folder")
    .addOption(fastKeystore())
    .action(action(coap));
}

async function coap(context: CommandContext, options: CoapOptions, name = ""): Promise<void> {
  const { out, gatewayPassphraseFile, devicePassphraseFile: file } = options;
  const gateway = checkedGatewayName(options.gateway);
  const passphrase = await readPassphrase({ file: gatewayPassphraseFile });
  await withRegistrar(context, async (registrar) => {
    const own = await context.passphrase(registrar.folder.path);
    const devicePassphrase = file === undefined ? own : await readPassphrase({ file });
    if (passphrase === own || passphrase === devicePassphrase) throw sharedPassphrase();
    const { meshId, rootCertificate } = registrar.mesh;
    const batch = await openBatchFolder(batchPath(registrar, name));
    const named = options.device && (await namedDevices(context, registrar, options.device, { batch: name }));
    const indexes = named?.map(({ index }) => index);
    const keys = await gatewayKeys(batch, { gateway, meshId, devicePassphrase, indexes });
    try {
      // This command needs no ledger, so the gateway starts from the same group keys as its devices.
      const [first = batch.facts.base] = keys.keys();
      const delivered = await storedProvisioning(batch.file(...deliveryPath(first - batch.facts.base)));
      const facts = { ...delivered, name: gateway, meshId, rootCertificate };
      await writeGatewayKeys(out, passphrase, facts, { base: batch.facts.base, keys }, keystoreCost(options));
    } finally {
      for (const key of keys.values()) key.fill(0);
    }
    const paths = `--data ${shellWord(out)} --passphrase-file ${shellWord(gatewayPassphraseFile)}`;
    context.print(
      { gateway, folder: out, devices: keys.size },
      [
        `gateway      ${gateway}, in ${out}`,
        `devices      ${keys.size} of batch ${name}`,
        `next         on the gateway: swarmkeep coap run ${paths} --listen <host:port> --validator <host:port>`,
      ].join("\n"),
    );
  });
}

function sharedPassphrase(): SwarmkeepError {
  return new SwarmkeepError("the gateway's passphrase also opens the registrar's folder or the devices' deliveries", {
    kind: "usage",
    code: "passphrase-shared",
    advice: "Give the gateway a passphrase of its own: it must not be able to read the devices' whole keys.",
  });
}
