/**
 * The state of an account, as it follows from the requests that its client has signed (docs/protocol/acme.md, section
 * 5). No validator can add one, so none can give an account another key or credential.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { decodeAcmeAccount } from "../../core/acme.js";
import {
  type AccountRecord,
  type AccountRequest,
  decodeAccountRecord,
  encodeAccountRecord,
} from "../../core/records.js";
import { isRefusal } from "../../../ca/node/issuing/collecting.js";
import { contactsOf } from "../contacts.js";
import {
  type Grant,
  type GrantChecks,
  credentialIn,
  expectGrant,
  expectGrantOrEnded,
  grantOf,
  isOfFormerRegistrar,
} from "../grants.js";
import {
  type Jws,
  accountIn,
  badRequest,
  canonicalJws,
  canonicalKey,
  expectSignedBy,
  jwsIn,
  parseJws,
  payloadOf,
} from "../jws.js";
import { type Stamp, stampOf } from "../nonces.js";
import { type Held, digestOf } from "./record-store.js";

/** Stands for the next key when a request deactivates the account. */
export const NO_KEY = "";
/**
 * Errors for a credential that a member may once have accepted: under another registrar, with an older version, or
 * before its chain was restored.
 */
const ENDED_CREDENTIAL = ["not-registrar", "bad-signature", "unknown-device"];
/**
 * Limits on the replaced contact and credential requests that are retained. They may fill only half a record, so that
 * there is always space for a key rollover.
 */
const CHAIN = { length: 8, requests: 32, bytes: 32_768 } as const;

/** A request of the account, and its effect. One without an effect shows that the key's holder uses the account. */
export interface Change extends AccountRequest, Stamp {
  /** The new key of a rollover, or `NO_KEY` for a deactivation. */
  readonly next?: string;
  readonly grant?: Grant;
  readonly contact?: readonly string[];
}

export type Creation = Omit<AccountRecord, "requests">;

export interface History extends Held {
  readonly creation: Creation;
  /** The credential in the account URL. It is void if `isOfFormerRegistrar`. */
  readonly origin: Grant;
  /** The account's requests, sorted by signing key and then by time. */
  readonly changes: readonly Change[];
  /** All keys that the account has used, the current key last. */
  readonly keys: readonly string[];
  readonly key: string;
  /** The retired keys: each has signed a rollover or a deactivation. */
  readonly givenUp: readonly string[];
  /**
   * `revoked` if its last key has signed two conflicting rollovers or deactivations, and the members cannot tell which
   * one counts.
   */
  readonly status: "valid" | "deactivated" | "revoked";
  /** The credential that applies now. */
  readonly grant: Grant;
  readonly contact: readonly string[];
}

/**
 * Decodes an account's record, and computes the account's state.
 * @param checks undefined to trust the signatures
 * @throws SwarmkeepError for a record with any invalid part
 */
export function readHistory(encoded: Uint8Array, checks: GrantChecks | undefined): History {
  const { account, contact, requests } = decodeAccountRecord(encoded);
  contactsOf({ contact });
  const first = decodeAcmeAccount(account);
  if (checks !== undefined) expectGrantOrEnded(first, checks);
  const keys = [first.key];
  const changes = requests.flatMap((one) => {
    const key = keys[one.position];
    if (key === undefined || key === NO_KEY) throw badRequest("it is signed by a key that the account never had");
    let change: Change;
    try {
      change = readChange(account, key, one, checks);
    } catch (error) {
      // Skip only the switch to a void credential. Rejecting the whole record would revive the account's retired keys.
      if (ENDED_CREDENTIAL.some((code) => isRefusal(error, code))) return [];
      throw error;
    }
    if (change.next !== undefined && keys.includes(change.next))
      throw badRequest("the account has had this key before");
    if (change.next !== undefined && one.position === keys.length - 1) keys.push(change.next);
    return change;
  });
  const history = historyOf({ account, contact }, changes);
  if (checks !== undefined && isOrphaned(history, checks)) throw badRequest("all its credentials have ended");
  return history;
}

