/** The master for which a device seals under a registrar's shards, and the rules for changing to another. */
import { existsSync } from "node:fs";

import { eraseFile, writeAtomically } from "../../base/runtime/atomic-file.js";
import { masterCode, masterNotApproved } from "../../shards/core/master-approval.js";
import {
  expectSuccessor,
  formerNames,
  hasLeft,
  markLeft,
  ownerChanged,
  readCode,
  unmarkLeft,
} from "./former-owners.js";
import { type JointFiles, jointFiles } from "./joint/files.js";
import { expectApproved } from "./root-approval.js";
import { hasCountersAside, rootName } from "./shard-counters.js";
import type { DeviceShardsOptions } from "./shards-interface.js";

/** Name of the file with the master's code. A holder may withhold the master's signature, so it can be missing. */
export const MASTER_FILE = "shard-master.txt";

/** The root of the version in force. */
export interface OfferedRoot {
  readonly root: Uint8Array;
  /** Whether the device has this root already. */
  readonly isKnown: boolean;
  /** The public key that has signed it, if a holder has shown that. */
  readonly master: Uint8Array | undefined;
  readonly fleetId: number;
  /** Whether the device's user vouches for it by a key file. */
  readonly isConfirmed: boolean;
}

/** Gives up a pin and joint shards, if the device has them, for the shards of the master with this code. */
export type LeaveOwner = (master: string | undefined) => Promise<void>;

export class DeviceMaster {
  readonly #options: DeviceShardsOptions;
  readonly #files: JointFiles;
  readonly #path: string;
  readonly #leaveOwner: LeaveOwner;

  constructor(options: DeviceShardsOptions, leaveOwner: LeaveOwner) {
    this.#leaveOwner = leaveOwner;
    this.#options = options;
    this.#files = jointFiles(options.store.folder);
    this.#path = options.store.folder.file(MASTER_FILE);
  }

  get isKnown(): boolean {
    return existsSync(this.#path);
  }

  /** Whether the device may use its root, or take a first one, without a further pin or an approval. */
  async trusts(root: Uint8Array | undefined): Promise<boolean> {
    const files = this.#files;
    if (existsSync(files.certified)) return false;
    if (root === undefined)
      return ![files.owner, files.openPin].some(existsSync) && (await formerNames(files)).length === 0;
    const code = await readCode(this.#path);
    if (hasLeft(files, rootName(root)) || hasLeft(files, code)) return false;
    return !existsSync(files.openPin) || (await this.#pinnedMaster()) !== undefined;
  }

  /** Removes a pin of the root's own master. The device must have the shards in force under that root. */
  async fulfilPin(): Promise<void> {
    const code = await this.#pinnedMaster();
    if (code !== undefined) await this.#leaveOwner(code);
  }

  /**
   * Changes to a root that the device's user has confirmed, or whose master is pinned, or approved and new to the device.
   * @param commit stores the root
   * @throws SwarmkeepError `master-not-approved`, `too-few-validators`
   */
  async change(
    known: Uint8Array | undefined,
    offered: OfferedRoot,
    commit: () => Promise<void>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const code = offered.master && masterCode(offered.master);
    const pin = await readCode(this.#files.owner);
    const isPinned = pin !== undefined && pin === code;
    if (!isPinned && !offered.isConfirmed) await this.#expectApproved(offered, signal);
    const previous = (await readCode(this.#path)) ?? pin;
    if (!offered.isKnown) await this.leave(known);
    // A pin for this master goes last, so that it still counts after a crash.
    if (!isPinned) await this.#leaveOwner(code);
    for (const name of [rootName(offered.root), code ?? (await readCode(this.#path))])
      await unmarkLeft(this.#files, name);
    await commit();
    await this.remember(offered.master);
    if (isPinned) await this.#leaveOwner(code);
    const by = offered.isConfirmed ? "its key file" : "the operators' approval";
    if (!isPinned) this.#options.onWarning?.(ownerChanged(previous, code, by));
  }

  /** Stores the master of the device's root. A thief of it could sign another root, so the root alone does not identify it. */
  async remember(master: Uint8Array | undefined): Promise<void> {
    if (master !== undefined) await writeAtomically(this.#path, `${masterCode(master)}\n`);
  }

  /** Records that the device leaves its root and master. */
  async leave(root: Uint8Array | undefined): Promise<void> {
    await markLeft(this.#files, root && rootName(root));
    await markLeft(this.#files, await readCode(this.#path));
    await eraseFile(this.#path);
  }

  /** Returns the pin if it names the master of the device's root. */
  async #pinnedMaster(): Promise<string | undefined> {
    const pin = await readCode(this.#files.owner);
    return pin !== undefined && pin === (await readCode(this.#path)) ? pin : undefined;
  }

  async #expectApproved(offered: OfferedRoot, signal: AbortSignal | undefined): Promise<void> {
    const { root, isKnown, master, fleetId } = offered;
    const [files, code] = [this.#files, master && masterCode(master)];
    // These traces also cover the changes of earlier software, which kept no such record.
    const wasUsed = isKnown || hasCountersAside(this.#options.store.folder.file("one-time.json"), root);
    const isFormer = wasUsed || hasLeft(files, rootName(root)) || hasLeft(files, code);
    const ask = async (): Promise<void> => {
      if (master === undefined)
        throw masterNotApproved(fleetId, "no holder has shown its signature on this device's root");
      await expectApproved(master, fleetId, this.#options, masterNotApproved, signal);
    };
    await expectSuccessor(files, { fleetId, code, isFormer, expectApproved: ask });
  }
}
