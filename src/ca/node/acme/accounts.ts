/** Finds, creates and changes accounts for the clients of this validator (RFC 8555, section 7.3), in office or not. */
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { type AcmeAccount, decodeAcmeAccount, encodeAcmeAccount } from "../../core/acme/acme.js";
import { RECORD_LIMITS } from "../../core/acme/records.js";
import type { Bindings } from "./bindings.js";
import { contactsOf } from "./contacts.js";
import { credentialIn, grantOf } from "./grants.js";
import { type Jws, accountIn, badRequest, expectSignedBy, parseJws, payloadOf, unknownAccount } from "./jws.js";
import type { Nonces } from "./nonces.js";
import { tooFew } from "./problems.js";
import { type Change, type History, historyOf, readChange, stepsAt } from "./records/account-history.js";
import type { AcmeRecords } from "./records/index.js";
import type { Shared } from "./records/sharing.js";
import { digestOf } from "./records/shelf.js";
import { type Subscriber, expectInUse, expectSubscriber } from "./subscriber.js";

/** Changes of one account, each of which all members verify and write. */
const CHANGING = { perSecond: 0.1, burst: 20 } as const;

/** A client's request, as sent and decoded. */
export interface Sent {
  readonly body: Uint8Array;
  readonly jws: Jws;
}

export class Accounts {
  readonly #records: AcmeRecords;
  readonly #bindings: Pick<Bindings, "accountOf">;
  readonly #changing = new TokenBuckets(CHANGING);

  constructor(records: AcmeRecords, bindings: Pick<Bindings, "accountOf">) {
    this.#records = records;
    this.#bindings = bindings;
  }

  /**
   * Verifies a request of an account. This validator may have missed a change, so it asks the members before it refuses one.
   * @param isDecisive asks them before it accepts one too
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

  /** Returns the account that has or had a key. @throws SwarmkeepError `too-few-validators` if there may be one that is not known here */
  async withKey(key: string, { isCertain }: { readonly isCertain: boolean }): Promise<History | undefined> {
    const { sharing, accounts } = this.#records;
    const shared = await sharing.lookUp(accounts, digestOf(key), "stranger");
    const [history] = accounts.withKey(key);
    if (history === undefined && isCertain && shared?.isComplete !== true) throw tooFew(undefined);
    return history;
  }

  /**
   * Answers a verified request to newAccount.
   * @throws HttpError `account-unknown`; the errors of `expectInUse`, `contactsOf`, `Bindings.accountOf` and `AccountBook.add`
   */
  async register(sent: Sent, key: string, nonces: Nonces): Promise<{ history: History; isNew: boolean }> {
    const { accounts, checks } = this.#records;
    const payload = payloadOf(sent.jws);
    const { externalAccountBinding: binding, onlyReturnExisting } = payload;
    const isLookUp = onlyReturnExisting === true;
    const found = await this.withKey(key, { isCertain: isLookUp });
    if (found?.key === key || !isLookUp) expectInUse(key, checks);
    if (found?.key === key)
      return { history: isLookUp ? found : await this.#rebind(found, sent, nonces), isNew: false };
    if (isLookUp) throw unknownAccount("no account has this key");
    const contact = contactsOf(payload) ?? [];
    const bound = await this.#bindings.accountOf(binding, key, String(sent.jws.header["url"]));
    // Another request may have been faster.
    expectInUse(key, checks);
    const [other] = accounts.withKey(key);
    if (other !== undefined) return { history: other, isNew: false };
    const history = historyOf({ account: encodeAcmeAccount(bound), contact }, []);
    accounts.add(history);
    // Its URL works without a record, and each order passes the record on again.
    await this.#share(history);
    return { history, isNew: true };
  }

  /** Moves an account to the device and scope of another valid credential. Any other binding is ignored (RFC 8555, section 7.3.1). */
  async #rebind(history: History, sent: Sent, nonces: Nonces): Promise<History> {
    const { externalAccountBinding: binding } = payloadOf(sent.jws);
    let bound: AcmeAccount;
    try {
      const { index, scope } = grantOf(credentialIn(parseJws(binding)));
      if (index === history.grant.index && scope === history.grant.scope) return history;
      bound = await this.#bindings.accountOf(binding, history.key, String(sent.jws.header["url"]));
    } catch (error) {
      if (error instanceof SwarmkeepError && error.kind !== "network") return history;
      throw error;
    }
    return this.change({ account: history.creation.account, key: history.key }, sent, nonces, bound.proof);
  }

  /** Stores an account that a version before 0.3.0 has created, with a request that shows its use. Without room it works on by its URL. */
  async adopt({ account, key }: Subscriber, { body }: Sent): Promise<void> {
    const { accounts, checks } = this.#records;
    if (accounts.at(account) !== undefined) return;
    const requests = body.length > RECORD_LIMITS.requestBytes ? [] : [{ position: 0, request: body, proof: null }];
    const changes = requests.map((one) => readChange(account, key, one, checks));
    const history = historyOf({ account, contact: [] }, changes);
    if (!accounts.hasRoomFor(history)) return;
    accounts.add(history);
    await this.#share(history);
  }

  /**
   * Applies a request that changes the key, the status, the contacts or the credential. Resolves once t members have it on disk.
   * @throws the errors of `readChange`, `expectInUse` and `AccountBook.add`; `bad-nonce`, `accounts-unsupported`, `too-few-validators`
   */
  async change(
    { account, key }: Pick<Subscriber, "account" | "key">,
    { body }: Sent,
    nonces: Nonces,
    proof: Uint8Array | null = null,
  ): Promise<History> {
    const { accounts } = this.#records;
    const current = (): History => accounts.at(account) ?? historyOf({ account, contact: [] }, []);
    if (body.length > RECORD_LIMITS.requestBytes)
      throw badRequest(`a change of an account has at most ${RECORD_LIMITS.requestBytes} bytes`);
    expectToken(this.#changing.take(current().id), "to change this account");
    // A change that is stored by some members spreads, so none begins that cannot be completed.
    const { canStore, isComplete } = await this.#share(current());
    if (!canStore) throw isComplete ? unsupported() : tooFew(undefined);
    const { checks } = this.#records;
    expectInUse(key, checks);
    const before = current();
    const change = readChange(account, key, { position: before.keys.length - 1, request: body, proof }, checks);
    if (change.next !== undefined && before.keys.includes(change.next))
      throw badRequest("the account has had this key before");
    const history = historyOf(before.creation, [...before.changes, change]);
    if (!shows(history, change)) throw nonces.outdated(Math.max(...before.changes.map(({ time }) => time)));
    accounts.add(history);
    const shared = await this.#share(history);
    if (!shared.isHeld((one) => one.id === history.id && shows(one, change))) throw tooFew(undefined);
    return history;
  }

  #share({ keys: [first = ""] }: History): Promise<Shared<History>> {
    return this.#records.sharing.share(this.#records.accounts, digestOf(first));
  }
}

/** Whether a change is in effect. */
function shows(history: History, { position, next, grant, contact }: Change): boolean {
  const steps = stepsAt(history.changes, position);
  if (next !== undefined) return steps.length === 1 && steps[0]?.next === next;
  if (grant !== undefined) return history.grant.name === grant.name;
  return contact === undefined || contact.join(" ") === history.contact.join(" ");
}

function unsupported(): SwarmkeepError {
  return refused(
    "accounts-unsupported",
    "too many validators have an earlier version, which stores no changes of accounts",
    "Ask their operators to update them. The account works on as it is.",
  );
}
