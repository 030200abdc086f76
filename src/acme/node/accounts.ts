/** Finds, creates and changes accounts for the clients of this validator (RFC 8555, section 7.3), in office or not. */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { expectToken } from "../../base/net/server-errors.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type AcmeAccount, decodeAcmeAccount, encodeAcmeAccount } from "../core/acme.js";
import { RECORD_LIMITS } from "../core/records.js";
import type { Bindings } from "./bindings.js";
import { contactsOf } from "./contacts.js";
import { type Grant, credentialIn, grantOf } from "./grants.js";
import { type Jws, accountIn, badRequest, expectSignedBy, parseJws, payloadOf, unknownAccount } from "./jws.js";
import type { Nonces } from "./nonces.js";
import { tooFew } from "./problems.js";
import {
  CONSENT,
  type Change,
  type History,
  compareChanges,
  consentOf,
  historyOf,
  isOrphaned,
  readChange,
  stepsAt,
} from "./records/account-history.js";
import { mayReplace, settingOf, settingsAt } from "./records/account-settings.js";
import type { AcmeRecords } from "./records/index.js";
import type { Shared } from "./records/sharing.js";
import { digestOf } from "./records/record-store.js";
import { type Subscriber, expectInUse, expectOpen, expectSubscriber } from "./subscriber.js";

/** Rate limit for changes to one account, since all members verify and store each change. */
const CHANGING = { perSecond: 0.1, burst: 20 } as const;
/**
 * Size of the acknowledgement cache. Many clients register again at each start, which then needs no member requests.
 */
const KEPT_ACKNOWLEDGED = 4_096;

/** A client's request, as sent and decoded. */
export interface Sent {
  readonly body: Uint8Array;
  readonly jws: Jws;
  /** The address that it came from. */
  readonly client: string;
}

interface Registered {
  readonly history: History;
  readonly isNew: boolean;
}

export class Accounts {
  readonly #records: AcmeRecords;
  readonly #bindings: Pick<Bindings, "accountOf">;
  readonly #changing = new TokenBuckets(CHANGING);
  /** Digests of the account records whose key and credential t members have acknowledged. */
  readonly #acknowledged = new BoundedMap<string, true>(KEPT_ACKNOWLEDGED);

  constructor(records: AcmeRecords, bindings: Pick<Bindings, "accountOf">) {
    this.#records = records;
    this.#bindings = bindings;
  }

  /**
   * Authenticates an account's request. This validator may have missed a change, so it consults the members before
   * rejecting the request.
   * @param isDecisive also consults the members before accepting the request
   * @throws the errors of `expectSubscriber` and `expectSignedBy`
   */
  async signerOf(jws: Jws, isDecisive: boolean): Promise<Subscriber> {
    const { sharing, handover, accounts } = this.#records;
    const account = accountIn(jws.header["kid"]);
    const name = digestOf(decodeAcmeAccount(account).key);
    await handover.ready();
    let subscriber: Subscriber;
    try {
      subscriber = this.#verify(account, jws);
    } catch (error) {
      if ((await sharing.lookUp(accounts, name, "stranger")) === undefined) throw error;
      return this.#verify(account, jws);
    }
    if (!isDecisive) return subscriber;
    const before = accounts.at(account);
    await sharing.lookUp(accounts, name, "account");
    return accounts.at(account) === before ? subscriber : this.#verify(account, jws);
  }

  #verify(account: Uint8Array, jws: Jws): Subscriber {
    const subscriber = expectSubscriber(account, this.#records.checks);
    expectSignedBy(subscriber.key, jws);
    return subscriber;
  }

  contactOf({ account }: Subscriber): readonly string[] {
    return this.#records.accounts.at(account)?.contact ?? [];
  }

