/** The device's key from joint shards (docs/protocol/joint-shards.md): decides when it needs a new one, and uses it. */
import { existsSync } from "node:fs";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { RemoteError } from "../../../base/net/error-body.js";
import { eraseFile, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { seconds } from "../../../base/runtime/clock.js";
import { wipe } from "../../../base/runtime/kdf.js";
import { retry } from "../../../base/runtime/retry.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { when } from "../../../base/statements/time.js";
import { GatherError } from "../../../committee/core/gather.js";
import { keysOf } from "../../../committee/core/succession.js";
import type { AnyInForce, Retaining, UseOptions } from "../../../shards/client/key-user.js";
import { ShardError } from "../../../shards/core/errors.js";
import { jointClaims } from "../../../shards/core/joint/entry.js";
import { JOINT_REFUSAL } from "../../../shards/core/joint/messages.js";
import { type JointTerms, encodeJointTerms, periodAt } from "../../../shards/core/joint/terms.js";
import { isMasterCode } from "../../../shards/core/master-approval.js";
import type { ShardMapTerms } from "../../../shards/core/shard-map.js";
import type { MessageBudget } from "../../../shards/keys/deterministic-aead.js";
import { isCrowded, isReadySoon } from "../../mesh/refusals.js";
import { MASTER_FILE } from "../device-master.js";
import { ownerChanged, readCode, removePin } from "../former-owners.js";
import { durableBudget, takeNumbers } from "../shard-counters.js";
import { type ShardStanding, refusalOf } from "../shard-exclusion.js";
import type { DeviceShards, DeviceShardsOptions, Rebuilt } from "../shards-interface.js";
import { storedTree } from "../stored-tree.js";
import { asMapTerms, asRebuilt, oneTimeOf } from "./as-map.js";
import { badOwnerCode, isOutage, keyKept, keysSpent, noJointKey } from "./failures.js";
import { type Certified, type JointFiles, endsOf, jointFiles, ownerCodeOf, readCopy, updateCopy } from "./files.js";
import { LockedState } from "./locked-state.js";
import { agreedTerms, isOlder } from "./members.js";
import { obtainKey, periodName } from "./new-key.js";
import type { JointKey } from "./secrets.js";

export interface JointHooks extends Pick<Retaining, "retainJoint"> {
  leaveRegistrar(): Promise<void>;
}

/** Members may be at different blocks, or hand over to the next committee, for a short time. */
const ATTEMPTS = 5;
const RETRY_MILLISECONDS = 1_000;

export class JointWay {
  readonly #options: DeviceShardsOptions;
  readonly #standing: ShardStanding;
  readonly #hooks: JointHooks;
  readonly #files: JointFiles;
  readonly #queue = new WorkQueue();
  readonly #budget: MessageBudget;
  #state: LockedState | undefined;
  /** A program that has the folder and uses the key keeps the lock, which takes far longer than a signature. */
  #keepsLock = false;
  #isClockChecked = false;

  constructor(options: DeviceShardsOptions, standing: ShardStanding, hooks: JointHooks) {
    this.#options = options;
    this.#standing = standing;
    this.#hooks = hooks;
    this.#files = jointFiles(options.store.folder);
    this.#budget = durableBudget((serial, count) =>
      this.#locked(({ secrets }) => takeNumbers(this.#files.messages, secrets.storageKey, serial, count)),
    );
  }

  /** Whether the device's last key came from joint shards. */
  get isUsed(): boolean {
    return existsSync(this.#files.certified);
  }

  async map({ offline = false, signal }: UseOptions = {}): Promise<ShardMapTerms> {
    const { mesh } = this.#options;
    let problem: Error | undefined;
    try {
      if (!offline) return asMapTerms(await this.#withTerms(async (terms) => terms, signal), mesh);
    } catch (error) {
      if (!isOutage(error)) throw error;
      problem = error;
    }
    await this.#standing.expectGood();
    const stored = await readCopy(this.#files);
    if (stored === undefined) throw problem ?? noJointKey();
    this.#expectUsable(stored, problem);
    return asMapTerms(stored.terms, mesh);
  }

  async rebuild<T>(use: (inForce: AnyInForce & Rebuilt) => Promise<T> | T, given: UseOptions = {}): Promise<T> {
    const inForce = await this.#withKey(given, async ({ seed, certified }, { secrets: { storageKey, serial } }) => {
      const { signedEntry, claims, terms } = certified;
      const key = { signedEntry, claims, retainSeconds: terms.settings.retainSeconds };
      await this.#hooks.retainJoint({ ...key, seed }, storageKey);
      const budget = { take: () => this.#budget.take(serial) };
      const rebuilt = asRebuilt(certified, this.#options.mesh);
      return { ...key, ...rebuilt, owner: ownerCodeOf(terms), budget, seed: Uint8Array.from(seed) };
    });
    try {
      return await use(inForce);
    } finally {
      wipe(inForce.seed);
    }
  }

  async signOnce(digest: Uint8Array, given: UseOptions = {}): ReturnType<DeviceShards["signOnce"]> {
    const sign = async ({ seed, certified: { claims, signedEntry } }: JointKey, state: LockedState) => {
      const { serial } = state.secrets;
      if (state.tree === undefined || !equalBytes(state.tree.root, claims.oneTimeRoot)) {
        state.tree = await storedTree(this.#files.tree, seed, oneTimeOf(claims));
      }
      const index = await state.takeOneTime(claims.oneTimeKeys);
      const signature = index === undefined ? undefined : state.tree.sign(seed, index, digest, signedEntry);
      return { signature, claims, serial };
    };
    // Concurrent signatures can also use up the next turn. The fleet's limit ends the loop.
    for (let spent: number | undefined; ;) {
      const { signature, claims, serial } = await this.#withKey(given, sign, spent);
      const { oneTimeRoot: root, fleetId, version, period, turn } = claims;
      if (signature !== undefined) return { signature, root, fleetId, version, period, turn };
      if (given.offline === true || serial === spent) throw keysSpent(claims);
      spent = serial;
    }
  }

  /** Obtains the key of the present period, unless the device has it. @param spent the serial number of a used-up key */
  prefetch({ signal }: UseOptions, spent?: number): Promise<void> {
    return this.#withTerms(
      (terms) => this.#locked((state) => this.#follow(state, terms, spent, signal), signal),
      signal,
    );
  }

  async pinOwner(code: string): Promise<void> {
    const text = code.trim().toLowerCase();
    if (!isMasterCode(text)) throw badOwnerCode(text);
    const { store, onWarning } = this.#options;
    await this.#locked(async (state) => {
      const previous = state.owner ?? (await readCode(store.folder.file(MASTER_FILE)));
      await state.pinExplicitly(text);
      if (previous !== undefined && previous !== text) onWarning?.(ownerChanged(previous, text, "its user's pin"));
    });
  }

  async withFiles<T>(use: (storageKey: Uint8Array) => Promise<T>): Promise<T | undefined> {
    return existsSync(this.#files.retained) ? this.#locked(({ secrets }) => use(secrets.storageKey)) : undefined;
  }

  /** Gives up key and owner for the shards of a master. The keys of sealed data stay. */
  async leave(master: string | undefined): Promise<void> {
    const { certified, owner, openPin } = this.#files;
    if (![certified, owner, openPin].some((path) => existsSync(path))) return;
    // A restore also pins the master of a device whose keystore cannot hold joint keys.
    if (this.#options.keystore.jointSecrets === undefined) return removePin(this.#files, master);
    await this.#locked(async (state) => {
      await state.dropKey();
      await state.unpin(master);
      for (const path of [this.#files.tree, this.#files.ended, this.#files.certified]) await eraseFile(path);
    });
  }

  /** Erases the secrets in memory, and frees the lock. */
  release(): Promise<void> {
    return this.#queue.run(() => this.#unlock());
  }

  async #unlock(): Promise<void> {
    const state = this.#state;
    this.#state = undefined;
    await state?.close();
  }

  #locked<T>(work: (state: LockedState) => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#queue.run(async () => {
      let isDone = false;
      try {
        const result = await work((this.#state ??= await LockedState.open(this.#options, signal)));
        isDone = true;
        return result;
      } finally {
        // After a failed write, only the disk has the true state.
        if (!isDone || !this.#keepsLock) await this.#unlock();
      }
    });
  }

  /** Passes the key of the present period to `use`; offline and in an outage, the last key. */
  async #withKey<T>(
    given: UseOptions,
    use: (key: JointKey, state: LockedState) => Promise<T>,
    spent?: number,
  ): Promise<T> {
    const { store, onWarning } = this.#options;
    this.#keepsLock = store.isShared !== true;
    const unlessFinal = (error: unknown) => {
      given.signal?.throwIfAborted();
      if (spent === undefined && this.isUsed && isOutage(error)) return error;
      throw error;
    };
    const problem =
      given.offline === true ? undefined : await this.prefetch(given, spent).then(() => undefined, unlessFinal);
    return this.#locked(async (state) => {
      await this.#standing.expectGood();
      const { key } = state;
      if (key === undefined) throw problem ?? noJointKey();
      this.#expectUsable(key.certified, problem);
      await state.closePin();
      if (problem !== undefined) onWarning?.(keyKept(key.certified, problem));
      return use(key, state);
    }, given.signal);
  }

  /** @param problem why the device has no newer key */
  #expectUsable(certified: Certified, problem: Error | undefined): void {
    if (existsSync(this.#files.ended)) throw problem ?? noJointKey();
    const { mesh, clock } = this.#options;
    const { generation, version, period, from } = certified.claims;
    const [now, { keepUntil }] = [seconds(clock), endsOf(certified)];
    // A command beside `device run` can have obtained a key under a newer bundle than the stored one.
    if (generation < mesh.trust.generation) keysOf(generation, mesh.trust, now);
    if (!this.#isAhead(certified) && now < keepUntil) return;
    const key = `this device's key of version ${version}, period ${period}`;
    const details = { version, period, from, keepUntil, now };
    if (now < from)
      throw new ShardError("map-pending", `${key} begins at ${when(from)}, but its clock shows ${when(now)}`, details);
    const why = problem === undefined ? "" : `, and it gets no other: ${problem.message}`;
    const advice = "Check the clock and the certificate, and run the command with a connection to the validators.";
    throw new ShardError("map-ended", `${key} ended at ${when(keepUntil)}${why}`, details, { advice, cause: problem });
  }

  #isAhead({ claims }: Certified): boolean {
    return claims.from > seconds(this.#options.clock) + CLOCK_SKEW_SECONDS;
  }

  /** Brings the stored key up to date with the terms. */
  async #follow(state: LockedState, terms: JointTerms, spent: number | undefined, signal?: AbortSignal): Promise<void> {
    const options = this.#options;
    const { index } = options.store.provisioning;
    const key = state.key && !this.#isAhead(state.key.certified) ? state.key : undefined;
    // Another process may have obtained a newer key since the members answered.
    if (key !== undefined && isOlder(terms, key.certified.terms)) return;
    const last = key?.certified.claims;
    const isOfTerms = last && equalBytes(periodName(last), periodName(jointClaims(terms, index, last.period, 0)));
    if (key && isOfTerms && !equalBytes(encodeJointTerms(terms), encodeJointTerms(key.certified.terms))) {
      await state.save({ key: { ...key, certified: { ...key.certified, terms } } });
    }
    // A clock that is set back a little does not return to a period whose turns are forgotten.
    const period = Math.max(periodAt(terms, index, seconds(options.clock)), isOfTerms ? last.period : 0);
    if (!isOfTerms || period > last.period || state.secrets.serial === spent) {
      try {
        await obtainKey({ options, state, terms, period, signal, retainJoint: this.#hooks.retainJoint });
      } catch (error) {
        // A thief of the identity key could otherwise keep the device on the old key, by taking all turns after an alert.
        const areTurnsSpent = error instanceof ShardError && error.code === "budget-spent";
        if (areTurnsSpent && this.isUsed && last?.version !== terms.version) await this.#endKey();
        throw error;
      }
      this.#isClockChecked = true;
    }
    if (existsSync(this.#files.ended)) await eraseFile(this.#files.ended);
    if ((await readCopy(this.#files)) === undefined) await this.#hooks.leaveRegistrar();
    await updateCopy(this.#files, (state.key as JointKey).certified);
    await state.closePin();
  }

  /** Runs `work` with the members' terms, and repeats both if members, their terms or the clock have changed. */
  async #withTerms<T>(work: (terms: JointTerms) => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const { mesh, clock } = this.#options;
    const attempt = async (): Promise<T> => {
      await mesh.ensureCurrent([], signal);
      const known = await readCopy(this.#files);
      // A version from a time that the mesh has left again must not keep the real ones out.
      const terms = await agreedTerms(this.#options, known && !this.#isAhead(known) ? known.terms : undefined, signal);
      await this.#standing.clear();
      await this.#standing.expectGood();
      if (terms.generation > mesh.trust.generation) await mesh.refresh([], signal);
      // Members judge the clock only in a request for a key, and a clock that is behind causes none.
      if (known && (this.#isAhead(known) || (!this.#isClockChecked && seconds(clock) < endsOf(known).until))) {
        this.#isClockChecked = await clock.check(mesh.trust, signal);
      }
      return work(terms);
    };
    const delayAfter = async (error: unknown): Promise<number | undefined> => {
      if (
        !(error instanceof GatherError) ||
        !isOutage(await refusalOf(error, this.#options.mesh.quorum, this.#standing))
      )
        return undefined;
      const isNewer = await mesh.refresh([], signal);
      const differs = error.failures.some(
        (one) => one.error instanceof RemoteError && one.error.code === JOINT_REFUSAL.differs,
      );
      if (differs) await clock.check(mesh.trust, signal, true);
      if (isNewer) return 0;
      return differs || isReadySoon(error) || isCrowded(error) ? RETRY_MILLISECONDS : undefined;
    };
    try {
      return await retry(() => clock.repeating(attempt), { attempts: ATTEMPTS, signal, clock, delayAfter });
    } catch (error) {
      if (!(error instanceof GatherError)) throw error;
      const refusal = await refusalOf(error, this.#options.mesh.quorum, this.#standing);
      const isEnded = refusal instanceof RemoteError && refusal.code === JOINT_REFUSAL.noMap;
      if (isEnded && this.isUsed) await this.#locked(() => this.#endKey(), signal);
      throw refusal;
    }
  }

  /** Stops the use of the stored key, also offline and after a restart. The caller holds the lock. */
  #endKey(): Promise<void> {
    return writeAtomically(this.#files.ended, "");
  }
}
