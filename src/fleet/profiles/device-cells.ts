/** Takes a device's cells for a profile from its inventory, and checks them as validators will. */
import type { SwarmkeepError } from "../../base/runtime/errors.js";
import { applyProfile } from "../../ca/core/profiles/device-profile.js";
import { type CertificateProfile, columnsOf } from "../../ca/core/profiles/profile.js";
import {
  MAXIMUM_CELLS_LENGTH,
  type ProfileCells,
  isProfileCells,
  joinCells,
} from "../../ca/core/profiles/profile-cells.js";
import { type DeviceCells, cellOf, headingsOf } from "../device-columns.js";
import { badCells } from "../setting-kinds.js";

export function cellsOf(columns: readonly string[], device: DeviceCells): ProfileCells {
  return new Map(
    columns.flatMap((column) => {
      const cell = cellOf(device, column);
      return cell === undefined ? [] : [[column, cell] as const];
    }),
  );
}

/** Returns cells as the value of a page, without those that it cannot have; empty if they are too long. */
export function pageValueOf(cells: ProfileCells): string {
  const value = joinCells(new Map([...cells].filter(([, cell]) => /^[^\p{Cc}\p{Cs}]+$/u.test(cell))));
  return isProfileCells(value) ? value : "";
}

/**
 * Returns the error for a device's first missing or invalid cell, if it has one. Grants are not checked.
 * @param place names the device or its row
 */
export function cellProblem(
  profile: CertificateProfile,
  device: DeviceCells,
  place: string,
): SwarmkeepError | undefined {
  const columns = columnsOf(profile);
  const cells = cellsOf(columns, device);
  const { omissions } = applyProfile({ profile, cells, rights: () => ({ registrar: "", grants: [] }) }, 0);
  const wrong = omissions.find(({ code }) => code === "bad-profile");
  if (wrong !== undefined) {
    const present = cells.size < columns.length ? `; the row has cells for ${headingsOf(device)}` : "";
    return badCells(`${place}: ${wrong.message.replace(/^[^:]*: /, "")}${present}`);
  }
  if (columns.length === 0 || pageValueOf(cells) !== "") return undefined;
  return badCells(`${place}: its cells and their headings have more than ${MAXIMUM_CELLS_LENGTH} bytes`);
}
