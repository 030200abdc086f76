/**
 * Reshares keys automatically, as their mandate from the customer allows (docs/protocol/custody.md, section 8): on
 * schedule, and to replace a faulty custodian. Every custodian runs a caretaker. The first custodian in the plan
 * starts, and the others take over one after another if nothing happens. A key version is complete once every one of
 * its custodians has signed a receipt for its shares.
 */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import { type Coordination, dealKey, storeKey } from "../core/ceremony.js";
import type { Target } from "../core/mandate.js";
import { type KeyPlan, checkPlan, custodianNonce, encodePlan, positionOf } from "../core/plan.js";
import { encodeFinishRequest, encodeRunRequest } from "../core/requests.js";
import { type KeyRecord, encodeRecord, recordDigest } from "../core/record.js";
import { type CompleteRecord, isSuccessor, mandatedPlan, supersedes } from "../core/succession.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { CustodianClient } from "../client/custodian-client.js";
import type { ReputationStore } from "../client/reputation-store.js";
import { type Clock, pause, seconds } from "../../base/runtime/clock.js";
import { RemoteError } from "../../base/net/error-body.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import type { Logger } from "../../base/runtime/log.js";
import { addressOf } from "./contacts.js";
import type { Custodian } from "./custodian.js";
import { isUndoable } from "./final-repairs.js";
import { versionOf } from "./kept-key.js";
import { Leftovers } from "./leftovers.js";
import type { Mandates } from "./mandates.js";
import { ALL_VERSIONS, type HeldVersion, type MandatedKey, type ShareVault } from "./share-vault.js";

export interface CaretakerOptions extends ErasingOptions {
  readonly custodian: Pick<Custodian, "run" | "finish" | "moves">;
  readonly vault: ShareVault;
  readonly mandates: Mandates;
  readonly identity: TlsIdentity;
  readonly clock: Clock;
  readonly log: Logger;
  /** Records this custodian's observations of its peers. */
  readonly trust?: ReputationStore;
}

/** Interval between checks of all keys. */
const LOOK_SECONDS = 60;
/** Interval between liveness probes of the same custodian. */
const CONTACT_SECONDS = 300;
/** Before starting a resharing, a custodian waits this long for each healthy custodian that precedes it in the plan. */
const STAGGER_SECONDS = 60;
/** Interval between attempts at the same resharing. */
const RETRY_SECONDS = 300;
/** Interval between clean-ups of a customer's stale shares and records (`leftovers.ts`). */
const SWEEP_SECONDS = 86_400;
/** Custodians that are contacted at once for one customer. */
const CONTACTS_AT_ONCE = 32;

export class Caretaker {
  readonly #options: CaretakerOptions;
  readonly #client: CustodianClient;
  readonly #leftovers: Leftovers;
  /** Time of the last clean-up, by customer. */
  readonly #swept = new Map<string, number>();
  /** Keys that are due for resharing, by id: since when, for which change, and when it was last tried. */
  readonly #due = new Map<string, { readonly since: number; readonly change: string; readonly tried?: number }>();
  #pause = new AbortController();

  constructor(options: CaretakerOptions) {
    this.#options = options;
    this.#client = CustodianClient.following(options.identity, { book: options.vault.addresses });
    const { identity } = options;
    const finish = (complete: CompleteRecord): Promise<void> => this.#finish(identity, complete);
    this.#leftovers = new Leftovers({ ...options, client: this.#client, pin: identity.pin, finish });
  }

  /**
   * Maintains all keys until the signal aborts. Customers are served concurrently, since one's custodians may take
   * minutes to answer.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    // Abort in-flight requests, or an unresponsive custodian would delay shutdown by a minute.
    signal.addEventListener("abort", () => this.#client.abort(), { once: true });
    const busy = new Map<string, Promise<void>>();
    const waiting = new Set<string>();
    const serve = async (customer: string): Promise<void> => {
      while (waiting.delete(customer) && !signal.aborted) {
        await this.#lookAfter(customer).catch((error: unknown) =>
          log.error({ error }, "maintenance of custody keys failed"),
        );
      }
      busy.delete(customer);
    };
    while (!signal.aborted) {
      this.#pause = new AbortController();
      for (const customer of this.#customers()) {
        waiting.add(customer);
        if (!busy.has(customer)) busy.set(customer, serve(customer));
      }
      await Promise.all([
        pause(1_000 * LOOK_SECONDS, AbortSignal.any([signal, this.#pause.signal]), clock),
        this.#forgetAddresses(),
      ]);
    }
    await Promise.all(busy.values());
    this.#client.close();
  }

  /** Starts the next check immediately. */
  wake(): void {
    this.#pause.abort();
  }

