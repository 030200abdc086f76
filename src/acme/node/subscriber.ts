/**
 * The account behind a URL (docs/protocol/acme.md, section 1). The URL contains its first credential and key, which
 * suffice until the credential expires; all that has changed since is in the account's record.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { HttpError } from "../../base/net/error-body.js";
import { when } from "../../base/statements/time.js";
import { decodeAcmeAccount } from "../core/acme.js";
import type { ServerCertificate } from "../../ca/core/x509/server-certificate.js";
import { type Grant, type GrantChecks, expectGrant, isOfFormerRegistrar } from "./grants.js";
import { expectStrongKey, thumbprintOf, unknownAccount } from "./jws.js";
import type { AccountStore } from "./records/account-store.js";
import { type History, grantsOf, isOrphaned } from "./records/account-history.js";
import { digestOf } from "./records/record-store.js";

/** A verified account, and what it may do. */
export interface Subscriber extends Pick<Grant, "index" | "scope" | "bindingKey"> {
  /** The encoded account, as in the account URL. */
  readonly account: Uint8Array;
  /** The current key, and its thumbprint. */
  readonly key: string;
  readonly thumbprint: string;
  /** Digest of `account`, which identifies the owner of orders and proofs. A key would not: accounts can share one. */
  readonly owner: string;
  /** SHA-256 of the first key, which its certificates contain. */
  readonly firstKey: Uint8Array;
  /**
   * Whether the account owns a certificate, which must name both its first key and the device of one of its
   * credentials.
   */
  readonly owns: (certificate: Pick<ServerCertificate, "account" | "index">) => boolean;
}

export interface SubscriberChecks extends GrantChecks {
  /**
   * Returns the stored accounts.
   * @throws SwarmkeepError `accounts-pending`
   */
  readonly accounts: () => Pick<AccountStore, "at" | "withKey">;
}

/**
 * Verifies the account encoded in an account URL, and returns its current key and rights.
 * @throws the errors of `expectGrant`, `expectInUse` and `expectOpen`; HttpError `account-unknown`
 */
export function expectSubscriber(account: Uint8Array, checks: SubscriberChecks): Subscriber {
  const first = decodeAcmeAccount(account);
  const history = checks.accounts().at(account);
  const grant = history?.grant ?? expectGrant(first, checks);
  // Anybody with the MAC key can compute an account URL at any time, so only a stored record shows that the account was
  // created before its credential expired.
  if (history === undefined && grant.expiry <= checks.now) {
    throw unknownAccount(
      `validators have no record of the account, and its credential expired at ${when(grant.expiry)}`,
    );
  }
  const { key } = history ?? first;
  if (history === undefined) {
    expectStrongKey(key);
    expectInUse(key, checks);
  } else expectOpen(history, checks);
  // After the chain is restored from a backup, a credential's device index may belong to another fleet.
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
    ...(grant.bindingKey && { bindingKey: grant.bindingKey }),
  };
}

const GIVEN_UP: Readonly<Record<History["status"], string>> = {
  valid: "the account has replaced this key",
  deactivated: "the account of this key is deactivated",
  revoked: "the account is revoked, since one of its keys has signed two different successors",
};

/**
 * Rejects a key that any account has retired, so that a stolen old key cannot be reused with another credential.
 * @throws HttpError `account-closed` (401)
 */
export function expectInUse(key: string, checks: SubscriberChecks): void {
  const [history] = accountsThatGaveUp(key, checks);
  if (history !== undefined) throw closed(GIVEN_UP[history.status]);
}

/**
 * Rejects a closed account. A request in another account can close it only if one of this account's keys signed it.
 * @throws HttpError `account-closed` (401)
 */
export function expectOpen(history: History, checks: SubscriberChecks): void {
  expectInUse(history.key, checks);
  // Keeps a thief from creating a second account with a stolen old key, and rolling it over to the thief's key.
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
