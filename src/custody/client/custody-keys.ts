/**
 * Creates, reshares, uses and deletes custody keys. Every step that custodians rely on is on disk before the next one,
 * so that a command that was interrupted can be completed by the next. A key version is complete once every one of its
 * custodians has signed a receipt for its shares.
 */
import { randomBytes } from "node:crypto";

import { toHex0x } from "../../base/encoding/hex.js";
import { awaitingApproval, expectSpareApprover, missingApprovals } from "../core/approval.js";
import type { AttestationRequirement } from "../core/attested.js";
import { type DealImported, dealKey } from "../core/ceremony.js";
import { type Mandate, SILENCE } from "../core/mandate.js";
import {
  type Custodian,
  type KeyKind,
  type KeyPlan,
  checkPlan,
  checkSuccessor,
  customerNonce,
  decodePlan,
  encodePlan,
  needsApproval,
  positionOf,
  shareCount,
} from "../core/plan.js";
import type { KeyPolicy } from "../core/policy.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { describeUser } from "../core/users.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { versionToFollow, versionsAt } from "./catching-up.js";
import { mostMissing, pendingChanges, requestChange } from "./changes.js";
import type { CustodianClient } from "./custodian-client.js";
import type { DirectoryClient } from "./directory-client.js";
import { expectEligibleRotation } from "./eligibility.js";
import { isOutdated, storeSuccessor } from "./following.js";
import { deleteGivenUp, isGivenUp } from "./given-up.js";
import type { KeyFolder, StoredKey } from "./key-folder.js";
import { type RecoveryFile, forgetAttempt, withRecovery, writeRecoveryFile } from "./recovery-files.js";
import type { RecoveryChoice } from "./recovery-locks.js";
import { readRequirement, writeRequirement } from "./requirement-files.js";
import { idForName } from "./restoring/labels.js";
import { completePending } from "./pending-versions.js";
import { expectUnweighted, weighed, weighingOf } from "./weighing.js";

export { completePending };

export interface KeyAccess {
  readonly folder: KeyFolder;
  readonly custodians: CustodianClient;
  /** Undefined if the client has no mesh whose ledger lists its keys. */
  readonly directory?: Pick<DirectoryClient, "list" | "isFinal" | "reader" | "anchor" | "epoch">;
}

/** The access of a command that may create keys. */
export interface CreatingAccess extends KeyAccess {
  /** Returns the lock for recovery files for which neither the key nor the client names one. */
  readonly recoveryLock?: RecoveryChoice["fallback"];
}

export interface NewKey {
  /** Set only for a subkey, whose id derives from its main key. Other keys get a fresh id. */
  readonly keyId?: Uint8Array;
  readonly kind: KeyKind;
  readonly threshold: number;
  readonly custodians: readonly Custodian[];
  readonly policy: KeyPolicy;
  readonly mandate?: Omit<Mandate, "isListed">;
  /** Stored with the key, for its rotations. `withCustodians` checks it for the first version. */
  readonly onlyAttested?: AttestationRequirement;
  /**
   * Folders for the recovery files that the key gets if its policy has too few approvers; the client's folder by
   * default.
   */
  readonly recoveryTo?: readonly string[];
  /** Age recipients to which these files are encrypted. */
  readonly recoveryRecipients?: readonly string[];
}

/**
 * Generates a new key at its custodians, and stores its record under `name`.
 * @throws SwarmkeepError `key-exists`, and errors from `firstPlan`, `dealKey` and `storeKey`
 */
export async function createKey(access: CreatingAccess, name: string, key: NewKey): Promise<KeyRecord> {
  const { record, pending } = (await existingKey(access, name)) ?? {};
  if (record !== undefined) throw keyExists(name);
  const { plan, files } = await firstPlan(access, name, key);
  // Resume an interrupted creation if all custodians stored their shares, because the ledger may already list the key.
  // Otherwise start afresh: the earlier public key was never shown to the user.
  const begun =
    pending?.receipts !== undefined && isSameKey(pending.record.plan, plan) ? pending.record.plan : undefined;
  await writeRequirement(access.folder, (begun ?? plan).keyId, key.onlyAttested);
  return begun === undefined ? carryOut(access, name, plan, undefined, { files }) : completedRecord(access, name);
}

