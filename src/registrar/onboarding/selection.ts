/** Selects the devices whose tokens a request of `onboard` returns, and those among them that get new ones. */
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { JOIN_METHOD } from "../../base/statements/cose.js";
import { quotedText } from "../../base/statements/text.js";
import { isTokenSerial } from "../../ca/client/provisioning/join-token.js";
import { noSuchDevice } from "../../fleet/answers/device-finder.js";
import type { BatchFolder } from "../../fleet/batch-folder.js";
import type { InventoryDevice } from "../../fleet/inventory/inventory.js";
import { revokedAlready } from "../../fleet/revocation.js";
import { openBatch } from "../batches.js";
import { findDevices } from "../devices.js";
import { type DeviceName, conflict } from "../requests.js";
import type { Issuing } from "./issuing.js";
import { type NamedFleet, devicesOfRows, namedFleet } from "./named-fleet.js";
import { ONBOARD_LIMITS, type OnboardPlan, serialKey } from "./plan.js";
import { isStranded, readStanding } from "./stranded.js";
import { type StoredToken, readTokens } from "./token-store.js";

export interface SelectedBatch {
  readonly batch: BatchFolder;
  /** Ascending, like `due`. */
  readonly devices: readonly InventoryDevice[];
  /** The devices that get a new token. */
  readonly due: readonly InventoryDevice[];
  readonly stored: ReadonlyMap<number, StoredToken>;
}

const canJoin = ({ serial = "", joinMethod }: InventoryDevice): boolean =>
  isTokenSerial(serial) && joinMethod === JOIN_METHOD.identityKey;

/** @throws SwarmkeepError `no-such-device`, `revoked`, `record-unavailable` */
export async function selectDevices(
  issuing: Issuing,
  { request: { name, reissue }, rows }: OnboardPlan,
): Promise<{ readonly batches: SelectedBatch[]; readonly warnings: string[] }> {
  const { registrar, folder } = issuing.turn;
  const named = await namedDevices(issuing, typeof reissue === "object" ? reissue : []);
  const chosen = new Map(named);
  const fleet = await namedFleet(folder, name);
  for (const device of reissue === true && rows.length === 0
    ? await wholeFleet(fleet)
    : await devicesOfRows(fleet, rows))
    if (device !== undefined) chosen.set(device.index, device);
  if (chosen.size > ONBOARD_LIMITS.devices)
    throw conflict(
      `the chosen devices exceed the limit of ${ONBOARD_LIMITS.devices} for one call`,
      "Give a part of them with --inventory.",
    );
  const revoked = new Set(await revokedAlready(issuing.connection.ledger, [...chosen.keys()]));
  for (const index of named.keys()) if (revoked.has(index)) throw revokedDevice(index);
  const standing = reissue === true ? await readStanding(issuing) : undefined;
  const all = [...chosen.values()].sort((one, other) => one.index - other.index);
  const [batches, without]: [SelectedBatch[], InventoryDevice[]] = [[], []];
  for (const [batchName, devices] of Map.groupBy(
    all.filter(({ index }) => !revoked.has(index)),
    ({ batch }) => batch,
  )) {
    const batch = await openBatch(registrar, batchName, {});
    const stored = await readTokens(
      registrar.sealer,
      batch,
      devices.map(({ index }) => index),
    );
    const isDue = (device: InventoryDevice): boolean => {
      if (named.has(device.index)) return true;
      if (standing !== undefined)
        return canJoin(device) && isStranded(standing, device.index, stored.get(device.index));
      // Devices from other commands have codes of their own, which a token would cancel.
      return batch.facts.fleetName === name && !stored.has(device.index);
    };
    batches.push({ batch, devices, stored, due: devices.filter(isDue) });
    if (standing === undefined) without.push(...devices.filter((one) => !stored.get(one.index)?.token && !isDue(one)));
  }
  const now = seconds(systemClock);
  const cancelled = batches.flatMap(({ devices, stored }) =>
    devices.filter(
      ({ index }) => (stored.get(index)?.expires ?? 0) > now && stored.get(index)?.issuer !== issuing.issuer,
    ),
  );
  const warnings = [
    ...about(
      reissue ? [] : cancelled,
      "a transfer, a move or an interrupted --reissue may have cancelled tokens, which --reissue replaces",
    ),
    ...about(rows.length > 0 ? all.filter(({ index }) => revoked.has(index)) : [], "revoked devices get no token"),
    ...about(without, "devices from another command or registrar get a token only with --reissue"),
  ];
  return { batches, warnings };
}

/** Leaves out the devices that have a successor, and stops at the first one above the limit. */
async function wholeFleet({ inventory, fleetId }: NamedFleet): Promise<InventoryDevice[]> {
  const devices = new Map<string, InventoryDevice>();
  for await (const device of inventory.devices({ fleetId })) {
    if (device.serial !== undefined) devices.set(serialKey(device.serial), device);
    if (devices.size > ONBOARD_LIMITS.devices) break;
  }
  return [...devices.values()];
}

async function namedDevices(
  { turn, fleetId }: Issuing,
  names: readonly DeviceName[],
): Promise<Map<number, InventoryDevice>> {
  const named = new Map<number, InventoryDevice>();
  for (const { index, device } of (await findDevices(turn.registrar, names, { fleetId })).devices) {
    if (device === undefined) throw noSuchDevice(`index:${index}`, undefined, [fleetId]);
    if (!canJoin(device))
      throw conflict(
        `device ${index} has no serial number in this folder, or a pre-shared key`,
        "Use its delivery instead of a token.",
      );
    named.set(index, device);
  }
  return named;
}

function about(devices: readonly InventoryDevice[], problem: string): string[] {
  const shown = devices.slice(0, 3).map(({ serial = "" }) => quotedText(serial));
  const more = devices.length > shown.length ? ` and ${devices.length - shown.length} more` : "";
  return shown.length === 0 ? [] : [`${problem}: ${shown.join(", ")}${more}`];
}

function revokedDevice(index: number): SwarmkeepError {
  return new SwarmkeepError(`device ${index} is revoked`, {
    kind: "usage",
    code: "revoked",
    advice: `A revocation is permanent: register the device again with \`swarmkeep fleet replace index:${index}\`.`,
  });
}
