/** The certificate request with which a company's CA certifies the mesh's root key as a subordinate CA. */
import { DER, der, derInteger, derSequence } from "../../base/encoding/der.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import {
  caExtensions,
  distinguishedName,
  encodeX509Certificate,
  keyIdentifier,
} from "../../base/encoding/x509/x509.js";
import { meshLabel, meshName } from "../../base/encoding/x509/x509-names.js";
import { NEEDED_PATH_LENGTH } from "../../ca/core/company/company-path.js";
import type { ChainTrust } from "../../ca/core/roots/document-kinds.js";
import { EXTENSION_REQUEST } from "../../ca/core/x509/pkcs10.js";
import type { RootAuthority } from "../mesh/root-ca.js";

/**
 * Creates the request (PKCS#10, DER). Its subject is not the root's, so the company's CA is free to change the name and
 * the key identifier, and the P-256 root does not become a subordinate of the first root.
 * @throws SwarmkeepError `root-signature-needed`
 */
export async function createCompanyRequest(root: RootAuthority, mesh: ChainTrust): Promise<Uint8Array> {
  const number = mesh.replacedRoots?.length ?? 0;
  // Each key has its own name, since some TLS software finds an issuer by name alone.
  const name = `${meshName(meshLabel(mesh.meshId))} subordinate CA${number === 0 ? "" : ` ${number}`}`;
  const constraintsAndUsage = caExtensions(root.key, NEEDED_PATH_LENGTH, keyIdentifier(root.key)).slice(0, 2);
  const info = derSequence(
    derInteger(Uint8Array.of(0)),
    distinguishedName(name),
    subjectPublicKeyInfo(root.key),
    der(DER.context(0), derSequence(EXTENSION_REQUEST, der(DER.set, derSequence(...constraintsAndUsage)))),
  );
  return encodeX509Certificate(info, root.key.type, await root.sign("company-request", info));
}
