/** Checks a request of `onboard` and reads its list, which needs no registrar. */
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope } from "../../base/runtime/option-values.js";
import { isJsonObject } from "../../base/statements/json.js";
import { TOKEN_LIMITS, isTokenSerial } from "../../ca/client/provisioning/join-token.js";
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import type { ListedDevice } from "../../fleet/inventory/device-table.js";
import { importRows } from "../../fleet/inventory/given-rows.js";
import { type NewList, importInventory } from "../../fleet/inventory/import.js";
import { comparable } from "../../fleet/inventory/labels.js";
import { ListProblem, cleanCell } from "../../fleet/inventory/list-source.js";
import { authorOf } from "../audit/orders.js";
import { expectName } from "../batches.js";
import { badDevice } from "../line/order.js";
import type { OnboardRequest } from "../operations/onboard-types.js";
import { termsOf } from "../registration.js";
import { expectNoSuccessorName } from "../replacement/successor.js";
import { conflict, expectWhole } from "../requests.js";

/** A result has all its tokens in memory. The name leaves room for the number of a batch. */
export const ONBOARD_LIMITS = { devices: 50_000, name: 56 } as const;
const NO_SERIAL = `needs a serial number of one line, with at most ${TOKEN_LIMITS.serialNumber} characters`;

export interface OnboardPlan {
  readonly request: OnboardRequest;
  readonly author: string;
  readonly tokenSeconds: number;
  /** The given devices by `serialKey`, with their keys if they have any. */
  readonly listed: ReadonlyMap<string, { readonly serial: string; readonly key: DeviceKey | undefined }>;
  /** How `inventory` was read. */
  readonly list: NewList | undefined;
}

/** Returns the form in which serial numbers are compared. */
export const serialKey = (serial = ""): string => comparable("serial", cleanCell(serial)) ?? "";

/** @throws SwarmkeepError for every error in the request */
export async function planOnboarding(request: OnboardRequest): Promise<OnboardPlan> {
  const { name, devices, inventory, scope, reissue = false, tokenLifetimeSeconds = 86_400 } = request;
  expectName(name);
  expectNoSuccessorName(name);
  expectWhole(name.length, "the length of the fleet's name", ONBOARD_LIMITS.name, 1);
  termsOf(request);
  if (scope !== undefined) checkedScope(scope);
  if ("withinFleets" in request) throw conflict("onboard cannot be limited to some fleets", "Leave out withinFleets.");
  if (typeof reissue !== "boolean")
    expectWhole(
      Array.isArray(reissue) ? reissue.length : 0,
      "the number of devices in reissue",
      ONBOARD_LIMITS.devices,
      1,
    );
  if (devices !== undefined && inventory !== undefined)
    throw conflict("devices and inventory exclude each other", "Leave out one of them.");
  if ((devices ?? inventory) === undefined && reissue === false) {
    throw new SwarmkeepError("no devices were given", {
      kind: "usage",
      code: "option-missing",
      advice: "Give their list with --inventory, or ask for new tokens with --reissue.",
    });
  }
  const tokenSeconds = expectWhole(tokenLifetimeSeconds, "tokenLifetimeSeconds", MAXIMUM_CODE_LIFETIME, 60);
  const { serials, keys, list } = await readDevices(request);
  const listed = new Map(
    serials.map((serial, i) => [serialKey(serial), { serial, key: keys?.length ? keys.at(i) : undefined }]),
  );
  return { request, author: authorOf(request), tokenSeconds, listed, list };
}

async function readDevices({ devices, inventory, columns, sheet, encoding }: OnboardRequest) {
  if (devices !== undefined) {
    expectCount(Array.isArray(devices) && devices.every(isJsonObject) ? devices.length : 0);
    const { keys } = importRows(devices);
    const serials = devices.map(({ serialNumber = "" }) => cleanCell(serialNumber));
    const wrong = serials.findIndex((serial) => !isTokenSerial(serial));
    if (wrong >= 0) throw badDevice(wrong, NO_SERIAL, "Give each device its serial number.");
    return { serials, keys };
  }
  const serials: string[] = [];
  const admits = ({ row: [serial = ""] }: ListedDevice): boolean => {
    if (!isTokenSerial(serial))
      throw new ListProblem(NO_SERIAL, "Correct the row, or name the column with --column serial=HEADING.");
    expectCount(serials.push(serial));
    return true;
  };
  const list = inventory && (await importInventory(inventory, { columns, sheet, encoding, admits }));
  if (list?.tlsOnlyKeys)
    throw conflict(
      "the list has RSA or P-384 keys, which the agent cannot use",
      "Ignore the keys with --column key=none, or use `swarmkeep fleet provision` and EST.",
    );
  return { serials, keys: list?.keys, list };
}

function expectCount(count: number): void {
  expectWhole(count, "the number of devices in one list", ONBOARD_LIMITS.devices, 1);
}
