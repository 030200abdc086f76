/** Refuses the devices of a round that repeat a living device of the fleet, or each other. */
import { refused } from "../../base/statements/errors.js";
import { quotedText } from "../../base/statements/text.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { Inventory } from "../../fleet/inventory/inventory.js";
import { comparable } from "../../fleet/inventory/labels.js";
import { cleanCell } from "../../fleet/inventory/list-source.js";
import { revokedAlready } from "../../fleet/revocation.js";
import { type Entry, badDevice } from "./order.js";

/** Of two equal devices, the first stays. A held device keeps its serial number. */
export async function refuseDuplicates(
  ledger: MeshLedger,
  inventory: Inventory,
  fleetId: number,
  entries: readonly Entry[],
): Promise<void> {
  const serials = entries.map(({ row }) => cleanCell(row.serialNumber));
  const matches = await inventory.findAll(serials, { fleetId }, ["serial"]);
  const holders = matches.map((own) => own.map(({ device }) => device.index));
  const named = [...new Set(holders.flat())];
  const revoked = new Set(named.length === 0 ? [] : await revokedAlready(ledger, named));
  const seen = new Set<string>();
  for (const [i, { order, position, row, key }] of entries.entries()) {
    const living = holders[i]?.find((index) => !revoked.has(index));
    const serial = `serial ${comparable("serial", cleanCell(row.serialNumber))}`;
    const mac = comparable("mac", row.mac);
    const others = [...(mac === undefined ? [] : [`mac ${mac}`]), ...(key === undefined ? [] : [`key ${key}`])];
    if (living !== undefined || seen.has(serial)) order.refuse(position, serialTaken(row.serialNumber, living));
    else if (others.some((one) => seen.has(one))) {
      const problem = "has the MAC address or the key of another device that is being added";
      order.refuse(position, badDevice(position, problem, "Give each device its own."));
    } else for (const one of [serial, ...others]) seen.add(one);
  }
}

function serialTaken(serialNumber: string, index: number | undefined) {
  const holder = index === undefined ? "another device that is being added" : `device ${index}`;
  return refused(
    "serial-taken",
    `${holder} already has the serial number ${quotedText(serialNumber)}`,
    "Give another serial number, or replace or revoke that device.",
    { index },
  );
}
