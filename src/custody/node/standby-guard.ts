/**
 * Keeps a client from taking a custodian on standby away from its key (docs/protocol/custody.md, section 8). A request
 * that does not continue the standby record is refused while the record's custodians still hold the key. If they do
 * not, it is admitted, since an honest customer may have replaced them while this custodian was offline.
 *
 * Call these checks without the key's lock: they may wait for peers.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { isAmong } from "../core/approval.js";
import { type KeyPlan, hasCustomerNonce, positionOf, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { supersedes } from "../core/succession.js";
import { newestComplete } from "./kept-key.js";
import { isSameKey, keepsThreshold, keyExists, versionUnknown } from "./key-versions.js";
import type { Mandates } from "./mandates.js";
import { type Roll, askVersions } from "./roll-call.js";
import { type ShareVault, readKey } from "./share-vault.js";

export interface StandbyGuardOptions {
  readonly vault: Pick<ShareVault, "key" | "inTurn" | "addresses">;
  readonly mandates: Pick<Mandates, "standby">;
  readonly identity: TlsIdentity;
}

/**
 * Checks a customer's run. Shares of an invented version would keep this custodian out of later repairs.
 * @throws SwarmkeepError `custody-key-exists`
 */
export async function expectRunOfKey(options: StandbyGuardOptions, plan: KeyPlan): Promise<void> {
  const known = await standbyRecord(options, plan);
  if (known !== undefined && !keepsThreshold(plan, known.plan) && (await isHeld(options, known))) throw keyExists();
}

/**
 * Checks a complete record that would replace the standby record. `Mandates.follow` judges all others.
 * @throws SwarmkeepError `custody-key-exists`, `custody-version`
 */
export async function expectRecordOfKey(
  options: StandbyGuardOptions,
  record: KeyRecord,
  isOfCustomer: boolean,
): Promise<void> {
  const { plan } = record;
  const known = await standbyRecord(options, plan);
  if (known === undefined || !isSameKey(record, known) || !equalBytes(plan.customer, known.plan.customer)) return;
  if (!supersedes(plan, known.plan)) return;
  if (!keepsThreshold(plan, known.plan)) {
    if (isOfCustomer && (await isHeld(options, known))) throw keyExists();
    return;
  }
  // A version that was withheld during a repair counts only once the custodians have given up the repair for it.
  const digest = recordDigest(known);
  const isNext = plan.previous !== null && equalBytes(plan.previous, digest);
  const dropsCustodian = known.plan.custodians.some(({ pin }) => positionOf(plan, pin) === undefined);
  if (!isNext && dropsCustodian && hasCustomerNonce(plan) && (await isHeld(options, known, digest)))
    throw versionUnknown(plan.version);
}

/** A custodian with a complete version judges requests by that version instead. */
async function standbyRecord(
  { vault, mandates }: StandbyGuardOptions,
  { keyId }: KeyPlan,
): Promise<KeyRecord | undefined> {
  const known = await mandates.standby(bytesToHex(keyId));
  const kept = known && (await readKey(vault, bytesToHex(keyId)));
  return kept !== undefined && newestComplete(kept) !== undefined ? undefined : known?.record;
}

/** Whether custodians with a threshold of a record's shares hold the version `digest`, by default any version. */
async function isHeld(
  { identity, vault }: StandbyGuardOptions,
  { plan }: KeyRecord,
  digest?: Uint8Array,
): Promise<boolean> {
  const holds = (held: readonly Uint8Array[] = []): boolean =>
    digest === undefined ? held.length > 0 : isAmong(held, digest);
  const isEnough = (roll: Roll): boolean =>
    shareCount({ custodians: plan.custodians.filter(({ pin }) => holds(roll.get(bytesToHex(pin)))) }) >= plan.threshold;
  return isEnough(
    await askVersions(identity, vault.addresses, { keyId: plan.keyId, named: plan.custodians, held: [], isEnough }),
  );
}
