/**
 * Creates, reshares, uses and deletes custody keys. Every step that custodians rely on is on
 * disk before the next one, so that a command that was interrupted can be completed by the next.
 */
import { randomBytes } from "node:crypto";

import { awaitingApproval, changeRule } from "../../custody/approval.js";
import { type DealImported, dealKey, remedyOf, storeKey } from "../../custody/ceremony.js";
import { type Mandate, SILENCE, type Target } from "../../custody/mandate.js";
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
} from "../../custody/plan.js";
import { type KeyPolicy, otherUsers } from "../../custody/policy.js";
import { type KeyRecord, recordDigest } from "../../custody/record.js";
import { describeUser } from "../../custody/users.js";
import { equalBytes } from "../../crypto/bytes.js";
import { SwarmkeepError } from "../../runtime/errors.js";
import type { CustodianClient } from "./custodian-client.js";
import type { DirectoryClient } from "./directory-client.js";
import { storeSuccessor, toldOf } from "./following.js";
import type { KeyFolder, StoredKey } from "./key-folder.js";

export interface KeyAccess {
  readonly folder: KeyFolder;
  readonly custodians: CustodianClient;
  /** Undefined if the client has no mesh whose ledger lists its keys. */
  readonly directory?: Pick<DirectoryClient, "list" | "isFinal" | "reader" | "anchor" | "epoch">;
}

export interface NewKey {
  readonly kind: KeyKind;
  readonly threshold: number;
  readonly custodians: readonly Custodian[];
  readonly policy: KeyPolicy;
  readonly mandate?: Omit<Mandate, "isListed">;
}

/** @throws SwarmkeepError `key-exists`, and those of `checkPlan`, `dealKey` and `storeKey` */
export async function createKey(access: KeyAccess, name: string, key: NewKey): Promise<KeyRecord> {
  const { folder } = access;
  const stored = await folder.find(name);
  if (stored?.record !== undefined) throw keyExists(name);
  const plan = firstPlan(access, key);
  const { pending } = stored ?? {};
  // The ledger may list a key that all custodians have stored. Another one is replaced: its public key was never printed.
  if (pending?.receipts !== undefined && isSameKey(pending.record.plan, plan)) return settledRecord(access, name);
  return carryOut(access, name, plan, undefined);
}

export function keyExists(name: string): SwarmkeepError {
  return new SwarmkeepError(`the key ${JSON.stringify(name)} already exists`, {
    kind: "usage",
    code: "key-exists",
    advice: "Choose another name.",
    details: { name },
  });
}

/** The plan of version 1. @throws SwarmkeepError as `checkPlan` */
export function firstPlan(access: KeyAccess, key: NewKey & Pick<KeyPlan, "imported">): KeyPlan {
  const { mandate, ...shared } = key;
  const { user } = access.custodians;
  if (!equalBytes(user, access.folder.identity.pin)) {
    throw new SwarmkeepError(`this client acts as ${describeUser(user)}, which can use keys but not create them`, {
      kind: "usage",
      code: "client-is-user",
      advice: "Create the key with another client, and name this user there with --user.",
    });
  }
  const plan: KeyPlan = {
    keyId: new Uint8Array(randomBytes(16)),
    version: 1,
    nonce: new Uint8Array(randomBytes(16)),
    previous: null,
    customer: access.folder.identity.pin,
    ...shared,
    ...mandateOf(access, mandate),
  };
  checkPlan(plan);
  return plan;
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
  /** Default: the previous one. */
  readonly threshold?: number | undefined;
  /** Parts of the policy that change. The customer stays a user without being one of `users`. */
  readonly policy?: Partial<KeyPolicy>;
  /** Parts of the mandate that change. */
  readonly mandate?: Partial<Mandate> | undefined;
}

/**
 * Has all shares of a key replaced. The public key stays, and older shares are worthless afterwards.
 * @throws SwarmkeepError `custodian-unknown`, `custody-approval` if the change has yet to be approved, and those of `checkPlan`,
 * `checkSuccessor`, `dealKey` and `storeKey`
 */
