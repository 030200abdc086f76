/**
 * Creates, reshares, uses and deletes custody keys. Every step that custodians rely on is on
 * disk before the next one, so that a command that was interrupted can be completed by the next.
 */
import { randomBytes } from "node:crypto";

import { toHex0x } from "../../base/encoding/hex.js";
import {
  approvalsFor,
  awaitingApproval,
  changeDigest,
  expectSpareApprover,
  missingApprovals,
} from "../core/approval.js";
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
import { isToList, noteUnlisted, versionToFollow, versionsAt } from "./catching-up.js";
import { pendingChanges, requestChange } from "./changes.js";
import type { CustodianClient } from "./custodian-client.js";
import type { DirectoryClient } from "./directory-client.js";
import { isOutdated, storeSuccessor } from "./following.js";
import { deleteGivenUp, isGivenUp } from "./given-up.js";
import type { KeyFolder, StoredKey } from "./key-folder.js";
import { type RecoveryFile, forgetAttempt, withRecovery, writeRecoveryFile } from "./recovery-files.js";
import { idForName } from "./restoring/labels.js";
import { settle } from "./settling.js";
import { expectUnweighted, weighed, weighingOf } from "./weighing.js";

export { settle };

export interface KeyAccess {
  readonly folder: KeyFolder;
  readonly custodians: CustodianClient;
  /** Undefined if the client has no mesh whose ledger lists its keys. */
  readonly directory?: Pick<DirectoryClient, "list" | "isFinal" | "reader" | "anchor" | "epoch">;
}

export interface NewKey {
  /** Of a subkey; drawn for other keys. */
  readonly keyId?: Uint8Array;
  readonly kind: KeyKind;
  readonly threshold: number;
  readonly custodians: readonly Custodian[];
  readonly policy: KeyPolicy;
  readonly mandate?: Omit<Mandate, "isListed">;
  /** Folders for the recovery files that the key gets if its policy has too few approvers; the client's folder by default. */
  readonly recoveryTo?: readonly string[];
  /** Age recipients to which these files are encrypted. */
  readonly recoveryRecipients?: readonly string[];
}

/** @throws SwarmkeepError `key-exists`, and those of `firstPlan`, `dealKey` and `storeKey` */
export async function createKey(access: KeyAccess, name: string, key: NewKey): Promise<KeyRecord> {
  const { record, pending } = (await existingKey(access, name)) ?? {};
  if (record !== undefined) throw keyExists(name);
  const { plan, files } = await firstPlan(access, name, key);
  // The ledger may list a key that all custodians have stored. Another one is replaced: its public key was never printed.
  if (pending?.receipts !== undefined && isSameKey(pending.record.plan, plan)) return settledRecord(access, name);
  return carryOut(access, name, plan, undefined, { files });
}

/** Reads a key before a creation. The folder may be a backup from the middle of an earlier one, which was completed afterwards. */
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
 * The plan of version 1, and the recovery files among its approvers.
 * @param mayContinue whether the plan may have the approvers of an interrupted attempt, which the caller then completes
 * @throws SwarmkeepError as `checkPlan` and `withRecovery`
 */
export async function firstPlan(
  access: KeyAccess,
  name: string,
  key: NewKey & Pick<KeyPlan, "imported">,
  mayContinue = true,
): Promise<{ readonly plan: KeyPlan; readonly files: readonly RecoveryFile[] }> {
  const { mandate, recoveryTo: folders, recoveryRecipients: recipients, ...shared } = key;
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
  // Before files are written for it.
  checkPlan({ ...plan, policy: { approvers: [], ...plan.policy } });
  const withFiles = async (kept?: readonly Uint8Array[]) => {
    const { policy, files } = await withRecovery(access.folder, name, plan.policy, {
      folders,
      recipients,
      kept,
      isGivenUp: (record) => isGivenUp(access.custodians, record),
    });
    checkPlan({ ...plan, policy });
    return { plan: { ...plan, policy }, files };
  };
  const { pending } = (await access.folder.find(name)) ?? {};
  const isResumable = pending?.receipts !== undefined || (key.imported !== undefined && recipients === undefined);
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
  /** New custodians, and others with another address or number of shares. */
  readonly custodians?: readonly Custodian[];
  /** Shares in all, to be divided by trust. A key whose shares were divided so keeps their number when its custodians change. */
  readonly shares?: number | undefined;
  /** Pin of the client that takes the place of the customer. */
  readonly customer?: Uint8Array | undefined;
  /** Default: the previous one. */
  readonly threshold?: number | undefined;
  /** Parts of the policy that change. The customer stays a user without being one of `users`. */
  readonly policy?: Partial<KeyPolicy>;
  /** Parts of the mandate that change. */
  readonly mandate?: Partial<Mandate> | undefined;
}

