/**
 * Changes and deletions of a key together with its subkeys (docs/protocol.md, section 21.13). The main key comes first: once it has a request,
 * custodians admit no further subkey, and no subkey can hold it up. Every method can be repeated, and takes the folder's lock itself.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { approversOf, changeDigest, isAmong } from "../../core/approval.js";
import type { OperationRequest } from "../../core/operation-approval.js";
import { type KeyPlan, needsApproval, positionOf } from "../../core/plan.js";
import { type KeyRecord, recordDigest } from "../../core/record.js";
import { roleOf } from "../../core/subkeys.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { approveOperation, requestedOperations } from "../approvals.js";
import { type PendingChange, cancelChange, deleteKey, notCustomer, pendingChanges, requestChange } from "../changes.js";
import { CustodianClient } from "../custodian-client.js";
import { type KeyAccess, type Rotation, approveRotation, newestRecord, rotateKey } from "../custody-keys.js";
import { deletionState, noteDeletion } from "../deleted-keys.js";
import { MAXIMUM_NAME_LENGTH } from "../key-folder.js";
import type { RecoveryFiles } from "../recovery-files.js";
import { addVersion } from "./adding.js";
import { type Search, findSubkeys } from "./finding.js";
import { hasInferredKey, noteInferred } from "./inferred.js";
import { type Subkey, slotName, subkeysIn } from "./names.js";
import { rotationTowards } from "./terms.js";

export class WholeKey {
  readonly name: string;
  /** The subkeys that the last method has covered. */
  covered: readonly string[] = [];
  /** Steps that the last method has left to do, as sentences. */
  warnings: readonly string[] = [];
  readonly #access: KeyAccess;
  readonly #files: RecoveryFiles | undefined;

  /** @param files if `access` acts as a recovery file */
  constructor(access: KeyAccess, name: string, files?: RecoveryFiles) {
    this.name = name;
    this.#access = access;
    this.#files = files;
  }

  /**
   * Carries out a rotation as the customer, and gives the subkeys the resulting terms.
   * @throws SwarmkeepError as `rotateKey` and `addVersion`
   */
  async rotate(given: Rotation): Promise<KeyRecord> {
    const access = this.#access;
    const { folder } = access;
    const rotation = await this.#remaining(given);
    const main = await folder
      .alone(() => rotateKey(access, this.name, rotation))
      .catch(async (error: unknown) => {
        if (hasCode(error, "custody-approval")) await this.#requestWithMain();
        throw error;
      });
    const behind: string[] = [];
    let isHandover = given.customer !== undefined;
    await this.#forSubkeys(async (subkey) => {
      const isOwn = equalBytes(subkey.record.plan.customer, main.plan.customer);
      // Unmarked first codes were either noted when they were found, or named by the user.
      if (!isOwn && (subkey.version > 1 || roleOf(subkey.record.plan.keyId) === "subkey")) {
        await noteInferred(folder, subkey.record);
        isHandover = true;
      }
      const rotate = (wanted: Rotation) => folder.alone(() => rotateKey(access, subkey.name, wanted));
      await rotate(rotationTowards(main.plan, subkey)).catch(async (error: unknown) => {
        const isAsked = given.customer === undefined ? !isRefresh(given) : !isOwn;
        if (isAsked || !isOwn || !hasCode(error, "custody-approval")) throw error;
        // An earlier release has changed the main key alone. That must not prevent a refresh.
        await rotate({ without: [] });
        behind.push(`${subkey.name} has other terms than ${this.name}: ${error.message}`);
      });
    });
    this.warnings = [...this.warnings, ...behind];
    if (isHandover) await folder.alone(() => this.#leaveInherited());
    return main;
  }

  /**
   * Requests or approves a rotation as an approver that does not carry it out.
   * @returns the request that is furthest from its effect. @throws SwarmkeepError `not-customer`, and as `approveRotation`
   */
  async request(given: Rotation): Promise<PendingChange | undefined> {
    const before = await newestRecord(this.#access, this.name);
    const plan = await approveRotation(this.#access, before, await this.#remaining(given));
    const own = needsApproval(plan, before.plan) ? [await changeOf(this.#access, before, plan)] : [];
    const all = [...own, ...(await this.#requestForSubkeys(plan))];
    if (all.length === 0) throw notCustomer("replace its shares");
    return slowest(all);
  }

  /** The requested changes of the main key. If it has none, one of a subkey that has yet to get its terms. */
  async changes(): Promise<readonly (PendingChange & { readonly before: KeyRecord })[]> {
    const main = await newestRecord(this.#access, this.name);
    const own = await pendingChanges(this.#access, main);
    if (own.length > 0) return own.map((change) => ({ ...change, before: main }));
    return this.#firstOfSubkeys(async ({ record }, access) =>
      (await pendingChanges(access, record)).map((change) => ({ ...change, before: record })),
    );
  }

  /** Approves one of `changes`, and for subkeys the change that gives them the main key's terms. */
  async approveChange(change: PendingChange): Promise<PendingChange> {
    const main = await newestRecord(this.#access, this.name);
    if (equalBytes(change.plan.keyId, main.plan.keyId)) {
      await requestChange(this.#access, change.plan, main);
      const own = await changeOf(this.#access, main, change.plan);
      const { missing, due } = slowest([own, ...(await this.#requestForSubkeys(change.plan))]) ?? change;
      return { ...(own ?? change), missing, due };
    }
    // The main key's terms were approved before. Other terms of a subkey are approved under its own name.
    const all = await this.#requestForSubkeys(main.plan);
    const own = all.find((one) => one !== undefined && equalBytes(one.digest, change.digest));
    if (own !== undefined) return { ...own, missing: slowest(all)?.missing ?? 0, due: slowest(all)?.due ?? 0 };
    await this.#forSubkeys(async ({ record }, access) => {
      if (equalBytes(record.plan.keyId, change.plan.keyId)) await requestChange(access, change.plan, record);
    });
    return change;
  }

  /** @throws SwarmkeepError as `cancelChange` */
  async cancel(): Promise<void> {
    await this.#forAll((record, access) => cancelChange(access, record));
  }

  /** Operations and deletions that await approval. If the main key is being deleted or gone, the deletion of the remaining subkeys. */
  async requests(): Promise<readonly OperationRequest[]> {
    const main = await newestRecord(this.#access, this.name);
    const state = await deletionState(this.#access, main);
    const own = state === "deleted" ? [] : await requestedOperations(this.#access, main);
    if (state !== "deleted" && state !== "deleting") return own;
    const others = await this.#firstOfSubkeys(async ({ record }, access) =>
      (await deletionState(access, record)) === "deleting"
        ? []
        : (await requestedOperations(access, record)).filter(({ action }) => action === "delete"),
    );
    return others.length > 0 ? others : own;
  }

  /** Approves one of `requests`; a deletion for all subkeys too. @throws SwarmkeepError as `approveOperation` */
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
   * @param missing gets the endpoints of custodians that have not confirmed
   * @returns when the last custodian deletes the last subkey; 0 once cancelled
   * @throws SwarmkeepError as `deleteKey`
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

  /** Cancels a deletion for a program, which sees no warnings. @throws SwarmkeepError `custody-silent` unless all have confirmed */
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

  /** The rotation without custodians that have left the main key already, and that subkeys still have. */
  async #remaining(rotation: Rotation): Promise<Rotation> {
    const subkeys = await subkeysIn(this.#access.folder, this.name);
    if (subkeys.length === 0) return rotation;
    const { plan } = await newestRecord(this.#access, this.name);
    const hasLeft = (pin: Uint8Array): boolean =>
      positionOf(plan, pin) === undefined && subkeys.some(({ record }) => positionOf(record.plan, pin) !== undefined);
    return { ...rotation, without: rotation.without.filter((pin) => !hasLeft(pin)) };
  }

  /** Requests for the subkeys what this client has requested for the main key, so that all delays run at once. */
  async #requestWithMain(): Promise<void> {
    const changes = await pendingChanges(this.#access, await newestRecord(this.#access, this.name));
    const own = changes.find(({ approvers }) => isAmong(approvers, this.#access.custodians.user));
    if (own !== undefined) await this.#requestForSubkeys(own.plan);
  }

  /** Returns the state of each change that takes approvals; undefined where no custodian reports it. */
  async #requestForSubkeys(main: KeyPlan): Promise<(PendingChange | undefined)[]> {
    const changes = await this.#forSubkeys(async (subkey, access) => {
      const plan = await approveRotation(access, subkey.record, rotationTowards(main, subkey));
      return needsApproval(plan, subkey.record.plan) ? [await changeOf(access, subkey.record, plan)] : [];
    });
    return changes.flat();
  }

  /** A thief may know the secret of a subkey that the previous client has made, so new data needs another version. */
  async #leaveInherited(): Promise<void> {
    const { folder } = this.#access;
    const subkeys = await subkeysIn(folder, this.name);
    const latest = subkeys.findLast(({ isMac }) => !isMac);
    if (subkeys.length === 0) return;
    const isUnmarked = latest !== undefined && roleOf(latest.record.plan.keyId) === "unmarked";
    if (!isUnmarked && !(await hasInferredKey(folder, this.name, latest?.version ?? 1))) return;
    await addVersion(this.#access, this.name).catch((error: unknown) => {
      throw about(`${this.name} is handed over, and still needs a new version`, error);
    });
  }

  /** Works on the main key, unless it is gone and subkeys are left, and then on these whatever the result. */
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

  /** The first list that is not empty. A subkey that does not answer to this client has none. */
  async #firstOfSubkeys<T>(read: (subkey: Subkey, access: KeyAccess) => Promise<readonly T[]>): Promise<readonly T[]> {
    let first: readonly T[] = [];
    await this.#forSubkeys(async (subkey, access) => {
      if (first.length === 0) first = await read(subkey, access).catch(() => []);
    });
    return first;
  }

  /** Works on each subkey that is not deleted, with its newest record. @throws the first error, once all were tried */
  async #forSubkeys<T>(work: (subkey: Subkey, access: KeyAccess) => Promise<T>): Promise<T[]> {
    const main = await newestRecord(this.#access, this.name);
    const search = await findSubkeys(this.#access, this.name, main, { files: this.#files });
    const subkeys = await subkeysIn(this.#access.folder, this.name);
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

  /** Acts as the recovery file of the first codes where that one is needed. */
  async #asApproverOf({ name }: Subkey, work: (record: KeyRecord, access: KeyAccess) => Promise<void>): Promise<void> {
    const record = await newestRecord(this.#access, name);
    const other = this.#files?.ofCodes?.identity;
    const approvers = approversOf(record.plan);
    if (other === undefined || isAmong(approvers, this.#access.custodians.user) || !isAmong(approvers, other.pin)) {
      return work(record, this.#access);
    }
    const access = { ...this.#access, custodians: new CustodianClient(other) };
    try {
      await work(await newestRecord(access, name), access);
    } finally {
      access.custodians.close();
    }
  }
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

function isRefresh({ without, custodians = [], shares, threshold, customer, policy = {}, mandate }: Rotation): boolean {
  const settings = [shares, threshold, customer, mandate, ...without, ...custodians, ...Object.values(policy)];
  return settings.every((one) => one === undefined);
}

async function changeOf(access: KeyAccess, before: KeyRecord, plan: KeyPlan): Promise<PendingChange | undefined> {
  const digest = changeDigest(plan);
  return (await pendingChanges(access, before)).find((one) => equalBytes(one.digest, digest));
}

function slowest(changes: readonly (PendingChange | undefined)[]): PendingChange | undefined {
  return changes.filter((one) => one !== undefined).toSorted((a, b) => b.missing - a.missing || b.due - a.due)[0];
}

function hasCode(error: unknown, code: string): error is SwarmkeepError {
  return error instanceof SwarmkeepError && error.code === code;
}

/** Names what an error is about. */
function about(subject: string, error: unknown): unknown {
  if (!(error instanceof SwarmkeepError)) return error;
  const { kind, code, advice, details } = error;
  return new SwarmkeepError(`${subject}: ${error.message}`, { kind, code, advice, details, cause: error });
}