  /**
   * Contacts other custodians, replaces the shares of all keys for which it is due, and erases obsolete shares and
   * records.
   */
  async look(): Promise<void> {
    await Promise.all([...this.#customers()].map((customer) => this.#lookAfter(customer)));
    await this.#forgetAddresses();
  }

  #forgetAddresses(): Promise<void> {
    const { custodian, log } = this.#options;
    return custodian.moves
      .forgetFormerPeers()
      .catch((error: unknown) => log.warn({ error }, "addresses of former peers could not be removed"));
  }

  /** Returns the hexadecimal pins of all customers for which this custodian holds any state. */
  #customers(): ReadonlySet<string> {
    const { vault, mandates } = this.#options;
    const keys = [...vault.known.values(), ...mandates.followed.values()];
    return new Set([...keys.map(({ customer }) => customer), ...mandates.contacts.customers]);
  }

  async #lookAfter(customer: string): Promise<void> {
    const { vault, log } = this.#options;
    for (const id of this.#due.keys()) if (!vault.mandated.has(id)) this.#due.delete(id);
    for (const [id, held] of vault.mandated) {
      if (bytesToHex(held.record.plan.customer) !== customer) continue;
      try {
        await this.#careFor(id, held);
      } catch (error) {
        log.warn({ key: id, error }, "the shares of a custody key could not be replaced yet");
      }
    }
    await Promise.all([this.#options.custodian.moves.announce(customer), this.#contact(customer)]);
    await this.#sweep(customer);
  }

  async #sweep(customer: string): Promise<void> {
    const { vault, mandates, clock, log } = this.#options;
    const now = seconds(clock);
    const isDue = now - (this.#swept.get(customer) ?? -Infinity) >= SWEEP_SECONDS;
    if (isDue) this.#swept.set(customer, now);
    const attempt = (key: string, work: Promise<void>): Promise<void> =>
      work.catch((error: unknown) => log.debug({ key, error }, "leftovers of a custody key stay for now"));
    for (const [id, { customer: owner, chosen, creation }] of vault.known) {
      if (owner !== customer) continue;
      if (chosen !== undefined) await attempt(id, this.#leftovers.eraseRivals(id, chosen));
      if (isDue && creation !== undefined)
        await attempt(id, this.#leftovers.eraseGivenUp(id, creation, erasureTime(this.#options, now)));
    }
    for (const [id, { customer: owner }] of isDue ? mandates.followed : []) {
      if (owner === customer) await attempt(id, this.#leftovers.follow(id));
    }
  }

  /** Probes each peer that holds keys of this customer by asking for its newest record of a shared key. */
  async #contact(customer: string): Promise<void> {
    const { vault, identity, clock, mandates, trust } = this.#options;
    const { contacts } = mandates;
    const now = seconds(clock);
    const others = new Map<string, { readonly target: Target; readonly keys: HeldVersion[] }>();
    for (const held of vault.mandated.values()) {
      if (bytesToHex(held.record.plan.customer) !== customer) continue;
      // A replaced custodian's silence goes on counting for as long as a stored version could bring it back.
      for (const target of [held.record.plan, ...held.contenders].flatMap(({ custodians }) => custodians)) {
        if (equalBytes(target.pin, identity.pin)) continue;
        const known = others.get(addressOf(target)) ?? { target, keys: [] };
        known.keys.push(held);
        others.set(addressOf(target), known);
      }
    }
    contacts.retain(customer, others);
    const due = [...others.values()].filter(({ target }) => now - contacts.last(customer, target) >= CONTACT_SECONDS);
    await inParallel(due, CONTACTS_AT_ONCE, async ({ target, keys }) => {
      // Cycle through the keys, so that a missed version of any key is eventually found.
      const known = keys[Math.floor(now / CONTACT_SECONDS) % keys.length] as HeldVersion;
      const start = performance.now();
      try {
        const newest = await this.#client.newest(target, known.record.plan.keyId, known);
        trust?.note(target.pin, { kind: "correct", milliseconds: performance.now() - start });
        contacts.answered(customer, target, now);
        if (newest !== undefined)
          await this.#catchUp(known, newest).catch((error: unknown) => this.#refused(known, error));
      } catch (error) {
        // An error response still shows that the peer is alive.
        if (isAnswer(error)) return contacts.answered(customer, target, now);
        contacts.missed(customer, target, now);
        // This observation is published to all customers, so record it only if the failure is not due to a wrong
        // address.
        if (contacts.hasFailed(customer, target)) trust?.note(target.pin, { kind: "failed" });
      }
    });
  }

  /**
   * Logs a rejected newer version at debug level only. Some changes are accepted only from the customer, who sends them
   * later.
   */
  #refused({ record }: HeldVersion, error: unknown): void {
    this.#options.log.debug(
      { key: bytesToHex(record.plan.keyId), error },
      "a later version of a custody key was not accepted",
    );
  }

  /**
   * Applies a complete version whose receipts this custodian missed. If it was replaced in that version, this erases
   * its shares.
   */
  async #catchUp({ record }: HeldVersion, newest: CompleteRecord): Promise<void> {
    if (!isSuccessor(newest, record, nativeSignatures)) return;
    await this.#finish(this.#options.identity, newest);
  }

  #finish(target: Pick<Target, "pin"> & Partial<Target>, { record, receipts }: CompleteRecord): Promise<void> {
    const { custodian, identity } = this.#options;
    if (!equalBytes(target.pin, identity.pin)) return this.#client.finish(target as Target, record, receipts);
    return custodian.finish(encodeFinishRequest({ record: encodeRecord(record), receipts }), identity.pin);
  }

