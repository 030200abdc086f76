/** Decides which delivered secrets the daemon and `swarmkeep fleet erase-keys` may erase. */
import { join } from "node:path";

import { DEVICE_STATES, type DeviceStatus, type FleetAnswers } from "../fleet/answers/answers.js";
import { batchNames, openBatchFolder } from "../fleet/batch-folder.js";
import { type DeliveredKey, keptKeys } from "../fleet/delivered-keys.js";

export interface ErasureChoice {
  /** By default, all batches. */
  readonly batch?: string | undefined;
  /** Also the secrets of devices that are not known to have enrolled. The record is then not read. */
  readonly includeUnenrolled?: boolean;
  readonly includePreShared?: boolean;
}

/** Each secret is in one of the lists. */
export interface ErasurePlan {
  readonly erasable: readonly DeliveredKey[];
  /** Kept, since the registrar may have the only copy. */
  readonly unenrolled: readonly DeliveredKey[];
  /** Kept, since the channel keys of later validators and gateways derive from them. */
  readonly preShared: readonly DeliveredKey[];
}

/** Without `unknown`, a list fails if the record is unavailable. */
const KNOWN_STATES = DEVICE_STATES.filter((state) => state !== "unknown");

/** An ACME client needs no delivery, so its certificate does not show that one has arrived. */
const isServed = ({ state, certificate }: DeviceStatus): boolean =>
  state === "revoked" || (certificate !== null && certificate.kind !== "acme");

/** Returns the devices of one registered batch that no longer wait for their delivery. It reads only their record. */
export async function servedIn(answers: FleetAnswers, batch: string, count: number): Promise<ReadonlySet<number>> {
  const served = new Set<number>();
  for await (const device of answers.firstDevices({ batch, states: KNOWN_STATES }, count))
    if (isServed(device)) served.add(device.index);
  return served;
}

/**
 * Returns the devices that no longer wait for their delivery, by batch. A batch that is not registered can have the
 * same indexes as another.
 */
export async function servedDevices(answers: FleetAnswers): Promise<ReadonlyMap<string | null, ReadonlySet<number>>> {
  const served = new Map<string | null, Set<number>>();
  for await (const device of answers.devices({ states: KNOWN_STATES }))
    if (isServed(device)) served.set(device.batch, (served.get(device.batch) ?? new Set()).add(device.index));
  return served;
}

/**
 * @param folder the registrar's folder of batches
 * @param readServed called at most once, and only if a secret depends on it
 * @throws SwarmkeepError `no-batch`, `batch-damaged`; the errors of `readServed`
 */
export async function planErasure(
  folder: string,
  { batch, includeUnenrolled = false, includePreShared = false }: ErasureChoice,
  readServed: () => ReturnType<typeof servedDevices>,
): Promise<ErasurePlan> {
  const plan: Record<keyof ErasurePlan, DeliveredKey[]> = { erasable: [], unenrolled: [], preShared: [] };
  let served: Awaited<ReturnType<typeof servedDevices>> | undefined;
  for (const name of batch === undefined ? await batchNames(folder) : [batch]) {
    for (const key of await keptKeys(await openBatchFolder(join(folder, name)))) {
      if (key.isPreShared && !includePreShared) plan.preShared.push(key);
      else if (includeUnenrolled || (served ??= await readServed()).get(name)?.has(key.index)) plan.erasable.push(key);
      else plan.unenrolled.push(key);
    }
  }
  return plan;
}
