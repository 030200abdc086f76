/** The state of a device's joint shards while a process has their lock, which lets commands work beside `device run`. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";

import { eraseFile, makeFolder, sweepTemporaries, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { restoredAt } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { hmac, wipe } from "../../../base/runtime/kdf.js";
import { type Lock, waitForLock } from "../../../base/runtime/lock.js";
import type { DeviceKeystore } from "../../../ca/client/provisioning/keystore.js";
import { KEY_LENGTH } from "../../../shards/keys/derivation.js";
import type { OneTimeTree } from "../../../shards/keys/one-time-keys.js";
import { markLeft, readCode, removePin, unmarkLeft } from "../former-owners.js";
import { readCounts, writeCounts } from "../shard-counters.js";
import type { DeviceShardsOptions } from "../shards-interface.js";
import { type JointFiles, jointFiles, ownerCodeOf } from "./files.js";
import { type JointKey, type JointSecrets, decodeJointSecrets, encodeJointSecrets, wipeSecrets } from "./secrets.js";

/** Longest wait for another process, which may be obtaining a key. */
const LOCK_MILLISECONDS = 60_000;
/** More than the requests that members allow a device in a second. */
const REQUESTS_PER_SECOND = 256;

export class LockedState {
  readonly files: JointFiles;
  readonly #keystore: DeviceKeystore;
  readonly #lock: Lock;
  #secrets: JointSecrets = {
    storageKey: randomBytes(KEY_LENGTH),
    own: randomBytes(KEY_LENGTH),
    restoredAt: 0,
    serial: 0,
    key: null,
    turns: null,
  };
  #owner: string | undefined;
  #ownerOfKey: string | undefined;
  #isPinOpen = false;
  #counter: { readonly serial: number; next: number } | undefined;
  /** The public keys that were last used. */
  tree: OneTimeTree | undefined;

  private constructor(files: JointFiles, keystore: DeviceKeystore, lock: Lock) {
    this.files = files;
    this.#keystore = keystore;
    this.#lock = lock;
  }

  /** @throws SwarmkeepError `folder-locked`, `keystore-incomplete`, and those of files */
  static async open({ store, keystore }: DeviceShardsOptions, signal: AbortSignal | undefined): Promise<LockedState> {
    if (keystore.jointSecrets === undefined || keystore.keepJointSecrets === undefined) throw keystoreIncomplete();
    const files = jointFiles(store.folder);
    await makeFolder(files.folder);
    const state = new LockedState(files, keystore, await waitForLock(files.folder, LOCK_MILLISECONDS, signal));
    try {
      await state.#load((await restoredAt(store.folder.path)) ?? 0);
      return state;
    } catch (error) {
      await state.close();
      throw error;
    }
  }

  async #load(restored: number): Promise<void> {
    const { files } = this;
    await sweepTemporaries(files.folder);
    const encoded = await this.#keystore.jointSecrets?.();
    if (encoded === undefined) {
      // Serial numbers begin again.
      for (const path of [files.oneTime, files.messages]) await eraseFile(path);
      this.#secrets = { ...this.#secrets, restoredAt: restored };
    } else this.#adopt(encoded);
    this.#owner = (await readCode(files.owner)) ?? this.#ownerOfKey;
    this.#isPinOpen = existsSync(files.openPin);
    // Earlier software recorded no former owner when it changed the pin.
    if (this.#owner !== this.#ownerOfKey) await markLeft(files, this.#ownerOfKey);

    // The original of a restored folder may have used any one-time key, also of the pending seed.
    const isRestored = this.#secrets.restoredAt !== restored;
    const isUncounted = this.#secrets.key !== null && !existsSync(files.oneTime);
    const isRecovered = existsSync(files.recovered);
    if (isRestored || isUncounted || isRecovered) await this.dropKey(restored);
    if (isRecovered) await eraseFile(files.recovered);
  }

  #adopt(encoded: Uint8Array): void {
    const secrets = decodeJointSecrets(encoded);
    wipe(encoded);
    wipeSecrets(this.#secrets);
    this.#secrets = secrets;
    this.#ownerOfKey = secrets.key === null ? undefined : ownerCodeOf(secrets.key.certified.terms);
  }

  /** Each change erases the previous result. */
  get secrets(): JointSecrets {
    return this.#secrets;
  }

  /** The code of the pinned owner. */
  get owner(): string | undefined {
    return this.#owner;
  }

  /** The current key, unless it seals for another owner than the pinned one. */
  get key(): JointKey | undefined {
    return (this.#owner === this.#ownerOfKey && this.#secrets.key) || undefined;
  }

  /** Changes the pin, and records that the device has left the previous owner. */
  async pin(owner: string): Promise<void> {
    if (this.#owner !== owner) await markLeft(this.files, this.#owner);
    await writeAtomically(this.files.owner, `${owner}\n`);
    this.#owner = owner;
  }

  /** @param master see `removePin` */
  async unpin(master: string | undefined): Promise<void> {
    if (this.#owner !== master) await markLeft(this.files, this.#owner);
    await removePin(this.files, master);
    [this.#owner, this.#isPinOpen] = [undefined, false];
  }

  /** Pins an owner for the device's user: also a former one, and against any approval until `closePin`. */
  async pinExplicitly(owner: string): Promise<void> {
    await writeAtomically(this.files.openPin, "");
    this.#isPinOpen = true;
    await this.pin(owner);
    await unmarkLeft(this.files, owner);
  }

  /** Lets approvals count again, once the device has a key for its pin. */
  async closePin(): Promise<void> {
    if (this.#isPinOpen) await eraseFile(this.files.openPin);
    this.#isPinOpen = false;
  }

  async save(changes: Partial<JointSecrets>): Promise<void> {
    const encoded = encodeJointSecrets({ ...this.#secrets, ...changes });
    try {
      await this.#keystore.keepJointSecrets?.(encoded);
      this.#adopt(encoded);
    } finally {
      wipe(encoded);
    }
  }

  /** Saves with a new own secret, which is unpredictable if the previous one or the random numbers are. */
  advance(changes: Partial<JointSecrets>): Promise<void> {
    const own = hmac(this.#secrets.own, randomBytes(KEY_LENGTH));
    return this.save({ ...changes, own }).finally(() => wipe(own));
  }

  /** Records the use of the next of `count` one-time keys on disk, and returns its index; undefined if none is left. */
  async takeOneTime(count: number): Promise<number | undefined> {
    const [{ serial }, path] = [this.#secrets, this.files.oneTime];
    // A counter is written before its key, so a key without one counts as used up.
    if (this.#counter?.serial !== serial)
      this.#counter = { serial, next: (await readCounts(path)).get(serial) ?? count };
    if (this.#counter.next >= count) return undefined;
    const index = this.#counter.next++;
    await writeCounts(path, [[serial, index + 1]]);
    return index;
  }

  /**
   * Records a request for a certification on disk, and returns its number. Members report a number that does not rise, as
   * from a copy of the folder. A restore, or a damaged file, skips all numbers that can have been used until then.
   */
  async numberRequest(now: number): Promise<number> {
    const last = await readCounts(this.files.requests).then(
      (counts) => counts.get(0) ?? 0,
      () => now * REQUESTS_PER_SECOND,
    );
    const number = Math.max(last, this.#secrets.restoredAt * REQUESTS_PER_SECOND) + 1;
    await writeCounts(this.files.requests, [[0, number]]);
    return number;
  }

  /** Erases the current and the pending key. */
  dropKey(restored = this.#secrets.restoredAt): Promise<void> {
    const { turns } = this.#secrets;
    return this.advance({ restoredAt: restored, key: null, turns: turns && { ...turns, pending: 0 } });
  }

  close(): Promise<void> {
    wipeSecrets(this.#secrets);
    return this.#lock.release();
  }
}

function keystoreIncomplete(): SwarmkeepError {
  return new SwarmkeepError("this device's keystore cannot store the secrets of joint shards", {
    kind: "usage",
    code: "keystore-incomplete",
    advice: "Implement its methods `jointSecrets` and `keepJointSecrets`.",
  });
}
