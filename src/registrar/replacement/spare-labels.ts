/** Reads the serial number and the MAC address of a request's spare. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { TOKEN_LIMITS, isTokenSerial } from "../../ca/client/provisioning/join-token.js";
import { withoutPrefix } from "../../fleet/answers/device-finder.js";
import { macAddressOf } from "../../fleet/inventory/labels.js";
import { cleanCell } from "../../fleet/inventory/list-source.js";
import type { ReplaceRequest } from "../operations/replace-types.js";

export interface SpareLabels {
  readonly serial: string;
  readonly mac: string | undefined;
}

/** @throws SwarmkeepError `bad-inventory` */
export function spareLabels({ spare }: ReplaceRequest): SpareLabels | undefined {
  if (spare === undefined) return undefined;
  const given = typeof spare?.serialNumber === "string" ? cleanCell(spare.serialNumber) : "";
  // Users name the replaced device with a prefix, and may do the same here.
  const { only = "serial", text: serial } = withoutPrefix(given);
  if (only !== "serial" || !isTokenSerial(serial))
    throw badSpare(given, `a serial number of one line, with 1 to ${TOKEN_LIMITS.serialNumber} characters`);
  if (spare.mac === undefined) return { serial, mac: undefined };
  const mac = macAddressOf(String(spare.mac));
  if (mac === undefined) throw badSpare(String(spare.mac), "a MAC address");
  return { serial, mac };
}

function badSpare(value: string, expected: string): SwarmkeepError {
  return new SwarmkeepError(`the spare's ${quotedText(value)} is not ${expected}`, {
    kind: "usage",
    code: "bad-inventory",
    advice: "Nothing was changed. Give the value that is printed on the spare.",
  });
}