/**
 * Reads what the folder stores under a name. A pending key is marked as finished if custodians prove it complete, since
 * the folder may have been restored from a backup taken during the creation.
 */
export async function existingKey(access: KeyAccess, name: string): Promise<StoredKey | undefined> {
  const stored = await access.folder.find(name);
  const begun = stored?.record === undefined ? stored?.pending?.record : undefined;
  if (begun === undefined || (await versionsAt(access, begun)).length === 0) return stored;
  const completed = { record: begun, pending: undefined, unfinished: undefined };
  await access.folder.write(name, completed);
  await forgetAttempt(access.folder, name, begun);
  return completed;
}

export function keyExists(name: string): SwarmkeepError {
  return new SwarmkeepError(`the key ${JSON.stringify(name)} already exists`, {
    kind: "usage",
    code: "key-exists",
    advice: "Use the existing key, or choose another name.",
    details: { name },
  });
}

/**
 * Builds the plan of a key's first version, and the recovery files that serve as its additional approvers.
 * @param mayContinue whether to reuse the approvers of an interrupted attempt, which the caller then completes
 * @throws SwarmkeepError from `checkPlan` and `withRecovery`
 */
export async function firstPlan(
  access: CreatingAccess,
  name: string,
  key: NewKey & Pick<KeyPlan, "imported">,
  mayContinue = true,
): Promise<{ readonly plan: KeyPlan; readonly files: readonly RecoveryFile[] }> {
  const { mandate, recoveryTo: folders, recoveryRecipients: recipients, onlyAttested: _, ...shared } = key;
  const { user } = access.custodians;
  if (!equalBytes(user, access.folder.identity.pin)) {
    throw new SwarmkeepError(`this client acts as ${describeUser(user)}, which can use keys but not create them`, {
      kind: "usage",
      code: "client-is-user",
      advice: "Create the key with another client, and name this user there with --user.",
    });
  }
  const plan: KeyPlan = {
    keyId: idForName(access.folder.identity, name),
    version: 1,
    nonce: new Uint8Array(randomBytes(16)),
    previous: null,
    customer: access.folder.identity.pin,
    ...shared,
    ...mandateOf(access, mandate),
  };
  // Validate the plan before any recovery file is written.
  checkPlan({ ...plan, policy: { approvers: [], ...plan.policy } });
  const withFiles = async (kept?: readonly Uint8Array[]) => {
    const { policy, files } = await withRecovery(access.folder, name, plan.policy, {
      folders,
      recipients,
      fallback: access.recoveryLock,
      kept,
      isGivenUp: (record) => isGivenUp(access.custodians, record),
    });
    checkPlan({ ...plan, policy });
    return { plan: { ...plan, policy }, files };
  };
  const { pending } = (await access.folder.find(name)) ?? {};
  const isResumable = pending?.receipts !== undefined || key.imported !== undefined;
  if (pending === undefined || !mayContinue || !isResumable) return withFiles();
  const continued = await withFiles(pending.record.plan.policy.approvers);
  return isSameKey(pending.record.plan, continued.plan) ? continued : withFiles();
}

function mandateOf({ directory }: KeyAccess, mandate: Partial<Mandate> | undefined): { mandate?: Mandate } {
  if (mandate === undefined) return {};
  const { standby = [], silence = SILENCE.standard, refresh = 0, isListed = directory !== undefined } = mandate;
  return { mandate: { standby, silence, refresh, isListed } };
}

/** Whether two plans for a new key differ only in what is drawn at random. */
export function isSameKey(begun: KeyPlan, plan: KeyPlan): boolean {
  const { keyId, nonce } = begun;
  return equalBytes(encodePlan(begun), encodePlan({ ...plan, keyId, nonce }));
}

