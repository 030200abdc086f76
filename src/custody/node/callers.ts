/**
 * Identifies the user of a request by its TLS client key, its device certificate, or the authorisation
 * ("grant") that an Ethereum account or a device has signed for the client.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import { verifyMessage } from "ethers";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { tlsKeyPin } from "../../base/net/tls-identity.js";
import { type Caller, idsOf } from "../core/caller.js";
import {
  accountUser,
  decodeGrant,
  deviceUser,
  expectValidGrant,
  grantText,
  invalidGrant,
  isPin,
  isDeviceGrant,
} from "../core/users.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type CallerOptions, expectClientKey, expectRecentRevocations } from "../../committee/node/published.js";
import { callerOf } from "../../ca/node/published.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { when } from "../../base/statements/time.js";
import { DEVICE_GRANT_SECONDS, decodeDeviceGrant, isGrantedTo } from "../../ca/core/device-grant.js";

/** Returns the ids for a certificate. The caller must check that the client holds the certificate's private key. */
export type Identify = (certificate: Uint8Array | undefined) => Caller;

/**
 * Identifies devices by their mesh certificates, which must be valid and unrevoked, and all other clients by their TLS
 * pins.
 * @param calling verifies device certificates against the ledger; if undefined, no client is recognised as a device
 */
export function identifier(calling?: CallerOptions): Identify {
  return (certificate) => {
    const caller = calling && callerOf(calling, { certificate, pskIdentity: undefined });
    const pin = pinOf(certificate);
    if (calling === undefined || caller?.kind !== "device") return { user: pin };
    expectRecentRevocations(calling);
    return { user: deviceUser(caller.index), aliases: [pin] };
  };
}

/**
 * Identifies clients with self-signed certificates by their pins.
 * @throws SwarmkeepError `ledger-away` for any other certificate, whose revocation cannot be checked without the ledger
 */
export function identifyWithoutLedger(certificate: Uint8Array | undefined): Caller {
  const shown = certificate && decodeX509Certificate(certificate, "client");
  if (shown !== undefined && !equalBytes(shown.issuer, shown.subject)) throw ledgerAway();
  return { user: pinOf(certificate) };
}

export function ledgerAway(): SwarmkeepError {
  return new SwarmkeepError("this custodian has not reached the ledger since its start, and the request needs it", {
    kind: "network",
    code: "ledger-away",
    advice: "Try again when the ledger can be reached.",
  });
}

/** Caches pins by certificate object, which `peerCertificate` reuses for all requests on a connection. */
const pins = new WeakMap<Uint8Array, Uint8Array>();

/**
 * Returns the pin of the key in a client certificate.
 * @throws SwarmkeepError `client-key-needed`; Refusal for a certificate that cannot be read
 */
function pinOf(shown: Uint8Array | undefined): Uint8Array {
  const certificate = expectClientKey(shown);
  const pin =
    pins.get(certificate) ?? tlsKeyPin(subjectPublicKeyInfo(decodeX509Certificate(certificate, "client").key));
  pins.set(certificate, pin);
  return pin.slice();
}

/**
 * Returns the account or device that has signed a grant for the calling client.
 * @throws SwarmkeepError `custody-grant`; Refusal `malformed`; the errors of `identify`
 */
export function grantingUser(encoded: Uint8Array, caller: Caller, nowSeconds: number, identify: Identify): Caller {
  if (!isDeviceGrant(encoded)) return grantingAccount(encoded, caller, nowSeconds);
  const grant = decodeDeviceGrant(encoded);
  const { until } = grant;
  if (until < nowSeconds) throw invalidDeviceGrant(`ended at ${when(until)}`);
  if (until > nowSeconds + DEVICE_GRANT_SECONDS.maximum)
    throw invalidDeviceGrant(`is valid until ${when(until)}, which is over eight days`);
  if (!isPin(caller.user) || !isGrantedTo(caller.user, grant, nativeSignatures))
    throw invalidDeviceGrant("is not signed for this client");
  const { user, aliases = [] } = identify(grant.certificate);
  if (isPin(user)) throw invalidDeviceGrant("has no certificate of a device");
  return { user, aliases: [caller.user, ...aliases] };
}

function invalidDeviceGrant(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the grant of the device ${problem}`, {
    kind: "refused",
    code: "custody-grant",
    advice:
      "Check the device's clock, and that `swarmkeep device run` is running with this client's pin as --custody-client.",
  });
}

/** Caches the signers of grants, because recovering an address takes longer than a key operation. */
const accounts = new BoundedMap<string, Uint8Array>(1_024);

/**
 * Recovers the account that signed a grant for this client. The signed text contains the client's pin, so another
 * client's grant recovers to an unrelated address that no policy names.
 * @throws SwarmkeepError `custody-grant`; Refusal `malformed`
 */
function grantingAccount(encoded: Uint8Array, caller: Caller, nowSeconds: number): Caller {
  const client = caller.user;
  const grant = decodeGrant(encoded);
  expectValidGrant(grant, nowSeconds);
  const user = accounts.remember(bytesToHex(client) + bytesToHex(encoded), () => {
    try {
      return accountUser(fromHex0x(verifyMessage(grantText(client, grant.until), toHex0x(grant.signature))));
    } catch {
      throw invalidGrant("has an invalid signature");
    }
  });
  return { user, aliases: idsOf(caller) };
}
