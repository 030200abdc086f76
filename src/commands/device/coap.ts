/** `swarmkeep device coap`: the files with which firmware or a CoAP client enrols through a gateway. */
import type { Command } from "commander";

import { writeCoapFiles } from "../../coap/device-files.js";
import type { openDevice } from "../../device/open.js";
import { checkedGatewayName } from "../../ca/core/pre-shared-key.js";
import { type CommandContext, action } from "../../terminal/command.js";

type WithDevice = (
  context: CommandContext,
  work: (device: Awaited<ReturnType<typeof openDevice>>) => Promise<void>,
) => Promise<void>;

export function registerCoap(group: Command, withDevice: WithDevice): void {
  group
    .command("coap")
    .description("write the keys and the request with which firmware or a CoAP client enrols through a gateway")
    .requiredOption("--gateway <name>", "name of the gateway, as in `fleet coap`")
    .requiredOption("--out <folder>", "folder for the files, which are not encrypted")
    .action(
      action<{ readonly gateway: string; readonly out: string }>(async (context, { gateway, out }) => {
        checkedGatewayName(gateway);
        await withDevice(context, async ({ agent: { provisioning }, keystore }) => {
          const { index } = provisioning;
          const identity = await writeCoapFiles(out, gateway, provisioning, keystore.preSharedKey);
          const text = `the files of device ${index} for ${gateway} are in ${out}: send request.der to /.well-known/est/sen`;
          context.print({ index, gateway, identity, folder: out }, text);
        });
      }),
    );
}
