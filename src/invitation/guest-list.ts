/** The folder `invitations` in a host's data folder: one invitation for each guest, and the offers that have arrived. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../base/encoding/schema.js";
import { makeFolder, readIfPresent, sweepTemporaries, writeAtomically } from "../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type Lock, takeLock } from "../base/runtime/lock.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { decodeText } from "../base/statements/text.js";
import { type Invitation, type Part, PART, SECRET, formatInvitation } from "./invitation.js";
import { type Offer, OFFER } from "./messages.js";

const INVITATIONS_FOLDER = "invitations";
/** The founding and later admissions have a list each, since a site that has left may be invited again. */
type Purpose = "founding" | "admissions";
/** Long enough for several organisations to find an hour. */
const LIFETIME_SECONDS = 7 * 86_400;

/** `confirmed`: the offer is fixed. `served`: the guest has stored the mesh file. */
const STATES = ["invited", "confirmed", "served"] as const;

export interface Guest extends Pick<Invitation, "part" | "secret" | "expires"> {
  readonly state: (typeof STATES)[number];
  readonly offer?: Offer | undefined;
}

const GUESTS: v.Schema<Guest[]> = v.array(
  v.object({ part: PART, secret: SECRET, expires: v.integer(), state: v.oneOf(STATES), offer: v.optional(OFFER) }),
);

export class GuestList {
  /** Whether this process has written an invitation or the list. */
  hasChanged = false;
  readonly #folder: string;
  readonly #purpose: Purpose;
  readonly #lock: Lock;
  readonly #clock: Clock;
  readonly #writes = new WorkQueue();
  #guests: readonly Guest[];

  private constructor(folder: string, purpose: Purpose, lock: Lock, guests: readonly Guest[], clock: Clock) {
    this.#folder = folder;
    this.#purpose = purpose;
    this.#lock = lock;
    this.#guests = guests;
    this.#clock = clock;
  }

  static exists(data: string, purpose: Purpose): boolean {
    return existsSync(join(data, INVITATIONS_FOLDER, `${purpose}.json`));
  }

  /** Locks the list, but not the data folder. @throws SwarmkeepError `folder-locked`, `folder-damaged`, and those of files */
  static async open(data: string, purpose: Purpose, clock: Clock = systemClock): Promise<GuestList> {
    const folder = join(resolve(data), INVITATIONS_FOLDER);
    await makeFolder(folder);
    const [lock, path] = [await takeLock(folder), join(folder, `${purpose}.json`)];
    try {
      await sweepTemporaries(folder, () => true);
      const content = await readIfPresent(path);
      return new GuestList(
        folder,
        purpose,
        lock,
        content ? v.readJson(GUESTS, content, v.damagedFile(path)) : [],
        clock,
      );
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /** The guests as they are on disk. */
  get guests(): readonly Guest[] {
    return this.#guests;
  }

  file(name: string): string {
    return join(this.#folder, name);
  }

  /** Replaces the list by the result of `change`, which sees the results of all earlier calls. */
  update(change: (guests: readonly Guest[]) => readonly Guest[]): Promise<void> {
    return this.#writes.run(async () => {
      const guests = change(this.#guests);
      if (JSON.stringify(guests) === JSON.stringify(this.#guests)) return;
      await this.#write(`${this.#purpose}.json`, `${JSON.stringify(guests, undefined, 2)}\n`);
      this.#guests = guests;
    });
  }

  /**
   * Writes the invitations of `parts`, which for a founding are all its guests. A guest keeps its invitation unless its part
   * has changed, the invitation has expired unused, or `again` names it.
   * @returns the path of each invitation by its guest's name
   * @throws SwarmkeepError `guest-confirmed`, `bad-site`
   */
  async invite(
    parts: readonly Part[],
    host: Pick<Invitation, "endpoint" | "certificate">,
    again: readonly string[] = [],
  ): Promise<Record<string, string>> {
    const [before, now] = [this.#guests, seconds(this.#clock)];
    const stranger = again.find((name) => !parts.some((part) => part.name === name));
    if (stranger !== undefined) {
      throw new SwarmkeepError(`nobody is invited under the name ${JSON.stringify(stranger)}`, {
        kind: "usage",
        code: "bad-site",
        advice: `Name one of ${parts.map(({ name }) => name).join(", ")}.`,
      });
    }
    this.expectSamePlan(parts);
    const invited = parts.map((part): Guest => {
      const known = before.find((guest) => guest.part.name === part.name);
      const isKept = known !== undefined && isDeepStrictEqual(known.part, part) && !again.includes(part.name);
      if (isKept && (known.offer !== undefined || known.expires > now)) return known;
      // The genesis is permanent, whereas an admission has no effect until the operators approve it.
      if (known !== undefined && known.state !== "invited" && this.#purpose === "founding")
        throw confirmed(`the invitation of ${part.name}`);
      return { part, secret: bytesToHex(randomBytes(32)), expires: now + LIFETIME_SECONDS, state: "invited" };
    });
    const others = before.filter((guest) => !parts.some(({ name }) => name === guest.part.name));
    const kept = this.#purpose === "founding" ? [] : others;
    const after = [...kept, ...invited];
    // The first sites get the seats, so their order counts until the founding is confirmed.
    const isOrdered = this.#purpose === "founding" && before.every(({ state }) => state === "invited");
    const isSame =
      after.length === before.length && after.every((one, i) => (isOrdered ? before[i] === one : before.includes(one)));
    await this.update((guests) => (isSame ? guests : after));
    for (const { part } of others.filter((guest) => !kept.includes(guest)))
      await rm(this.file(`${part.name}.txt`), { force: true });
    for (const { part, secret, expires } of invited.filter(({ state }) => state !== "served"))
      await this.#write(`${part.name}.txt`, formatInvitation({ part, ...host, secret, expires }));
    return Object.fromEntries(parts.map(({ name }) => [name, this.file(`${name}.txt`)]));
  }

  /** @throws SwarmkeepError `guest-confirmed` if a confirmed founding has other guests than `parts` */
  expectSamePlan(parts: readonly Part[]): void {
    const known = this.#guests.map(({ part }) => part);
    if (this.#purpose !== "founding" || this.#guests.every(({ state }) => state === "invited")) return;
    const isIn = (list: readonly Part[], part: Part): boolean => list.some((one) => isDeepStrictEqual(one, part));
    const other = [...parts, ...known].find((part) => !isIn(parts, part) || !isIn(known, part));
    if (other !== undefined) throw confirmed(`the part of ${other.name}`);
  }

  async close(): Promise<void> {
    await this.#writes.run(() => this.#lock.release());
  }

  async #write(name: string, text: string): Promise<void> {
    const before = await readIfPresent(this.file(name));
    if (before !== undefined && decodeText(before) === text) return;
    await writeAtomically(this.file(name), text);
    this.hasChanged = true;
  }
}

export function confirmed(what: string): SwarmkeepError {
  return new SwarmkeepError(`the founding is confirmed, so ${what} cannot change`, {
    kind: "refused",
    code: "guest-confirmed",
    advice:
      "If a stranger was confirmed, or to found another mesh, everyone starts with an empty folder. Otherwise repeat the command as it was confirmed. `swarmkeep mesh invite` adds a site to a running mesh.",
  });
}
