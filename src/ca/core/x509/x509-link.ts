/**
 * The link certificate (docs/protocol/certificates.md, section 2.2): after a re-key, the new group key certifies the
 * previous one for the transition period. TLS software then applies the new key's CRL to certificates of the previous
 * key, since OpenSSL accepts a CRL from any key in the chain that has the issuer's name.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { NAME_CONSTRAINTS } from "../../../base/encoding/x509/x509-extensions.js";
import {
  caExtensions,
  decodeX509Certificate,
  encodeTbsCertificate,
  extension,
  keyIdentifier,
} from "../../../base/encoding/x509/x509.js";
import { TRANSITION_SECONDS, KEY_TYPE } from "../../../base/statements/cose.js";
import { TAG } from "../../../base/statements/tags.js";
import type { FormerKeys } from "../../../committee/core/succession.js";

/**
 * Returns the TBSCertificate of the link certificate.
 * @param authority the cross-certificate or the mesh certificate of the new keys, DER; both give the same result
 * @throws Refusal
 */
export function linkToSign(authority: Uint8Array, former: FormerKeys): Uint8Array {
  const { subject, key: signer, notBefore, notAfter, nameConstraints } = decodeX509Certificate(authority, "authority");
  const key = { type: KEY_TYPE.ed25519, bytes: former.keys.ed25519 };
  const withSerial = (serial: Uint8Array): Uint8Array =>
    encodeTbsCertificate({
      serial,
      issuer: subject,
      subject,
      notBefore,
      notAfter: Math.min(notAfter, former.since + TRANSITION_SECONDS - 1),
      key,
      issuerKeyType: KEY_TYPE.ed25519,
      extensions: [
        ...caExtensions(key, 0, keyIdentifier(signer)),
        // Some software takes each certificate of its trust store as an anchor, and ignores the constraints above it.
        ...(nameConstraints === undefined ? [] : [extension(NAME_CONSTRAINTS, true, nameConstraints)]),
      ],
    });
  return withSerial(sha256(concatBytes(utf8ToBytes(TAG.linkSerial), withSerial(Uint8Array.of(1)))).slice(0, 16));
}