export interface Rotation {
  /** Pins of custodians that lose their shares. */
  readonly without: readonly Uint8Array[];
  /** Custodians to add, and existing custodians whose address or number of shares changes. */
  readonly custodians?: readonly Custodian[];
  /**
   * Total number of shares, to be distributed by trust score. If omitted, a key that was distributed this way keeps its
   * total when its custodians change.
   */
  readonly shares?: number | undefined;
  /** TLS pin of the client that becomes the key's new owner. */
  readonly customer?: Uint8Array | undefined;
  /** Defaults to the current threshold. */
  readonly threshold?: number | undefined;
  /** Policy fields to change. The customer remains a user even if `users` omits it. */
  readonly policy?: Partial<KeyPolicy>;
  /** Fields to change in the mandate, which lets custodians refresh and repair the key on their own. */
  readonly mandate?: Partial<Mandate> | undefined;
  /** Replaces the key's attestation requirement; null removes it. */
  readonly onlyAttested?: AttestationRequirement | null | undefined;
  /** Whether a subkey is given the custodians of its main key, whose own resharing has just been checked. */
  readonly followsMain?: boolean;
}

/**
 * Reshares a key: the public key is unchanged, and older shares become useless. Starts from the custodians' current
 * version and lists the result on the ledger, even if the folder or the ledger had fallen behind. This is what
 * "rotation" means for a custody key.
 * @param rotation may depend on the current plan, which is known only once an interrupted rotation is completed
 * @param onRequested called with the plan of a change, once custodians have recorded this client's request for it
 * @throws SwarmkeepError `custodian-unknown`; `custody-approval` until a change is approved and its delay has passed;
 *   errors from `checkPlan`, `checkSuccessor`, `expectEligibleRotation`, `dealKey` and `storeKey`
 */
export async function rotateKey(
  access: KeyAccess,
  name: string,
  rotation: Rotation | ((current: KeyPlan) => Rotation),
  onRequested?: (plan: KeyPlan) => void,
): Promise<KeyRecord> {
  const settled = (await tryCompletePending(access, name)).record ?? (await completedRecord(access, name));
  const before = await followed(access, name, settled, { ifLost: true });
  const wanted = typeof rotation === "function" ? rotation(before.plan) : rotation;
  const plan = nextPlan(access, before, await withWeights(access, name, before, wanted));
  await expectEligibleRotation(access, { plan, before: before.plan }, wanted);
  if (needsApproval(plan, before.plan)) {
    const from = await requestChange(access, plan, before);
    onRequested?.(plan);
    if (from !== 0) throw awaitingApproval(from, await mostMissing(access, plan, before.plan));
  }
  await writeRequirement(access.folder, plan.keyId, wanted.onlyAttested);
  return beyondListed(access, name, await beyondWithheld(access, name, before, carryOut(access, name, plan, before)));
}

/**
 * A custodian stores at most this many versions of a key, so neither the ledger nor a withheld version can be further
 * ahead of the last complete one.
 */
const MAXIMUM_AHEAD = 16;

/**
 * Awaits a resharing, and then refreshes the key until no custodian holds a version that overtakes it. Another copy of
 * the client may have had such versions stored without finishing them. A removed custodian's report may be false, so it
 * causes refreshes only in the command that removes it, and no failure: its erasure stays outstanding.
 * @param before the version from which the resharing starts
 */
async function beyondWithheld(
  access: KeyAccess,
  name: string,
  before: KeyRecord,
  resharing: Promise<KeyRecord>,
  refreshes = 0,
): Promise<KeyRecord> {
  try {
    return await resharing;
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "custody-overtaken") throw error;
    const record = await storedRecord(access.folder, name);
    // The same code from a step of the run means that no version was stored.
    if (record.plan.version !== before.plan.version + 1 + refreshes) throw error;
    // The error names the first such custodian, and those that stay precede the removed ones.
    const isReporterIn = ({ plan }: KeyRecord): boolean =>
      plan.custodians.some(({ endpoint }) => endpoint === error.details["custodian"]);
    if (refreshes < MAXIMUM_AHEAD && [before, record].some(isReporterIn))
      return beyondWithheld(access, name, before, refreshAgain(access, name), refreshes + 1);
    if (isReporterIn(record)) throw error;
    return record;
  }
}

