/** `swarmkeep fleet replace`: revokes a device, and gives its labels and settings to a successor with a new key. */
import { type Command, Option } from "commander";

import { parseDuration } from "../../base/runtime/option-values.js";
import { readPassphrase } from "../../base/runtime/passphrase.js";
import { REVOCATION_REASON_NAMES } from "../../base/statements/revocation-reason.js";
import { when } from "../../base/statements/time.js";
import { keyFileText } from "../../fleet/public-keys.js";
import { nameOfFleet } from "../../registrar/onboarding/named-fleet.js";
import type { ReplaceRequest, ReplaceResult } from "../../registrar/operations/replace-types.js";
import { replace } from "../../registrar/operations/replace.js";
import { MAXIMUM_KEY_LENGTH } from "../../registrar/replacement/way.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { withSession } from "../shared/sessions.js";
import { YES } from "../shared/terminal.js";
import { DEVICE, confirmDevices, namedDevices, warn } from "./named-devices.js";

interface ReplaceOptions extends Pick<ReplaceRequest, "key" | "credential" | "reason"> {
  readonly lifetime?: string;
  readonly devicePassphraseFile?: string;
  readonly yes?: boolean;
}

export function registerReplace(group: Command): void {
  group
    .command("replace")
    .description("revoke a device, and give its name, serial number and settings to a successor with a new key")
    .argument("<device>", DEVICE)
    .option("--key <file>", "the successor's own public key, certificate request or factory certificate")
    .addOption(
      new Option(
        "--credential <kind>",
        "hand out a one-time code for EST, or an ACME credential; devices of --first-boot get a code by default",
      ).choices(["code", "acme"]),
    )
    .option("--lifetime <time>", "validity of the credential; by default 24h for a code, and 365d for ACME")
    .option("--reason <reason>", REVOCATION_REASON_NAMES.join(", "), "superseded")
    .option("--device-passphrase-file <file>", "passphrase that seals the delivery")
    .option("--yes", YES)
    .action(action(replaceDevice));
}

async function replaceDevice(context: CommandContext, options: ReplaceOptions, device = ""): Promise<void> {
  const { key, credential, reason, lifetime, devicePassphraseFile: file } = options;
  const request: ReplaceRequest = {
    device,
    credential,
    reason,
    key: key === undefined ? undefined : keyFileText(await readInput(key, MAXIMUM_KEY_LENGTH)),
    lifetimeSeconds: lifetime === undefined ? undefined : parseDuration(lifetime, "--lifetime"),
    devicePassphrase: file === undefined ? undefined : await readPassphrase({ file }),
  };
  await withSession(context, async (session) => {
    const named = await namedDevices(context, session.registrar, [device]);
    await confirmDevices(context, "revoke permanently and replace", named, options.yes === true);
    const { warnings, ...result } = await replace(session, request);
    for (const warning of warnings) warn(context, warning);
    const name = await nameOfFleet(session.folder, result.fleet);
    const reissue = name && context.next(`fleet add ${name} --reissue index:${result.successor} --out <file>`);
    const hint = reissue ? [`join token   instead of the delivery: ${reissue}`] : [];
    context.print(result, [...linesOf(result), ...hint].join("\n"));
  });
}

function linesOf(result: Omit<ReplaceResult, "warnings">): string[] {
  const { fleet, predecessor, successor, batch, delivery, code, acme } = result;
  const expires = (code ?? acme)?.expires;
  return [
    `revoked      device ${predecessor}${result.isRepeated ? ", by an earlier command" : ""}`,
    `successor    device ${successor} of fleet ${fleet}, batch ${batch}`,
    ...(delivery === null ? [] : [`delivery     ${delivery}; erase the device's old data folder first`]),
    ...(result.hasFactoryKey ? ["factory key  the successor can enrol by EST with a certificate for its key"] : []),
    ...(code === null ? [] : [`code         ${code.code}`, `user name    ${successor}, for EST`]),
    ...(acme === null ? [] : [`key id       ${acme.keyId}`, `HMAC key     ${acme.hmacKey}`]),
    ...(expires === undefined ? [] : [`valid until  ${when(expires)}`]),
    `not moved    sealed data, shards and custody rights stay bound to device ${predecessor}: see docs/devices/replace.md`,
  ];
}