/**
 * Has all shares of a key replaced. The public key stays, and older shares are worthless afterwards. It starts from the version that
 * custodians have and lists the new one, whatever the folder and the ledger have missed.
 * @throws SwarmkeepError `custodian-unknown`, `custody-approval` until a change is approved and its delay has passed, and those of `checkPlan`,
 * `checkSuccessor`, `dealKey` and `storeKey`
 */
export async function rotateKey(access: KeyAccess, name: string, rotation: Rotation): Promise<KeyRecord> {
  const settled = (await settledOrGivenUp(access, name)).record ?? (await settledRecord(access, name));
  const before = await followed(access, name, settled, { ifLost: true });
  const plan = nextPlan(access, before, await withWeights(access, name, before, rotation));
  if (needsApproval(plan, before.plan)) {
    const from = await requestChange(access, plan, before);
    if (from !== 0) {
      const digest = changeDigest(plan);
      const pending = (await pendingChanges(access, before)).find((one) => equalBytes(one.digest, digest));
      throw awaitingApproval(from, pending?.missing ?? approvalsFor("change", before.plan) + 1);
    }
  }
  return beyondListed(access, name, await carryOut(access, name, plan, before));
}

/** Versions of a key that a custodian keeps, and so the most by which the ledger can be ahead of the newest complete one. */
const MAXIMUM_AHEAD = 12;

/**
 * Refreshes a key until its version is higher than the listed one. Another copy of the folder may have listed versions that it never
 * finished, and the directory accepts only a higher number.
 */
async function beyondListed(access: KeyAccess, name: string, record: KeyRecord): Promise<KeyRecord> {
  const reader = access.directory?.reader;
  if (reader === undefined || (await reader.accepts(record))) return record;
  const ahead = ((await reader.entryOf(record))?.version ?? Infinity) - record.plan.version;
  if (ahead < 0 || ahead > MAXIMUM_AHEAD) await reader.expectListed(record);
  return beyondListed(access, name, await carryOut(access, name, nextPlan(access, record, { without: [] }), record));
}

/** Derives the numbers of shares anew if the rotation asks for that, or changes custodians whose numbers were derived. */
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
 * Gives up a version that some custodians have not stored: the previous version remains valid until all have.
 * @throws errors of `settle` if all have
 */
export async function settledOrGivenUp(access: KeyAccess, name: string): Promise<StoredKey> {
  try {
    return await settle(access, name);
  } catch (error) {
    const stored = await access.folder.read(name);
    if (stored.pending?.receipts === undefined) return stored;
    throw error;
  }
}

/** The version that custodians have completed after a known one, if there is one. */
async function followed(
  access: KeyAccess,
  name: string,
  known: KeyRecord,
  options: { readonly ifLost: boolean },
): Promise<KeyRecord> {
  const next = await versionToFollow(access, known, options);
  if (next === undefined) return known;
  await storeSuccessor(access.folder, name, known, next);
  return settledRecord(access, name);
}

/** Returns whether this client may replace the key's shares. */
export function isCustomerOf({ folder }: KeyAccess, { plan }: KeyRecord): boolean {
  return equalBytes(plan.customer, folder.identity.pin);
}

/** The newest record that custodians have of a key in the folder. It is not stored. */
export async function newestRecord({ folder, custodians }: KeyAccess, name: string): Promise<KeyRecord> {
  const known = await storedRecord(folder, name);
  return (await custodians.successor(known))?.record ?? known;
}

