/**
 * The account behind a URL (docs/protocol.md, section 23.1). The URL contains its first credential and key, which suffice until the
 * credential expires; all that has changed since is in the account's record.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { HttpError } from "../../../base/net/error-body.js";
import { when } from "../../../base/statements/time.js";
import { decodeAcmeAccount } from "../../core/acme/acme.js";
import type { ServerCertificate } from "../../core/acme/server-certificate.js";
import { type Grant, type GrantChecks, expectGrant, isOfFormerRegistrar } from "./grants.js";
import { thumbprintOf, unknownAccount } from "./jws.js";
import type { AccountBook } from "./records/account-book.js";
import { type History, grantsOf, isOrphaned } from "./records/account-history.js";
import { digestOf } from "./records/shelf.js";

/** A verified account, and what it may do. */
export interface Subscriber extends Pick<Grant, "index" | "scope"> {
  /** As in its URL. */
  readonly account: Uint8Array;
  /** The current key, and its thumbprint. */
  readonly key: string;
  readonly thumbprint: string;
  /** Digest of `account`. Orders and proofs belong to it, never to a key, which several URLs can contain. */
  readonly owner: string;
  /** SHA-256 of the first key, which its certificates contain. */
  readonly firstKey: Uint8Array;
  /** Whether a certificate is the account's. A certificate names both parts of the URL: the first key, and a credential's device. */
  readonly owns: (certificate: Pick<ServerCertificate, "account" | "index">) => boolean;
}

export interface SubscriberChecks extends GrantChecks {
  /** @throws SwarmkeepError `accounts-pending` */
  readonly accounts: () => Pick<AccountBook, "at" | "withKey">;
}

/** @throws the errors of `expectGrant`, `expectInUse` and `expectOpen`; HttpError `account-unknown` */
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
  if (history === undefined) expectInUse(key, checks);
  else expectOpen(history, checks);
  // A record can be newer than a restored chain, on which its device may have gone to another fleet.
  const grants = (history === undefined ? [grant] : grantsOf(history)).filter(
    ({ index, fleetId }) => checks.projection.batchOf(BigInt(index))?.fleetId === BigInt(fleetId),
  );
  if (!grants.includes(grant)) throw unknownAccount(`device ${grant.index} does not belong to fleet ${grant.fleetId}`);
  const firstKey = hexToBytes(digestOf(first.key));
  return {
    account,
    key,
    thumbprint: thumbprintOf(key),
    owner: digestOf(account),
    firstKey,
    owns: (one) =>
      equalBytes(one.account, firstKey) &&
      grants.some((held) => held.index === one.index && !isOfFormerRegistrar(held, checks)),
    index: grant.index,
    scope: grant.scope,
  };
}

const GIVEN_UP: Readonly<Record<History["status"], string>> = {
  valid: "the account has replaced this key",
  deactivated: "the account of this key is deactivated",
  revoked: "the account is revoked, since one of its keys has signed two different successors",
};

/**
 * Refuses a key that any account has given up. Prevents: a stolen old key with the URL of another credential.
 * @throws HttpError `account-closed` (401)
 */
export function expectInUse(key: string, checks: SubscriberChecks): void {
  const [history] = accountsThatGaveUp(key, checks);
  if (history !== undefined) throw closed(GIVEN_UP[history.status]);
}

/**
 * Refuses an account that has ended. Another account can end it only by a request that one of its own keys has signed.
 * @throws HttpError `account-closed` (401)
 */
export function expectOpen(history: History, checks: SubscriberChecks): void {
  expectInUse(history.key, checks);
  // Prevents: a second account that begins with a stolen old key, and changes to the thief's.
  if (history.givenUp.some((key) => accountsThatGaveUp(key, checks).length > 1)) throw closed(GIVEN_UP.revoked);
  if (isOrphaned(history, checks)) throw closed("the account's credential is from a former registrar of its fleet");
}

function accountsThatGaveUp(key: string, checks: SubscriberChecks): History[] {
  return checks
    .accounts()
    .withKey(key)
    .filter(({ givenUp }) => givenUp.includes(key));
}

function closed(reason: string): HttpError {
  return new HttpError(reason, {
    status: 401,
    kind: "refused",
    code: "account-closed",
    advice: "Use the current key of a valid account, or register a new key.",
  });
}
