/** The accounts that this validator knows, by their URL and by each key that they have had. */
import { HttpError } from "../../../base/net/error-body.js";
import { RECORD_KIND, RECORD_LIMITS } from "../../core/records.js";
import { type Grant, type GrantChecks, isOfFormerRegistrar } from "../grants.js";
import {
  CONSENT,
  type Change,
  type History,
  compareChanges,
  consentOf,
  grantsIn,
  grantsOf,
  historyOf,
  isOrphaned,
  readHistory,
  withoutEndedMoves,
} from "./account-history.js";
import { agreedAccounts, mergeHistories, withoutRivals } from "./account-merging.js";
import { ROOM, type Room, AcmeRecordStore, type Unit, type Votes, digestOf } from "./record-store.js";

/** Size limits of an active account's record. The remaining space is reserved for its deactivation. */
const OPEN = { bytes: 65_536, requests: RECORD_LIMITS.requests - 2 } as const;
/** Up to this size an account can change its key, however many bytes other accounts take. */
const ASSURED_BYTES = ROOM.fleet.bytes / ROOM.fleet.records;
/** Retry-After when storage is full. Waiting frees no space, but clients retry at once without the header. */
const RETRY_SECONDS = 3_600;
/** Maximum number of stored credentials verified in one attempt to free space; each takes milliseconds. */
const CHECKS_AT_ONCE = 32;

export class AccountStore extends AcmeRecordStore<History> {
  readonly kind = RECORD_KIND.account;
  readonly #checks: () => GrantChecks;
  /** The registrar of an account's fleet when its credential was last checked. */
  readonly #checked = new WeakMap<History, string | undefined>();
  /** Keys that t members attribute to a different account than the one stored here. */
  readonly #contradicted = new Set<string>();

  constructor(folder: string, checks: () => GrantChecks, room?: Room) {
    super(folder, room);
    this.#checks = checks;
  }

