/** Checks a request of `onboard` and reads its list, which needs no registrar. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope } from "../../base/runtime/option-values.js";
import { isJsonObject } from "../../base/statements/json.js";
import { TOKEN_LIMITS, isTokenSerial } from "../../ca/client/provisioning/join-token.js";
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import type { CertificateProfile } from "../../ca/core/profiles/profile.js";
import type { ListedDevice } from "../../fleet/inventory/device-table.js";
import { importRows } from "../../fleet/inventory/given-rows.js";
import { certaintyOf } from "../../fleet/inventory/headings.js";
import { type NewList, importInventory, storedHeadings } from "../../fleet/inventory/import.js";
import { LABELS, comparable } from "../../fleet/inventory/labels.js";
import { ListProblem, cleanCell } from "../../fleet/inventory/list-source.js";
import { ReturningList } from "../../fleet/inventory/returning-list.js";
import { profileOf } from "../../fleet/profiles/choice.js";
import { authorOf } from "../audit/orders.js";
import { expectName } from "../batches.js";
import { badDevice } from "../line/order.js";
import type { OnboardRequest } from "../operations/onboard-types.js";
import { termsOf } from "../registration.js";
import { expectNoSuccessorName } from "../replacement/successor.js";
import { conflict, expectWhole } from "../requests.js";

/** A result has all its tokens in memory. The name leaves room for the number of a batch. */
export const ONBOARD_LIMITS = { devices: 50_000, name: 56 } as const;
const COUNT = "the number of devices in one list";
const NO_SERIAL = `needs a serial number of one line, with at most ${TOKEN_LIMITS.serialNumber} characters`;

export interface OnboardPlan {
  readonly request: OnboardRequest;
  readonly author: string;
  readonly tokenSeconds: number;
  /** The given devices; none for a plain `reissue`. */
  readonly rows: ReturningList;
  /** How `inventory` was read. */
  readonly list: NewList | undefined;
  readonly profile: CertificateProfile | undefined;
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
  if ((devices ?? inventory) === undefined && request.update === true)
    throw conflict("--update needs a list", "Give it with --inventory, or leave out --update.");
  if ((devices ?? inventory) === undefined && reissue === false) {
    throw new SwarmkeepError("no devices were given", {
      kind: "usage",
      code: "option-missing",
      advice: "Give their list with --inventory, or ask for new tokens with --reissue.",
    });
  }
  const tokenSeconds = expectWhole(tokenLifetimeSeconds, "tokenLifetimeSeconds", MAXIMUM_CODE_LIFETIME, 60);
  const profile = request.profile === undefined ? undefined : profileOf(request.profile);
  const rows = new ReturningList(inventory?.path);
  const list = await readDevices(request, rows);
  const indexColumn = rows.headings.findIndex((heading) => certaintyOf("index", heading) > 0);
  if (indexColumn !== -1) rows.indexCell = LABELS.length + indexColumn;
  return { request, author: authorOf(request), tokenSeconds, rows, list, profile };
}

async function readDevices(request: OnboardRequest, rows: ReturningList): Promise<NewList | undefined> {
  const { devices, inventory, columns, sheet, encoding } = request;
  if (devices !== undefined) {
    expectCount(Array.isArray(devices) && devices.every(isJsonObject) ? devices.length : 0);
    importRows(devices, rows);
    const wrong = devices.findIndex(({ serialNumber = "" }) => !isTokenSerial(cleanCell(serialNumber)));
    if (wrong >= 0) throw badDevice(wrong, NO_SERIAL, "Give each device its serial number.");
  }
  if (inventory === undefined) return undefined;
  const admits = (device: ListedDevice, place: string): boolean => {
    if (!isTokenSerial(device.row[0] ?? ""))
      throw new ListProblem(NO_SERIAL, "Correct the row, or name the column with --column serial=HEADING.");
    expectCount(rows.length + 1);
    rows.addDevice(device, place);
    return true;
  };
  const list = await importInventory(inventory, {
    columns,
    sheet,
    encoding,
    admits,
    passesRounded: true,
    passesRepeatedMacs: true,
  });
  if (list.tlsOnlyKeys > 0)
    throw conflict(
      "the list has RSA or P-384 keys, which the agent cannot use",
      "Ignore the keys with --column key=none, or use `swarmkeep fleet provision` and EST.",
    );
  rows.finish(list.reading, storedHeadings(list.reading));
  return list;
}

function expectCount(count: number): void {
  if (count > ONBOARD_LIMITS.devices) {
    throw new SwarmkeepError(
      `the list has more than ${ONBOARD_LIMITS.devices} devices, which is the limit for one call`,
      {
        kind: "usage",
        code: "too-many-devices",
        advice: "Split the list, and add each part to the same fleet. A list need not repeat the earlier devices.",
        details: { field: COUNT },
      },
    );
  }
  expectWhole(count, COUNT, ONBOARD_LIMITS.devices, 1);
}
