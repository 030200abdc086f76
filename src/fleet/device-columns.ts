/** Finds a device's cell by the heading that a profile or a template names. No heading stands for another column. */
import { quotedText } from "../base/statements/text.js";
import { isSameHeading } from "./inventory/headings.js";
import type { InventoryDevice } from "./inventory/inventory.js";
import { LABELS } from "./inventory/labels.js";

export type DeviceCells = Pick<InventoryDevice, "index" | "serial" | "mac" | "name" | "columns" | "labelHeadings">;

const PLACEHOLDER = /\{([^{}]+)\}/g;

/** Returns an empty text for an empty cell, and undefined if the device's list has no such column. */
function findCell(device: DeviceCells, heading: string): string | undefined {
  if (heading === "index") return String(device.index);
  const isWanted = (one: string | undefined): boolean => one !== undefined && one !== "" && isSameHeading(one, heading);
  const column = Object.keys(device.columns).find(isWanted);
  if (column !== undefined) return device.columns[column];
  // A list may use the column `Name` as its serial numbers, so its own headings come before the names of the labels.
  const own = LABELS.find((_, at) => isWanted(device.labelHeadings?.[at]));
  if (own !== undefined) return device[own] ?? "";
  const label = LABELS.find((one) => one === heading.trim());
  if (label === undefined) return undefined;
  // Serial numbers may also be registered later, without a list.
  const isListed = label === "serial" || device.labelHeadings?.[LABELS.indexOf(label)] !== "";
  return device[label] ?? (isListed ? "" : undefined);
}

export const hasColumn = (device: DeviceCells, heading: string): boolean => findCell(device, heading) !== undefined;

/** Returns undefined also for an empty cell. */
export const cellOf = (device: DeviceCells, heading: string): string | undefined =>
  findCell(device, heading) || undefined;

/** Returns the headings that a template has in braces. */
export const headingsIn = (template = ""): string[] =>
  Array.from(template.matchAll(PLACEHOLDER), ([, heading]) => heading as string);

/** Fills in a template for a device, or describes the value that the device lacks. */
export function filled(template: string, device: DeviceCells): { text: string } | { lack: string } {
  let missing: string | undefined;
  const text = template.replace(PLACEHOLDER, (_, heading: string) => cellOf(device, heading) ?? (missing ??= heading));
  if (missing === undefined) return { text };
  return { lack: `device ${device.index} has no value for ${quotedText(missing)}, only for ${headingsOf(device)}` };
}

/** Lists the headings under which a device has a cell. */
export function headingsOf(device: DeviceCells): string {
  const headings = Object.keys(device.columns).filter((one) => device.columns[one]);
  return ["index", ...LABELS.filter((one) => device[one]), ...headings].map((one) => quotedText(one)).join(", ");
}
