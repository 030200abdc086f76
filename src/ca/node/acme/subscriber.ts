/**
 * The account behind a URL (docs/protocol.md, section 23.1). The URL contains its first credential and key, which suffice until the
 * credential expires; all that has changed since is in the account's record.
 */
import { HttpError } from "../../../base/net/error-body.js";
import { when } from "../../../base/statements/time.js";
import { decodeAcmeAccount } from "../../core/acme/acme.js";
import { type Grant, type GrantChecks, expectGrant } from "./grants.js";
import { thumbprintOf, unknownAccount } from "./jws.js";
import type { AccountBook } from "./records/account-book.js";
import { isOrphaned } from "./records/account-history.js";

/** A verified account, and what it may do. */
export interface Subscriber extends Pick<Grant, "index" | "scope"> {
  /** As in its URL. */
  readonly account: Uint8Array;
  /** The current key, and its thumbprint. */
  readonly key: string;
  readonly thumbprint: string;
  /** Thumbprint of the first key, by which orders, proofs and certificates name the account. */
  readonly owner: string;
}

export interface SubscriberChecks extends GrantChecks {
  /** @throws SwarmkeepError `accounts-pending` */
  readonly accounts: () => Pick<AccountBook, "at" | "withKey">;
}

/** @throws the errors of `expectGrant` and `expectInUse`; HttpError `account-unknown` */
export function expectSubscriber(account: Uint8Array, checks: SubscriberChecks): Subscriber {
  const first = decodeAcmeAccount(account);
  const history = checks.accounts().at(account);
  const grant = history?.grant ?? expectGrant(first, checks);
  // Anybody with the MAC key can compute a URL, so only a record shows that the account was created in time.
  if (history === undefined && grant.expiry <= checks.now) {
    throw unknownAccount(
      `validators have no record of the account, and its credential expired at ${when(grant.expiry)}`,
    );
  }
  const { key } = history ?? first;
  expectInUse(key, checks);
  return {
    account,
    key,
    thumbprint: thumbprintOf(key),
    owner: thumbprintOf(first.key),
    index: grant.index,
    scope: grant.scope,
  };
}

/**
 * Refuses a key that any account has given up, or whose account a former registrar has admitted. Prevents: a stolen old
 * key with the URL of another credential.
 * @throws HttpError `account-closed` (401)
 */
export function expectInUse(key: string, checks: SubscriberChecks): void {
  const closed = checks
    .accounts()
    .withKey(key)
    .find((one) => one.status !== "valid" || one.key !== key || isOrphaned(one, checks));
  if (closed === undefined) return;
  const reasons = {
    valid:
      closed.key === key
        ? "the account's credential is from a former registrar of its fleet"
        : "the account has replaced this key",
    deactivated: "the account of this key is deactivated",
    revoked: "the account is revoked, since one of its keys has signed two different successors",
  };
  throw new HttpError(reasons[closed.status], {
    status: 401,
    kind: "refused",
    code: "account-closed",
    advice: "Use the current key of a valid account, or register a new key.",
  });
}
