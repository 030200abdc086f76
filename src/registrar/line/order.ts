/** A checked request of `add`, and the devices that are left out of it on its way along the line. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { checkedScope } from "../../base/runtime/option-values.js";
import { isJsonObject } from "../../base/statements/json.js";
import { quotedText } from "../../base/statements/text.js";
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import { FIRST_BOOT_CLIENTS } from "../../ca/core/first-boot.js";
import { importRows } from "../../fleet/inventory/given-rows.js";
import { comparable } from "../../fleet/inventory/labels.js";
import { cleanCell } from "../../fleet/inventory/list-source.js";
import type { PlanProblem } from "../../fleet/settings-plan.js";
import { authorOf } from "../audit/orders.js";
import type { Attempt } from "../idempotency/request-log.js";
import type { AddRequest, NewDevice, RefusedDevice } from "../operations/add-types.js";
import { conflict, expectChoice, expectLifetime, expectWhole, isWithin } from "../requests.js";
import { ADD_LIMITS } from "./limits.js";

/** The place of a request's devices in a batch. It is the request's note, and is stored before the batch exists. */
export interface Placement {
  readonly batch: string;
  /** For each accepted device, its position in the request and in the batch. */
  readonly positions: readonly (readonly [inRequest: number, inBatch: number])[];
  readonly refused: readonly RefusedDevice[];
}

/** A valid device of an order. */
export interface Entry {
  readonly order: Order;
  /** In the request. */
  readonly position: number;
  readonly row: NewDevice;
  /** The key in hexadecimal digits, for comparisons. */
  readonly key: string | undefined;
}

export class Order {
  readonly request: AddRequest;
  readonly attempt: Attempt<Placement>;
  readonly hasKeys: boolean;
  /** For the audit record. */
  readonly author: string;
  /** Undefined without codes. */
  readonly codeSeconds: number | undefined;
  readonly #entries = new Map<number, Entry>();
  readonly #refusals = new Map<number, SwarmkeepError>();

  /** @throws SwarmkeepError for an error of the request as a whole */
  constructor(request: AddRequest, attempt: Attempt<Placement>) {
    expectRequest(request);
    const { devices, withCodes, codeLifetimeSeconds = 86_400 } = request;
    [this.request, this.attempt, this.hasKeys] = [request, attempt, devices[0]?.key !== undefined];
    this.author = authorOf(request);
    this.codeSeconds = withCodes === true ? codeLifetimeSeconds : undefined;
    for (const [position, row] of devices.entries()) {
      try {
        this.#entries.set(position, { order: this, position, row, key: checkedKey(row, position) });
      } catch (error) {
        if (!(error instanceof SwarmkeepError)) throw error;
        this.refuse(position, error);
      }
    }
  }

  /** The devices that are not refused. */
  get entries(): Entry[] {
    return [...this.#entries.values()];
  }

  get refused(): RefusedDevice[] {
    return this.#sorted().map(([position, { code, message, advice }]) => ({ position, code, message, advice }));
  }

  /** The error of the first refused device. */
  get refusal(): SwarmkeepError | undefined {
    return this.#sorted()[0]?.[1];
  }

  refuse(position: number, error: SwarmkeepError): void {
    this.#entries.delete(position);
    this.#refusals.set(position, error);
  }

  #sorted(): [number, SwarmkeepError][] {
    return [...this.#refusals].sort(([one], [other]) => one - other);
  }
}

function expectRequest(request: AddRequest): void {
  const { fleet, devices, withCodes, codeLifetimeSeconds, firstBoot, scope, lifetimeSeconds, deviceClass } = request;
  if (!isWithin(request, expectWhole(fleet, "fleet"))) throw unknownFleet(fleet);
  const count = Array.isArray(devices) ? devices.filter(isJsonObject).length : 0;
  expectWhole(count === devices?.length ? count : 0, "the number of devices", ADD_LIMITS.devices, 1);
  const headings = new Set(devices.flatMap(({ columns }) => Object.keys(columns ?? {})));
  expectWhole(headings.size, "the number of headings", ADD_LIMITS.headings);
  const keys = devices.filter(({ key }) => key !== undefined).length;
  if (keys > 0 && keys < count) throw conflict("only some of the devices have a key", "Send the others separately.");
  if (keys > 0 && firstBoot !== undefined) throw conflict("firstBoot needs devices without keys", "Leave it out.");
  if (firstBoot !== undefined) expectChoice(firstBoot, "firstBoot", FIRST_BOOT_CLIENTS);
  if (scope !== undefined) checkedScope(scope);
  if (lifetimeSeconds !== undefined) expectLifetime(lifetimeSeconds, "lifetimeSeconds");
  if (deviceClass !== undefined) expectWhole(deviceClass, "deviceClass", 0xff);
  if (codeLifetimeSeconds === undefined) return;
  if (withCodes !== true) throw conflict("codeLifetimeSeconds needs withCodes", "Ask for codes, or leave it out.");
  expectWhole(codeLifetimeSeconds, "codeLifetimeSeconds", MAXIMUM_CODE_LIFETIME, 60);
}

/** Checks a device on its own, and returns its key. @throws SwarmkeepError `bad-inventory` */
function checkedKey(row: NewDevice, position: number): string | undefined {
  const { serialNumber } = row;
  if (typeof serialNumber !== "string" || comparable("serial", cleanCell(serialNumber)) === undefined)
    throw badDevice(position, "has no serial number", "Give each device its serial number.");
  if (JSON.stringify(row).length > ADD_LIMITS.characters)
    throw badDevice(position, `has more than ${ADD_LIMITS.characters} characters`, "Leave out some columns.");
  try {
    const { keys } = importRows([row]);
    return keys.length === 0 ? undefined : bytesToHex((keys.at(0) as DeviceKey).bytes);
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    throw badDevice(position, error.message.replace("devices[0] ", ""), error.advice);
  }
}

export function badDevice(row: number, problem: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(`devices[${row}] ${problem}`, {
    kind: "usage",
    code: "bad-inventory",
    advice,
    details: { row },
  });
}

/** Restates a problem in terms of the request, since the indexes from `base` on belong to a discarded batch. */
export function badSetting({ position, row }: Entry, problem: PlanProblem, base: number): SwarmkeepError {
  const { device, error, conflict: taken } = problem;
  const holder = taken && taken.holder < base ? `device ${taken.holder}` : "another device that is being added";
  const reason = taken
    ? `${holder} already has ${taken.value}`
    : error.message.replace(`device ${device} `, "this device ");
  const correct = "Correct this device in the request, and send it with a new idempotency key.";
  return new SwarmkeepError(`devices[${position}] with the serial number ${quotedText(row.serialNumber)}: ${reason}`, {
    kind: error.kind,
    code: error.code,
    // That advice says who can grant the name.
    advice: error.code === "name-not-allowed" ? `${correct} ${error.advice}` : correct,
    details: { row: position },
  });
}

export function unknownFleet(fleet: number): SwarmkeepError {
  return new SwarmkeepError(`this registrar has no fleet ${fleet}`, {
    kind: "usage",
    code: "unknown-fleet",
    advice: "Give the number of one of your fleets.",
  });
}
