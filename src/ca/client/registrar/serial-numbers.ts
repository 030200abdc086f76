/**
 * Serial numbers of a fleet's devices (docs/protocol.md, section 14.6). The registrar's folder has them all, since a page is
 * signed as a whole, and validators show pages only to each other.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { encodeCbor } from "../../../base/encoding/cbor.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { retry } from "../../../base/runtime/retry.js";
import { quotedText } from "../../../base/statements/text.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import type { Validators } from "../../../committee/client/swarm-signature.js";
import { labelOfSerial } from "../../core/names/device-names.js";
import {
  PAGES_AT_ONCE,
  PAGE_DEVICES,
  encodeSerialPage,
  encodeSerials,
  isSerialNumber,
  pageOf,
} from "../../core/names/serial-page.js";
import { CA_PATH } from "../../core/paths.js";
import { deliver, deliverToCandidates } from "./deliveries.js";
import type { Inventory } from "./inventory/inventory.js";
import { readRows } from "./inventory/list-rows.js";
import { ListProblem, type ListSource, type Row } from "./inventory/list-source.js";
import type { RegistrarFolder } from "./registrar-folder.js";
import { signByAccount } from "./registrar.js";
import { type SerialNumbers, storeSerials, storedSerials } from "./serial-file.js";
import { batchesOfFleet } from "../../../committee/client/mesh/mesh-state.js";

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
          // A sheet has no trailing separator that could show an empty cell.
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

/** Returns the serial numbers after a change. @throws SwarmkeepError `bad-serials` if two devices would get one name */
export function mergeSerials(known: SerialNumbers, changed: SerialNumbers): SerialNumbers {
  const merged = new Map([...new Map([...known, ...changed])].filter(([, serial]) => serial !== ""));
  const holders = new Map<string, number>();
  for (const [index, serial] of merged) {
    const other = holders.get(labelOfSerial(serial));
    if (other !== undefined) throw badTable(`devices ${other} and ${index} would both be ${labelOfSerial(serial)}`);
    holders.set(labelOfSerial(serial), index);
  }
  return merged;
}

export interface GivenSerials {
  /** Number of the fleet's devices with a serial number. */
  readonly devices: number;
  /** Accounts of members that lack a page; they fetch it when they need it. */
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
  const issued = Math.max(Math.floor(Date.now() / 1000), stored.issued + 1);
  await storeSerials(folder.path, fleetId, { issued, serials: merged });

  const signed = async (page: number): Promise<Uint8Array> => {
    const serials = Array.from({ length: PAGE_DEVICES }, (_, i) => merged.get(page * PAGE_DEVICES + i) ?? "");
    const values = { fleetId, ruleHash: keccak_256(encodeSerials({ page, serials })), issued };
    const signature = await signByAccount(ledger, wallet, "fleets", "HostNameRule", values);
    return encodeSerialPage({ fleetId, issued, page, serials, signature });
  };
  const pages = [...new Set([...changed.keys()].map(pageOf))];
  const missed = new Set<string>();
  for (let first = 0; first < pages.length; first += PAGES_AT_ONCE) {
    const part: Uint8Array[] = [];
    for (const page of pages.slice(first, first + PAGES_AT_ONCE)) part.push(await signed(page));
    const body = encodeCbor(part);
    const given = await retry(() => deliver(ledger, validators, CA_PATH.serials, body, "serial numbers"), {
      attempts: first === 0 ? 1 : 3,
      // After 20 deliveries, validators take one of an address in 5 s.
      delayAfter: () => 5_000,
    });
    await deliverToCandidates(ledger, given, CA_PATH.serials, body);
    for (const { account, error } of given) if (error !== undefined) missed.add(account);
  }
  return { devices: merged.size, missed: [...missed] };
}

async function expectOfFleet(ledger: MeshLedger, fleetId: number, changed: SerialNumbers): Promise<void> {
  const batches = await batchesOfFleet(ledger, fleetId);
  const ranges = batches.map(({ base, count }) => [Number(base), Number(base + count)] as const);
  const stranger = [...changed.keys()].find((index) => !ranges.some(([from, to]) => from <= index && index < to));
  if (stranger !== undefined) throw badTable(`device ${stranger} does not belong to fleet ${fleetId}`);
}