/**
 * Requests or approves a change as an approver that does not carry it out.
 * @throws SwarmkeepError `custodian-unknown`, and those of `checkPlan`, `checkSuccessor` and `requestChange`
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
      advice: "Run `swarmkeep keys show` to see the pins of the key's custodians.",
    });
  }
  const digest = recordDigest(before);
  const next = nextCustodians(before.plan, without, custodians);
  const kept = before.plan.policy.users.map((one) => (equalBytes(one, before.plan.customer) ? customer : one));
  const users = policy?.users === undefined ? kept : [customer, ...policy.users];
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
    policy: { ...before.plan.policy, ...policy, users },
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

/** In the order of the previous plan, with new custodians at the end. */
function nextCustodians(
  before: KeyPlan,
  without: readonly Uint8Array[],
  given: readonly Custodian[],
): readonly Custodian[] {
  const staying = before.custodians.filter(({ pin }) => !without.some((one) => equalBytes(one, pin)));
  const changed = staying.map((one) => given.find(({ pin }) => equalBytes(pin, one.pin)) ?? one);
  return [...changed, ...given.filter((one) => !changed.includes(one))];
}

/** Has custodians deal and store the shares of a plan. A new key has `files`, which get its record, and `deal` if it is imported. */
export async function carryOut(
  access: KeyAccess,
  name: string,
  plan: KeyPlan,
  previous: KeyRecord | undefined,
  { deal, files = [] }: { readonly deal?: DealImported; readonly files?: readonly RecoveryFile[] } = {},
): Promise<KeyRecord> {
  const { folder, custodians } = access;
  const pending = await dealKey({ plan, previous }, custodians.coordination(plan, previous), deal);
  const begun = previous === undefined ? (await folder.find(name))?.pending : undefined;
  // With receipts, the ledger may list it.
  if (begun !== undefined && begun.receipts === undefined) await deleteGivenUp(custodians, begun.record, plan, files);
  for (const file of files) await writeRecoveryFile({ ...file, record: pending.record });
  await folder.write(name, { record: previous, pending, unfinished: undefined });
  return settledRecord(access, name);
}

/** Lists versions that custodians have completed by themselves, and has older shares erased. @throws SwarmkeepError `folder-locked`, and as `settle` */
export async function keepUp(access: KeyAccess): Promise<void> {
  const { folder, custodians, directory } = access;
  for (const { name, record, pending, unfinished } of await folder.all()) {
    // Nobody else can write to the folder meanwhile, so only if there is something to do.
    if (unfinished !== undefined || pending?.receipts !== undefined) await folder.alone(() => settle(access, name));
    if (record?.plan.mandate === undefined || !isCustomerOf(access, record)) continue;
    // A key that got its mandate before the client had a mesh is listed too.
    if (!record.plan.mandate.isListed && directory === undefined) continue;
    // Also while a custodian has yet to erase its shares: one that was replaced may never answer again.
    const isBehind = (await custodians.successor(record)) !== undefined;
    if (!isBehind && (pending !== undefined || unfinished !== undefined || !(await isToList(access, record)))) continue;
    await folder.alone(async () => {
      const newest = await followed(access, name, await storedRecord(folder, name), { ifLost: false });
      if (!(await isToList(access, newest))) return;
      await noteUnlisted(access, name);
      await settle(access, name);
    });
  }
}

async function settledRecord(access: KeyAccess, name: string): Promise<KeyRecord> {
  await settle(access, name);
  return storedRecord(access.folder, name);
}

/**
 * The record with which a key is used now, compared with the ledger if the client has a mesh.
 * @throws SwarmkeepError `record-outdated`, and those of `storedRecord`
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

/** The newest record in the folder that all custodians have stored. @throws SwarmkeepError `key-unknown`, `key-unfinished` */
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
  /** `current`: it can sign. `outdated`: it has another version. */
  readonly state: "current" | "outdated" | "unreachable";
  /** Why it is unreachable, or what it has sent instead of its state. */
  readonly problem?: string;
  /** When it deletes the key, in seconds since 1970; 0 for never. */
  readonly deletion: number;
  /** Requested changes, the approvals that each lacks, and the end of its delay once it lacks none. */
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
      // Also for an invalid answer, so that one custodian cannot hide what others report.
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
