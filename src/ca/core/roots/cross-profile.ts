/** Checks that a cross-certificate has the form in which a release of Swarmkeep creates it. */
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { DER, derOid, derSequence, readSequence } from "../../../base/encoding/der.js";
import {
  type X509Certificate,
  caExtensions,
  encodeTbsCertificate,
  extension,
  keyIdentifier,
} from "../../../base/encoding/x509/x509.js";
import { GENERAL_NAME, NAME_CONSTRAINTS } from "../../../base/encoding/x509/x509-extensions.js";
import { meshDomain, meshLabel } from "../../../base/encoding/x509/x509-names.js";
import {
  MAXIMUM_SHARED_NAMES,
  namesExtensions,
  readOwnNames,
  readSharedNames,
} from "../../../base/encoding/x509/x509-own-names.js";
import { GROUP_KEYS } from "../../../base/encoding/x509/x509-root.js";
import { X509_OID } from "../../../base/statements/x509.js";
import { announcesSecondListFormat } from "../x509/list-format.js";

/**
 * Whether a verified cross-certificate has exactly the usual extensions. With another key identifier, key usage or
 * purpose, Swarmkeep's verifiers would accept it, but TLS software would refuse every chain.
 * @throws Refusal `malformed`
 */
export function hasCrossProfile(cross: X509Certificate, root: X509Certificate, meshId: Uint8Array): boolean {
  const { nameConstraints, key, extensions } = cross;
  if (nameConstraints === undefined || !permitsMesh(nameConstraints, meshDomain(meshLabel(meshId)))) return false;
  const shared = readSharedNames(cross);
  // Every member's certificate repeats these names, and has a limited size.
  if (shared.length > MAXIMUM_SHARED_NAMES) return false;
  const usual = [
    ...caExtensions(key, 0, root.subjectKeyId ?? keyIdentifier(root.key)),
    extension(NAME_CONSTRAINTS, true, nameConstraints),
    extension(GROUP_KEYS, false, extensions.get(bytesToHex(GROUP_KEYS)) as Uint8Array),
    ...(announcesSecondListFormat(cross) ? [extension(derOid(X509_OID.secondListFormat), false, derSequence())] : []),
    ...namesExtensions(readOwnNames(cross), shared),
  ];
  return equalBytes(cross.tbs, encodeTbsCertificate({ ...cross, extensions: usual }));
}

/**
 * Whether name constraints permit the mesh's own domain, and restrict nothing else but hosts. They are not compared as a
 * whole, since their encoding differs between releases.
 */
function permitsMesh(constraints: Uint8Array, domain: string): boolean {
  const lists = readSequence(constraints, "crossCertificate.nameConstraints", "lists");
  const [permitted = [], excluded = []] = [0, 1].map((which) => {
    const names: { readonly tag: number; readonly isDomain: boolean }[] = [];
    if (!lists.has(DER.context(which))) return names;
    for (const list = lists.enter(DER.context(which), "subtrees"); !list.done;) {
      const subtree = list.enter(DER.sequence, "subtree");
      const name = subtree.any();
      subtree.end();
      names.push({ tag: name[0] as number, isDomain: equalBytes(name.subarray(2), utf8ToBytes(domain)) });
    }
    return names;
  });
  const { dns, ip, email, uri } = GENERAL_NAME;
  return (
    permitted[0]?.tag === dns &&
    permitted[0].isDomain &&
    permitted.every(({ tag, isDomain }) => tag === dns || tag === ip || (isDomain && (tag === email || tag === uri))) &&
    excluded.every(({ tag }) => tag === ip)
  );
}