/** Returns the credentials in a record, without verifying anything. @throws SwarmkeepError for a malformed record */
export function grantsIn(encoded: Uint8Array): Grant[] {
  const { account, requests } = decodeAccountRecord(encoded);
  const bound = requests
    .map(({ request }) => jwsIn(request))
    .filter((jws) => pathOf(jws) === "new-account")
    .map((jws) => credentialIn(parseJws(payloadOf(jws)["externalAccountBinding"])));
  return [decodeAcmeAccount(account).credential, ...bound].map(grantOf);
}

function pathOf({ header }: Jws): string | undefined {
  return /\/acme\/(new-account$|key-change$|account\?)/.exec(String(header["url"]))?.[1];
}

/**
 * Verifies a request against the key that the account had then.
 * @throws HttpError of jws.ts and `contactsOf`; those of `expectGrant`
 */
export function readChange(account: Uint8Array, key: string, given: AccountRequest, checks?: GrantChecks): Change {
  const jws = jwsIn(given.request);
  const { kid, nonce } = jws.header;
  if (checks !== undefined) expectSignedBy(key, jws);
  const { time, link } = stampOf(nonce);
  // A validator could issue a nonce dated in the future, so that no later request could replace this one.
  if (checks !== undefined && time > (checks.now + 2 * CLOCK_SKEW_SECONDS) * 1e6)
    throw badRequest("its nonce is from the future");
  const payload = jws.payload.length === 0 ? {} : payloadOf(jws);
  // Store the canonical form, so that a member cannot pad requests until there is no space for a key rollover.
  const change = { position: given.position, request: canonicalJws(jws), proof: null, time, link };
  const path = pathOf(jws);
  if (path === "new-account") {
    if (payload["onlyReturnExisting"] === true) throw badRequest("it only looks for an account");
    const credential = credentialIn(parseJws(payload["externalAccountBinding"]));
    const bound = { credential, key, ...(given.proof !== null && { proof: given.proof }) };
    const grant = checks === undefined ? grantOf(credential) : expectGrant(bound, checks);
    return { ...change, proof: given.proof, grant };
  }
  if (!equalBytes(accountIn(kid), account)) throw badRequest("it is signed for another account");
  if (path === "key-change") return { ...change, next: newKeyIn(jws, key) };
  if (path === undefined) return change;
  if (payload["status"] === "deactivated") return { ...change, next: NO_KEY };
  const contact = contactsOf(payload);
  return contact === undefined ? change : { ...change, contact };
}

/**
 * Returns the new key in a request to change `key` (RFC 8555, section 7.3.5, steps 2 to 8).
 * @throws HttpError of jws.ts
 */
export function newKeyIn(outer: Jws, key: string): string {
  const inner = parseJws(payloadOf(outer));
  const { jwk, kid, url } = inner.header;
  if (jwk === undefined || kid !== undefined) {
    throw badRequest("the inner JWS needs the new key as jwk, and no kid");
  }
  const next = canonicalKey(jwk);
  expectSignedBy(next, inner);
  const { account, oldKey } = payloadOf(inner);
  if (url !== outer.header["url"]) throw badRequest("the inner JWS is signed for another address");
  if (account !== outer.header["kid"]) throw badRequest("the inner JWS names another account");
  if (oldKey === undefined || canonicalKey(oldKey) !== key) throw badRequest("oldKey is not the key of the account");
  return next;
}

