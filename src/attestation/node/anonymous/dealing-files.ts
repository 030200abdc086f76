/**
 * Dealings of keys for anonymous credentials, one file for each proposal that this member has signed. They are public.
 * Since t members store them before the ledger takes a key, every member can get them later. A proposal here is a set
 * of dealings that a member asks the others to sign as the next key.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import type { KeyRound } from "../../core/anonymous/key-dealing.js";
import { DEALINGS_BYTES } from "../../core/anonymous/messages.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { expectRoomForProposal } from "../../../committee/core/proposal-limit.js";

/** The file name format: epoch, key number, proposer's seat and hash. */
const NAME = /^(\d+)-(\d+)-\d+-([0-9a-f]{64})\.cbor$/;

type Round = Pick<KeyRound, "epoch" | "number">;

export class DealingFiles {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /**
   * Stores the dealings of a proposed key.
   * @param proposer its seat; 0 for the key on the ledger.
   * @throws SwarmkeepError `too-many-proposals`
   */
  async write({ epoch, number }: Round, proposer: number, dealings: Uint8Array): Promise<void> {
    const prefix = `${epoch}-${number}-${proposer}-`;
    const name = `${prefix}${bytesToHex(sha256(dealings))}.cbor`;
    const others = (await readdir(this.#folder)).filter((one) => one.startsWith(prefix) && one !== name);
    expectRoomForProposal(others.length, proposer, number, "for credentials");
    await writeAtomically(join(this.#folder, name), dealings);
  }

  /**
   * Returns the dealings with this hash, or undefined if their file is missing or damaged.
   * @param hash SHA-256
   */
  async read(hash: Uint8Array): Promise<Uint8Array | undefined> {
    for (const name of await readdir(this.#folder)) {
      if (NAME.exec(name)?.[3] !== bytesToHex(hash)) continue;
      const content = await readIfPresent(join(this.#folder, name), DEALINGS_BYTES);
      if (content !== undefined && equalBytes(sha256(content), hash)) return content;
    }
    return undefined;
  }

  /** Deletes all dealings that can no longer be those of the newest key. */
  async prune(newest: Round & { readonly dealingsHash: Uint8Array }): Promise<void> {
    for (const name of await readdir(this.#folder)) {
      const [, epoch, number, hash] = NAME.exec(name) ?? [];
      const isOver = Number(number) <= newest.number || Number(epoch) < newest.epoch;
      if (isOver && hash !== bytesToHex(newest.dealingsHash)) await rm(join(this.#folder, name), { force: true });
    }
  }
}
