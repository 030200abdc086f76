/** Reads inventories that versions before 0.8.0 stored: they have no headings for their serial numbers, MAC addresses and names. */
import { CERTAIN, certaintyOf } from "./headings.js";
import { LABELS } from "./labels.js";
import { type DeviceCells, hasColumn } from "../device-columns.js";

/**
 * Gives a device of such an inventory its labels as further columns. A heading that a setting already has keeps the
 * label that it had. Any other heading gets one only if it can mean nothing else, such as `Serial number`.
 * @param wanted the headings that the setting is to have
 * @param stored the headings that the setting has in the registrar's folder
 */
export function withLabelColumns<Device extends DeviceCells>(
  device: Device,
  wanted: readonly string[],
  stored: readonly string[],
): Device {
  if (device.labelHeadings !== undefined) return device;
  const columns = wanted.flatMap((heading) => {
    if (hasColumn(device, heading)) return [];
    const least = stored.includes(heading) ? 1 : CERTAIN;
    const label = LABELS.find((one) => certaintyOf(one, heading) >= least);
    return label === undefined ? [] : [[heading.trim().normalize("NFC"), device[label] ?? ""] as const];
  });
  return columns.length === 0 ? device : { ...device, columns: { ...device.columns, ...Object.fromEntries(columns) } };
}
