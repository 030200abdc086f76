/**
 * The device's view of the mesh: its trust, and the validators that it can ask. Any of them may be unreachable, slow,
 * busy or dishonest, so all answers are verified.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { RemoteError } from "../../base/net/error-body.js";
import { isAboutTime } from "./mesh-clock.js";
import type { Client, ClientAnswer, ClientCredentials, ClientRequest, Trust } from "../../base/net/client.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { type MeshTrust, decodeBundle, encodeBundle } from "../../ca/core/bundle.js";
import { type TrustedBundle, nextBundle, reopenBundle } from "../../ca/core/next-bundle.js";
import { isRecoveryStep } from "../../ca/core/recovery-step.js";
import type { CommitteeList, CommitteeMember } from "../../ca/core/committee-list.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { CommitmentAnswer } from "../../committee/core/api.js";
import { CA_PATH, WHOLE_BUNDLE } from "../../ca/core/paths.js";
import { GatherError, type GatherOptions, type Gathered, gather } from "../../committee/core/gather.js";
import { preSharedKeyIdentity, validatorPreSharedKey } from "../../ca/core/pre-shared-key.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type Quorum, quorumOf } from "../../base/statements/quorum.js";
import { when } from "../../base/statements/time.js";
import { CommitmentStore, type AheadPlan, planAhead } from "../certificates/ahead.js";
import { Introductions, MAXIMUM_BUNDLE_BYTES } from "../certificates/introductions.js";
import { bundleOfMembers, hasRivalCertificate, withCertificateOf } from "./cross-certificate.js";
import { isOverloaded } from "./refusals.js";
import { anonymousOrIdentified, noBundleFound, untilAdmitted } from "./shared-address.js";
import { MemberTimes } from "./member-times.js";
import { type Fetching, fetchPublic, fromMirrors } from "./public-data.js";
import { damagedFile } from "../store.js";
import type { MeshOptions } from "./mesh-options.js";
import { MemberServers } from "../../ca/client/member-servers.js";
import { RootNews } from "../../ca/client/roots/device-roots.js";
import { expectFirstRoot, keepRoots } from "../root-file.js";
import type { VerifierTime } from "../../base/statements/verifier-time.js";

export interface AskingOptions<Part = unknown> extends Pick<GatherOptions<CommitteeMember, Part>, "findInvalid"> {
  /** Seats that are left out. */
  readonly exclude?: ReadonlySet<number>;
  /** Seats to ask first. No spare member is asked in addition, since all of these are needed. */
  readonly first?: ReadonlySet<number> | undefined;
  /**
   * For a request with which members take turns: the seats to ask only after all others. Those are asked in random
   * order, since the nearest would otherwise serve more than their share.
   */
  readonly last?: ReadonlySet<number> | undefined;
  /** Whether this is an issuance request, which must also respect the Retry-After of members with a full queue. */
  readonly isIssuance?: boolean | undefined;
  /** Limit for the number of members that are asked. */
  readonly most?: number;
  readonly gathering?: Pick<GatherOptions<CommitteeMember, Part>, "spare" | "patienceMilliseconds" | "isFinal">;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Whether a request authenticates the device in TLS. An enrolment is anonymous: it is authenticated by a pre-shared key
 * or a signature. `pinned` is anonymous too, but never uses the pre-shared key, which the registrar also has.
 */
export type Asking = "itself" | "anyone" | "pinned";

/** Judges a fetched bundle, and returns whether it was stored. */
type Take = (bundle: Uint8Array) => Promise<boolean>;

/** Number of validators that must confirm that there is no newer bundle. */
const BUNDLE_SOURCES = 3;
/** Additional members that are asked, to tolerate an unreachable one. */
const SPARE = 1;
/** Lookups on the local network by a device that knows no validator. */
const FIRST_LOOKUPS = 3;
const ISSUANCE_PATHS: ReadonlySet<unknown> = new Set([CA_PATH.issue, CA_PATH.renew]);

