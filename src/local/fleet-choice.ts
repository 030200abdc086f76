/** Chooses the fleet for a device that a script or task adds by name. A name has to find one device in the whole mesh. */
import { SwarmkeepError, hasCode } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import type { KnownDevice } from "../fleet/answers/answers.js";
import { isSameLabel } from "../fleet/inventory/labels.js";
import { withAnswers } from "../registrar/answers.js";
import type { RegistrarSession } from "../registrar/session.js";

const DEFAULT_FLEET = "devices";

/**
 * Returns the name of the fleet that has the device; for a new device, the given or the default one.
 * @throws SwarmkeepError `bad-name`, `name-in-other-fleet`, `ambiguous-device`
 */
export async function fleetFor(session: RegistrarSession, name: string, given: string | undefined): Promise<string> {
  if (name.trim() === "") {
    throw new SwarmkeepError("the name of the device is empty", {
      kind: "usage",
      code: "bad-name",
      advice: "Give a name, such as lamp-1.",
    });
  }
  const known = await withAnswers(session, {}, async (answers) => {
    const device = await answers.find(`name:${name}`);
    expectNameAsSerial(device, name);
    return answers.fleetNames().get(device.fleet);
  }).catch((error: unknown) => {
    if (!hasCode(error, "no-such-device")) throw error;
    return undefined;
  });
  if (known === undefined || given === undefined || given === known) return known ?? given ?? DEFAULT_FLEET;
  throw new SwarmkeepError(`the fleet ${known} already has a device ${quotedText(name)}`, {
    kind: "usage",
    code: "name-in-other-fleet",
    advice: "Choose another name for the new device, or leave out the fleet to get that one.",
    details: { fleet: known },
  });
}

/** A fleet finds a device by its serial number. For any other, it would register a second device with this name. */
function expectNameAsSerial(device: KnownDevice, name: string): void {
  if (isSameLabel("serial", device.serialNumber ?? undefined, device.name ?? undefined)) return;
  throw new SwarmkeepError(`${quotedText(name)} is the name of device ${device.index}, which a list has added`, {
    kind: "usage",
    code: "bad-name",
    advice: "Choose another name for the new device.",
    details: { index: device.index },
  });
}
