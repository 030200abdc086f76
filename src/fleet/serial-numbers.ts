/** Serial numbers of a fleet's devices (docs/protocol/est.md, section 6). */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { labelOfSerial } from "../ca/core/names/device-names.js";
import { imitatesAttribute } from "../ca/core/names/device-names.js";
import { SERIALS, isSerialNumber } from "../ca/core/names/device-page.js";
import { givePages } from "./device-pages.js";
import type { Inventory } from "./inventory/inventory.js";
import { readRows } from "./inventory/list-rows.js";
import { ListProblem, type ListSource, type Row } from "./inventory/list-source.js";
import type { RegistrarFolder } from "./registrar-folder.js";
import { type SerialNumbers, storedSerials } from "./serial-file.js";
import { batchesOfFleet } from "../committee/client/mesh-state.js";

function badTable(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the serial numbers cannot be registered: ${problem}`, {
    kind: "usage",
    code: "bad-serials",
    advice: "Write one line `index,serial` for each device, with up to 64 letters, digits, spaces and '()+,-./:=?",
  });
}

/** Reads rows `index,serial` in CSV or xlsx; the first may name the columns. @throws SwarmkeepError `bad-serials` */
export async function readSerialTable(source: ListSource): Promise<SerialNumbers> {
  const serials = new Map<number, string>();
  const isIndex = (cell = ""): boolean => /^[0-9]{1,10}$/.test(cell);
  let rows = 0;
  const take = ({ line, cells }: Row): void => {
    const [digits = "", serial = "", ...others] = cells;
    if (rows++ === 0 && !/[0-9]/.test(digits)) return;
    if (!isIndex(digits) || others.some((cell) => cell !== "") || (serial !== "" && !isSerialNumber(serial))) {
      throw badTable(`row ${line} is ${quotedText(cells.join())}`);
    }
    if (serials.has(Number(digits))) throw badTable(`row ${line} repeats device ${digits}`);
    serials.set(Number(digits), serial);
  };
  await readRows(
    source,
    {},
    {
      rate: (all) => [all.filter(({ cells }) => isIndex(cells[0])).length],
      isAscii: true,
      begin:
        ({ kind }) =>
        (row) => {
          // In CSV an empty serial needs a trailing separator. A sheet has no equivalent, so one cell suffices there.
          if (kind !== "xlsx" && row.cells.length < 2)
            throw badTable(`row ${row.line} is ${quotedText(row.cells.join())}`);
          take(row);
        },
    },
  ).catch((error: unknown) => Promise.reject(error instanceof ListProblem ? badTable(error.message) : error));
  return serials;
}

/** Returns the serial numbers in the inventory of a fleet. @throws SwarmkeepError `bad-serials` */
export async function serialsOfInventory(inventory: Inventory, fleetId: number): Promise<SerialNumbers> {
  const serials = new Map<number, string>();
  for await (const { index, serial } of inventory.devices({ fleetId })) {
    if (serial === undefined) continue;
    if (!isSerialNumber(serial))
      throw badTable(`a certificate cannot contain ${quotedText(serial)} of device ${index}`);
    serials.set(index, serial);
  }
  if (serials.size === 0) throw badTable(`no device of fleet ${fleetId} has one in an inventory`);
  return serials;
}

/**
 * Returns the serial numbers after a change.
 * @throws SwarmkeepError `bad-serials` if two devices would get one name, or validators would not certify a number
 */
export function mergeSerials(known: SerialNumbers, changed: SerialNumbers): SerialNumbers {
  const merged = new Map([...new Map([...known, ...changed])].filter(([, serial]) => serial !== ""));
  const holders = new Map<string, number>();
  for (const [index, serial] of merged) {
    if (imitatesAttribute(serial)) throw badTable(`${quotedText(serial)} of device ${index} contains OU= or CN=`);
    const other = holders.get(labelOfSerial(serial));
    if (other !== undefined) throw badTable(`devices ${other} and ${index} would both be ${labelOfSerial(serial)}`);
    holders.set(labelOfSerial(serial), index);
  }
  return merged;
}

export interface GivenSerials {
  /** Number of the fleet's devices with a serial number. */
  readonly devices: number;
  /**
   * Accounts of the members that did not accept a page of serial numbers. They fetch it from the others when they need
   * it.
   */
  readonly missed: readonly string[];
}

/**
 * Signs the pages of the changed devices, and sends them to all validators.
 * @throws SwarmkeepError `bad-serials`, `too-few-validators`
 */
export async function giveSerials(
  ledger: MeshLedger,
  validators: Validators,
  { folder, wallet }: Pick<RegistrarFolder, "folder" | "wallet">,
  fleetId: number,
  changed: SerialNumbers,
): Promise<GivenSerials> {
  await expectOfFleet(ledger, fleetId, changed);
  const stored = await storedSerials(folder.path, fleetId);
  const merged = mergeSerials(stored.serials, changed);
  const missed = await givePages(ledger, validators, { folder, wallet }, { kind: SERIALS, fleetId, changed });
  return { devices: merged.size, missed };
}

async function expectOfFleet(ledger: MeshLedger, fleetId: number, changed: SerialNumbers): Promise<void> {
  const batches = await batchesOfFleet(ledger, fleetId);
  const ranges = batches.map(({ base, count }) => [Number(base), Number(base + count)] as const);
  const stranger = [...changed.keys()].find((index) => !ranges.some(([from, to]) => from <= index && index < to));
  if (stranger !== undefined) throw badTable(`device ${stranger} does not belong to fleet ${fleetId}`);
}
