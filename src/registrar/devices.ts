/** Finds the devices that a request names. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { MAXIMUM_INDEXES } from "../ca/core/drl-tree.js";
import { withLedger } from "../committee/client/ledger.js";
import { readMeshState } from "../committee/client/mesh-state.js";
import {
  type FoundDevice,
  isPadded,
  noSuchDevice,
  openDeviceFinder,
  withoutPrefix,
} from "../fleet/answers/device-finder.js";
import { deviceOfCertificate } from "../fleet/answers/validators-record.js";
import type { RegistrarFolder } from "../fleet/registrar-folder.js";
import { revokedAlready } from "../fleet/revocation.js";
import { possibleCopy } from "./possible-copies.js";
import { type Confined, type DeviceName, expectWhole, isWithin } from "./requests.js";
import type { RegistrarSession } from "./session.js";

export interface DeviceSearch extends Confined {
  /** Searches only this batch, which need not be registered. */
  readonly batch?: string | undefined;
  /** Searches only this fleet, so that the labels of others make no name ambiguous. `withinFleets` overrides it. */
  readonly fleetId?: number | undefined;
}

export interface NamedDevices {
  /** One for each name, in their order. */
  readonly devices: readonly FoundDevice[];
  readonly warnings: readonly string[];
}

/**
 * Returns a warning if a padded number such as `002` was read as an index. That happens only in folders without serial
 * numbers, such as those from older versions.
 */
export function paddingWarnings(name: DeviceName, index: number): string[] {
  const text = String(name);
  if (!isPadded(text) || Number(text) !== index) return [];
  return [`${text} is read as the index ${index}, since this folder has no serial numbers`];
}

/** @throws SwarmkeepError `bad-number` */
export function checkedName(name: DeviceName): DeviceName {
  return typeof name === "string" ? name : expectIndex(name);
}

function expectIndex(index: number): number {
  return expectWhole(index, "the index of a device", MAXIMUM_INDEXES - 1);
}

/**
 * Returns the device for each name. Without `withinFleets`, an index that the folder lacks is returned as it is, and
 * the ledger decides later.
 * @throws SwarmkeepError `no-such-device`, `ambiguous-device`
 */
export async function findDevices(
  registrar: RegistrarFolder,
  names: readonly DeviceName[],
  search: DeviceSearch = {},
): Promise<NamedDevices> {
  const named = await findInFolder(registrar, names, search).catch((error: unknown) =>
    despiteDamage(error, names, search),
  );
  if (search.withinFleets === undefined || named.devices.every(({ device }) => device !== undefined)) return named;
  const { projection } = await withLedger(registrar.mesh, readMeshState);
  const outside = named.devices.findIndex(({ index }) => !isWithin(search, projection.batchOf(BigInt(index))?.fleetId));
  if (outside === -1) return named;
  throw noSuchDevice(String(names[outside]), search.batch, search.withinFleets);
}

async function findInFolder(
  registrar: RegistrarFolder,
  names: readonly DeviceName[],
  { batch, fleetId, withinFleets }: DeviceSearch,
): Promise<NamedDevices> {
  const fleets = withinFleets ?? (fleetId === undefined ? undefined : [fleetId]);
  const finder = await openDeviceFinder(
    registrar.folder.path,
    (serial) => deviceOfCertificate(registrar, serial, fleets),
    (indexes) => withLedger(registrar.mesh, (ledger) => revokedAlready(ledger, indexes)).catch(noneIfUnreachable),
    fleets,
  );
  // A confined request comes from a backend, which passes on any serial number, and shows nobody the device first.
  const isStrict = withinFleets !== undefined;
  const devices = await finder.findAll(names.map(checkedName), { batch, isStrict });
  const warnings = devices.flatMap(({ by, index }, at) =>
    by === "index" ? paddingWarnings(names[at] as DeviceName, index) : [],
  );
  return { devices, warnings };
}

/** Without the ledger, a label of several devices stays ambiguous, and the error says how to name one of them. */
function noneIfUnreachable(error: unknown): [] {
  if (error instanceof SwarmkeepError && error.kind === "network") return [];
  throw error;
}

/** Accepts indexes even if the inventory is damaged, so that a stolen device can be revoked at once. */
function despiteDamage(error: unknown, names: readonly DeviceName[], { withinFleets }: Confined): NamedDevices {
  const isDamage = error instanceof SyntaxError || (error instanceof SwarmkeepError && error.kind === "environment");
  if (!isDamage) throw error;
  const indexes = names.map(checkedName).map((name) => {
    if (typeof name === "number") return name;
    const { only, text } = withoutPrefix(name);
    return only === "index" && /^[0-9]{1,9}$/.test(text) ? Number(text) : NaN;
  });
  if (indexes.some(Number.isNaN)) throw error;
  // The error names a file, which may be of another fleet's batch.
  const warning = withinFleets === undefined ? error.message : "a batch in the registrar's folder cannot be read";
  return { devices: indexes.map((index) => ({ index, by: "index", device: undefined })), warnings: [warning] };
}

/** Returns the indexes of the devices to revoke, hold or release, each once. A list of indexes needs no search. */
export async function findIndexes(
  session: RegistrarSession,
  names: readonly DeviceName[],
  { withinFleets }: Confined,
): Promise<{ readonly indexes: readonly number[]; readonly warnings: readonly string[] }> {
  if (withinFleets === undefined && names.every((name) => typeof name === "number"))
    return { indexes: [...new Set(names.map(expectIndex))], warnings: [] };
  const { devices, warnings } = await findToChange(session, names, { withinFleets });
  return { indexes: [...new Set(devices.map(({ index }) => index))], warnings };
}

/** Same as `findDevices`, with a warning if a label may have reached only a copy of its device. */
export async function findToChange(
  session: RegistrarSession,
  names: readonly DeviceName[],
  { withinFleets }: Confined,
): Promise<NamedDevices> {
  const { devices, warnings } = await findDevices(session.registrar, names, { withinFleets });
  const copy = await possibleCopy(session, devices, { withinFleets });
  return { devices, warnings: copy === undefined ? warnings : [...warnings, copy.message] };
}
