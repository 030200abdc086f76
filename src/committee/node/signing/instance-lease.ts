/**
 * Ensures that only one process signs for this validator, from its newest data folder (docs/protocol/http.md, section
 * 2). A lease is a signed, increasing number that the other members store. Before a process signs for a committee, it
 * asks them whether they know a higher number of this validator (a "query"), and sends the next number (a "claim");
 * while it signs, it claims another one every few seconds. A second process from a copy of the folder, or one from an
 * old folder, has numbers that are not newer, and detects this.
 */
import { createHash, randomBytes, randomInt } from "node:crypto";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Member } from "../../../ledger/members.js";
import type { Office } from "../../../ledger/projection.js";
import { type TlsIdentity, signWithTlsKey } from "../../../base/net/tls-identity.js";
import { PATH } from "../../core/api.js";
import { verifyEvidence } from "../../core/evidence.js";
import {
  NONCE_LENGTH,
  type ShownLease,
  type SignedLease,
  decodeLease,
  decodeLeaseAnswer,
  encodeLease,
} from "../../core/instance-lease.js";
import { type Clock, steadySeconds } from "../../../base/runtime/clock.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Logger } from "../../../base/runtime/log.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { type Committee, officeName, seatOf } from "../office/committee.js";
import { HaltWatch } from "./halt-watch.js";
import { type MemberChannel, type Peers, registeredPeers } from "../network/peers.js";
import { pollMembers } from "../network/polling.js";
import { standingOf } from "../network/standing.js";
import type { LeaseStore } from "./lease-store.js";
import { QUERYING, firstSeen, stateAfter } from "./lease-state.js";
import type { SigningStatus } from "../signing-status.js";
import { anotherInstance, leaseAt } from "./running-instance.js";

/** Milliseconds between two lease claims. A data folder that is older than this is detected as outdated. */
const INTERVAL = 10_000;
/** Milliseconds for which this process may sign after enough members have accepted its claim. */
const LEASE = 60_000;
/**
 * Highest lease number that is adopted from a rival process, so that the rival cannot exhaust the numbers. No honest
 * process reaches it.
 */
const HIGHEST_ADOPTED = 2 ** 48;
/** Maximum number of its own leases that a process recognises. */
const REMEMBERED = 1_024;
/**
 * Time limits in milliseconds of successive requests to a member, which fit into one lease. The first is short, since
 * its connection may be dead. The next needs a new connection, which a slow member accepts only after a crowd's.
 */
const TIMEOUTS = [5_000, 10_000, 25_000] as const;
/** Milliseconds to wait for the remaining members after enough members have answered. */
const GRACE = 1_000;
/**
 * Minimum milliseconds for which a silenced process watches whether its rival still claims leases. The actual time is
 * random, up to twice this value, so that two silenced processes do not resume together.
 */
const WATCH = 30_000;
/** Milliseconds without a query after which a copy counts as stopped. */
const GONE = 60_000;

export interface InstanceLeaseOptions {
  readonly signingStatus: SigningStatus;
  readonly store: LeaseStore;
  readonly identity: TlsIdentity;
  /** Account of this validator. */
  readonly account: string;
  /** The EIP-712 domain separator of the TrustAnchor, which binds signed leases to this mesh. */
  readonly separator: Uint8Array;
  readonly channel: MemberChannel;
  readonly signatures: DeviceSignatures;
  readonly clock: Clock;
  readonly log: Logger;
}

/** A lease of this process. */
interface OwnLease {
  readonly number: number;
  readonly isClaim: boolean;
  readonly nonce: Uint8Array;
  readonly encoded: Uint8Array;
}

