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
import { expectEligibleCustodians } from "../eligibility.js";
import { hasInferredKey } from "./inferred.js";
import { latestSubkey, slotName } from "./names.js";

/**
 * Creates the next version of a transit key. Can be repeated after an interruption.
 * @param isHandover whether the version replaces those that a thief may know, which a failed machine must not delay
 * @throws SwarmkeepError `not-customer`, `too-many-versions`, and errors from `expectEligibleCustodians` and `createKey`
 */
export async function addVersion(access: KeyAccess, name: string, { isHandover = false } = {}): Promise<void> {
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
  if (!isHandover) await expectEligibleCustodians(access, main.plan);
  // Create the MAC key first, so that no version ever exists without it.
  if (await lacksCodes(access, name, main, version)) await addSubkey(access, name, main, { version, isMac: true });
  await addSubkey(access, name, main, { version, isMac: false });
}

/** Creates the MAC key of version 1, if that is needed. @throws errors from `expectEligibleCustodians` and `createKey` */
export async function addFirstCodes(access: KeyAccess, name: string, main: KeyRecord): Promise<void> {
  if (!(await lacksCodes(access, name, main, 1))) return;
  await expectEligibleCustodians(access, main.plan);
  await addSubkey(access, name, main, { version: 1, isMac: true });
}

/** Whether a version still needs its MAC key. A `prf` key computes MACs itself. */
async function lacksCodes({ folder }: KeyAccess, name: string, main: KeyRecord, version: number): Promise<boolean> {
  return (
    main.plan.kind !== "prf" && (await folder.find(slotName(name, { version, isMac: true })))?.record === undefined
  );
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
