/**
 * Credentials of registrars, and the keys that are bound to them (docs/protocol/acme.md, section 1). The ledger
 * suffices to verify both.
 */
import { createHash } from "node:crypto";

import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import type { Projection } from "../../ledger/projection.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import {
  type MeshContext,
  type SignerCheck,
  expectOfRegistrar,
  recover,
  signerCheck,
} from "../../committee/node/published.js";
import type { AcmeAccount } from "../core/acme.js";
import { CREDENTIAL_FORM, decodeAcmeKeyId, isAcmeKeyId, isBound } from "../core/credential.js";
import { decodeEnrolmentCodes, hashOfCodeList } from "../../ca/core/enrolment-codes.js";
import { type Jws, canonicalKey, parseJson, unknownAccount } from "./jws.js";

/** The content of a credential. */
export interface Grant {
  /** The hash of the whole credential, in hexadecimal. A forged credential can copy any part, even the signature. */
  readonly name: string;
  readonly credential: Uint8Array;
  readonly fleetId: number;
  /** The device whose quota and revocation apply to the certificates. */
  readonly index: number;
  readonly scope: string;
  /** The time from which the credential cannot create new accounts, in seconds since 1970. */
  readonly expiry: number;
  /** The public key derived from the credential's MAC key; absent in `derived` credentials. */
  readonly bindingKey?: Uint8Array;
}

export interface GrantChecks {
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly signatures: DeviceSignatures;
  /** Seconds since 1970. */
  readonly now: number;
}

/** Decodes a credential without verifying it. @throws Refusal `malformed`; SwarmkeepError `no-credential` */
export function grantOf(credential: Uint8Array): Grant {
  const { fleetId, expiry, codes } = decodeEnrolmentCodes(credential);
  const [code] = codes;
  const isKnown = Object.values(CREDENTIAL_FORM).some((form) => form === code?.deviceClass);
  if (code === undefined || !isKnown || codes.length > 1 || code.keyHash.some((byte) => byte !== 0)) {
    throw refused(
      "no-credential",
      "the key identifier is not a credential for ACME",
      "Request one from the registrar.",
    );
  }
  const bound = code.deviceClass === CREDENTIAL_FORM.bound && { bindingKey: code.codeHash };
  const name = createHash("sha256").update(credential).digest("hex");
  return { name, credential, fleetId, index: code.index, scope: code.scope, expiry, ...bound };
}

/** Verifies a credential, also an expired one. @throws the errors of `grantOf` and `expectOfRegistrar` */
export function expectCredential(credential: Uint8Array, { context, projection }: GrantChecks): Grant {
  const grant = grantOf(credential);
  expectOfRegistrar(projection, messageOf(credential, context), "credential");
  return grant;
}

/**
 * Caches signer checks for as long as the decoded credential is in use, since a tenant can have more credentials than
 * `recover` caches.
 */
const signerChecks = new WeakMap<Grant, SignerCheck>();

/** Whether a previously verified credential was signed by an account that is no longer its fleet's registrar. */
export function isOfFormerRegistrar(grant: Grant, { context, projection }: GrantChecks): boolean {
  const isOfRegistrar = signerChecks.get(grant) ?? signerCheck(messageOf(grant.credential, context));
  signerChecks.set(grant, isOfRegistrar);
  return !isOfRegistrar(projection);
}

function messageOf(credential: Uint8Array, context: MeshContext) {
  const { fleetId, expiry, codes, signature } = decodeEnrolmentCodes(credential);
  const digestSince = (since?: number): Uint8Array =>
    statementDigest(context.separators.fleets, "EnrolmentCodes", {
      fleetId,
      codesHash: hashOfCodeList(codes, since),
      expiry,
    });
  return { fleetId, digest: digestSince(), digestSince, signature, devices: codes };
}

/**
 * Verifies that a credential is for a key.
 * @throws the errors of `expectCredential`; HttpError `account-unknown`, `bad-key`, `bad-jws`
 */
export function expectGrant(account: AcmeAccount, checks: GrantChecks): Grant {
  return expectBound(account, expectCredential(account.credential, checks), checks);
}

/**
 * Like `expectGrant`, but also accepts a former registrar's credential. The ledger cannot tell that from a forged one,
 * so it must give no right.
 */
export function expectGrantOrEnded(account: AcmeAccount, checks: GrantChecks): Grant {
  const grant = grantOf(account.credential);
  const { digest, signature } = messageOf(account.credential, checks.context);
  // Refuses other encodings of the signature, which `isOfFormerRegistrar` accepts.
  recover(digest, signature);
  return isOfFormerRegistrar(grant, checks) ? expectBound(account, grant, checks) : expectGrant(account, checks);
}

function expectBound({ key, proof }: AcmeAccount, grant: Grant, checks: GrantChecks): Grant {
  // A client can build an account URL itself, so check that the key would be acceptable for a new account.
  if (canonicalKey(parseJson(key, "key of the account")) !== key) throw unknownAccount();
  const { bindingKey } = grant;
  // Require proof of the secret, since the credential itself is visible in account URLs and orders.
  const isPermitted =
    bindingKey === undefined || proof === undefined
      ? bindingKey === proof
      : isBound(bindingKey, { key }, proof, checks.signatures);
  if (!isPermitted) throw unknownAccount();
  return grant;
}

/**
 * Checks that a credential can still create accounts.
 * @throws SwarmkeepError `credential-expired`
 */
export function expectUnexpired({ expiry }: Grant, now: number): void {
  if (expiry > now) return;
  throw refused(
    "credential-expired",
    `the credential expired at ${when(expiry)}, and admits no further account`,
    "Request a new one from the fleet's registrar, and register the client with it.",
  );
}

/**
 * Returns the credential that an external account binding names, without verifying anything.
 * @throws Refusal `malformed`
 */
export function credentialIn(binding: Jws): Uint8Array {
  const keyId = keyIdOf(binding);
  return isAcmeKeyId(keyId) ? decodeAcmeKeyId(keyId).credential : keyId;
}

/** Returns the key identifier in an external account binding. */
export function keyIdOf({ header: { kid } }: Jws): Uint8Array {
  return new Uint8Array(Buffer.from(typeof kid === "string" ? kid : "", "base64url"));
}
