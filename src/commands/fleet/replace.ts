/** `swarmkeep fleet replace`: revokes a device, and gives its labels and settings to a successor with a new key. */
import { type Command, Option } from "commander";

import { parseDuration } from "../../base/runtime/option-values.js";
import { readPassphrase } from "../../base/runtime/passphrase.js";
import { REVOCATION_REASON_NAMES } from "../../base/statements/revocation-reason.js";
import { visibleText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import { keyFileText } from "../../fleet/public-keys.js";
import { nameOfFleet } from "../../registrar/fleet-names.js";
import { onboard } from "../../registrar/operations/onboard.js";
import type { ReplaceRequest, ReplaceResult } from "../../registrar/operations/replace-types.js";
import { replace } from "../../registrar/operations/replace.js";
import { lineageOf } from "../../registrar/replacement/lineage.js";
import { type Spare, spareOf } from "../../registrar/replacement/spare.js";
import { MAXIMUM_KEY_LENGTH } from "../../registrar/replacement/way.js";
import { conflict } from "../../registrar/requests.js";
import type { RegistrarSession } from "../../registrar/session.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { withSession } from "../shared/sessions.js";
import { type Consent, YES } from "../shared/terminal.js";
import { DEVICE, confirmDevices } from "./named-devices.js";
import { warn } from "../shared/warning.js";
import { checkTokenFile } from "./token-file.js";
import { updateTokenTable } from "./token-table.js";

interface ReplaceOptions extends Consent, Pick<ReplaceRequest, "key" | "credential" | "reason"> {
  readonly spareSerial?: string;
  readonly spareMac?: string;
  readonly out?: string;
  readonly lifetime?: string;
  readonly devicePassphraseFile?: string;
}

export function registerReplace(group: Command): void {
  group
    .command("replace")
    .description(
      "revoke a device, and give its name and settings to a successor: the device with a new key, or a spare",
    )
    .argument("<device>", DEVICE)
    .option("--spare-serial <serial>", "serial number of other hardware that takes the device's place")
    .option("--spare-mac <address>", "the spare's MAC address")
    .addOption(
      new Option("--out <file>", "in a fleet of `fleet add`: CSV file that gains the successor's join token").conflicts(
        "credential",
      ),
    )
    .option("--key <file>", "the successor's own public key, certificate request or factory certificate")
    .addOption(
      new Option(
        "--credential <kind>",
        "hand out a one-time code for EST, or an ACME credential; devices of --first-boot get a code by default",
      ).choices(["code", "acme"]),
    )
    .option("--lifetime <time>", "validity of the credential; by default 24h for a code or token, and 365d for ACME")
    .option("--reason <reason>", REVOCATION_REASON_NAMES.join(", "), "superseded")
    .option("--device-passphrase-file <file>", "passphrase that seals the delivery")
    .option(...YES)
    .action(action(replaceDevice));
}

async function replaceDevice(context: CommandContext, options: ReplaceOptions, device = ""): Promise<void> {
  const {
    spareSerial: serialNumber,
    spareMac: mac,
    out,
    key,
    credential,
    reason,
    lifetime,
    devicePassphraseFile: file,
  } = options;
  const limits = out === undefined ? undefined : { minimum: 60, maximum: MAXIMUM_CODE_LIFETIME };
  const request: ReplaceRequest = {
    device,
    spare: serialNumber === undefined ? undefined : { serialNumber, mac },
    credential,
    reason,
    key: key === undefined ? undefined : keyFileText(await readInput(key, MAXIMUM_KEY_LENGTH)),
    lifetimeSeconds: lifetime === undefined ? undefined : parseDuration(lifetime, "--lifetime", limits),
    devicePassphrase: file === undefined ? undefined : await readPassphrase({ file }),
  };
  await withSession(context, async (session) => {
    const { predecessor, hardware } = await session.connected(async (connection) => {
      const lineage = await lineageOf(session, connection, request);
      for (const warning of lineage.warnings) warn(context, warning);
      return { ...lineage, hardware: await spareOf(session, connection, lineage, request) };
    });
    const name = await nameOfFleet(session.folder, predecessor.fleetId);
    const writeToken =
      out === undefined ? undefined : await tokenWriter(context, session, predecessor.fleetId, name, out);
    const ending = [predecessor.device, hardware?.unused ?? []].flat();
    const named = ending.map((one) => ({ index: one.index, by: "index" as const, device: one }));
    await confirmDevices(context, "revoke permanently and replace", named, options);
    // By index, since the name may have passed to another device during the question.
    const { warnings, ...result } = await replace(session, { ...request, device: predecessor.device.index });
    for (const warning of warnings) warn(context, warning);
    // A successor that has enrolled gets no code, and needs no token.
    if (writeToken !== undefined && (result.code !== null || predecessor.batch.facts.firstBoot === undefined)) {
      const expires = await writeToken(result.successor, request.lifetimeSeconds);
      const rest = { ...result, code: null, delivery: null, provisioning: null };
      const lines = [
        `join token   in ${out}${expires === null ? "" : `, valid until ${when(expires)}`}`,
        `on a device  swarmkeep device join --token-file <file>${key === undefined ? "" : " --key <file>"}`,
      ];
      return context.print({ ...rest, file: out, expires }, [...linesOf(rest, hardware), ...lines].join("\n"));
    }
    const reissue = name && context.next(`fleet add ${name} --reissue index:${result.successor} --out <file>`);
    const hint = reissue ? [`join token   instead of the delivery: ${reissue}`] : [];
    context.print(result, [...linesOf(result, hardware), ...hint].join("\n"));
  });
}

/**
 * Checks the file before anything is revoked. Returns a function that adds a device's token to it, which cancels the
 * device's code, and returns the token's end.
 */
async function tokenWriter(
  context: CommandContext,
  session: RegistrarSession,
  fleetId: number,
  name: string | undefined,
  out: string,
) {
  if (name === undefined)
    throw conflict(`--out writes a join token, but \`fleet add\` has not created fleet ${fleetId}`, "Leave it out.");
  const file = await checkTokenFile(out, { meshId: session.registrar.mesh.meshId, fleetId });
  return async (index: number, tokenLifetimeSeconds: number | undefined): Promise<number | null> => {
    const { tokens } = await onboard(session, { name, reissue: [index], tokenLifetimeSeconds });
    await updateTokenTable(context, session, file, fleetId, tokens);
    return tokens[0]?.expires ?? null;
  };
}

function linesOf(result: Omit<ReplaceResult, "warnings">, spare: Spare | undefined): string[] {
  const { fleet, predecessor, successor, batch, delivery, code, acme } = result;
  const expires = (code ?? acme)?.expires;
  return [
    `revoked      device ${predecessor}${result.isRepeated ? ", by an earlier command" : ""}`,
    `successor    device ${successor} of fleet ${fleet}, batch ${batch}`,
    ...(spare === undefined ? [] : [`spare        ${visibleText(spare.serial)}`]),
    ...(delivery === null ? [] : [`delivery     ${delivery}; erase the device's old data folder first`]),
    ...(result.hasFactoryKey ? ["factory key  the successor can enrol by EST with a certificate for its key"] : []),
    ...(code === null ? [] : [`code         ${code.code}`, `user name    ${successor}, for EST`]),
    ...(acme === null ? [] : [`key id       ${acme.keyId}`, `HMAC key     ${acme.hmacKey}`]),
    ...(expires === undefined ? [] : [`valid until  ${when(expires)}`]),
    `not moved    sealed data, shards and custody rights stay bound to device ${predecessor}: see docs/devices/replace.md`,
  ];
}
