/** Serial numbers of a fleet's devices (docs/protocol/est.md, section 6). */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { isSerialNumber } from "../ca/core/names/device-page.js";
import { readRows } from "./inventory/list-rows.js";
import { ListProblem, type ListSource, type Row } from "./inventory/list-source.js";
import type { SerialNumbers } from "./serial-file.js";
import { batchesOfFleet } from "../committee/client/mesh-state.js";

export function badSerials(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the serial numbers cannot be registered: ${problem}`, {
    kind: "usage",
    code: "bad-serials",
    advice:
      "Give each device a serial number of its own, with up to 64 letters, digits, spaces and '()+,-./:=? in the inventory, or in a line `index,serial` for `swarmkeep fleet serials`.",
  });
}

/** Reads rows `index,serial` in CSV or xlsx; the first may name the columns. @throws SwarmkeepError `bad-serials` */
export async function readSerialTable(source: ListSource): Promise<SerialNumbers> {
  const serials = new Map<number, string>();
  const isIndex = (cell = ""): boolean => /^[0-9]{1,10}$/.test(cell);
  let rows = 0;
  const take = ({ line, cells }: Row): void => {
    const [digits = "", serial = "", ...others] = cells;
    if (rows++ === 0 && !/[0-9]/.test(digits)) {
      // Numeric serial numbers in the first column would pass for indexes.
      if (!/serial/i.test(digits) && !/index/i.test(serial)) return;
      throw badSerials(`the columns are ${quotedText(cells.join())}, but the first has to be the index`);
    }
    if (!isIndex(digits) || others.some((cell) => cell !== "") || (serial !== "" && !isSerialNumber(serial))) {
      throw badSerials(`row ${line} is ${quotedText(cells.join())}`);
    }
    if (serials.has(Number(digits))) throw badSerials(`row ${line} repeats device ${digits}`);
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
            throw badSerials(`row ${row.line} is ${quotedText(row.cells.join())}`);
          take(row);
        },
    },
  ).catch((error: unknown) => Promise.reject(error instanceof ListProblem ? badSerials(error.message) : error));
  return serials;
}

/** Checks that all devices of a table belong to a fleet. @throws SwarmkeepError `bad-serials` */
export async function expectOfFleet(ledger: MeshLedger, fleetId: number, changed: SerialNumbers): Promise<void> {
  const batches = await batchesOfFleet(ledger, fleetId);
  const ranges = batches.map(({ base, count }) => [Number(base), Number(base + count)] as const);
  const stranger = [...changed.keys()].find((index) => !ranges.some(([from, to]) => from <= index && index < to));
  if (stranger !== undefined) throw badSerials(`device ${stranger} does not belong to fleet ${fleetId}`);
}