export class Mesh {
  readonly #options: MeshOptions;
  readonly #clients = new Map<string, Client>();
  /** Validators that were last asked for a bundle. */
  #introductions: Introductions | undefined;
  readonly #ahead: CommitmentStore;
  readonly #times: MemberTimes;
  readonly #servers: MemberServers;
  /** Accounts that have shown a certificate of the swarm, and whether all are stored. */
  readonly #certified: Set<string>;
  #certifiedStored = true;
  #shown: ClientCredentials | undefined;
  #last: TrustedBundle | undefined;
  readonly rootNews = new RootNews();
  readonly #adopting = new WorkQueue();

  private constructor(
    options: MeshOptions,
    latencies: ReadonlyMap<number, number>,
    certified: ReadonlySet<string>,
    ahead: CommitmentStore,
  ) {
    this.#options = options;
    this.#ahead = ahead;
    this.#times = new MemberTimes({ scope: options.store.provisioning.scope, random: options.random, latencies });
    this.#certified = new Set(certified);
    this.#servers = new MemberServers({
      trust: () => this.#trust,
      nowSeconds: () => seconds(options.clock),
      signatures: options.checks.device,
      bareAfterEnd: false,
      certified,
      onCertified: (account) => {
        this.#certified.add(account);
        this.#certifiedStored = false;
      },
    });
  }

  /** Reads the stored bundle and verifies it again except for its validity period: see `ensureCurrent`. */
  static async open(options: MeshOptions): Promise<Mesh> {
    const { store } = options;
    const ahead = await CommitmentStore.open(store.folder.file("commitments.cbor"));
    const mesh = new Mesh(options, await store.latencies(), await store.certifiedMembers(), ahead);
    const bundle = await store.bundle();
    if (bundle === undefined) return mesh;
    try {
      mesh.#last = nextBundle(bundle, bundle, { ...store.provisioning, now: "unknown" }, options.checks);
    } catch (error) {
      // The bundle was verified before it was stored, so a verification failure means that the file is damaged.
      throw error instanceof Refusal ? damagedFile(store.bundlePath, error) : error;
    }
    return mesh;
  }

  /**
   * Ensures that there is a bundle with a committee, and that the root's certificate for its keys has not expired.
   * @param messages number of messages that FROST will sign afterwards: validators that are asked for a bundle also
   * send commitments for them
   * @throws SwarmkeepError `no-bundle-found`, `bundle-expired`
   */
  async ensureCurrent(endpoints: readonly string[] = [], signal?: AbortSignal, messages = 0): Promise<void> {
    const ended = (): boolean => seconds(this.#options.clock) > (this.#trust?.validity.notAfter ?? 0);
    if (this.#trust?.committee === undefined || ended()) {
      await untilAdmitted(() => this.refresh(endpoints, signal, undefined, messages), this.#options, signal);
    } else await this.followRoots(signal);
    if (!ended()) return;
    throw new SwarmkeepError(
      `the root's certificate for the group keys expired at ${when(this.trust.validity.notAfter)}`,
      {
        kind: "network",
        code: "bundle-expired",
        advice: "Check this device's clock. If it is correct, the founder has to certify the keys again.",
        details: { notAfter: this.trust.validity.notAfter, now: seconds(this.#options.clock) },
      },
    );
  }

  /** Fetches the bundle if a member has reported another root history or cross-certificate. */
  async followRoots(signal?: AbortSignal): Promise<void> {
    if (this.rootNews.take(this.#trust, seconds(this.#options.clock), this.#last?.bundle))
      await this.refresh([], signal);
  }

  /** The verified contents of the device's trust bundle. @throws SwarmkeepError `no-bundle` */
  get trust(): MeshTrust {
    if (this.#trust !== undefined) return this.#trust;
    throw new SwarmkeepError("this device has no trust bundle yet", {
      kind: "usage",
      code: "no-bundle",
      advice:
        "Run `swarmkeep device enroll`, which fetches one. It also takes --bundle <file>, or --validator <host:port>.",
    });
  }

  get hasTrust(): boolean {
    return this.#trust !== undefined;
  }

  /** The committee list in the device's trust bundle. @throws SwarmkeepError `no-committee` */
  get committee(): CommitteeList {
    const { committee } = this.trust;
    if (committee !== undefined) return committee;
    throw new SwarmkeepError("the trust bundle has no committee list yet", {
      kind: "network",
      code: "no-committee",
      advice: "Try again when the first committee is in office.",
    });
  }

  get quorum(): Quorum {
    return quorumOf(this.committee.members.length);
  }

  get #trust(): MeshTrust | undefined {
    return this.#last?.trust;
  }

  /**
   * Stores a bundle from any source if `nextBundle` prefers it to the current one. Returns whether it was stored.
   * @param recovered SHA-256 of the root CA's certificate for keys that replaced the old ones without their signature,
   * confirmed by the device's owner: offline, nothing else distinguishes a recovery from a theft of the root key
   * @throws Refusal
   */
  adopt(bundle: Uint8Array, recovered?: Uint8Array): Promise<boolean> {
    // Sequential: each bundle is compared with the previous one after that was stored.
    return this.#adopting.run(() => this.#adopt(bundle, recovered));
  }

  async #next(bundle: Uint8Array, recovered?: Uint8Array): Promise<TrustedBundle> {
    const { clock, checkClock, store, checks } = this.#options;
    expectFirstRoot(bundle, store.provisioning.rootFingerprint);
    const at = (now: VerifierTime): TrustedBundle =>
      nextBundle(this.#last, bundle, { ...store.provisioning, recovered, now }, checks);
    try {
      return at(seconds(clock));
    } catch (error) {
      if (!isAboutTime(error)) throw error;
      // Neither a thief of the root key nor an earlier committee may set the clock, so the rule comes first.
      const { trust } = at("unknown");
      await checkClock?.(trust);
      return at(seconds(clock));
    }
  }

  async #adopt(offered: Uint8Array, recovered?: Uint8Array): Promise<boolean> {
    const next = await this.#next(offered, recovered);
    const { store, clock, checks, onRecovery, isDatedAhead } = this.#options;
    const now = seconds(clock);
    const pins = { ...store.provisioning, recovered };
    const isRecovery =
      recovered !== undefined && (isRecoveryStep(this.#last, offered, pins, checks) || isDatedAhead?.() === true);
    // Forget before the bundle is stored: after a crash, the repeated recovery would otherwise change nothing.
    if (isRecovery) await onRecovery?.();
    if (!next.isNew) return false;
    await store.saveBundle(next.bundle);
    this.#last = next;
    // Concurrent requests have accepted the old keys until now.
    if (isRecovery) await onRecovery?.();
    if (next.trust.roots !== undefined) await keepRoots(store, next.bundle, now);
    return true;
  }

  /**
   * Fetches a newer trust bundle, and returns whether a bundle was stored. Tries nearby servers, then `endpoints`, the
   * committee, and the validators in the provisioning file. Skips unreachable and dishonest servers, and does not wait
   * for the slowest.
   * @param recovered see `adopt`
   * @param messages see `ensureCurrent`
   * @throws SwarmkeepError `no-bundle-found` if there was no bundle and no validator has a valid one; the signal's
   * reason
   */
  async refresh(
    endpoints: readonly string[] = [],
    signal?: AbortSignal,
    recovered?: Uint8Array,
    messages = 0,
  ): Promise<boolean> {
    if (recovered !== undefined) return this.#recover(recovered, endpoints, signal, messages);
    return this.#takeFetched((take) => this.#fetchBundle(take, endpoints, signal, messages), signal);
  }

  /**
   * Fetches the bundle of one member, over the connection to it, and returns whether a bundle was stored.
   * @param as that of the previous request, whose connection is open
   * @throws the signal's reason
   */
  refreshFrom(member: CommitteeMember, signal?: AbortSignal, as?: Asking): Promise<boolean> {
    const request = { path: WHOLE_BUNDLE, maximumAnswerBytes: MAXIMUM_BUNDLE_BYTES, ...(signal && { signal }) };
    const fetch = async (take: Take): Promise<boolean> => {
      try {
        return await take((await this.request(member, { method: "GET", ...request }, as)).body);
      } catch {
        signal?.throwIfAborted();
        return false;
      }
    };
    return this.#takeFetched(fetch, signal);
  }

  /** @internal Passes the bundles that `refresh` would fetch to `judge`, with the usual way to take one. */
  offerBundles(
    judge: (offered: Uint8Array, take: Take) => Promise<boolean>,
    endpoints: readonly string[],
    signal?: AbortSignal,
  ): Promise<boolean> {
    return this.#takeFetched((take) => this.#fetchBundle((one) => judge(one, take), endpoints, signal, 0), signal);
  }

  /** Adopts what `fetch` offers. Another certificate of the trusted keys needs the agreement of f + 1 members. */
  async #takeFetched(fetch: (take: Take) => Promise<boolean>, signal: AbortSignal | undefined): Promise<boolean> {
    let isDisputed = false;
    const take = (offered: Uint8Array): Promise<boolean> =>
      this.#adopting.run(() => {
        const last = this.#last;
        const isValid = last !== undefined && seconds(this.#options.clock) <= last.trust.validity.notAfter;
        if (!isValid || !hasRivalCertificate(offered, last)) return this.#adopt(offered);
        isDisputed = true;
        return this.#adopt(withCertificateOf(last.bundle, offered));
      });
    const isTaken = await fetch(take);
    const agreed = isDisputed && this.#trust?.committee ? await bundleOfMembers(this, signal) : undefined;
    return (agreed !== undefined && (await this.#adopting.run(() => this.#takeCertificateOf(agreed)))) || isTaken;
  }

  /** @throws Refusal `wrong-mesh` if neither a server nor the stored bundle has the confirmed keys */
  async #recover(
    recovered: Uint8Array,
    endpoints: readonly string[],
    signal: AbortSignal | undefined,
    messages: number,
  ): Promise<boolean> {
    let isFound = false;
    const take = async (offered: Uint8Array): Promise<boolean> => {
      const isTaken = await this.adopt(offered, recovered);
      isFound = true;
      return isTaken;
    };
    const isTaken = await this.#fetchBundle(take, endpoints, signal, messages);
    // Refusals of single servers are ignored, so a thief's servers could otherwise make a failure look like a repetition.
    return isFound || this.#last === undefined ? isTaken : take(this.#last.bundle);
  }

  /**
   * Takes another committee list of the trusted keys, even an earlier one, and returns whether it has. The rest of the
   * stored bundle stays.
   * @param isInOffice has to get fresh signatures of t members of that list
   */
  replaceCommittee(isInOffice: (trust: MeshTrust) => Promise<boolean>, signal?: AbortSignal): Promise<boolean> {
    const [last, { store, checks }] = [this.#last as TrustedBundle, this.#options];
    const take = async (offered: Uint8Array): Promise<boolean> => {
      const bundle = encodeBundle({ ...decodeBundle(last.bundle), committeeList: decodeBundle(offered).committeeList });
      const next = reopenBundle(bundle, checks, store.provisioning.rootFingerprint);
      if (!(await isInOffice(next.trust))) return false;
      return this.#adopting.run(async () => {
        if (this.#last !== last) return false;
        await store.saveBundle(bundle);
        this.#last = next;
        return true;
      });
    };
    return this.#fetchBundle(take, [], signal, 0);
  }

  async #takeCertificateOf(agreed: Uint8Array): Promise<boolean> {
    const [last, { store, checks }] = [this.#last as TrustedBundle, this.#options];
    try {
      if (!hasRivalCertificate(agreed, last)) return false;
      const bundle = withCertificateOf(agreed, last.bundle);
      // The rule finds nothing newer in this bundle, but makes all its checks first.
      await this.#next(bundle);
      const next = reopenBundle(bundle, checks, store.provisioning.rootFingerprint);
      await store.saveBundle(bundle);
      this.#last = next;
      return true;
    } catch (error) {
      if (error instanceof Refusal) return false;
      throw error;
    }
  }

  async #fetchBundle(
    take: Take,
    endpoints: readonly string[],
    signal: AbortSignal | undefined,
    messages: number,
  ): Promise<boolean> {
    const { store, transport, nearby } = this.#options;
    const listed = this.#trust?.committee === undefined ? [] : this.#ordered().map(({ endpoint }) => endpoint);
    const sources = [...new Set([...endpoints, ...listed, ...store.provisioning.validators])].filter(Boolean);
    const accept = async (bundle: Uint8Array): Promise<boolean> =>
      (await take(bundle)) && this.#trust?.committee !== undefined;
    const attempts = sources.length === 0 ? FIRST_LOOKUPS : 1;
    const problems = nearby === undefined ? [] : await nearby.fetch(CA_PATH.bundle, accept, { signal, attempts });
    if (problems === undefined) return true;
    // Mirrors come last, so that an outdated bundle of theirs cannot keep the device from the current one.
    const askMirrors = async (): Promise<boolean> =>
      (await fromMirrors(this, async (get) => (await accept(await get(WHOLE_BUNDLE))) || undefined, signal)) ?? false;
    if (sources.length === 0) {
      if (await askMirrors()) return true;
      if (this.#trust === undefined) throw noBundleFound(problems);
      return false;
    }
    this.#introductions?.close();
    const introductions = new Introductions(transport);
    this.#introductions = introductions;
    const needed = Math.min(BUNDLE_SOURCES, sources.length);
    if (messages > 0) introductions.begin(sources, messages, needed + SPARE);
    let taken = false;
    const found = new Error("there is a newer bundle");
    const ask = async (endpoint: string, stop: AbortSignal): Promise<void> => {
      const isNewer = await take(await introductions.bundle(endpoint, stop));
      taken = isNewer || taken;
      // A committee that has just taken office signs its list; some members have it earlier than others.
      if (this.#trust?.committee === undefined) throw new Error("it has no committee list yet");
      if (isNewer) throw found;
    };
    const patienceMilliseconds = this.#times.patience;
    const isFinal = (error: unknown): boolean => error === found;
    try {
      const spare = SPARE;
      await gather({ members: sources, needed, spare, ask, isFinal, patienceMilliseconds, ...(signal && { signal }) });
    } catch (error) {
      if (!(error instanceof GatherError)) throw error;
      if (this.#trust === undefined && (await askMirrors())) return true;
      if (this.#trust === undefined) throw noBundleFound([...error.failures.map((one) => one.error), ...problems]);
    }
    return taken || askMirrors();
  }

  /** Members with an endpoint, the nearest first. */
  #ordered(): CommitteeMember[] {
    return this.#times.order(this.committee.members);
  }

  /**
   * Sorts servers with a known TLS key: members first, in the order in which they are asked, then the others unchanged.
   */
  nearestFirst<T extends { readonly tlsPin: Uint8Array }>(others: readonly T[]): T[] {
    const places = new Map(this.#ordered().map(({ tlsPin }, place) => [bytesToHex(tlsPin), place]));
    const placeOf = ({ tlsPin }: T): number => places.get(bytesToHex(tlsPin)) ?? places.size;
    return others.toSorted((a, b) => placeOf(a) - placeOf(b));
  }

  async #client(member: CommitteeMember, as: Asking, signal: AbortSignal | undefined): Promise<Client> {
    const showsItself = as === "itself" && this.#shown !== undefined;
    const { store, transport, preSharedKey } = this.#options;
    const { meshId, index } = store.provisioning;
    const trust: Trust =
      preSharedKey === undefined || showsItself || as === "pinned"
        ? { kind: "pin", pin: member.tlsPin, judge: this.#servers.judgeOf(member.account) }
        : {
            kind: "psk",
            identity: preSharedKeyIdentity(meshId, index),
            key: validatorPreSharedKey(preSharedKey, meshId, member.account),
          };
    const name = `${member.endpoint} ${bytesToHex(member.tlsPin)} ${trust.kind} ${showsItself}`;
    const isMet = trust.kind === "pin" && !showsItself;
    const met =
      isMet && !this.#clients.has(name) ? this.#introductions?.handOver(member.endpoint, trust, signal) : undefined;
    const handedOver = await met;
    const known = this.#clients.get(name);
    if (known !== undefined) {
      handedOver?.close();
      return known;
    }
    const client = handedOver ?? transport(member.endpoint, trust, showsItself ? () => this.#shown : undefined);
    this.#clients.set(name, client);
    return client;
  }

  /**
   * Sends a request to one member, measures the response time, and records its Retry-After.
   * @param as `itself`: with the device's certificate, if it has one. Public data is requested without it
   */
  async request(member: CommitteeMember, request: ClientRequest, as: Asking = "anyone"): Promise<ClientAnswer> {
    const { clock, credentials } = this.#options;
    if (as === "itself") this.#shown = await credentials?.();
    const begun = clock.now();
    const { signal } = request;
    // If the request is aborted, record the elapsed time as a lower bound, so that faster members are asked first next
    // time.
    const abandon = (): void => this.#times.abandoned(member, clock.now() - begun);
    const isTimed = request.isHeld !== true;
    if (isTimed) signal?.addEventListener("abort", abandon, { once: true });
    try {
      const client = await this.#client(member, as, signal);
      const asked = { path: request.path, index: this.#options.store.provisioning.index };
      const answer = await anonymousOrIdentified(asked, client.request(request), async () => {
        this.#shown = await credentials?.();
        return this.#shown && (await this.#client(member, "itself", signal)).request(request);
      });
      if (isTimed) this.#times.answered(member, clock.now() - begun);
      this.rootNews.note(member.seat, answer);
      this.#options.onAnswer?.(member.seat, answer);
      return answer;
    } catch (error) {
      if (request.signal?.aborted !== true) {
        const retryAfter = error instanceof RemoteError ? error.retryAfter : undefined;
        const isPutOff = isOverloaded(error) && ISSUANCE_PATHS.has(request.path.split("?")[0]);
        if (retryAfter !== undefined) this.#times.rest(member, retryAfter, clock.now(), isPutOff);
        else if (!(error instanceof RemoteError)) this.#times.failed(member);
      }
      throw error;
    } finally {
      signal?.removeEventListener("abort", abandon);
    }
  }

  /** Identifies the key generation and epoch in which members' commitments are valid. */
  get #office(): string {
    return `${this.committee.generation}/${this.committee.epoch}`;
  }

  /**
   * Plans a signature of this many messages by members with earlier commitments, the nearest first; undefined if there
   * are too few. Uses up the commitments.
   */
  async planAhead(messages: number): Promise<AheadPlan | undefined> {
    const { t } = this.quorum;
    const introduced = await this.#introductions?.commitments(t, this.#times.patience);
    const given = this.#ordered().map((member) => {
      const kept = this.#ahead.of(this.#office, member);
      return { member, ahead: kept.length > 0 ? kept : (introduced?.get(member.endpoint) ?? []) };
    });
    this.#ahead.begin(this.#office);
    return planAhead(given, t, messages);
  }

  /** Stores a member's commitments for the next time. */
  keepAhead(member: CommitteeMember, ahead: readonly CommitmentAnswer[]): void {
    this.#ahead.keep(member, ahead);
  }

  saveAhead(): Promise<void> {
    return this.#ahead.save();
  }

  /** The mesh's own certificates that validators sent with their bundles, DER; not verified. */
  get introducedAuthorities(): readonly Uint8Array[] {
    return this.#introductions?.authorities ?? [];
  }

  /** Waits until this many members may be asked for a certificate. */
  async untilRested(needed: number, signal?: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const members = this.committee.members.filter(({ endpoint }) => endpoint !== "");
    this.#times.forgetRestsAhead(clock.now());
    const wait = this.#times.untilAvailable(members, needed, true) - clock.now();
    if (wait > 0) await clock.sleep(wait, signal);
  }

  /**
   * Asks members in parallel until `needed` have answered correctly. Respects their Retry-After; if too few others are
   * available, it waits first.
   * @throws GatherError, or the signal's reason
   */
  async ask<Part>(
    needed: number,
    ask: (member: CommitteeMember, signal: AbortSignal) => Promise<Part>,
    options: AskingOptions<Part> = {},
  ): Promise<Gathered<CommitteeMember, Part>> {
    const { clock, store } = this.#options;
    const { exclude = new Set<number>(), first = new Set<number>(), findInvalid, isIssuance, signal } = options;
    const placeOf = ({ seat }: CommitteeMember): number => (first.has(seat) ? -1 : options.last?.has(seat) ? 1 : 0);
    const ordered = options.last === undefined ? this.#ordered() : this.#times.shuffled(this.#ordered());
    const placed = ordered.filter(({ seat }) => !exclude.has(seat)).toSorted((a, b) => placeOf(a) - placeOf(b));
    // A second chance would move one of `last` ahead of the others.
    const members = options.last === undefined ? this.#times.withSecondChance(placed, needed) : placed;
    this.#times.forgetRestsAhead(clock.now());
    const wait = this.#times.untilAvailable(members, needed, isIssuance) - clock.now();
    if (wait > 0) await clock.sleep(wait, signal);
    const now = clock.now();
    const available = members
      .filter((member) => this.#times.isAvailable(member, now, isIssuance))
      .slice(0, options.most);
    const spare = first.size > 0 ? 0 : SPARE;
    const patienceMilliseconds = this.#times.patience;
    try {
      const given = { ...options.gathering, ...(findInvalid && { findInvalid }), ...(signal && { signal }) };
      return await gather({ members: available, needed, spare, ask, patienceMilliseconds, ...given });
    } catch (error) {
      if (isAboutTime(error)) await this.#options.checkClock?.(this.trust, signal);
      throw error;
    } finally {
      // A full disk must not discard the answer, which may be a revocation. Latencies only save time after a restart.
      const latencies = this.#times.takeChanged();
      if (latencies !== undefined) await store.saveLatencies(latencies).catch(() => undefined);
      if (!this.#certifiedStored) await this.#storeCertified().catch((error) => this.#options.onUnstored?.(error));
    }
  }

  async #storeCertified(): Promise<void> {
    await this.#options.store.saveCertifiedMembers(this.#certified);
    this.#certifiedStored = true;
  }

  /** The sources of public data other than members. */
  get sources(): Pick<MeshOptions, "nearby" | "mirrors"> {
    return this.#options;
  }

  /** Returns the first answer that `read` accepts. @throws GatherError, or the signal's reason */
  fetch<T>(path: string, read: (body: Uint8Array) => T, signal?: AbortSignal, fetching: Fetching = {}): Promise<T> {
    return fetchPublic(this, path, read, fetching, signal);
  }

  close(): void {
    this.#options.nearby?.close();
    for (const mirror of this.#options.mirrors ?? []) mirror.close();
    this.#introductions?.close();
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }
}