  /**
   * Returns the account that has or had a key.
   * @throws SwarmkeepError `too-few-validators` if there may be one that is not known here
   */
  async withKey(key: string, { isCertain }: { readonly isCertain: boolean }): Promise<History | undefined> {
    const { sharing, accounts } = this.#records;
    const shared = await sharing.lookUp(accounts, digestOf(key), "stranger");
    const all = accounts.withKey(key);
    const history =
      all.find((one) => !accounts.hasEnded(one)) ?? all.find((one) => !isOrphaned(one, this.#records.checks)) ?? all[0];
    if (history === undefined && isCertain && shared?.isComplete !== true) throw tooFew(undefined);
    return history;
  }

  /**
   * Answers a verified request to newAccount.
   * @throws HttpError `account-unknown`, `too-few-validators`; the errors of `expectOpen`, `contactsOf`,
   *   `Bindings.accountOf` and `AccountStore.add`
   */
  async register(sent: Sent, key: string, nonces: Nonces): Promise<Registered> {
    const { accounts, checks } = this.#records;
    const payload = payloadOf(sent.jws);
    const { externalAccountBinding: binding, onlyReturnExisting } = payload;
    const isLookUp = onlyReturnExisting === true;
    const found = await this.withKey(key, { isCertain: isLookUp });
    if (found?.key === key || !isLookUp) expectInUse(key, checks);
    if (found?.key === key && !isLookUp) return this.#registerAgain(found, sent, nonces);
    if (found?.key === key) {
      expectOpen(found, checks);
      return { history: found, isNew: false };
    }
    if (isLookUp) throw unknownAccount("no account has this key");
    const contact = contactsOf(payload) ?? [];
    const bound = await this.#bindings.accountOf(binding, key, String(sent.jws.header["url"]));
    // Check again: a concurrent request may have registered or retired the key.
    expectInUse(key, checks);
    const [other] = accounts.withKey(key);
    if (other !== undefined) return this.#registerAgain(other, sent, nonces);
    return this.#create(historyOf({ account: encodeAcmeAccount(bound), contact }, []));
  }

  async #create(history: History): Promise<Registered> {
    this.#records.accounts.add(history);
    if (!(await this.#isAcknowledged(history))) throw tooFew(undefined);
    return { history, isNew: true };
  }

  /**
   * Moves an account to the device and scope of another valid credential. Any other binding is ignored (RFC 8555,
   * section 7.3.1).
   */
  async #registerAgain(history: History, sent: Sent, nonces: Nonces): Promise<Registered> {
    const { key, creation, origin } = history;
    const { checks } = this.#records;
    const registrarOf = ({ fleetId }: Grant) => checks.projection.fleets.get(BigInt(fleetId))?.registrar;
    // Another tenant may have bound this key without its holder's consent, and could end that account at any time.
    const isForeign = (grant: Grant): boolean =>
      consentOf(history) === CONSENT.none && registrarOf(grant) !== registrarOf(origin);
    const isGone = await this.#isGone(history);
    const needsAccount = (grant: Grant): boolean =>
      isForeign(grant) || (isGone && !checks.projection.bitmap.isRevoked(grant.index));
    const isMove = ({ index, scope }: Grant): boolean => index !== history.grant.index || scope !== history.grant.scope;
    // After a failed attempt, this validator may be the only one that stores the account's current state.
    const isAcknowledged = await this.#isAcknowledged(history);
    const bound = await this.#bindingOf(sent, key, (grant) => !isAcknowledged || isMove(grant) || needsAccount(grant));
    if (bound !== undefined && needsAccount(grantOf(bound.credential))) {
      // Check again: the members may have reported meanwhile that the key was replaced.
      expectInUse(key, checks);
      expectStorable(sent);
      const account = encodeAcmeAccount(bound);
      const consent = readChange(account, key, { position: 0, request: sent.body, proof: bound.proof ?? null }, checks);
      return this.#create(historyOf({ account, contact: contactsOf(payloadOf(sent.jws)) ?? [] }, [consent]));
    }
    expectOpen(history, checks);
    if (bound !== undefined && (isMove(grantOf(bound.credential)) || history.grant !== origin)) {
      return {
        history: await this.change({ account: creation.account, key }, sent, nonces, bound.proof),
        isNew: false,
      };
    }
    if (!isAcknowledged) throw tooFew(undefined);
    return { history, isNew: false };
  }

  /**
   * Whether an account's credentials are all void and it cannot switch to a new one. Handovers omit such accounts, so
   * too few members may still store it.
   */
  async #isGone(history: History): Promise<boolean> {
    const { accounts, sharing, checks } = this.#records;
    if (!accounts.hasEnded(history)) return false;
    if (isOrphaned(history, checks)) return true;
    const shared = await sharing.lookUp(accounts, digestOf(history.key), "account");
    if (shared?.isComplete !== true) throw tooFew(undefined);
    return !shared.isHeld(({ id }) => id === history.id);
  }

  /** Returns the verified binding of a request to newAccount; undefined if it is missing, invalid or not wanted. */
  async #bindingOf({ jws }: Sent, key: string, isWanted: (grant: Grant) => boolean): Promise<AcmeAccount | undefined> {
    const { externalAccountBinding: binding } = payloadOf(jws);
    try {
      if (!isWanted(grantOf(credentialIn(parseJws(binding))))) return undefined;
      return await this.#bindings.accountOf(binding, key, String(jws.header["url"]));
    } catch (error) {
      if (error instanceof SwarmkeepError && error.kind !== "network") return undefined;
      throw error;
    }
  }

  /** Whether t members have an account on disk, with this key and credential. */
  async #isAcknowledged(history: History): Promise<boolean> {
    const { id, digest, key, grant } = history;
    if (this.#acknowledged.has(digest)) return true;
    const shared = await this.#share(history);
    const isHeld = shared.isHeld((one) => one.id === id && one.key === key && one.grant.name === grant.name);
    if (isHeld) this.#acknowledged.set(digest, true);
    return isHeld;
  }

