/**
 * Decides when a device attests after a boot (docs/protocol/agent.md, section 8). Its state is in a file, so that
 * neither restarts nor a boot loop can raise the rate.
 */
import { join } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DeviceStore } from "../store.js";

export const BOOT_PACE = {
  /** Indexes that need not wait: members take so many attestations at once. */
  atOnce: 1_000,
  /** Further indexes per second, the rate at which members announce a new policy. */
  perSecond: 10,
  /** Least time between two attempts of one device: the default interval of batches of records. */
  seconds: 600,
} as const;

const STATE = v.object({
  /** The boot of the last attestation under the fleet's policy, and that policy's digest. */
  attested: v.optional(v.string()),
  policy: v.optional(v.text("a digest", /^[0-9a-f]{64}$/)),
  /** The boot that waits for its attestation, and since when. */
  waiting: v.optional(v.object({ boot: v.string(), since: v.count })),
  /** Time of the last attempt after a boot. */
  tried: v.optional(v.count),
});
interface State {
  readonly attested?: string | undefined;
  readonly policy?: string | undefined;
  readonly waiting?: { readonly boot: string; readonly since: number } | undefined;
  readonly tried?: number | undefined;
}

const BOOT_FILE = "boot.json";

/** A damaged file only causes one more attestation. */
async function readState(path: string): Promise<State> {
  const content = await readIfPresent(path);
  return (content && v.tryJson(STATE, content)) ?? {};
}

/** Returns the digest of the fleet's policy under which the device in this folder has last attested. */
export async function lastFleetPolicy(path: string): Promise<string | undefined> {
  return (await readState(join(path, BOOT_FILE))).policy;
}

export class Boots {
  readonly #path: string;
  readonly #boot: string;
  /** Seconds that this device waits, so that a mesh whose devices boot together gets their evidence one by one. */
  readonly #delay: number;

  /** @param boot identifies the present boot; empty if unknown */
  constructor({ folder, provisioning }: DeviceStore, boot: string) {
    this.#path = folder.file(BOOT_FILE);
    this.#boot = boot;
    this.#delay = Math.floor(Math.max(0, provisioning.index - BOOT_PACE.atOnce) / BOOT_PACE.perSecond);
  }

  #write(state: State): Promise<void> {
    return writeAtomically(this.#path, `${JSON.stringify(state)}\n`);
  }

  /** Records that this boot needs no further attestation. @param policy digest of the fleet's policy, if it is known */
  async settle(policy: string | undefined): Promise<void> {
    const { attested, policy: known, tried } = await readState(this.#path);
    if (attested !== this.#boot || policy !== known) await this.#write({ attested: this.#boot, policy, tried });
  }

  /**
   * Calls `attest` if the present boot has not been attested, and its turn has come.
   * @param attest gets the digest of the last policy, and has to call `settle` once it has a record
   * @returns when to call again, in seconds since 1970
   */
  async attestIfDue(now: number, attest: (policy: string | undefined) => Promise<void>): Promise<number> {
    const state = await readState(this.#path);
    if (this.#boot === "" || state.attested === this.#boot) return Infinity;
    // Times that are ahead come from a clock that has been corrected since.
    const since = state.waiting?.boot === this.#boot ? Math.min(state.waiting.since, now) : now;
    const tried = state.tried === undefined ? undefined : Math.min(state.tried, now);
    const due = Math.max(since + this.#delay, (tried ?? -Infinity) + BOOT_PACE.seconds);
    if (now < due) {
      const next = { ...state, waiting: { boot: this.#boot, since }, tried };
      if (JSON.stringify(next) !== JSON.stringify(state)) await this.#write(next);
      return due;
    }
    // The attempt counts before it is made. After a failure, the device waits for its turn again.
    await this.#write({ ...state, waiting: { boot: this.#boot, since: now }, tried: now });
    await attest(state.policy);
    return Infinity;
  }
}