  /** Returns the stored history of an account. @param account encoded as in its URL */
  at(account: Uint8Array): History | undefined {
    const history = this.get(digestOf(account));
    return history && withoutEndedMoves(history, this.#checks());
  }

  /** Returns the accounts that use or used a key, sorted as by `named`. Older versions created one per credential. */
  withKey(key: string): History[] {
    return this.named(digestOf(key));
  }

  /** Returns a key's accounts: first any that has retired the key, then by strongest `CONSENT`, then the oldest. */
  override named(name: string): History[] {
    const hasGivenUp = ({ names, givenUp }: History): number => Number(names.indexOf(name) < givenUp.length);
    const timeOf = ({ changes }: History): number => changes[0]?.time ?? 0;
    return super
      .named(name)
      .map((one) => withoutEndedMoves(one, this.#checks()))
      .sort((a, b) => hasGivenUp(b) - hasGivenUp(a) || consentOf(b) - consentOf(a) || timeOf(a) - timeOf(b));
  }

  override take(reports: readonly (readonly History[])[], quorum: Votes, name?: string): void {
    const agreed = agreedAccounts(reports, quorum);
    for (const [key, id] of agreed) {
      // Override a locally stored account only if the members were asked about this very key. Other reports may omit a
      // second account with that key, so the key is just noted as disputed.
      const hasRival = this.withKey(key).some((one) => one.id !== id && one.givenUp.includes(key));
      if (!hasRival || digestOf(key) === name) continue;
      agreed.delete(key);
      this.#contradicted.add(key);
    }
    super.take(
      withoutRivals(reports, (key) => this.withKey(key), agreed),
      quorum,
    );
    for (const [key, id] of agreed) this.#dropRivals(key, id);
  }

  /** Returns the hashes of keys that several accounts have retired, locally or in reports since the last call. */
  takeDisputed(): string[] {
    const [seen, disputed] = [new Set<string>(), new Set(this.#contradicted)];
    this.#contradicted.clear();
    for (const key of this.all().flatMap(({ givenUp }) => givenUp)) (seen.has(key) ? disputed : seen).add(key);
    return [...disputed].map(digestOf);
  }

  /** Undoes a key's rollovers and deactivations in all accounts except `id`. Their earlier keys stay retired. */
  #dropRivals(key: string, id: string): void {
    if (this.get(id)?.givenUp.includes(key) !== true) return;
    for (const rival of this.withKey(key)) {
      const at = rival.givenUp.indexOf(key);
      if (rival.id === id || at < 0) continue;
      const earlier = rival.changes.filter(
        ({ position, next }) => position < at || (position === at && next === undefined),
      );
      if (at === 0) this.remove(rival.id);
      else this.put(historyOf(rival.creation, earlier));
    }
  }

  /** Stores an account that a client has just changed. @throws HttpError `too-many-accounts`, `account-full` (429) */
  add(history: History): void {
    const refusal = this.#refusal(history, false);
    if (refusal !== undefined) throw refusal;
    this.put(history);
  }

  hasRoomFor(history: History): boolean {
    return this.#refusal(history, false) === undefined;
  }

  protected read(encoded: Uint8Array, isOwn: boolean): History {
    return readHistory(encoded, isOwn ? undefined : this.#checks());
  }

  protected mergeReports(stored: History | undefined, reports: readonly History[], quorum: Votes): void {
    const checks = this.#checks();
    const current = (one: History): History => withoutEndedMoves(one, checks);
    const own = stored && current(stored);
    const merged = mergeHistories(own, reports.map(current), quorum, checks.now);
    if (merged === undefined || isOrphaned(merged, checks) || (own === undefined && this.hasEnded(merged))) return;
    // Keeps a member from binding another account's key to its own credential.
    const consent = consentOf(merged);
    const isUnproven = own === undefined && consent < CONSENT.url && reports.length <= quorum.f;
    const isPreferred = (one: History): boolean =>
      consentOf(one) >= consent && (consent === CONSENT.none || !this.hasEnded(one));
    if (isUnproven && this.withKey(merged.key).some(isPreferred)) return;
    // Full storage must not revive a key that other members know to be replaced.
    const isOwed = reports.filter(({ key }) => key === merged.key).length > quorum.f && merged.key !== own?.key;
    // A fleet can exceed its account limit when accounts fall back to an earlier credential. Do not accept this from a
    // committee that was removed from office, which could report any number of accounts.
    const isAdmitted = isOwed && own === undefined && quorum.staying === undefined;
    if (this.#refusal(merged, isOwed, isAdmitted) === undefined) return this.put(merged);
    if (merged.givenUp.length <= (own?.givenUp.length ?? 0)) return;
    // The merged record does not fit, but it retires a key, so store a reduced one. A thief of the old key could
    // otherwise block the rollover by filling the record, or by switching the account to a device whose storage is
    // full.
    const isConfirmed = (change: Change): boolean =>
      reports.filter(({ changes }) => changes.some((one) => compareChanges(one, change) === 0)).length > quorum.f;
    const needed = merged.changes.filter((one) => one.next !== undefined || own?.changes.includes(one));
    const bindings = merged.changes.filter(({ grant }) => grant !== undefined);
    // If the account's first credential is void, the reduced record must include a later binding.
    for (const more of [merged.changes.filter(isConfirmed), [], ...bindings.map((one) => [one])]) {
      const reduced = historyOf(merged.creation, [...needed, ...more]);
      if (!this.hasEnded(reduced) && this.#refusal(reduced, isOwed, isAdmitted) === undefined) return this.put(reduced);
    }
  }

  /** Whether all of an account's credentials are void, so that its keys need not be remembered. */
  hasEnded(record: History | Uint8Array): boolean {
    const checks = this.#checks();
    const isOver = (grant: Grant): boolean =>
      checks.projection.bitmap.isRevoked(grant.index) || isOfFormerRegistrar(grant, checks);
    return (record instanceof Uint8Array ? grantsIn(record) : grantsOf(record)).every(isOver);
  }

  /**
   * A cheaper `hasEnded` for revoked devices. At most it verifies the first credential of an account that has switched.
   */
  #isRevoked(history: History): boolean {
    const { bitmap } = this.#checks().projection;
    const moves = grantsOf(history).slice(1);
    return [history.grant, ...moves].every(({ index }) => bitmap.isRevoked(index)) && this.hasEnded(history);
  }

  /**
   * Frees space in a fleet by deleting the accounts of revoked devices and some accounts of a former registrar,
   * starting with this device's accounts.
   */
  #makeRoom({ fleetId, index }: History): void {
    for (const one of this.ofFleet(fleetId)) if (this.#isRevoked(one)) this.remove(one.id);
    const checks = this.#checks();
    const registrar = checks.projection.fleets.get(BigInt(fleetId))?.registrar;
    const unchecked = this.ofFleet(fleetId)
      .filter((one) => this.#checked.get(one) !== registrar)
      .sort((a, b) => Number(b.index === index) - Number(a.index === index));
    for (const one of unchecked.slice(0, CHECKS_AT_ONCE)) {
      if (this.hasEnded(one)) this.remove(one.id);
      else this.put(withoutEndedMoves(one, checks));
      this.#checked.set(one, registrar);
    }
  }

  /**
   * Returns an error if the account exceeds a storage limit.
   * @param isOwed waives the byte limit, as a deactivation does
   * @param isAdmitted waives the limit on the number of records
   */
  #refusal(history: History, isOwed: boolean, isAdmitted = false): HttpError | undefined {
    const { id, status, encoded, changes, key, givenUp, fleetId, index } = history;
    const most = status === "valid" ? OPEN : RECORD_LIMITS;
    // The limit on accounts per key must never prevent recording that the key was retired.
    const isCrowded =
      givenUp.length === 0 && this.get(id) === undefined && this.withKey(key).length >= RECORD_LIMITS.named;
    if (encoded.length > most.bytes || changes.length > most.requests || isCrowded) {
      return full(
        "account-full",
        `an account can have ${OPEN.bytes} bytes of key changes and credentials, and a key ${RECORD_LIMITS.named} accounts`,
        "Deactivate the account, and register a new key.",
      );
    }
    if (this.excess(history) === undefined) return undefined;
    const held = this.at(history.creation.account);
    const isInPlace = held?.index === index;
    const isAssured = isInPlace && held.key !== key && encoded.length <= ASSURED_BYTES;
    const units: Unit[] = isInPlace || isAdmitted ? [] : ["records"];
    if (status === "valid" && !isOwed && !isAssured) units.push("bytes");
    this.#makeRoom(history);
    const excess = this.excess(history, units);
    if (excess === undefined) return undefined;
    const whose = excess.whose === "fleet" ? `fleet ${fleetId}` : `device ${index}`;
    return full(
      "too-many-accounts",
      `validators store ${excess.limit} ${excess.unit} of ACME accounts for ${whose}, and that limit is reached`,
      "Let clients keep their account. The registrar can give a credential for another device, and frees room by revoking a device.",
    );
  }
}

function full(code: string, message: string, advice: string): HttpError {
  return new HttpError(message, { status: 429, kind: "refused", code, advice, retryAfter: RETRY_SECONDS });
}