export async function rotateKey(access: KeyAccess, name: string, rotation: Rotation): Promise<KeyRecord> {
  const settled = (await settledOrGivenUp(access, name)).record ?? (await settledRecord(access, name));
  const before = await followed(access, name, settled);
  const plan = nextPlan(access, before, rotation);
  if (needsApproval(plan, before.plan)) {
    const from = await requestChange(access, plan, before);
    if (from !== 0) throw awaitingApproval(from, changeRule(before.plan.policy));
  }
  return carryOut(access, name, plan, before);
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
async function followed(access: KeyAccess, name: string, known: KeyRecord): Promise<KeyRecord> {
  const next = await access.custodians.successor(known);
  if (next === undefined) return known;
  await storeSuccessor(access.folder, name, known, next);
  return settledRecord(access, name);
}

/** Returns whether this client may replace the key's shares. */
export function isCustomerOf({ folder }: KeyAccess, { plan }: KeyRecord): boolean {
  return equalBytes(plan.customer, folder.identity.pin);
}

/**
 * Approves new custodians or another policy as a user of the key who is not its customer: the customer can carry out the same change afterwards.
 * @throws SwarmkeepError `custodian-unknown`, `custody-silent`, and those of `checkPlan` and `checkSuccessor`
 */
export async function approveRotation(access: KeyAccess, before: KeyRecord, rotation: Rotation): Promise<void> {
  await requestChange(access, nextPlan(access, before, rotation), before);
}

/** Excludes custodians that lose all their shares, since they may be unavailable permanently. */
function requestChange({ custodians }: KeyAccess, plan: KeyPlan, before: KeyRecord): Promise<number> {
  const staying = plan.custodians.filter(({ pin }) => positionOf(before.plan, pin) !== undefined);
  return requestFromAll(staying, (target) => custodians.change(target, plan.keyId, plan));
}

function nextPlan(
  access: KeyAccess,
  before: KeyRecord,
  { without, custodians = [], threshold, policy, mandate }: Rotation,
): KeyPlan {
  const unknown = without.find((pin) => positionOf(before.plan, pin) === undefined);
  if (unknown !== undefined) {
    throw new SwarmkeepError(`custodian 0x${Buffer.from(unknown).toString("hex")} has no share of the key`, {
      kind: "usage",
      code: "custodian-unknown",
      advice: "Run `swarmkeep keys show` to see the pins of the key's custodians.",
    });
  }
  const digest = recordDigest(before);
  const next = nextCustodians(before.plan, without, custodians);
  const users = policy?.users === undefined ? before.plan.policy.users : [before.plan.customer, ...policy.users];
  const { deletionApprovals = 0, changeApprovals = 0 } = before.plan.policy;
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
    policy: {
      ...before.plan.policy,
      // Users that leave cannot approve a deletion or a change.
      ...(deletionApprovals > 0 && { deletionApprovals: Math.min(deletionApprovals, otherUsers(users)) }),
      ...(changeApprovals > 0 && { changeApprovals: Math.min(changeApprovals, otherUsers(users)) }),
      ...policy,
      users,
    },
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

/**
 * Cancels all requested changes of custodians and policy; every user of the key can. One custodian that stays is sufficient, since
 * all of them have to accept a change.
 * @throws SwarmkeepError `custody-silent` if no custodian responded
 */
export async function cancelChange({ custodians }: KeyAccess, { plan }: KeyRecord): Promise<void> {
  await requestFromAll(plan.custodians, (target) => custodians.change(target, plan.keyId, undefined), 1);
}

/** Has custodians deal and store the shares of a plan. @param deal for an imported key */
export async function carryOut(
  access: KeyAccess,
  name: string,
  plan: KeyPlan,
  previous: KeyRecord | undefined,
  deal?: DealImported,
): Promise<KeyRecord> {
  const { folder, custodians } = access;
  const pending = await dealKey({ plan, previous }, custodians.coordination(plan, previous), deal);
  await folder.write(name, { record: previous, pending, unfinished: undefined });
  return settledRecord(access, name);
}

/**
 * Completes an interrupted command: custodians store the version on which they agreed, and then erase older shares. The
 * next command repeats the erasure for custodians that were unreachable.
 * @throws SwarmkeepError as `storeKey`; the key's previous version still signs then
 */
export async function settle(access: KeyAccess, name: string): Promise<StoredKey> {
  const { folder, custodians, directory } = access;
  let stored = await folder.read(name);
  if (stored.pending !== undefined) {
    const { record } = stored.pending;
    const receipts = stored.pending.receipts ?? (await storeKey(stored.pending, custodians.coordination(record.plan)));
    if (directory !== undefined) {
      await folder.write(name, { ...stored, pending: { ...stored.pending, receipts } });
      await directory.list(record, receipts, stored.record);
    }
    const previous = directory === undefined || stored.record === undefined ? {} : { previous: stored.record };
    stored = {
      record,
      pending: undefined,
      unfinished: { receipts, custodians: toldOf(record, stored.record), ...previous },
    };
    await folder.write(name, stored);
  }
  const { record, unfinished } = stored;
  if (record === undefined || unfinished === undefined) return stored;
  if (directory !== undefined) {
    // A reorganisation could have brought the previous version back.
    await directory.list(record, unfinished.receipts, unfinished.previous);
    if (!(await directory.isFinal(record))) return stored;
  }
  const told = await Promise.allSettled(
    unfinished.custodians.map((target) => custodians.finish(target, record, unfinished.receipts)),
  );
  const missing = unfinished.custodians.filter((_, i) => told[i]?.status === "rejected");
  const settled = { ...stored, unfinished: missing.length === 0 ? undefined : { ...unfinished, custodians: missing } };
  if (missing.length < unfinished.custodians.length) await folder.write(name, settled);
  return settled;
}

/** Lists versions that custodians have completed by themselves, and has older shares erased. @throws SwarmkeepError `folder-locked`, and as `settle` */
export async function keepUp(access: KeyAccess): Promise<void> {
  const { folder, custodians } = access;
  for (const { name, record, unfinished } of await folder.all()) {
    const isToFollow = record?.plan.mandate?.isListed === true && isCustomerOf(access, record);
    // Nobody else can write to the folder meanwhile, so only if there is something to do.
    if (unfinished !== undefined) await folder.alone(() => settle(access, name));
    else if (isToFollow && (await custodians.successor(record)) !== undefined) {
      await folder.alone(() => followed(access, name, record));
    }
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
    const isOutdated = error instanceof SwarmkeepError && error.code === "record-outdated";
    const next = isOutdated ? await folder.successorOf?.(record) : undefined;
    if (next === undefined) throw error;
    await folder.expectListed?.(next);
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
  /** Requested changes of custodians, and when the custodian accepts them without another user's approval. */
  readonly changes: readonly { readonly plan: KeyPlan; readonly due: number }[];
}

export async function inspectKey({ custodians }: KeyAccess, record: KeyRecord): Promise<CustodianReport[]> {
  const digest = recordDigest(record);
  const inspect = async (custodian: Custodian): Promise<CustodianReport> => {
    const { records, deletion, changes } = await custodians.status(custodian, record.plan.keyId);
    return {
      ...custodian,
      state: records.some((one) => equalBytes(one, digest)) ? "current" : "outdated",
      deletion,
      changes: changes.map(({ plan, due }) => ({ plan: decodePlan(plan), due })),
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

/**
 * Requests the deletion of a key after the delay of its policy, or cancels the request.
 * @returns when the last custodian deletes it, in seconds since 1970; 0 once cancelled
 * @throws SwarmkeepError `custody-unapproved` until other users have approved it, if the policy requires that; `custody-silent` naming the
 * custodians that did not respond
 */
export async function deleteKey({ custodians }: KeyAccess, record: KeyRecord, cancel: boolean): Promise<number> {
  let unapproved: unknown;
  const request = (target: Target): Promise<number> =>
    custodians.delete(target, record.plan.keyId, cancel).catch((error: unknown) => {
      if (error instanceof SwarmkeepError && error.code === "custody-unapproved") unapproved = error;
      throw error;
    });
  return requestFromAll(record.plan.custodians, request).catch((error: unknown) => {
    throw unapproved ?? error;
  });
}

/**
 * Returns the latest time that the custodians answer.
 * @throws SwarmkeepError `custody-silent` naming the custodians that did not respond, if fewer than `needed` did
 */
async function requestFromAll(
  all: readonly Custodian[],
  request: (target: Target) => Promise<number>,
  needed = all.length,
): Promise<number> {
  const answers = await Promise.allSettled(all.map(request));
  const times = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  if (times.length >= needed) return Math.max(...times);
  const missing = all.filter((_, i) => answers[i]?.status === "rejected").map(({ endpoint }) => endpoint);
  const reason = answers.find((one) => one.status === "rejected")?.reason as Error;
  const remedy = remedyOf(reason);
  throw new SwarmkeepError(
    `${missing.length} of ${all.length} custodians did not confirm the request: ${missing.join(", ")} (${reason.message})`,
    {
      kind: "network",
      code: "custody-silent",
      advice: remedy ?? "Run the command again when they can be reached; the others have accepted the request.",
      details: { custodians: missing },
      cause: reason,
    },
  );
}