async function refreshAgain(access: KeyAccess, name: string): Promise<KeyRecord> {
  const record = await storedRecord(access.folder, name);
  return carryOut(access, name, nextPlan(access, record, { without: [] }), record);
}

/**
 * Refreshes a key until its version is higher than the listed one. Another copy of the client may have listed versions
 * on the ledger without telling the custodians to switch to them, and the directory accepts only a higher number.
 */
async function beyondListed(access: KeyAccess, name: string, record: KeyRecord): Promise<KeyRecord> {
  const reader = access.directory?.reader;
  if (reader === undefined || (await reader.accepts(record))) return record;
  const ahead = ((await reader.entryOf(record))?.version ?? Infinity) - record.plan.version;
  if (ahead < 0 || ahead > MAXIMUM_AHEAD) await reader.expectListed(record);
  return beyondListed(access, name, await beyondWithheld(access, name, record, refreshAgain(access, name)));
}

/**
 * Redistributes shares by trust score if the rotation asks for it, or if it changes the custodians of a key that was
 * distributed that way.
 */
async function withWeights(access: KeyAccess, name: string, record: KeyRecord, rotation: Rotation): Promise<Rotation> {
  const { plan: before } = record;
  const { without, custodians: given = [], threshold = before.threshold } = rotation;
  if (rotation.shares !== undefined) expectUnweighted(given);
  else if (without.length + given.length === 0 || given.some(({ shares }) => shares !== 1)) return rotation;
  else if ((await weighingOf(access.folder, name, before)) === undefined) return rotation;
  const custodians = nextCustodians(before, without, given);
  const shares = rotation.shares ?? Math.max(shareCount(before), custodians.length);
  const begun = (await pendingChanges(access, record)).map(({ plan }) => plan);
  return { ...rotation, custodians: await weighed(access, name, { shares, threshold, custodians, begun, before }) };
}

/**
 * Tries to complete a pending version. A failure is ignored if some custodian has not stored that version, because the
 * previous version then remains valid.
 * @throws errors from `completePending` if all custodians have stored it
 */
export async function tryCompletePending(access: KeyAccess, name: string): Promise<StoredKey> {
  try {
    return await completePending(access, name);
  } catch (error) {
    const stored = await access.folder.read(name);
    if (stored.pending?.receipts === undefined) return stored;
    throw error;
  }
}

/** Stores and returns the version that custodians completed after `known`. Returns `known` if there is none. */
export async function followed(
  access: KeyAccess,
  name: string,
  known: KeyRecord,
  options: { readonly ifLost: boolean },
): Promise<KeyRecord> {
  const next = await versionToFollow(access, known, options);
  if (next === undefined) return known;
  await storeSuccessor(access.folder, name, known, next);
  return completedRecord(access, name);
}

/** Returns whether this client may replace the key's shares. */
export function isCustomerOf({ folder }: KeyAccess, { plan }: KeyRecord): boolean {
  return equalBytes(plan.customer, folder.identity.pin);
}

export function hasCustomerOf(record: KeyRecord, other: KeyRecord): boolean {
  return equalBytes(record.plan.customer, other.plan.customer);
}

/** Fetches a key's newest record from its custodians, without saving it in the folder. */
export async function newestRecord({ folder, custodians }: KeyAccess, name: string): Promise<KeyRecord> {
  const known = await storedRecord(folder, name);
  return (await custodians.successor(known))?.record ?? known;
}

