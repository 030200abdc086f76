/** Resolves the devices that a registrar names on the command line, and asks for confirmation of permanent changes. */
import type { CommandContext } from "../../terminal/command.js";
import { withSharedRegistrar } from "../shared/sessions.js";
import { type Consent, type Terminal, confirmPermanent, ownTerminal } from "../shared/terminal.js";
import { warn } from "../shared/warning.js";
import { type FoundDevice, deviceInWords } from "../../fleet/answers/device-finder.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { type DeviceSearch, findDevices } from "../../registrar/devices.js";
import { safeJson } from "./listing.js";

/** Help text that lists the ways to name a device. */
export const DEVICE = "index, serial number, MAC address, name or certificate serial";

/** Maximum number of devices shown in a confirmation prompt. */
const LISTED = 50;

/**
 * Returns the device for each text.
 * @throws SwarmkeepError `no-such-device`, `ambiguous-device`
 */
export async function namedDevices(
  context: CommandContext,
  registrar: RegistrarFolder,
  texts: readonly string[],
  search?: DeviceSearch,
): Promise<FoundDevice[]> {
  const { devices, warnings } = await findDevices(registrar, texts, search);
  for (const warning of warnings) warn(context, warning);
  return [...devices];
}

/** Resolves a single device; see `namedDevices`. */
export async function namedDevice(
  context: CommandContext,
  registrar: RegistrarFolder,
  text: string,
  search?: DeviceSearch,
): Promise<FoundDevice> {
  return (await namedDevices(context, registrar, [text], search))[0] as FoundDevice;
}

/** Opens the registrar's folder, and returns the index of the named device. */
export async function indexOfNamed(context: CommandContext, text: string, search?: DeviceSearch): Promise<number> {
  return (await withSharedRegistrar(context, (registrar) => namedDevice(context, registrar, text, search))).index;
}

/**
 * Returns the output field with the devices' serial numbers, MAC addresses and names, or no field if they have none.
 */
export function labelsOf(devices: readonly FoundDevice[]) {
  const labelled = devices.flatMap(({ index, device: { serial = null, mac = null, name = null } = {} }) =>
    (serial ?? mac ?? name) === null ? [] : [{ index, serialNumber: serial, mac, name }],
  );
  return labelled.length === 0 ? {} : { labels: labelled };
}

/**
 * Confirms a permanent change of devices. With `--yes`, it lists them only if one has a serial number, MAC address or
 * name, which the command line may have resolved to an unexpected index.
 * @param change completes "about to", such as `revoke permanently`
 * @throws SwarmkeepError `not-confirmed`
 */
export async function confirmDevices(
  { globals }: Pick<CommandContext, "globals">,
  change: string,
  devices: readonly FoundDevice[],
  consent: Consent,
  terminal: Terminal = ownTerminal(),
): Promise<void> {
  const lines = devices.slice(0, LISTED).map(({ index, device }) => {
    const place = device === undefined ? "" : `, fleet ${device.fleetId}, batch ${device.batch}`;
    return `  ${deviceInWords({ index, device })}${place}`;
  });
  if (devices.length > LISTED) lines.push(`  and ${devices.length - LISTED} more`);
  lines.unshift(`about to ${change}:`);
  if (consent.yes !== true) return confirmPermanent({ globals }, consent, () => lines, { terminal });
  const { labels } = labelsOf(devices);
  if (labels === undefined) return;
  terminal.write(`${globals.json === true ? safeJson({ about: change, labels }) : lines.join("\n")}\n`);
}
