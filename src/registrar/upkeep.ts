/** The rounds in which a registrar's daemon tightens its fleets, and erases the keys that devices have received. */
import { pause } from "../base/runtime/clock.js";
import { SwarmkeepError, hasCode } from "../base/runtime/errors.js";
import { eraseHandedOver } from "../fleet/delivered-keys.js";
import { grantsAndFleets } from "../fleet/grants.js";
import { knownBatches } from "../fleet/inventory/known-batches.js";
import { batchesFolder } from "../fleet/registrar-folder.js";
import { withAnswers } from "./answers.js";
import { servedIn } from "./key-erasure.js";
import type { RegistrarSession } from "./session.js";
import { tightenUnlessLockingOut } from "./unasked-tightening.js";

export type UpkeepEvent =
  | { readonly event: "fleet-tightened" | "device-keys-erased"; readonly message: string }
  | { readonly event: "tightening-waits" | "upkeep-failed"; readonly message: string; readonly remedy: string };

/** Remembers between rounds what is done, and what has been reported. */
export class Upkeep {
  readonly #session: RegistrarSession;
  readonly #onEvent: (event: UpkeepEvent) => void;
  readonly #tightened = new Set<number>();
  /** The number of successive rounds in which a step has failed, by its description. */
  readonly #failures = new Map<string, number>();

  constructor(session: RegistrarSession, onEvent: (event: UpkeepEvent) => void) {
    this.#session = session;
    this.#onEvent = onEvent;
  }

  async run(intervalSeconds: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // The task for channel keys reports an unreachable ledger.
      await this.round(signal).catch(() => undefined);
      await pause(1_000 * intervalSeconds, signal);
    }
  }

  /** @throws the errors of the ledger */
  async round(signal?: AbortSignal): Promise<void> {
    const session = this.#session;
    const { fleets } = await session.connected(({ ledger }) => grantsAndFleets(ledger));
    const own = [...fleets.values()].flatMap(({ fleetId, registrar }) =>
      registrar === session.account ? Number(fleetId) : [],
    );
    for (const fleet of own) {
      if (signal?.aborted) return;
      if (!this.#tightened.has(fleet)) await this.#step(`fleet ${fleet} is not tightened`, () => this.#tighten(fleet));
    }
    for (const { name, folder } of await knownBatches(batchesFolder(session.registrar))) {
      if (signal?.aborted) return;
      const { erasesKeys, registered, count } = folder.facts;
      if (erasesKeys !== true || !own.includes(registered?.fleetId ?? 0)) continue;
      await this.#step(`the keys of batch ${name} are not erased`, () => this.#erase(name, folder.path, count));
    }
  }

  async #tighten(fleet: number): Promise<void> {
    const { already } = await tightenUnlessLockingOut(this.#session, fleet);
    this.#tightened.add(fleet);
    if (!already) this.#onEvent({ event: "fleet-tightened", message: `tightened fleet ${fleet}` });
  }

  async #erase(name: string, path: string, count: number): Promise<void> {
    const served = await withAnswers(this.#session, {}, (answers) => servedIn(answers, name, count));
    if (served.size === 0) return;
    const erased = await this.#session.inTurn(() => eraseHandedOver(path, served));
    if (erased === 0) return;
    const message = `erased the copies of ${erased} private ${erased === 1 ? "key" : "keys"} of batch ${name}`;
    this.#onEvent({ event: "device-keys-erased", message });
  }

  /** Reports a failure once, and only when it recurs: validators refuse requests until a registration is final. */
  async #step(undone: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
      this.#failures.delete(undone);
    } catch (error) {
      const isWaiting = hasCode(error, "clients-locked-out");
      const name = isWaiting ? `${undone}, and waits` : undone;
      const failures = (this.#failures.get(name) ?? 0) + 1;
      this.#failures.set(name, failures);
      if (failures !== (isWaiting ? 1 : 2)) return;
      this.#onEvent({
        event: isWaiting ? "tightening-waits" : "upkeep-failed",
        message: `${undone}: ${error instanceof Error ? error.message : String(error)}`,
        remedy: error instanceof SwarmkeepError ? error.advice : "Run `swarmkeep doctor`.",
      });
    }
  }
}

export const upkeepText = (event: UpkeepEvent): string =>
  "remedy" in event ? `${event.message}. ${event.remedy}` : event.message;