  /** Whether an account already has these contacts. An update that reached fewer than t members is disregarded. */
  async hasContact(subscriber: Subscriber, wanted: readonly string[]): Promise<boolean> {
    const { accounts, sharing } = this.#records;
    const isWanted = (contact: readonly string[]): boolean => contact.join(" ") === wanted.join(" ");
    if (!isWanted(this.contactOf(subscriber))) return false;
    const history = accounts.at(subscriber.account);
    if (history?.changes.some(({ contact }) => contact !== undefined) !== true) return true;
    const shared = await sharing.lookUp(accounts, digestOf(history.key), "account");
    return shared?.isHeld(({ id, contact }) => id === history.id && isWanted(contact)) === true;
  }

  /**
   * Stores the first request signed with an account's URL, as proof that the key holder uses this account and not one
   * that somebody else bound to its key. This also creates the record for accounts that members without `acme-records`
   * created. If storage is full, such an account keeps working from its URL alone.
   */
  async adopt({ account, key }: Subscriber, { body }: Sent): Promise<void> {
    const { accounts, checks } = this.#records;
    const known = accounts.at(account);
    const requests = body.length > RECORD_LIMITS.requestBytes ? [] : [{ position: 0, request: body, proof: null }];
    if (known !== undefined && (consentOf(known) === CONSENT.url || requests.length === 0)) return;
    const changes = requests.map((one) => readChange(account, key, one, checks));
    const history = historyOf(known?.creation ?? { account, contact: [] }, [...(known?.changes ?? []), ...changes]);
    if (!accounts.hasRoomFor(history)) return;
    accounts.add(history);
    await this.#share(history);
  }

  /**
   * Applies a request that changes the key, the status, the contacts or the credential. Resolves once t members have it
   * on disk.
   * @throws the errors of `readChange`, `expectInUse` and `AccountStore.add`; `bad-nonce`,
   *   `too-few-validators`
   */
  async change(
    { account, key }: Pick<Subscriber, "account" | "key">,
    sent: Sent,
    nonces: Nonces,
    proof: Uint8Array | null = null,
  ): Promise<History> {
    const { accounts } = this.#records;
    const current = (): History => accounts.at(account) ?? historyOf({ account, contact: [] }, []);
    expectStorable(sent);
    expectToken(this.#changing.take(current().id), "to change this account");
    // A change spreads once any member stores it, so first check that enough members are available to complete it.
    const earlier = await this.#share(current());
    if (!earlier.isComplete) throw tooFew(undefined);
    const { checks } = this.#records;
    expectInUse(key, checks);
    const before = current();
    const change = readChange(account, key, { position: before.keys.length - 1, request: sent.body, proof }, checks);
    if (change.next !== undefined && before.keys.includes(change.next))
      throw badRequest("the account has had this key before");
    const history = historyOf(before.creation, [...before.changes, change]);
    const replaced = replacedBy(change, before, earlier);
    if (!shows(history, change) || !mayReplace(change, replaced)) {
      throw nonces.outdated(Math.max(...before.changes.map(({ time }) => time)), sent.client, replaced?.request);
    }
    accounts.add(history);
    const shared = await this.#share(history);
    if (!shared.isHeld((one) => one.id === history.id && shows(one, change))) throw tooFew(undefined);
    // Put this change's hash into the client's next nonces. Its next change is accepted only with such a nonce, and
    // would otherwise fail with badNonce.
    if (settingOf(change) !== undefined) nonces.link(sent.client, change);
    return history;
  }

  #share({ keys: [first = ""] }: History): Promise<Shared<History>> {
    return this.#records.sharing.share(this.#records.accounts, digestOf(first));
  }
}

function expectStorable({ body }: Sent): void {
  if (body.length <= RECORD_LIMITS.requestBytes) return;
  throw badRequest(`a change of an account has at most ${RECORD_LIMITS.requestBytes} bytes`);
}

/**
 * Returns the signed request that a change of contacts or credential replaces: the one that t members report as
 * current, or else the one stored at this validator.
 */
function replacedBy(change: Change, own: History, shared: Shared<History>): Change | undefined {
  const setting = settingOf(change);
  if (setting === undefined) return undefined;
  const lastOf = (one: History): Change[] =>
    one.id === own.id ? settingsAt(one, change.position, setting).slice(-1) : [];
  const isAgreed = (last: Change): boolean =>
    shared.isHeld((one) => lastOf(one).some((other) => compareChanges(last, other) === 0));
  return shared.reported.flatMap(lastOf).find(isAgreed) ?? lastOf(own)[0];
}

/** Whether a change is in effect. */
function shows(history: History, { position, next, grant, contact }: Change): boolean {
  const steps = stepsAt(history.changes, position);
  if (next !== undefined) return steps.length === 1 && steps[0]?.next === next;
  if (grant !== undefined) return history.grant.name === grant.name;
  return contact === undefined || contact.join(" ") === history.contact.join(" ");
}
