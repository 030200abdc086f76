/**
 * Accounts of ACME clients (docs/protocol.md, section 23.1): an account is its registrar's credential and its key, which
 * each validator verifies against the ledger with each request. So no validator stores accounts, and all know them.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import type { Projection } from "../../../base/ledger/projection.js";
import { type AcmeAccount, decodeAcmeAccount } from "../../core/acme/acme.js";
import { CREDENTIAL_FORM, isBound } from "../../core/acme/credential.js";
import { decodeEnrolmentCodes, encodeCodeList } from "../../core/est/enrolment-codes.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { type MeshContext, expectOfRegistrar } from "../../../committee/node/published.js";
import { canonicalKey, parseJson, thumbprintOf, unknownAccount } from "./jws.js";

/** A verified account, and what it may do. */
export interface Subscriber extends AcmeAccount {
  /** The device whose quota and revocation apply to its certificates. */
  readonly index: number;
  /** Its names are below the domain of this scope. */
  readonly scope: string;
  readonly thumbprint: string;
}

export interface SubscriberChecks {
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly signatures: DeviceSignatures;
  /** Seconds since 1970. */
  readonly now: number;
}

/**
 * @returns also the public key of the credential's secret, unless its MAC key is derived
 * @throws Refusal `malformed`; SwarmkeepError `no-credential`, `credential-expired` and those of `expectOfRegistrar`
 */
export function expectCredential(
  credential: Uint8Array,
  { context, projection, now }: SubscriberChecks,
): Pick<Subscriber, "index" | "scope"> & { readonly bindingKey?: Uint8Array } {
  const { fleetId, expiry, codes, signature } = decodeEnrolmentCodes(credential);
  const [code] = codes;
  const isKnown = Object.values(CREDENTIAL_FORM).some((form) => form === code?.deviceClass);
  if (code === undefined || !isKnown || codes.length > 1 || code.keyHash.some((byte) => byte !== 0)) {
    throw refused(
      "no-credential",
      "the key identifier is not a credential for ACME",
      "Request one from the registrar.",
    );
  }
  if (expiry <= now) {
    throw refused(
      "credential-expired",
      `the credential of this account expired at ${when(expiry)}`,
      "Request a new one from the fleet's registrar, and register the client again.",
    );
  }
  const values = { fleetId, codesHash: keccak_256(encodeCodeList(codes)), expiry };
  const digest = statementDigest(context.separators.fleets, "EnrolmentCodes", values);
  expectOfRegistrar(projection, { fleetId, digest, signature, devices: codes }, "credential");
  return {
    index: code.index,
    scope: code.scope,
    ...(code.deviceClass === CREDENTIAL_FORM.bound && { bindingKey: code.codeHash }),
  };
}

/** Verifies an encoded account. @throws the errors of `expectCredential`; HttpError `account-unknown`, `bad-key`, `bad-jws` */
export function expectSubscriber(encoded: Uint8Array, checks: SubscriberChecks): Subscriber {
  const account = decodeAcmeAccount(encoded);
  // The client could have encoded it itself, with a key that no validator would accept for a new one.
  if (canonicalKey(parseJson(account.key, "key of the account")) !== account.key) throw unknownAccount();
  const { key, proof } = account;
  const { bindingKey, ...granted } = expectCredential(account.credential, checks);
  // Prevents: an account of somebody who has seen the credential in the URL of another one, or in an order.
  const isPermitted =
    bindingKey === undefined || proof === undefined
      ? bindingKey === proof
      : isBound(bindingKey, { key }, proof, checks.signatures);
  if (!isPermitted) throw unknownAccount();
  return { ...account, ...granted, thumbprint: thumbprintOf(key) };
}