/**
 * Requests or approves a change without executing it, for approvers other than the customer.
 * @throws SwarmkeepError `custodian-unknown`, and errors from `checkPlan`, `checkSuccessor` and `requestChange`
 */
export async function approveRotation(access: KeyAccess, before: KeyRecord, rotation: Rotation): Promise<KeyPlan> {
  const plan = nextPlan(access, before, rotation);
  await requestChange(access, plan, before);
  return plan;
}

function nextPlan(
  access: KeyAccess,
  before: KeyRecord,
  { without, custodians = [], customer = before.plan.customer, threshold, policy, mandate }: Rotation,
): KeyPlan {
  const unknown = without.find((pin) => positionOf(before.plan, pin) === undefined);
  if (unknown !== undefined) {
    throw new SwarmkeepError(`custodian ${toHex0x(unknown)} has no share of the key`, {
      kind: "usage",
      code: "custodian-unknown",
      advice: "Run `swarmkeep keys show NAME` to see the pins of the key's custodians.",
    });
  }
  const digest = recordDigest(before);
  const next = nextCustodians(before.plan, without, custodians);
  const kept = before.plan.policy.users.map((one) => (equalBytes(one, before.plan.customer) ? customer : one));
  const users = policy?.users === undefined ? kept : [customer, ...policy.users];
  // A former customer that stayed an approver could cancel its own replacement.
  const approvers = before.plan.policy.approvers?.filter(
    (one) => equalBytes(one, customer) || !equalBytes(one, before.plan.customer),
  );
  const standby = (mandate?.standby ?? before.plan.mandate?.standby ?? []).filter(
    ({ pin }) => !next.some((one) => equalBytes(one.pin, pin)),
  );
  const isMandated = mandate !== undefined || before.plan.mandate !== undefined;
  const plan: KeyPlan = {
    ...before.plan,
    version: before.plan.version + 1,
    nonce: customerNonce(Date.now(), randomBytes),
    previous: digest,
    threshold: threshold ?? before.plan.threshold,
    custodians: next,
    customer,
    policy: { ...before.plan.policy, ...(approvers && { approvers }), ...policy, users },
    ...mandateOf(access, isMandated ? { ...before.plan.mandate, ...mandate, standby } : undefined),
  };
  try {
    checkPlan(plan);
  } catch (error) {
    if (without.length === 0 || custodians.length > 0 || !(error instanceof SwarmkeepError)) throw error;
    throw new SwarmkeepError(`too few shares would be left: ${error.message}`, {
      kind: "usage",
      code: error.code,
      advice: "Name a new custodian for each that is left out: --custodian pin@host:port.",
      details: error.details,
      cause: error,
    });
  }
  checkSuccessor(plan, before.plan, digest);
  expectSpareApprover(plan, before.plan);
  return plan;
}

/** Returns the custodians after a rotation, in their previous order and with new custodians at the end. */
function nextCustodians(
  before: KeyPlan,
  without: readonly Uint8Array[],
  given: readonly Custodian[],
): readonly Custodian[] {
  const staying = before.custodians.filter(({ pin }) => !without.some((one) => equalBytes(one, pin)));
  const changed = staying.map((one) => given.find(({ pin }) => equalBytes(pin, one.pin)) ?? one);
  return [...changed, ...given.filter((one) => !changed.includes(one))];
}

interface RunOptions {
  /** Supplies the shares of an imported key. */
  readonly deal?: DealImported;
  /** The recovery files to write a new key's record into. */
  readonly files?: readonly RecoveryFile[];
}

