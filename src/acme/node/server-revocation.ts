/**
 * A client's request to revoke a server's certificate (RFC 8555, section 7.6; docs/protocol/acme.md, section 4),
 * which each member verifies before it signs the record of the certificate, or the revocation of the device.
 */
import { createPublicKey } from "node:crypto";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { addressText } from "../../base/encoding/ip-address.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { SUBJECT_ALT_NAME, readAlternativeNames } from "../../base/encoding/x509/x509-extensions.js";
import { serialName } from "../../ca/node/revocation/revoked-store.js";
import { checkValidity } from "../../ca/core/certificate.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { type GenerationTrust, keysOfCertificate } from "../../committee/core/succession.js";
import { checkSignedBySwarm } from "../../ca/core/x509/x509-authority.js";
import { judgedCertificate } from "../../ca/core/x509/twin-original.js";
import { decodeServerCertificate } from "../../ca/core/x509/server-certificate.js";
import { REVOCATION_REASON, type RevocationReason } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import { accountIn, badRequest, canonicalKey, isSignedBy, parseJson, parseJws } from "./jws.js";
import type { Subscriber } from "./subscriber.js";

/** The allowed reasons exclude certificateHold, since only a registrar's transaction can place a hold. */
const REASONS = Object.values(REVOCATION_REASON).filter((reason) => reason !== REVOCATION_REASON.certificateHold);

export interface ServerTrust extends GenerationTrust {
  readonly externalAad: Uint8Array;
  /** Seconds since 1970. */
  readonly now: number;
  /** Returns the current key of an account, and the test for its certificates. @throws as `expectSubscriber` */
  readonly signerOf: (account: Uint8Array) => Pick<Subscriber, "key" | "owns">;
  /** Returns whether an account has valid authorizations for all of these names; by default none has. */
  readonly controls?: ((account: Uint8Array, names: readonly string[]) => boolean) | undefined;
}

export interface ServerRevocation {
  readonly index: number;
  readonly reason: RevocationReason;
  /** 16 bytes. */
  readonly serial: Uint8Array;
  /** Seconds since 1970. */
  readonly expires: number;
  /**
   * Whether to revoke the whole device, because the certificate's holder reports a key compromise. An account that only
   * controls the names cannot do this.
   */
  readonly endsDevice: boolean;
}

/**
 * Accepts a request signed by the account that ordered the certificate, by one with authorizations for all its names,
 * or by the certificate's own key. Of a twin, only the rebuilt original is judged.
 * @throws HttpError `bad-jws`; Refusal; SwarmkeepError `not-its-certificate`, `bad-reason`
 */
export function expectServerRevocation(
  body: Uint8Array,
  trust: ServerTrust,
  signatures: DeviceSignatures,
): ServerRevocation {
  const jws = parseJws(parseJson(Buffer.from(body).toString("utf8"), "body"));
  const { certificate, reason = 0 } = parseJson(jws.payload.toString("utf8"), "payload");
  if (typeof certificate !== "string") throw badRequest("the payload has no certificate");
  const encoded = judgedCertificate(new Uint8Array(Buffer.from(certificate, "base64url")));
  const { x509, generation, index, account } = decodeServerCertificate(encoded);
  // Reject expired certificates, whose keys may have been discarded and found by others.
  const claims = { generation, index, key: x509.key, notBefore: x509.notBefore, expires: x509.notAfter + 1 };
  checkValidity(claims, trust.now);
  checkSignedBySwarm(x509, keysOfCertificate(claims, trust, trust.now).ed25519, signatures, "certificate");

  const { kid, jwk } = jws.header;
  const { key, owns } =
    kid === undefined ? { key: canonicalKey(jwk), owns: undefined } : trust.signerOf(accountIn(kid));
  const spki = { key: Buffer.from(subjectPublicKeyInfo(x509.key)), format: "der", type: "spki" } as const;
  const isOwner =
    owns === undefined
      ? key === canonicalKey(createPublicKey(spki).export({ format: "jwk" }))
      : owns({ account, index });
  const isEntitled = (): boolean =>
    isOwner || (kid !== undefined && trust.controls?.(accountIn(kid), namesOf(x509)) === true);
  if (!isSignedBy(key, jws) || !isEntitled()) {
    throw refused(
      "not-its-certificate",
      "the request is signed neither by the account that ordered the certificate, nor by one with authorizations for all its names, nor by the certificate's key",
      "Use the account or the private key of the certificate.",
    );
  }
  const known = REASONS.find((one) => one === reason);
  if (known !== undefined) {
    const endsDevice = isOwner && known === REVOCATION_REASON.keyCompromise;
    return {
      index,
      reason: known,
      serial: hexToBytes(serialName(x509.serial)),
      expires: x509.notAfter + 1,
      endsDevice,
    };
  }
  throw refused(
    "bad-reason",
    `the reason ${JSON.stringify(reason)} does not apply to a server`,
    `Use one of ${REASONS.join(", ")} (RFC 5280, section 5.3.1), or none.`,
  );
}

/** Returns a certificate's DNS names and IP addresses, formatted as in orders. */
function namesOf({ extensions }: X509Certificate): string[] {
  const value = extensions.get(bytesToHex(SUBJECT_ALT_NAME)) ?? new Uint8Array();
  const { dns, ip } = readAlternativeNames(value, "certificate.names");
  return [...dns, ...ip.map(addressText)];
}

export type AcmeRevocationJudge = (body: Uint8Array, trust: Omit<ServerTrust, "signerOf">) => ServerRevocation;

/** Binds `expectServerRevocation` to a validator's accounts. */
export function acmeRevocationJudge(
  signerOf: ServerTrust["signerOf"],
  signatures: DeviceSignatures,
): AcmeRevocationJudge {
  return (body, trust) => expectServerRevocation(body, { ...trust, signerOf }, signatures);
}
