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
  /** The boot that waits for its attestation, since when, and whether it has passed the device's own appraisal. */
  waiting: v.optional(v.object({ boot: v.string(), since: v.count, hasPassed: v.optional(v.boolean()) })),
  /** Set while members may have signed a failure that the device has not stored, so that a repair is reported early too. */
  mayBeHeld: v.optional(v.boolean()),
  /** Time of the last attempt after a boot. */
  tried: v.optional(v.count),
});
interface State {
  readonly attested?: string | undefined;
  readonly policy?: string | undefined;
  readonly waiting?:
    { readonly boot: string; readonly since: number; readonly hasPassed?: boolean | undefined } | undefined;
  readonly mayBeHeld?: boolean | undefined;
  readonly tried?: number | undefined;
}

/** Both functions get the digest of the last policy. */
export interface BootSteps {
  /** Appraises the machine without the members, and returns whether it is known to fail. */
  fails(policy: string | undefined): Promise<boolean>;
  /** Has to call `settle` once it has a record. */
  attest(policy: string | undefined): Promise<void>;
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
   * Attests if the present boot has not been attested, and its boot delay is over. A boot that fails the policy does
   * not wait for that delay, but for less than ten minutes.
   * @returns when to call again, in seconds since 1970
   */
  async attestIfDue(now: number, { fails, attest }: BootSteps): Promise<number> {
    const state = await readState(this.#path);
    const boot = this.#boot;
    if (boot === "" || state.attested === boot) return Infinity;
    const known = state.waiting?.boot === boot ? state.waiting : undefined;
    // Times that are ahead come from a clock that has been corrected since.
    const waiting = { ...known, boot, since: Math.min(known?.since ?? now, now) };
    const tried = state.tried === undefined ? undefined : Math.min(state.tried, now);
    const delayEnds = waiting.since + this.#delay;
    const earliest = waiting.hasPassed === true ? delayEnds : waiting.since + (this.#delay % BOOT_PACE.seconds);
    const due = Math.max(earliest, (tried ?? -Infinity) + BOOT_PACE.seconds);
    const next = { ...state, waiting, tried };
    if (now < due) {
      if (JSON.stringify(next) !== JSON.stringify(state)) await this.#write(next);
      return due;
    }
    // The attempt counts before it is made. After an error, the waits begin again.
    const attempt = { ...state, waiting: { boot, since: now }, tried: now };
    await this.#write(attempt);
    if (now < delayEnds && state.mayBeHeld !== true) {
      if (!(await fails(state.policy))) {
        await this.#write({ ...next, waiting: { ...waiting, hasPassed: true } });
        return delayEnds;
      }
      await this.#write({ ...attempt, mayBeHeld: true });
    }
    await attest(state.policy);
    return Infinity;
  }
}
