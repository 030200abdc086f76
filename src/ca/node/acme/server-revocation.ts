/**
 * A client's request to revoke a server's certificate (RFC 8555, section 7.6; docs/protocol.md, section 23.4), which each
 * member verifies before it signs the revocation of the device.
 */
import { createPublicKey } from "node:crypto";

import { checkValidity } from "../../core/certificate.js";
import { subjectPublicKeyInfo } from "../../../base/encoding/public-key-info.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { type GenerationTrust, keysOf } from "../../../committee/core/succession.js";
import { checkSignedBySwarm } from "../../core/x509/x509-authority.js";
import { judgedCertificate } from "../../core/issuer/twin.js";
import { decodeServerCertificate } from "../../core/acme/server-certificate.js";
import { decodeAcmeAccount } from "../../core/acme/acme.js";
import { REVOCATION_REASON, type RevocationReason } from "../../../base/statements/cose.js";
import { refused } from "../../../base/statements/errors.js";
import { accountIn, badRequest, canonicalKey, isSignedBy, parseJson, parseJws, thumbprintOf } from "./jws.js";

/** Holds are transactions of the registrar. */
const REASONS = Object.values(REVOCATION_REASON).filter((reason) => reason !== REVOCATION_REASON.certificateHold);

export interface ServerTrust extends GenerationTrust {
  readonly externalAad: Uint8Array;
  /** Seconds since 1970. */
  readonly now: number;
}

export interface ServerRevocation {
  readonly index: number;
  readonly reason: RevocationReason;
}

/**
 * Accepts a request signed by the account that ordered the certificate, or by the certificate's own key. Of a twin, only
 * the rebuilt original is judged.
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
  // The key of an old certificate may have been given up.
  checkValidity({ notBefore: x509.notBefore, expires: x509.notAfter + 1 }, trust.now);
  checkSignedBySwarm(x509, keysOf(generation, trust, trust.now).ed25519, signatures, "certificate");

  const { kid, jwk } = jws.header;
  const key = kid === undefined ? canonicalKey(jwk) : decodeAcmeAccount(accountIn(kid)).key;
  const spki = { key: Buffer.from(subjectPublicKeyInfo(x509.key)), format: "der", type: "spki" } as const;
  const isOwner =
    kid === undefined
      ? key === canonicalKey(createPublicKey(spki).export({ format: "jwk" }))
      : thumbprintOf(key) === Buffer.from(account).toString("base64url");
  if (!isOwner || !isSignedBy(key, jws)) {
    throw refused(
      "not-its-certificate",
      "the request is signed neither by the account that ordered the certificate nor by the certificate's key",
      "Use the account or the private key of the certificate.",
    );
  }
  const known = REASONS.find((one) => one === reason);
  if (known !== undefined) return { index, reason: known };
  throw refused(
    "bad-reason",
    `the reason ${JSON.stringify(reason)} does not apply to a server`,
    `Use one of ${REASONS.join(", ")} (RFC 5280, section 5.3.1), or none.`,
  );
}
