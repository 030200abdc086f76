/** Identifies the user of a request: by the key or the swarm's certificate in the handshake, or by the grant of an account. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { verifyMessage } from "ethers";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { tlsKeyPin } from "../../base/net/tls-identity.js";
import { accountUser, decodeGrant, deviceUser, expectValidGrant, grantText, invalidGrant } from "../core/users.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type CallerOptions, expectClientKey } from "../../committee/node/published.js";
import { callerOf } from "../../ca/node/published.js";

/** The owner of a certificate. The caller has to check that the client has its key. */
export type Identify = (certificate: Uint8Array | undefined) => Uint8Array;

/**
 * Identifies devices by the swarm's certificates, which must be valid and not revoked, and all others by the pins of their keys.
 * @param calling without a ledger, no device is known
 */
export function identifier(calling?: CallerOptions): Identify {
  return (certificate) => {
    const caller = calling && callerOf(calling, { certificate, pskIdentity: undefined });
    return caller?.kind === "device" ? deviceUser(caller.index) : pinOf(certificate);
  };
}

/** Identifies clients by their keys. @throws SwarmkeepError `ledger-away` for a certificate of the swarm, which may be revoked */
export function identifyWithoutLedger(certificate: Uint8Array | undefined): Uint8Array {
  const shown = certificate && decodeX509Certificate(certificate, "client");
  if (shown !== undefined && !equalBytes(shown.issuer, shown.subject)) throw ledgerAway();
  return pinOf(certificate);
}

export function ledgerAway(): SwarmkeepError {
  return new SwarmkeepError("this custodian has not reached the ledger since its start, and the request needs it", {
    kind: "network",
    code: "ledger-away",
    advice: "Try again when the ledger can be reached.",
  });
}

/** By the certificate of a connection, which is one object for all its requests (`peerCertificate`). */
const pins = new WeakMap<Uint8Array, Uint8Array>();

/** @throws SwarmkeepError `client-key-needed`; Refusal for a certificate that cannot be read */
function pinOf(shown: Uint8Array | undefined): Uint8Array {
  const certificate = expectClientKey(shown);
  const pin =
    pins.get(certificate) ?? tlsKeyPin(subjectPublicKeyInfo(decodeX509Certificate(certificate, "client").key));
  pins.set(certificate, pin);
  return pin.slice();
}

/** Recovering an address takes longer than an operation. */
const accounts = new BoundedMap<string, Uint8Array>(1_024);

/**
 * The account that has signed a grant for this client. A grant for another client yields an account that no policy names.
 * @throws SwarmkeepError `custody-grant`; Refusal `malformed`
 */
export function grantingAccount(encoded: Uint8Array, client: Uint8Array, nowSeconds: number): Uint8Array {
  const grant = decodeGrant(encoded);
  expectValidGrant(grant, nowSeconds);
  return accounts.remember(bytesToHex(client) + bytesToHex(encoded), () => {
    try {
      return accountUser(fromHex0x(verifyMessage(grantText(client, grant.until), toHex0x(grant.signature))));
    } catch {
      throw invalidGrant("has an invalid signature");
    }
  });
}