/** State while one committee is in office. */
interface Term {
  readonly office: string;
  /** Whether this validator is a member, and so claims leases. Any other validator only queries. */
  readonly isMember: boolean;
  readonly peers: Peers;
  /** Number of other members that must answer: t - 1, which forms a signing quorum with this member. */
  readonly needed: number;
  readonly f: number;
  /**
   * Peers that reported a newer claim signed with a replaced TLS key of this validator, by seat: the claimed number,
   * and the time of the peer's first report.
   */
  readonly witnesses: Map<number, { readonly number: number; readonly since: number }>;
  /** Logs an error if fewer than `needed` members respond. */
  readonly halt: HaltWatch;
  readonly stop: AbortController;
}

/** @param end seconds since 1970 */
const disputedUntil = (end: number): string =>
  `another process has signed for this validator: its data folder is old, or a copy of one in use. After a restore, it signs again at the next handover, which \`swarmkeep mesh handover\` proposes now, or else after ${when(end)}. If the other process still runs, this process is the one to stop`;
const COPIED =
  "another process is running from a copy of this validator's data folder, and is the one to stop: this process signs, and has the newest folder";

export class InstanceLease {
  readonly #options: InstanceLeaseOptions;
  readonly #account: Uint8Array;
  #current: OwnLease;
  /** Leases sent by this process, by number and nonce; the oldest first. */
  readonly #own = new BoundedMap<string, true>(REMEMBERED);
  /** Whether no other process answers at this validator's endpoint. */
  #isAlone = false;
  #state = QUERYING;
  #term: Term | undefined;
  /** Nonces of queries by a silent copy of this process, and the times of the first and the last one. */
  #copy: { readonly nonces: Set<string>; readonly first: number; last: number } | undefined;

  constructor(options: InstanceLeaseOptions) {
    this.#options = options;
    this.#account = fromHex0x(options.account);
    this.#current = this.#signed(options.store.number, false);
    options.signingStatus.doubts = () => this.#reasonNotToSign();
  }

  /** The current lease of this process, for any client. */
  get current(): Uint8Array {
    return this.#current.encoded;
  }

  /**
   * Checks before anything is signed that no other process with this validator's key answers at its registered
   * endpoint.
   * @param registered this validator's entry, if it has one
   * @throws SwarmkeepError `another-instance`
   */
  async expectAlone(registered: Member | undefined): Promise<void> {
    if (registered?.contact !== undefined) {
      const { endpoint } = registered.contact;
      const pin = fromHex0x(registered.contact.tlsPin);
      const other = await leaseAt(endpoint, pin, this.#options.separator).catch((error: unknown) => {
        this.#options.log.debug({ error, endpoint }, "the registered endpoint does not respond");
        return undefined;
      });
      if (other !== undefined && !this.#isOwn(other)) throw anotherInstance(endpoint);
    }
    this.#isAlone = true;
  }

  /** Returns whether another process is known to have signed for this validator while a committee was in office. */
  wasDisputed(office: Office): boolean {
    return this.#options.store.isDisputed(officeName(office));
  }

