/**
 * Changes or deletes a key together with its subkeys, that is, its transit versions and MAC keys
 * (docs/protocol/custody.md, section 13). The main key is handled first: once it has a pending request, custodians
 * reject new subkeys, and no subkey can block it. Every method is safe to repeat, and takes the folder's lock itself.
 * To rotate a key here means to reshare it, possibly with other custodians or another policy.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { approversOf, changeDigest, isAmong } from "../../core/approval.js";
import type { OperationRequest } from "../../core/operation-approval.js";
import { type KeyPlan, needsApproval, positionOf } from "../../core/plan.js";
import { type KeyRecord, recordDigest } from "../../core/record.js";
import { roleOf } from "../../core/subkeys.js";
import { SwarmkeepError, hasCode } from "../../../base/runtime/errors.js";
import { approveOperation, requestedOperations } from "../approvals.js";
import {
  type PendingChange,
  cancelChange,
  deleteKey,
  notCustomer,
  mostMissing,
  pendingChanges,
  requestChange,
} from "../changes.js";
import { CustodianClient } from "../custodian-client.js";
import { type KeyAccess, type Rotation, approveRotation, newestRecord, rotateKey } from "../custody-keys.js";
import { deletionState, noteDeletion } from "../deleted-keys.js";
import { MAXIMUM_NAME_LENGTH } from "../key-folder.js";
import type { RecoveryFiles } from "../recovery-files.js";
import { addVersion } from "./adding.js";
import { type Search, findSubkeys } from "./finding.js";
import { hasInferredKey, noteInferred } from "./inferred.js";
import { type Subkey, latestSubkey, slotName, subkeysIn } from "./names.js";
import { expectSubkeysFollow, rotationTowards } from "./terms.js";

export class WholeKey {
  readonly name: string;
  /** Names of the subkeys that the last call processed. */
  covered: readonly string[] = [];
  /** Messages for the user about work that the last call left unfinished. */
  warnings: readonly string[] = [];
  /** The last search for subkeys. */
  #search: Search | undefined;
  readonly #access: KeyAccess;
  readonly #files: RecoveryFiles | undefined;

  /** @param files the recovery files, if `access` authenticates with one */
  constructor(access: KeyAccess, name: string, files?: RecoveryFiles) {
    this.name = name;
    this.#access = access;
    this.#files = files;
  }

  /**
   * Rotates the main key as its customer, then applies the resulting settings to the subkeys.
   * @throws SwarmkeepError `custody-silent` if a key handover or a change of custodians may miss subkeys, and errors
   *   from `rotateKey` and `addVersion`
   */
  async rotate(given: Rotation): Promise<KeyRecord> {
    const access = this.#access;
    const { folder } = access;
    await this.#findBeforeMove(given);
    const subkeys = await subkeysIn(folder, this.name);
    const rotation = (current: KeyPlan): Rotation => remaining(given, current, subkeys);
    let requested: KeyPlan | undefined;
    const main = await folder
      .alone(() => rotateKey(access, this.name, rotation, (plan) => (requested = plan)))
      .catch(async (error: unknown) => {
        if (requested !== undefined && hasCode(error, "custody-approval")) await this.#requestWithMain(requested);
        throw error;
      });
    const behind: string[] = [];
    let isHandover = given.customer !== undefined;
    const align = async (subkey: Subkey): Promise<void> => {
      const isOwn = equalBytes(subkey.record.plan.customer, main.plan.customer);
      // Mark subkeys of the previous customer as unsafe for new data. The MAC key of version 1 from older software is
      // exempt: it was either marked when it was found, or named by the user.
      if (!isOwn && (subkey.version > 1 || roleOf(subkey.record.plan.keyId) === "subkey")) {
        await noteInferred(folder, subkey.record);
        isHandover = true;
      }
      const rotate = (wanted: Rotation) =>
        folder.alone(() => rotateKey(access, subkey.name, { ...wanted, followsMain: true }));
      await rotate(rotationTowards(main.plan, subkey)).catch(async (error: unknown) => {
        const isAsked = given.customer === undefined ? !isRefresh(given) : !isOwn;
        if (isAsked || !isOwn || !hasCode(error, "custody-approval")) throw error;
        // Older software changed only the main key, so aligning this subkey needs approval. Refresh it anyway, and
        // warn.
        await rotate({ without: [] });
        behind.push(`${subkey.name} has different custodians or policy from ${this.name}: ${error.message}`);
      });
    };
    this.#search = undefined;
    const [aligned] = await Promise.allSettled([this.#forSubkeys(align)]);
    this.warnings = [...this.warnings, ...behind, ...(await this.#unerased())];
    // Add the fresh version even if a subkey has failed, since a thief may have made one that cannot be taken from it.
    const [renewed] = await Promise.allSettled([isHandover && folder.alone(() => this.#leaveInherited())]);
    for (const one of [aligned, renewed]) if (one.status === "rejected") throw one.reason;
    return main;
  }

  /**
   * Requests or approves a rotation without executing it.
   * @returns the pending change, of the main key or a subkey, that is furthest from taking effect
   * @throws SwarmkeepError `not-customer`, and errors from `approveRotation`
   */
  async request(given: Rotation): Promise<PendingChange | undefined> {
    const before = await newestRecord(this.#access, this.name);
    const subkeys = await subkeysIn(this.#access.folder, this.name);
    const plan = await approveRotation(this.#access, before, remaining(given, before.plan, subkeys));
    const own = needsApproval(plan, before.plan) ? [await changeOf(this.#access, before, plan)] : [];
    const all = [...own, ...(await this.#requestForSubkeys(plan))];
    if (all.length === 0) throw notCustomer("replace its shares");
    return slowest(all);
  }

  /** Returns the main key's pending changes or, if there are none, those of the first subkey that has any. */
  async changes(): Promise<readonly (PendingChange & { readonly before: KeyRecord })[]> {
    const main = await newestRecord(this.#access, this.name);
    const own = await pendingChanges(this.#access, main);
    if (own.length > 0) return own.map((change) => ({ ...change, before: main }));
    return this.#firstOfSubkeys(async ({ record }, access) =>
      (await pendingChanges(access, record)).map((change) => ({ ...change, before: record })),
    );
  }

  /** Approves one of `changes()`, and the matching change for each subkey. */
  async approveChange(change: PendingChange): Promise<PendingChange> {
    const main = await newestRecord(this.#access, this.name);
    if (equalBytes(change.plan.keyId, main.plan.keyId)) {
      await requestChange(this.#access, change.plan, main);
      const own = await changeOf(this.#access, main, change.plan);
      const { missing, due } = slowest([own, ...(await this.#requestForSubkeys(change.plan))]) ?? change;
      return { ...(own ?? change), missing, due };
    }
    // The change concerns a subkey. Approve aligning all subkeys with the main key, whose settings are already
    // approved. Any other change is approved for that subkey alone.
    const all = await this.#requestForSubkeys(main.plan);
    const own = all.find((one) => one !== undefined && equalBytes(one.digest, change.digest));
    if (own !== undefined) return { ...own, missing: slowest(all)?.missing ?? 0, due: slowest(all)?.due ?? 0 };
    await this.#forSubkeys(async ({ record }, access) => {
      if (equalBytes(record.plan.keyId, change.plan.keyId)) await requestChange(access, change.plan, record);
    });
    return change;
  }

  /**
   * Cancels the requested changes of the main key and all subkeys.
   * @returns the endpoints of custodians that have not confirmed
   * @throws SwarmkeepError from `cancelChange`
   */
  async cancel(): Promise<readonly string[]> {
    const missing = [...new Set((await this.#forAll((record, access) => cancelChange(access, record))).flat())];
    const notes = missing.map(
      (one) => `${one} did not confirm, and may still accept the change: repeat this if it comes back`,
    );
    this.warnings = [...this.warnings, ...notes];
    return missing;
  }

  /**
   * Lists the operations and deletions that await approval. If the main key is deleted or being deleted, lists the
   * deletion request of a remaining subkey instead.
   */
  async requests(): Promise<readonly OperationRequest[]> {
    const main = await newestRecord(this.#access, this.name);
    const state = await deletionState(this.#access, main);
    const own = state === "deleted" ? [] : await requestedOperations(this.#access, main, state === "kept");
    if (state !== "deleted" && state !== "deleting") return own;
    const others = await this.#firstOfSubkeys(async ({ record }, access) =>
      (await deletionState(access, record)) === "deleting"
        ? []
        : (await requestedOperations(access, record)).filter(({ action }) => action === "delete"),
    );
    return others.length > 0 ? others : own;
  }

  /**
   * Approves one of `requests()`. A deletion is approved for all subkeys too. @throws SwarmkeepError from
   * `approveOperation`
   */
  async approveRequest(request: OperationRequest): Promise<void> {
    const { action, user } = request;
    if (action !== "delete")
      return approveOperation(this.#access, await newestRecord(this.#access, this.name), request);
    await this.#forAll((record, access) => {
      const digest = recordDigest(record);
      return approveOperation(access, record, { record: digest, action, user, digest });
    });
  }

  /**
   * Schedules the deletion of the main key and all subkeys, or cancels it.
   * @param missing gets the endpoints of custodians that have not confirmed
   * @returns when the last custodian deletes the last subkey; 0 once cancelled
   * @throws SwarmkeepError from `deleteKey`
   */
  async delete(cancel: boolean, missing = new Set<string>()): Promise<number> {
    const times = await this.#forAll(async (record, access) => {
      const time = await deleteKey(access, record, cancel, (endpoints) => endpoints.forEach((one) => missing.add(one)));
      await noteDeletion(access.folder, record, !cancel);
      return time;
    });
    const effect = cancel ? "may still delete its shares" : "keeps its shares, which are too few to use the key";
    const notes = [...missing].map((one) => `${one} did not confirm, and ${effect}: repeat this if it comes back`);
    this.warnings = [...this.warnings, ...notes];
    return Math.max(...times);
  }

  /**
   * Cancels a deletion for library callers, which do not see `warnings`.
   * @throws SwarmkeepError `custody-silent` unless all custodians confirm
   */
  async keep(): Promise<void> {
    const missing = new Set<string>();
    await this.delete(true, missing);
    if (missing.size === 0) return;
    throw new SwarmkeepError(`the key is kept, but ${[...missing].join(", ")} may still delete shares of it`, {
      kind: "network",
      code: "custody-silent",
      advice: "Cancel the deletion again when they can be reached, or replace them.",
      details: { missing: [...missing] },
    });
  }

  /** Returns a warning for each key of the last rotation whose older shares some custodian may still hold. */
  async #unerased(): Promise<string[]> {
    const warnings: string[] = [];
    for (const name of [this.name, ...this.covered]) {
      const endpoints = (await this.#access.folder.find(name))?.unfinished?.custodians.map(({ endpoint }) => endpoint);
      if (endpoints === undefined) continue;
      warnings.push(
        `${endpoints.join(", ")} may still hold older shares of ${name}: \`swarmkeep keys run\` has them erased`,
      );
    }
    return warnings;
  }

  /**
   * Stores the subkeys before the main key's custodians, shares or threshold change. Afterwards the custodians that hold
   * them may be too few to confirm them, and they would silently keep their previous customer and custodians.
   */
  async #findBeforeMove(rotation: Rotation): Promise<void> {
    const { without, custodians = [], shares, threshold } = rotation;
    if (without.length + custodians.length === 0 && (shares ?? threshold) === undefined) return;
    // `rotateKey` completes an interrupted creation. Such a key has no subkeys.
    if ((await this.#access.folder.find(this.name))?.record === undefined) return;
    const main = await newestRecord(this.#access, this.name);
    const search = await findSubkeys(this.#access, this.name, main, { files: this.#files, isExhaustive: true });
    if (!search.isSure) throw unlisted(this.name);
    if ((await subkeysIn(this.#access.folder, this.name)).length > 0) expectSubkeysFollow(main.plan, rotation);
  }

  /**
   * Repeats this client's vote on the main key for every subkey, so that all delays run concurrently.
   * @param plan as this client has computed it, since a custodian could report other terms
   */
  async #requestWithMain(plan: KeyPlan): Promise<void> {
    const before = await newestRecord(this.#access, this.name);
    if (isAmong(approversOf(before.plan), this.#access.custodians.user)) await this.#requestForSubkeys(plan);
  }

  /**
   * Requests the main key's settings for each subkey. Returns the state of each change that needs approval, or
   * undefined where no custodian reports it.
   */
  async #requestForSubkeys(main: KeyPlan): Promise<(PendingChange | undefined)[]> {
    const changes = await this.#forSubkeys(async (subkey, access) => {
      const plan = await approveRotation(access, subkey.record, rotationTowards(main, subkey));
      return needsApproval(plan, subkey.record.plan) ? [await changeOf(access, subkey.record, plan)] : [];
    });
    return changes.flat();
  }

  /**
   * Adds a fresh version after a key handover, because a thief may know the secret of a subkey that the previous client
   * created.
   */
  async #leaveInherited(): Promise<void> {
    const { folder } = this.#access;
    if (this.#search?.isSure !== true) throw unlisted(this.name);
    if ((await subkeysIn(folder, this.name)).length === 0) return;
    const latest = await latestSubkey(folder, this.name);
    const isUnmarked = latest !== undefined && roleOf(latest.record.plan.keyId) === "unmarked";
    if (!isUnmarked && !(await hasInferredKey(folder, this.name, latest?.version ?? 1))) return;
    await addVersion(this.#access, this.name, { isHandover: true }).catch((error: unknown) => {
      throw about(`${this.name} is handed over, and still needs a new version`, error);
    });
  }

  /**
   * Runs `work` on the main key and then, even if that fails, on the subkeys. The main key's error is ignored if that
   * key is already deleted and subkeys remain.
   */
  async #forAll<T>(work: (record: KeyRecord, access: KeyAccess) => Promise<T>): Promise<T[]> {
    const main = await newestRecord(this.#access, this.name);
    const [own] = await Promise.allSettled([work(main, this.#access)]);
    const [others] = await Promise.allSettled([this.#forSubkeys(({ record }, access) => work(record, access))]);
    if (own.status === "rejected") {
      const isRest = this.covered.length > 0 && (await deletionState(this.#access, main)) === "deleted";
      if (!isRest) throw own.reason;
    }
    if (others.status === "rejected") throw others.reason;
    return own.status === "fulfilled" ? [own.value, ...others.value] : others.value;
  }

  /** Returns the first non-empty result of `read` among the subkeys. Errors count as empty results. */
  async #firstOfSubkeys<T>(read: (subkey: Subkey, access: KeyAccess) => Promise<readonly T[]>): Promise<readonly T[]> {
    let first: readonly T[] = [];
    await this.#forSubkeys(async (subkey, access) => {
      if (first.length === 0) first = await read(subkey, access).catch(() => []);
    });
    return first;
  }

  /**
   * Runs `work` on the newest record of each subkey that is not deleted. @throws the first error, after trying all
   * subkeys
   */
  async #forSubkeys<T>(work: (subkey: Subkey, access: KeyAccess) => Promise<T>): Promise<T[]> {
    const main = await newestRecord(this.#access, this.name);
    const search = await findSubkeys(this.#access, this.name, main, { files: this.#files, isExhaustive: true });
    const subkeys = await subkeysIn(this.#access.folder, this.name);
    this.#search = search;
    this.warnings = warningsAbout(this.name, main, subkeys, search);
    const [results, covered, failed]: [T[], string[], { name: string; error: unknown }[]] = [[], [], []];
    for (const subkey of subkeys) {
      try {
        await this.#asApproverOf(subkey, async (record, access) => {
          if ((await deletionState(access, record)) === "deleted") return;
          covered.push(subkey.name);
          results.push(await work({ ...subkey, record }, access));
        });
      } catch (error) {
        failed.push({ name: subkey.name, error });
      }
    }
    this.covered = covered;
    const [first] = failed;
    if (first !== undefined) throw about(failed.map(({ name }) => name).join(", "), first.error);
    return results;
  }

  /**
   * Runs `work` on a subkey, switching to the first MAC key's separate recovery file if only that file is an approver.
   */
  async #asApproverOf({ name }: Subkey, work: (record: KeyRecord, access: KeyAccess) => Promise<void>): Promise<void> {
    const record = await newestRecord(this.#access, name);
    const other = this.#files?.ofCodes?.identity;
    const approvers = approversOf(record.plan);
    if (other === undefined || isAmong(approvers, this.#access.custodians.user) || !isAmong(approvers, other.pin)) {
      return work(record, this.#access);
    }
    const access = { ...this.#access, custodians: CustodianClient.following(other, this.#access.folder.addresses) };
    try {
      await work(await newestRecord(access, name), access);
    } finally {
      access.custodians.close();
    }
  }
}

/**
 * Drops from `rotation.without` the custodians that have already left the main key but still hold subkeys, so that an
 * interrupted rotation can be repeated.
 */
function remaining(rotation: Rotation, main: KeyPlan, subkeys: readonly Subkey[]): Rotation {
  const hasLeft = (pin: Uint8Array): boolean =>
    positionOf(main, pin) === undefined && subkeys.some(({ record }) => positionOf(record.plan, pin) !== undefined);
  return { ...rotation, without: rotation.without.filter((pin) => !hasLeft(pin)) };
}

function warningsAbout(
  name: string,
  { plan }: KeyRecord,
  subkeys: readonly Subkey[],
  { isSure, unnamed }: Search,
): string[] {
  const hasCodes = subkeys.some(({ version, isMac }) => version === 1 && isMac);
  const isEarlier = plan.kind !== "prf" && subkeys.some(({ record }) => roleOf(record.plan.keyId) === "unmarked");
  return [
    ...(isSure
      ? []
      : [`too few custodians listed the versions of ${name}: those that are not in this folder are left out`]),
    ...unnamed.map(
      (slot) =>
        `a key for ${slotName(name, slot)} is left out, since its name would have more than ${MAXIMUM_NAME_LENGTH} characters: repeat this in a folder that has ${name} under a shorter name`,
    ),
    ...(isEarlier && !hasCodes
      ? [`if there is a key ${name}@mac, it is left out: put its recovery file beside that of ${name}, and repeat this`]
      : []),
  ];
}

function unlisted(name: string): SwarmkeepError {
  return new SwarmkeepError(`too few custodians listed the versions of ${name}, so the change may miss some`, {
    kind: "network",
    code: "custody-silent",
    advice: "Run the command again when more of them can be reached.",
    details: { name },
  });
}

function isRefresh({ without, custodians = [], shares, threshold, customer, policy = {}, mandate }: Rotation): boolean {
  const settings = [shares, threshold, customer, mandate, ...without, ...custodians, ...Object.values(policy)];
  return settings.every((one) => one === undefined);
}

async function changeOf(access: KeyAccess, before: KeyRecord, plan: KeyPlan): Promise<PendingChange | undefined> {
  const digest = changeDigest(plan);
  const change = (await pendingChanges(access, before)).find((one) => equalBytes(one.digest, digest));
  return change && { ...change, missing: Math.max(change.missing, await mostMissing(access, plan, before.plan)) };
}

function slowest(changes: readonly (PendingChange | undefined)[]): PendingChange | undefined {
  return changes.filter((one) => one !== undefined).toSorted((a, b) => b.missing - a.missing || b.due - a.due)[0];
}

/** Prefixes an error's message with its subject. */
function about(subject: string, error: unknown): unknown {
  if (!(error instanceof SwarmkeepError)) return error;
  const { kind, code, advice, details } = error;
  return new SwarmkeepError(`${subject}: ${error.message}`, { kind, code, advice, details, cause: error });
}
