/**
 * Persists key generations and resharings ("runs") between their steps, in `runs/<key>-<run>.sealed`. Files are read
 * and erased only under the key's lock (`ShareVault.inTurn`), because a read that races with a write can see wiped
 * content. Limits are checked against an in-memory index.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { STEP } from "../core/message.js";
import { type KeyPlan, hasCustomerNonce, planId } from "../core/plan.js";
import { type RunState, decodeRun, encodeRun } from "../core/run.js";
import { eraseFile, replaceErasing } from "../../base/runtime/atomic-file.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

/** A run without its secrets. */
export interface KnownRun {
  readonly plan: KeyPlan;
  /** Seconds since 1970. */
  readonly started: number;
  /** True until the run has stored its shares. */
  readonly isOpen: boolean;
  /**
   * The coordinator's hexadecimal pin. It is not persisted, so it is empty for a custodian's run that predates a
   * restart.
   */
  readonly caller: string;
}

/** A run that stays open for longer counts as abandoned. */
const RUN_SECONDS = 3_600;
/**
 * Limits on one coordinator's open runs, per key and per customer. No coordinator or customer can use up another's
 * quota.
 */
export const OPEN_RUNS = { ofKey: 4, ofCustomer: 64 } as const;
const SEALED = ".sealed";

export class RunFiles {
  readonly #folder: string;
  readonly #sealer: Sealer;
  /** The index of runs, by file name, oldest first. */
  readonly #known = new Map<string, KnownRun>();

  constructor(folder: string, sealer: Sealer) {
    this.#folder = folder;
    this.#sealer = sealer;
  }

  /** Reads all runs, before any request is served. */
  async load(): Promise<void> {
    for (const file of (await readdir(this.#folder)).filter((name) => name.endsWith(SEALED))) {
      const name = file.slice(0, -SEALED.length);
      try {
        const run = (await this.#read(name)) as RunState;
        const isOfCustomer = run.plan.previous === null || hasCustomerNonce(run.plan);
        this.#note(run, isOfCustomer ? bytesToHex(run.plan.customer) : "");
      } catch (error) {
        if (!(error instanceof SwarmkeepError) || error.code !== "sealed-file-damaged") throw error;
        // A crash during erasure leaves an unreadable file, so finish erasing it.
        await eraseFile(this.#file(name));
      }
    }
  }

  read(plan: KeyPlan): Promise<RunState | undefined> {
    return this.#read(nameOf(plan));
  }

  /**
   * Stores a new run. If its coordinator is at the limit for this key, evicts that coordinator's oldest run.
   * @throws SwarmkeepError `custody-full`
   */
  async begin(run: RunState, coordinator: Uint8Array): Promise<void> {
    const [caller, id, customer] = [coordinator, run.plan.keyId, run.plan.customer].map(bytesToHex) as [
      string,
      string,
      string,
    ];
    const own = [...this.#known.values()].filter((one) => one.isOpen && one.caller === caller);
    const ofKey = own.filter(({ plan }) => bytesToHex(plan.keyId) === id);
    const replaced = ofKey.slice(0, Math.max(0, ofKey.length + 1 - OPEN_RUNS.ofKey));
    const open = own.filter((one) => bytesToHex(one.plan.customer) === customer && !isGivenUp(one, run.started));
    if (replaced.length === 0 && open.length >= OPEN_RUNS.ofCustomer) throw tooManyRuns();
    // Index the run before the first `await`, so that concurrent runs of other keys count it against the limit.
    this.#note(run, caller);
    await this.erase(id, (one) => replaced.includes(one));
    await this.keep(run);
  }

  async keep(run: RunState): Promise<void> {
    const name = nameOf(run.plan);
    const secret = encodeRun(run);
    await replaceErasing(this.#file(name), this.#sealer.seal(purpose(name), secret));
    secret.fill(0);
    this.#note(run, this.#known.get(name)?.caller ?? "");
  }

  /**
   * Erases the runs of a key that `isOver` selects.
   * @param id the key's id, in hexadecimal
   */
  async erase(id: string, isOver: (run: KnownRun) => boolean): Promise<void> {
    for (const [name, run] of this.#known) {
      if (!name.startsWith(id) || !isOver(run)) continue;
      await eraseFile(this.#file(name));
      this.#known.delete(name);
    }
  }

  /** Returns the ids of the keys that have a run matching the predicate. */
  keysWith(isMeant: (run: KnownRun) => boolean): ReadonlySet<string> {
    return new Set([...this.#known.values()].filter(isMeant).map(({ plan }) => bytesToHex(plan.keyId)));
  }

  #note({ plan, started, answers }: RunState, caller: string): void {
    this.#known.set(nameOf(plan), { plan, started, caller, isOpen: answers.length <= STEP.store });
  }

  async #read(name: string): Promise<RunState | undefined> {
    const sealed = await this.#sealer.readIfPresent(this.#file(name), purpose(name));
    if (sealed === undefined) return undefined;
    const run = decodeRun(sealed);
    sealed.fill(0);
    return run;
  }

  #file(name: string): string {
    return join(this.#folder, name + SEALED);
  }
}

export function isGivenUp({ isOpen, started }: KnownRun, nowSeconds: number): boolean {
  return isOpen && started + RUN_SECONDS < nowSeconds;
}

function purpose(name: string): string {
  return `custody run ${name}`;
}

function nameOf(plan: KeyPlan): string {
  return `${bytesToHex(plan.keyId)}-${bytesToHex(planId(plan).subarray(0, 16))}`;
}

function tooManyRuns(): SwarmkeepError {
  return new SwarmkeepError(`this client has ${OPEN_RUNS.ofCustomer} unfinished runs for the customer here`, {
    kind: "environment",
    code: "custody-full",
    advice: "Wait for these key generations or rotations to finish; abandoned ones are removed after an hour.",
  });
}