  async #careFor(id: string, held: MandatedKey): Promise<void> {
    const { mandates, identity, clock, log } = this.#options;
    const { custodians, mandate } = held.record.plan;
    const reasons = await mandates.reasons(held);
    const position = positionOf(held.record.plan, identity.pin);
    if (mandate === undefined || position === undefined || reasons.has(position)) return;
    if (reasons.size === 0 && !mandates.isRefreshDue(held) && !(await this.#isUndoable(held)))
      return void this.#due.delete(id);

    const change = `${bytesToHex(recordDigest(held.record))} ${[...reasons.keys()].join()}`;
    const known = this.#due.get(id);
    const now = seconds(clock);
    const { since, tried = -Infinity } = known?.change === change ? known : { since: now };
    this.#due.set(id, { since, change, tried });
    const before = custodians.filter((_, i) => i < position && !reasons.has(i)).length;
    if (now - since < before * STAGGER_SECONDS || now - tried < RETRY_SECONDS) return;
    this.#due.set(id, { since, change, tried: now });
    if (mandate.isListed && (await mandates.isReplacedAfter(held.record))) return;
    if (mandate.isListed && reasons.size === 0 && (await this.#awaitsListing(held.record))) {
      log.warn(
        { key: id },
        "the refresh of a custody key waits until the customer has had older shares erased (`swarmkeep keys run`)",
      );
      return;
    }

    // Resend the receipts: a custodian that missed them would refuse the run, and catches up on only one key at a time.
    await Promise.allSettled(custodians.filter((_, i) => !reasons.has(i)).map((one) => this.#finish(one, held)));
    const standby = reasons.size === 0 ? [] : await this.#prepare(id, held, [...reasons.keys()]);
    if (standby.length < reasons.size) {
      log.error(
        { key: id, replace: [...reasons.keys()].map((i) => custodians[i]?.endpoint) },
        "custodians of a key are to be replaced, but too few on standby answer and are in good standing: the customer has to name others (`swarmkeep keys rotate`)",
      );
      return;
    }
    const replaced = new Map([...reasons.keys()].map((at, i) => [at, standby[i] as Target]));
    const left = custodians.filter((_, i) => replaced.has(i));
    const record = await this.#deal(held, replaced, left);
    this.#due.delete(id);
    log.info(
      {
        key: id,
        version: record.plan.version,
        replaced: [...reasons].map(([at, reason]) => ({ custodian: custodians[at]?.endpoint, reason })),
      },
      "a custody key was reshared",
    );
    // Refresh at once, since the repair can be undone until then.
    for (let i = 0; i < ALL_VERSIONS; i++) {
      const current = this.#options.vault.mandated.get(id);
      if (current === undefined || !(await this.#isUndoable(current))) return;
      await this.#deal(current, new Map(), left);
    }
  }

  #isUndoable({ record, contenders }: MandatedKey): Promise<boolean> {
    return isUndoable(this.#options.mandates, record, contenders);
  }

  /**
   * Whether peers still hold the previous version, which means that the customer has not listed this one on the ledger
   * and they would refuse a refresh. A custodian that joined from standby cannot tell from its own files.
   */
  async #awaitsListing({ plan: { keyId, previous, custodians } }: KeyRecord): Promise<boolean> {
    if (previous === null) return false;
    const others = custodians.filter(({ pin }) => !equalBytes(pin, this.#options.identity.pin));
    const answers = await Promise.allSettled(others.map((target) => this.#client.status(target, keyId)));
    return answers.some(
      (one) => one.status === "fulfilled" && one.value.records.some((digest) => equalBytes(digest, previous)),
    );
  }

  /**
   * Sends proofs of misbehaviour to the remaining custodians, and returns eligible standby custodians that accept
   * the current record.
   */
  async #prepare(id: string, held: HeldVersion, replaced: readonly number[]): Promise<Target[]> {
    const { record, receipts } = held;
    const { plan } = record;
    const { identity, vault } = this.#options;
    const staying = plan.custodians.filter((one, i) => !replaced.includes(i) && !equalBytes(one.pin, identity.pin));
    const proofs = await this.#options.mandates.proofs(id);
    const kept = await vault.inTurn(id, () => vault.key(id));
    const reports = proofs.map((proof) => {
      const about = kept && versionOf(kept, proof.record)?.record;
      const isEarlier = about !== undefined && about.plan.version < plan.version;
      return { keyId: plan.keyId, proof, ...(isEarlier && { record: about }) };
    });
    // Ignore failures: a proof may concern an older version that a peer has already erased.
    await Promise.allSettled(staying.flatMap((target) => reports.map((report) => this.#client.report(target, report))));
    const ready = await Promise.all(
      this.#options.mandates.eligibleStandby(plan).map(async (target) => {
        try {
          await this.#finish(target, { record, receipts });
          // A dishonest coordinator can finish a version only on standby, which then refuses repairs of the one before.
          const newest = await this.#client.newest(target, plan.keyId);
          if (newest !== undefined) await this.#catchUp(held, newest);
          const isCurrent =
            newest !== undefined &&
            (equalBytes(recordDigest(newest.record), recordDigest(record)) || supersedes(plan, newest.record.plan));
          return [{ target, isCurrent }];
        } catch {
          return [];
        }
      }),
    );
    // A standby with a forged record would refuse the run, so it must not precede the others.
    const ordered = ready.flat().toSorted((a, b) => Number(b.isCurrent) - Number(a.isCurrent));
    return ordered.slice(0, replaced.length).map(({ target }) => target);
  }

  /** @param left replaced custodians, which erase the versions that the new one supersedes */
  async #deal(held: HeldVersion, replaced: ReadonlyMap<number, Target>, left: readonly Target[]): Promise<KeyRecord> {
    const before = held.record;
    const plan = mandatedPlan(before, replaced, custodianNonce(randomBytes));
    checkPlan(plan);
    const coordination = this.#coordination(plan, before);
    const agreed = await dealKey({ plan, previous: before }, coordination);
    const receipts = await storeKey(agreed, coordination);
    // Ignore failures: unreachable custodians learn of the new version from their peers.
    await Promise.allSettled(
      [...plan.custodians, ...plan.mandate.standby, ...left].map((target) =>
        this.#finish(target, { record: agreed.record, receipts }),
      ),
    );
    return agreed.record;
  }

  /** Returns a transport that calls this custodian directly, since it may be unable to reach its own public address. */
  #coordination(plan: KeyPlan, before: KeyRecord): Coordination {
    const { custodian, identity } = this.#options;
    const others = this.#client.coordination(plan, before);
    const own = positionOf(plan, identity.pin);
    return {
      ...others,
      ask: (position, step, messages) =>
        position === own
          ? custodian.run(encodeRunRequest({ plan: encodePlan(plan), step, messages }), identity.pin)
          : others.ask(position, step, messages),
    };
  }
}

function isAnswer(error: unknown): boolean {
  return error instanceof RemoteError || (error instanceof Error && error.cause instanceof RemoteError);
}
