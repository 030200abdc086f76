/**
 * Creates subkeys (a transit key's later versions and MAC keys) with their main key's current custodians and policy.
 * The caller must hold the folder's lock.
 */
import { randomBytes } from "node:crypto";

import type { KeyRecord } from "../../core/record.js";
import { type Slot, availableFrom, subkeyId, termsForSlot } from "../../core/subkeys.js";
import { seconds } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import { notCustomer } from "../changes.js";
import { type KeyAccess, createKey, isCustomerOf, newestRecord } from "../custody-keys.js";
import { hasInferredKey } from "./inferred.js";
import { latestSubkey, slotName } from "./names.js";

/**
 * Creates the next version of a transit key. Can be repeated after an interruption.
 * @throws SwarmkeepError `not-customer`, `too-many-versions`, and errors from `createKey`
 */
export async function addVersion(access: KeyAccess, name: string): Promise<void> {
  const main = await newestRecord(access, name);
  if (!isCustomerOf(access, main)) throw notCustomer("add a version");
  let version = ((await latestSubkey(access.folder, name))?.version ?? 1) + 1;
  while (await hasInferredKey(access.folder, name, version)) version++;
  const from = availableFrom(version);
  if (from > seconds(access.folder.clock)) {
    throw new SwarmkeepError(`the key ${name} cannot get version ${version} before ${when(from)}`, {
      kind: "refused",
      code: "too-many-versions",
      advice: "Try again then. If you have not added that many versions, replace this client: it may be stolen.",
      details: { name },
    });
  }
  // Create the MAC key first, so that no version ever exists without it.
  await addCodes(access, name, main, version);
  await addSubkey(access, name, main, { version, isMac: false });
}

/** Creates a version's MAC key, unless it exists or the version is a `prf` key, which computes MACs itself. */
export async function addCodes(access: KeyAccess, name: string, main: KeyRecord, version: number): Promise<void> {
  const slot = { version, isMac: true };
  if (main.plan.kind === "prf" || (await access.folder.find(slotName(name, slot)))?.record !== undefined) return;
  await addSubkey(access, name, main, slot);
}

async function addSubkey(access: KeyAccess, name: string, main: KeyRecord, slot: Slot): Promise<void> {
  const { kind, threshold, custodians, policy, mandate } = termsForSlot(main.plan, slot);
  await createKey(access, slotName(name, slot), {
    keyId: subkeyId(main.plan.keyId, slot, randomBytes),
    kind,
    threshold,
    custodians,
    policy,
    ...(mandate && { mandate: { standby: mandate.standby, silence: mandate.silence, refresh: mandate.refresh } }),
  });
}