/** Computes an account's state from verified changes in any order, and drops the changes that are no longer needed. */
export function historyOf(creation: Creation, given: readonly Change[]): History {
  const { account } = creation;
  const first = decodeAcmeAccount(account);
  const origin = grantOf(first.credential);
  const sorted = given
    .toSorted(compareChanges)
    .filter((one, i, all) => i === 0 || compareChanges(one, all[i - 1] as Change) !== 0);
  const keys = [first.key];
  const steps: Change[] = [];
  let status: History["status"] = "valid";
  while (status === "valid") {
    const [step, rival] = stepsAt(sorted, keys.length - 1);
    if (step === undefined) break;
    steps.push(step, ...(rival === undefined ? [] : [rival]));
    if (rival !== undefined) status = "revoked";
    else if (step.next === NO_KEY) status = "deactivated";
    else keys.push(step.next as string);
  }
  const others = sorted.filter(({ position, next }) => position < keys.length && next === undefined);
  const bindings = new Map(others.flatMap((one) => (one.grant === undefined ? [] : [[one.grant.name, one] as const])));
  const oldest = others.find(({ grant }) => grant === undefined);
  const update = others.findLast(({ contact }) => contact !== undefined);
  const kept = withChains([oldest ?? [], update ?? [], steps, ...bindings.values()].flat(), others);
  const changes = sorted.filter((one) => kept.has(one));
  const grant = changes.findLast((one) => one.grant !== undefined)?.grant ?? origin;
  const encoded = encodeAccountRecord({ ...creation, requests: changes });
  return {
    id: digestOf(account),
    names: keys.map(digestOf),
    fleetId: grant.fleetId,
    index: grant.index,
    encoded,
    digest: digestOf(encoded),
    creation,
    origin,
    changes,
    keys,
    key: keys.at(-1) as string,
    givenUp: status === "valid" ? keys.slice(0, -1) : keys,
    status,
    grant,
    contact: update?.contact ?? creation.contact,
  };
}

/**
 * Returns the needed requests plus some replaced credential and contact requests. Each such request's nonce contains
 * the hash of the one that it replaced, so a member with an outdated setting can follow that chain to the current one.
 */
function withChains(needed: readonly Change[], sorted: readonly Change[]): Set<Change> {
  const kept = new Set(needed);
  let bytes = [...kept].reduce((sum, { request }) => sum + request.length, 0);
  for (const setting of ["grant", "contact"] as const) {
    const chain = sorted.filter((one) => one[setting] !== undefined).slice(-CHAIN.length);
    for (const one of chain.toReversed()) {
      if (kept.has(one)) continue;
      if (kept.size >= CHAIN.requests || bytes + one.request.length > CHAIN.bytes) break;
      kept.add(one);
      bytes += one.request.length;
    }
  }
  return kept;
}

/** Orders requests by key, then by time; 0 only for the same request. */
export function compareChanges(a: Change, b: Change): number {
  return a.position - b.position || a.time - b.time || Buffer.compare(a.request, b.request);
}

/** Returns the rollovers and deactivations that the key at `position` has signed, one for each distinct outcome. */
export function stepsAt(changes: readonly Change[], position: number): Change[] {
  const steps = changes.filter((one) => one.position === position && one.next !== undefined);
  return steps.filter((one, i) => steps.findIndex(({ next }) => next === one.next) === i);
}

/**
 * Whether all of an account's credentials are from former registrars. Members then reject the account and its record.
 */
export function isOrphaned(history: History, checks: GrantChecks): boolean {
  return grantsOf(history).every((grant) => isOfFormerRegistrar(grant, checks));
}

/** Returns a history without its switches to former registrars' credentials, as a new member would read it. */
export function withoutEndedMoves(history: History, checks: GrantChecks): History {
  const changes = history.changes.filter(({ grant }) => grant === undefined || !isOfFormerRegistrar(grant, checks));
  return changes.length === history.changes.length ? history : historyOf(history.creation, changes);
}

/**
 * How much of an account the key holder has signed: nothing, the credential, or the account URL. This matters because
 * any tenant can bind a credential to a public key that it has merely seen.
 */
export const CONSENT = { none: 0, credential: 1, url: 2 } as const;

export function consentOf({ changes, origin }: History): number {
  // A request to newAccount names a credential, but no account. All other requests name the URL.
  if (changes.some(({ grant }) => grant === undefined)) return CONSENT.url;
  return changes.some(({ grant }) => grant?.name === origin.name) ? CONSENT.credential : CONSENT.none;
}

/** Returns all credentials that an account has had. */
export function grantsOf({ origin, changes }: History): Grant[] {
  return [origin, ...changes.flatMap(({ grant }) => grant ?? [])];
}