  /**
   * Called when a committee takes office. Returns immediately.
   * @param holdsSeat whether this validator is in it, and has its share
   * @param time when it took office, in seconds since 1970
   */
  begin(office: Office, committee: Committee, holdsSeat: boolean, time = 0): void {
    this.close();
    const { signingStatus, store, channel, account, clock, log } = this.#options;
    store.adopt(this.#claimedBy(time));
    this.#state = stateAfter(this.#state, "termBegan", {});
    signingStatus.isDisputed = false;
    if (!holdsSeat) signingStatus.copyWarning = undefined;
    if (this.#returnsToDispute(office)) {
      store
        .dispute(officeName(office), 0)
        .catch((error: unknown) => log.error({ error }, "the dispute was not stored"));
    }
    const own = seatOf(committee.accounts, account);
    // The term begins again when this member's share has been repaired.
    if (!holdsSeat && own !== undefined) return;
    const peers = registeredPeers(signingStatus.projection, committee.accounts, own, channel);
    const { t, f } = committee.quorum;
    const needed = t - 1;
    const members = new Map(peers.seats.map((seat) => [seat, committee.accounts.get(seat) as string]));
    const endpointOf = (member: string): string | undefined =>
      signingStatus.projection.member(member)?.contact?.endpoint;
    const halt = new HaltWatch({ members, needed, endpointOf, clock, log });
    const term = {
      office: officeName(office),
      isMember: holdsSeat,
      peers,
      needed,
      f,
      witnesses: new Map(),
      halt,
      stop: new AbortController(),
    };
    this.#term = term;
    // A restart does not end the dispute.
    if (store.isDisputed(term.office)) this.#contest(store.number);
    this.#run(term).catch((error: unknown) => {
      if (!term.stop.signal.aborted) log.error({ error }, "this process has stopped claiming leases");
    });
  }

  /**
   * Returns whether a committee is back in office after a failed probation, with a dispute in its earlier term or since.
   * The handover to it may bring no records, so an old folder would still lack the serials that it signed in that term.
   */
  #returnsToDispute(office: Office): boolean {
    const { projection } = this.#options.signingStatus;
    const failed = projection.takeoverOf(office)?.before;
    if (failed === undefined || failed.ceremony <= office.ceremony) return false;
    return projection.offices().some((one) => one.ceremony >= office.ceremony && this.wasDisputed(one));
  }

  close(): void {
    this.#term?.stop.abort(new Error("another committee took office, or the validator stops"));
    this.#term?.peers.close();
    this.#term = undefined;
  }

  get #isLeased(): boolean {
    const [state, { clock }] = [this.#state, this.#options];
    return state.name === "leased" && clock.now() <= state.until && steadySeconds(clock) <= state.steadyUntil;
  }

  /** Returns why another instance may be the active signer; undefined if this one is. */
  #reasonNotToSign(): string | undefined {
    if (!this.#isAlone) return "it has not checked yet whether another process runs for this validator";
    const state = this.#state;
    if (state.name === "disputed") return disputedUntil(this.#endOfDispute(firstSeen(state, this.#options.clock)));
    if (!this.#term?.isMember || this.#isLeased) return undefined;
    const { warning } = this.#term.halt;
    const reason =
      state.name === "querying"
        ? "it is asking the other members whether another process has signed for this validator"
        : "too few other members have accepted its instance lease for a minute";
    return warning === undefined ? reason : `${reason}; ${warning}`;
  }

  /** Sends a query. A member then claims ever higher lease numbers until another committee takes office. */
  async #run(term: Term): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = term.stop;
    // Without a seat, every member has to answer, since those that are new know no lease of this validator.
    let open = term.peers.seats;
    while (!signal.aborted) {
      try {
        if (this.#state.name === "disputed") await this.#waitOut(term);
        else if (term.isMember) await this.#hold(term);
        else if (open.length === 0) return;
        else {
          const answered = await this.#queryWithoutSeat(term, open);
          open = open.filter((seat) => !answered.includes(seat));
          await clock.sleep(INTERVAL, signal);
        }
      } catch (error) {
        signal.throwIfAborted();
        log.warn({ error }, "no instance lease was claimed; trying again");
        await clock.sleep(INTERVAL, signal);
      }
    }
  }

  /**
   * Sends one query to each of `seats`. An old folder stays silent for the term in which it is detected, so it must be
   * detected before the term that returns its seat.
   * @returns the seats that have answered
   */
  async #queryWithoutSeat(term: Term, seats = term.peers.seats): Promise<number[]> {
    const { signingStatus, account } = this.#options;
    // Members refuse a validator that is unregistered, jailed or removed.
    if (standingOf(signingStatus.projection, account) === undefined) return [];
    const query = this.#query();
    const sent = seats.map((seat) => this.#send(term, query, seat, term.stop.signal));
    const results = await Promise.allSettled(sent);
    term.stop.signal.throwIfAborted();
    return seats.filter((_, i) => results[i]?.status === "fulfilled");
  }

  async #hold(term: Term): Promise<void> {
    const { clock, log } = this.#options;
    const isFirst = this.#state.name === "querying";
    if (isFirst && this.#options.store.isSilenced && !(await this.#hasRivalStopped(term))) return;
    // Only the first claim needs a query. If a rival signs later, the answers to the next claim reveal its number.
    if (isFirst && !(await this.#gather(term, this.#query()))) return;
    // The lease runs from the start of the claim: members that accept it have seen no rival up to that time.
    const end = { until: clock.now() + LEASE, steadyUntil: steadySeconds(clock) + LEASE / 1000 };
    if (!(await this.#gather(term, await this.#claim()))) return;
    await this.#options.store.endSilence();
    if (this.#state.name === "leased" && !this.#isLeased) log.info("the instance lease had run out, and is renewed");
    this.#state = stateAfter(this.#state, "accepted", end);
    if (isFirst && this.#state.name === "leased") {
      this.#options.signingStatus.copyWarning = undefined;
      log.info({ number: this.#current.number }, "no other process signs for this validator");
    }
    this.#lookForCopy();
    // All members claim at the same times, so that each stores the leases of the others together.
    await clock.sleep(INTERVAL - (clock.now() % INTERVAL), term.stop.signal);
  }

  /**
   * Returns whether the process that silenced this one has stopped. Without this check, two processes that run side by
   * side would alternately silence each other, each at the beginning of another committee term.
   */
  async #hasRivalStopped(term: Term): Promise<boolean> {
    const { clock } = this.#options;
    for (const end = clock.now() + randomInt(WATCH, 2 * WATCH); clock.now() < end;) {
      if (!(await this.#gather(term, this.#query()))) return false;
      await clock.sleep(INTERVAL, term.stop.signal);
    }
    return true;
  }

  /** Processes a member's report that another process sent a query for this validator. */
  #noteCopy({ nonce }: SignedLease): void {
    const now = this.#options.clock.now();
    const name = toHex0x(nonce);
    this.#copy ??= { nonces: new Set(), first: now, last: now };
    if (this.#copy.nonces.has(name)) return;
    this.#copy.nonces.add(name);
    this.#copy.last = now;
  }

  /**
   * Warns the operator about a running copy. This requires repeated queries, because a single query may come from a
   * process that has stopped since.
   */
  #lookForCopy(): void {
    const { clock, log, signingStatus } = this.#options;
    const copy = this.#copy;
    if (copy === undefined) return;
    if (clock.now() - copy.last > GONE) {
      this.#copy = undefined;
      if (signingStatus.copyWarning !== undefined) log.info("the copy of this validator has stopped sending queries");
      signingStatus.copyWarning = undefined;
    } else if (copy.last - copy.first >= INTERVAL / 2 && signingStatus.copyWarning === undefined) {
      signingStatus.copyWarning = COPIED;
      log.error(COPIED);
    }
  }

  /** Sends a lease to enough members. @returns whether none of them knows of another process */
  async #gather(term: Term, lease: OwnLease): Promise<boolean> {
    const { clock } = this.#options;
    this.#current = lease;
    const { peers, needed, halt, stop } = term;
    const timeouts = new Map<number, number>();
    const ask = (seat: number, signal: AbortSignal): Promise<void> => {
      const count = timeouts.get(seat) ?? 0;
      return this.#send(term, lease, seat, signal, TIMEOUTS[count % TIMEOUTS.length]).catch((error: unknown) => {
        if (error instanceof SwarmkeepError && error.code === "timeout") timeouts.set(seat, count + 1);
        throw error;
      });
    };
    await halt.over(
      () => pollMembers({ seats: peers.seats, ask, needed, graceMilliseconds: GRACE, clock, signal: stop.signal }),
      stop.signal,
    );
    return this.#state.name !== "disputed";
  }

  /** Sends a lease to one member, and processes its response. */
  async #send(
    term: Term,
    lease: OwnLease,
    seat: number,
    signal: AbortSignal,
    timeoutMilliseconds: number = TIMEOUTS[0],
  ): Promise<void> {
    const { signingStatus, store, log } = this.#options;
    const posted = term.peers.post(seat, PATH.instanceLease, lease.encoded, signal, { timeoutMilliseconds });
    const answer = decodeLeaseAnswer(await posted);
    term.halt.answered(seat);
    if (answer === null || this.#term !== term) return;
    const other = this.#verifiedOwn(answer);
    // A foreign query only reveals a waiting copy. A foreign claim starts a dispute unless it has the number that this
    // process is querying with, which an earlier process claimed from the same folder.
    if (lease.isClaim && !other.isClaim && !this.#isOwn(other)) return this.#noteCopy(other);
    const lowest = lease.isClaim ? lease.number : lease.number + 1;
    if (other.number < lowest || !other.isClaim || this.#isOwn(other)) return;
    const number = this.#hasCurrentKey(answer) ? other.number : this.#witnessed(term, seat, other.number, lowest);
    if (number === undefined) return;
    if (this.#state.name !== "disputed") {
      const reason = disputedUntil(this.#endOfDispute(this.#options.clock.now()));
      log.fatal(
        { toldBy: seat, own: lease.number, other: number },
        `this validator does not sign at the moment: ${reason}`,
      );
    }
    const isNew = this.#contest(number);
    // The projection can be ahead of the term that this process has begun.
    const isSameTerm = signingStatus.office === signingStatus.projection.office;
    const adopted = isSameTerm ? this.#claimedBy(signingStatus.finalised?.timestamp ?? 0) : 0;
    if (isNew || adopted > store.number) await store.dispute(term.office, adopted);
  }

  /**
   * Returns the rival's number if it was known by `time`, in seconds since 1970, and otherwise 0. Adopting that number
   * confines the dispute to the present term, which must therefore have lasted until then: a ledger that is behind can
   * show an earlier term than the one in which the rival signed.
   */
  #claimedBy(time: number): number {
    const [state, { clock }] = [this.#state, this.#options];
    // A clock that is behind the ledger has dated the claim too early.
    if (time > clock.now() / 1000 + CLOCK_SKEW_SECONDS) return 0;
    const wasKnown = state.name === "disputed" && firstSeen(state, clock) / 1000 <= time;
    return wasKnown ? Math.min(state.number, HIGHEST_ADOPTED) : 0;
  }

  #hasCurrentKey({ tlsKey }: ShownLease): boolean {
    const { identity, signingStatus, account } = this.#options;
    const current = [toHex0x(identity.pin), signingStatus.projection.member(account)?.contact?.tlsPin.toLowerCase()];
    return current.includes(toHex0x(createHash("sha256").update(tlsKey).digest()));
  }

  /**
   * Judges a rival's claim that is signed with a former TLS key of this validator. That key may be stolen, so the claim
   * counts only if more than f members report it.
   * @returns the highest number from `lowest` on that more than f members have shown; undefined if the claim is ignored
   * @throws SwarmkeepError `bad-presence` for the time of one lease, in which further members may show the claim
   */
  #witnessed({ witnesses, f }: Term, seat: number, number: number, lowest: number): number | undefined {
    if (number > HIGHEST_ADOPTED) return undefined;
    const now = this.#options.clock.now();
    const since = witnesses.get(seat)?.since ?? now;
    witnesses.set(seat, { number, since });
    const agreed = [...witnesses.values()].map((one) => one.number).sort((a, b) => b - a)[f];
    if (agreed !== undefined && agreed >= lowest) return agreed;
    if (now > since + LEASE) return undefined;
    throw new SwarmkeepError(
      `seat ${seat} shows an instance lease under a replaced TLS key, which too few members have`,
      {
        kind: "refused",
        code: "bad-presence",
        advice: "No action is needed: the other members are asked.",
      },
    );
  }

  /** Stops signing because another process has claimed `number`. @returns whether that was not known yet */
  #contest(number: number): boolean {
    const { signingStatus, clock } = this.#options;
    const before = this.#state;
    const since = clock.now();
    this.#state = stateAfter(before, "contested", { number, since, steadySince: steadySeconds(clock) });
    if (this.#state === before) return false;
    signingStatus.isDisputed = true;
    signingStatus.copyWarning = disputedUntil(this.#endOfDispute(since));
    this.#copy = undefined;
    return true;
  }

  /**
   * Returns the time, in seconds since 1970, after which a rival whose newest claim was seen at `since` no longer matters.
   * It could sign until its lease ended, for one certificate period. Both processes tolerate clock skew.
   */
  #endOfDispute(since: number): number {
    const period = Number(this.#options.signingStatus.projection.genesis?.parameters.certificatePeriodSeconds ?? 0n);
    return Math.ceil((since + LEASE) / 1000) + period + 2 * CLOCK_SKEW_SECONDS;
  }

  /**
   * Performs one step of a dispute: queries again, and ends the dispute if the rival's lease number has been unchanged
   * for so long that everything the rival may have signed has expired.
   */
  async #waitOut(term: Term): Promise<void> {
    const { clock, signingStatus, store, log } = this.#options;
    await clock.sleep(INTERVAL, term.stop.signal);
    if (term.isMember) await this.#gather(term, this.#query());
    else if ((await this.#queryWithoutSeat(term)).length < term.needed) return;
    const dispute = this.#state;
    if (dispute.name !== "disputed") return;
    if ((signingStatus.finalised?.timestamp ?? 0) <= this.#endOfDispute(firstSeen(dispute, clock))) return;
    await store.endDisputes();
    this.#state = stateAfter(this.#state, "settled", {});
    signingStatus.isDisputed = false;
    signingStatus.copyWarning = undefined;
    log.warn(
      { other: dispute.number },
      "the other process has not signed for a certificate period: this one continues",
    );
  }

  /**
   * Returns a query, which repeats the last claimed number. If queries raised the number, an outdated folder could
   * catch up just by asking.
   */
  #query(): OwnLease {
    return this.#signed(this.#options.store.number, false);
  }

  async #claim(): Promise<OwnLease> {
    failpoint("presence.before-write");
    const lease = this.#signed(await this.#options.store.next(), true);
    failpoint("presence.after-write");
    return lease;
  }

  #signed(number: number, isClaim: boolean): OwnLease {
    const { identity, separator } = this.#options;
    const nonce = Uint8Array.from(randomBytes(NONCE_LENGTH));
    this.#own.set(keyOf({ number, nonce }), true);
    const fields = { account: this.#account, number, nonce, isClaim };
    const encoded = encodeLease(fields, separator, (message) => signWithTlsKey(identity, message));
    return { number, isClaim, nonce, encoded };
  }

  #isOwn(lease: Pick<SignedLease, "number" | "nonce">): boolean {
    return this.#own.has(keyOf(lease));
  }

  /**
   * Decodes a lease that a member attributes to this validator, and verifies its signature.
   * @throws SwarmkeepError `bad-presence` if no key of this validator signed it
   */
  #verifiedOwn({ encoded, tlsKey }: ShownLease): SignedLease {
    const { separator, signingStatus, account, identity, signatures } = this.#options;
    const lease = decodeLease(encoded, separator);
    const pin = createHash("sha256").update(tlsKey).digest();
    const isKey = equalBytes(pin, identity.pin) || signingStatus.projection.tlsPins(account).includes(toHex0x(pin));
    const isSigned = verifyEvidence(tlsKey, lease.message, lease.signature, signatures);
    if (isKey && isSigned && equalBytes(lease.account, this.#account)) return lease;
    throw new SwarmkeepError("the received instance lease does not belong to this validator", {
      kind: "refused",
      code: "bad-presence",
      advice: "Use another member: an honest one does not return it.",
    });
  }
}

const keyOf = ({ number, nonce }: Pick<SignedLease, "number" | "nonce">): string => `${number} ${toHex0x(nonce)}`;