/** Runs the key generation or resharing of a plan, and stores the result. */
export async function carryOut(
  access: KeyAccess,
  name: string,
  plan: KeyPlan,
  previous: KeyRecord | undefined,
  { deal, files = [] }: RunOptions = {},
): Promise<KeyRecord> {
  const { folder, custodians } = access;
  const pending = await dealKey({ plan, previous }, custodians.coordination(plan, previous), deal);
  const stored = await folder.find(name);
  const begun = previous === undefined ? stored?.pending : undefined;
  // Delete the shares of an abandoned attempt, unless it has receipts: the ledger may then already list it.
  if (begun !== undefined && begun.receipts === undefined)
    await deleteGivenUp(custodians, begun.record, plan, files, folder.addresses);
  const requirement = await readRequirement(folder, plan.keyId);
  for (const file of files) await writeRecoveryFile({ ...file, record: pending.record, requirement });
  await folder.write(name, { record: previous, pending, unfinished: stored?.unfinished });
  return completedRecord(access, name);
}

async function completedRecord(access: KeyAccess, name: string): Promise<KeyRecord> {
  await completePending(access, name);
  return storedRecord(access.folder, name);
}

/**
 * The record with which a key is used now, compared with the ledger if the client has a mesh.
 * @throws SwarmkeepError `record-outdated`, and errors from `storedRecord`
 */
export async function usableRecord(folder: KeyFolder, name: string): Promise<KeyRecord> {
  const record = await storedRecord(folder, name);
  try {
    await folder.expectListed?.(record);
    return record;
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "record-outdated") throw error;
    const next = await folder.successorOf?.(record);
    if (next === undefined) {
      if (await folder.isStillHeld?.(record)) return record;
      throw error;
    }
    if ((await isOutdated(folder, next)) && !(await folder.isStillHeld?.(next))) throw error;
    return next;
  }
}

/**
 * The newest record that custodians have of a key, which is then stored in the background.
 * @throws errors from `storedRecord`
 */
export async function currentRecord(folder: KeyFolder, name: string): Promise<KeyRecord> {
  const known = await storedRecord(folder, name);
  return (await folder.successorOf?.(known)) ?? known;
}

/**
 * The newest record in the folder that all custodians have stored.
 * @throws SwarmkeepError `key-unknown`, `key-unfinished`
 */
export async function storedRecord(folder: KeyFolder, name: string): Promise<KeyRecord> {
  const { record } = await folder.read(name);
  if (record !== undefined) return record;
  throw new SwarmkeepError(`not all custodians have stored their shares of the key ${JSON.stringify(name)}`, {
    kind: "refused",
    code: "key-unfinished",
    advice: "Run `swarmkeep keys create` with its name again when all of them can be reached.",
    details: { name },
  });
}

/** State of a key at each of its custodians. */
export interface CustodianReport extends Custodian {
  /** `current`: the custodian holds this version's shares. `outdated`: it answers, but does not hold them. */
  readonly state: "current" | "outdated" | "unreachable";
  /** The error message, if the custodian is unreachable or sent an invalid answer. */
  readonly problem?: string;
  /** When the custodian will delete the key, in seconds since 1970; 0 if no deletion is scheduled. */
  readonly deletion: number;
  /** Requested changes, each with its number of missing approvals and, once fully approved, the end of its delay. */
  readonly changes: readonly { readonly plan: KeyPlan; readonly missing: number; readonly due: number }[];
}

export async function inspectKey({ custodians }: KeyAccess, record: KeyRecord): Promise<CustodianReport[]> {
  const digest = recordDigest(record);
  const inspect = async (custodian: Custodian): Promise<CustodianReport> => {
    const { records, deletion, changes } = await custodians.status(custodian, record.plan.keyId);
    return {
      ...custodian,
      state: records.some((one) => equalBytes(one, digest)) ? "current" : "outdated",
      deletion,
      changes: changes.map((one) => ({
        plan: decodePlan(one.plan),
        missing: missingApprovals(one, record.plan),
        due: one.due,
      })),
    };
  };
  return Promise.all(
    record.plan.custodians.map((custodian) =>
      // Treat an invalid answer as unreachable too, so that one custodian cannot suppress the others' reports.
      inspect(custodian).catch((error: unknown): CustodianReport => ({
        ...custodian,
        state: "unreachable",
        problem: (error as Error).message,
        deletion: 0,
        changes: [],
      })),
    ),
  );
}
