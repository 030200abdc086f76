/**
 * Identifies the client of a connection (docs/protocol/http.md, section 1). TLS has proven that the client holds the
 * key of its credentials. A certificate is checked here against the ledger and the committee's key, again with every
 * request, so that it is useless once its owner is revoked. A pre-shared key only identifies its device, even a revoked
 * one: a route that acts for such a caller has to check the revocation itself, as `expectDevice` does for issuance.
 */
import { createHash } from "node:crypto";

import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import {
  type DeviceCertificate,
  type MemberCertificate,
  type X509Trust,
  decodeDeviceCertificate,
  decodeMemberCertificate,
  isMemberCertificate,
  trusted,
} from "../core/x509/x509-leaf.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { Member } from "../../ledger/members.js";
import type { Peer } from "../../base/net/server.js";
import { deviceOnHold } from "../core/issuance-rules.js";
import { isTwin, originalOf } from "../core/x509/twin-original.js";
import { indexOfIdentity } from "../core/pre-shared-key.js";
import { SwarmkeepError, deviceRevoked } from "../../base/statements/errors.js";
import { isRevoked, isUnattested, registeredDevice } from "./issuing/issuing.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { type Caller, type CallerOptions, committeeTrust, standingOf } from "../../committee/node/published.js";

/**
 * Identifies a caller. A client without a certificate, or with a key that is not registered, is anonymous, and so is a
 * former validator. A certificate issued to a device or member must be valid.
 * @throws Refusal for a certificate that is expired, of another generation or not signed by the committee;
 *   SwarmkeepError `revoked`, `on-hold`, `not-a-validator`, or `ledger-away` until this validator has keys to verify
 *   one
 */
export function callerOf(
  options: CallerOptions,
  { certificate, pskIdentity }: Pick<Peer, "certificate" | "pskIdentity">,
): Caller {
  if (pskIdentity !== undefined) {
    const index = indexOfIdentity(options.context.meshId, pskIdentity);
    return index === undefined ? { kind: "anyone" } : { kind: "device", index, by: "pre-shared-key" };
  }
  if (certificate === undefined) return { kind: "anyone" };
  const shown = shownBy(certificate);
  if ("index" in shown) return byDeviceCertificate(options, shown);
  return "account" in shown ? byMemberCertificate(options, shown) : byKey(options, shown);
}

/**
 * Returns the account of the validator that the peer is; undefined for all others, also where their certificate is
 * refused.
 */
export function validatorAt(options: CallerOptions, peer: Peer): string | undefined {
  try {
    const caller = callerOf(options, peer);
    return caller.kind === "validator" ? caller.account : undefined;
  } catch {
    return undefined;
  }
}

/** A client certificate. A plain `X509Certificate` is a self-issued one. */
type Shown = MemberCertificate | DeviceCertificate | X509Certificate;

/** Caches decoded certificates by identity: all requests on a connection share the same byte array. */
const readBefore = new WeakMap<Uint8Array, Shown>();

/**
 * Decodes a certificate, or the original of a twin, without verifying it.
 * @throws Refusal `malformed`, `wrong-kind` or `name-not-allowed`
 */
function shownBy(certificate: Uint8Array): Shown {
  const known = readBefore.get(certificate);
  if (known !== undefined) return known;
  const x509 = decodeX509Certificate(certificate, "client");
  let shown: Shown = x509;
  if (!equalBytes(x509.issuer, x509.subject)) {
    const original = isTwin(x509) ? originalOf(x509) : certificate;
    shown = isMemberCertificate(x509) ? decodeMemberCertificate(original) : decodeDeviceCertificate(original);
  }
  readBefore.set(certificate, shown);
  return shown;
}

/** Group keys under which the signature of these signed parts (TBSCertificate) was verified. */
const signedUnder = new WeakMap<Uint8Array, Uint8Array>();

/** Verifies the signature of a decoded certificate only once. All other checks are repeated with every request. */
function verifiedOnce(signatures: DeviceSignatures): DeviceSignatures {
  return {
    ...signatures,
    verifyEd25519(groupKey, tbs, signature) {
      const known = signedUnder.get(tbs);
      if (known !== undefined && equalBytes(known, groupKey)) return true;
      const isValid = signatures.verifyEd25519(groupKey, tbs, signature);
      if (isValid) signedUnder.set(tbs, groupKey);
      return isValid;
    },
  };
}

const pins = new WeakMap<CertifiedKey, string>();

/** Returns the pin of a decoded certificate's key in lower case, as in the registry. */
function pinOf(key: CertifiedKey): string {
  const known = pins.get(key);
  if (known !== undefined) return known;
  const pin = `0x${createHash("sha256").update(subjectPublicKeyInfo(key)).digest("hex")}`;
  pins.set(key, pin);
  return pin;
}

/**
 * Identifies a validator by its registered TLS key. This serves self-issued certificates, which a validator presents
 * until the committee has issued it one.
 */
function byKey({ ledger }: CallerOptions, { key }: X509Certificate): Caller {
  const pin = pinOf(key);
  const member = ledger.projection.members().find((one) => hasPin(one, pin));
  return member === undefined ? { kind: "anyone" } : byStanding(ledger, member, key, "identity-key");
}

/** A former validator is not refused: like any client, it may still read heads, and it may be a custodian. */
function byStanding(
  { projection }: CallerOptions["ledger"],
  { account }: Member,
  key: CertifiedKey,
  by: "certificate" | "identity-key",
): Caller {
  if (standingOf(projection, account) === undefined) return { kind: "anyone" };
  return { kind: "validator", account, tlsKey: subjectPublicKeyInfo(key), by };
}

function byMemberCertificate(options: CallerOptions, shown: MemberCertificate): Caller {
  const { signatures, ledger, nowSeconds } = options;
  const { account: bytes, key } = trusted(shown, trustOf(options), nowSeconds(), verifiedOnce(signatures));
  const account = toHex0x(bytes);
  const member = ledger.projection.member(account);
  if (member !== undefined && hasPin(member, pinOf(key))) return byStanding(ledger, member, key, "certificate");
  throw new SwarmkeepError(`the registry no longer has the key of this certificate for ${account}`, {
    kind: "refused",
    code: "not-a-validator",
    advice: "Connect with the TLS key in the registry.",
    details: { account },
  });
}

/** Identifies a device by a decoded certificate. @throws as `callerOf` */
export function byDeviceCertificate(options: CallerOptions, shown: DeviceCertificate): Caller {
  const { signatures, ledger, nowSeconds } = options;
  const { index, scope } = trusted(shown, trustOf(options), nowSeconds(), verifiedOnce(signatures));
  const { projection } = ledger;
  const block = ledger.finalised?.number ?? 0;
  if (!isRevoked(projection, index, block)) return { kind: "device", index, by: "certificate", scope };
  if (!isUnattested(projection, index, block)) throw deviceRevoked(index);
  throw deviceOnHold(index, registeredDevice(projection, index)?.appraisal);
}

function hasPin({ contact }: Member, pin: string): boolean {
  return contact?.tlsPin.toLowerCase() === pin;
}

function trustOf({ context, ledger, nowSeconds }: CallerOptions): X509Trust {
  const { committee, projection } = ledger;
  if (committee !== undefined) return committeeTrust(context, { committee, projection }, nowSeconds());
  throw new SwarmkeepError("this validator has not read any committee yet, so it cannot verify certificates", {
    kind: "network",
    code: "ledger-away",
    advice: "Use another validator, or try again in a moment.",
  });
}
