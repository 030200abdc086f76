/** Finds the path to the company's root among the certificates that its CA has returned, and checks it for this mesh. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { CERTIFIED_KEYS } from "../../base/encoding/certified-key.js";
import { isPem, parsePem, unexpected } from "../../base/encoding/pem.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { type X509Certificate, distinguishedName } from "../../base/encoding/x509/x509.js";
import { describeName, isWithinName } from "../../base/encoding/x509/x509-directory-names.js";
import { SUBJECT_ALT_NAME, readAlternativeNames } from "../../base/encoding/x509/x509-extensions.js";
import { meshDomain, meshLabel, meshName } from "../../base/encoding/x509/x509-names.js";
import { superiorProblem } from "../../base/encoding/x509/x509-root-use.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import {
  type CompanyCertificate,
  isSelfIssued,
  isSignedBy,
  readCompanyCertificate,
  verifyCompanyPath,
} from "../../ca/core/company/company-path.js";
import { issuerName } from "../../issuer/core/chain.js";
import { authorityName } from "../../ca/core/x509/x509-authority.js";

/** Limits of the input: bytes of a file, and certificates in all files. */
export const COMPANY_FILE_BYTES = 131_072;
const MAXIMUM_GIVEN = 32;

/** A file from the company's CA: certificates in PEM, or one in DER. */
export interface CompanyFile {
  readonly name: string;
  readonly content: Uint8Array;
}

export interface MeshBelow {
  readonly meshId: Uint8Array;
  /** The roots that get links; the first is the mesh's root in force. */
  readonly roots: readonly [X509Certificate, ...X509Certificate[]];
  /** The numbers of the P-256 issuers. */
  readonly issuers: readonly number[];
  /** The domains and IP ranges that are permitted for registrars. */
  readonly spaces: readonly string[];
}

/**
 * Returns the path from the certificate of the root key to the company's root, if TLS software accepts the mesh's
 * devices under it. The certificates may be in any order.
 * @param now seconds since 1970
 * @throws SwarmkeepError `bad-company-chain`
 */
export function checkedCompanyPath(files: readonly CompanyFile[], mesh: MeshBelow, now: number): CompanyCertificate[] {
  try {
    const path = pathAmong(certificatesIn(files), mesh.roots[0]);
    verifyCompanyPath(path, nativeSignatures);
    expectOwnName(path[0], mesh);
    expectUsable(path, mesh, now);
    return path;
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    throw new SwarmkeepError(`the company's chain was not accepted: ${cause.message}`, {
      kind: "usage",
      code: "bad-company-chain",
      advice: cause.advice,
      cause,
    });
  }
}

function certificatesIn(files: readonly CompanyFile[]): CompanyCertificate[] {
  const all = files.flatMap(({ name, content }) => {
    const text = decodeText(content);
    if (!isPem(text)) return [{ der: content, field: name }];
    return parsePem(text).map((block) => {
      const field = `${name}, ${block.name}`;
      if (block.label !== "CERTIFICATE") throw unexpected({ ...block, name: field }, "a CERTIFICATE");
      return { der: block.der, field };
    });
  });
  const advice = "Give only the certificate for the request and the CAs above it, as PEM or DER, not as PKCS#7.";
  if (all.length > MAXIMUM_GIVEN)
    throw new Refusal("malformed", `there are ${all.length} certificates, above ${MAXIMUM_GIVEN}`, { advice });
  return all.map(({ der, field }) => {
    try {
      return readCompanyCertificate(der, field);
    } catch (cause) {
      if (!(cause instanceof Refusal)) throw cause;
      const message = cause.message.includes(field) ? cause.message : `${field}: ${cause.message}`;
      throw new Refusal(cause.code, message, {
        advice: `${advice} The CAs need keys of these types: ${CERTIFIED_KEYS}.`,
        cause,
      });
    }
  });
}

/** Prefers the certificates that end last. The path ends early if an issuer is missing. */
function pathAmong(given: readonly CompanyCertificate[], root: X509Certificate) {
  const all = given.toSorted((a, b) => b.notAfter - a.notAfter);
  const own = all.find((one) => isSameKey(one.key, root.key) && !isSelfIssued(one));
  if (own === undefined) {
    throw new Refusal("wrong-kind", "no certificate of another CA has the mesh's present root key", {
      advice:
        "Run `swarmkeep mesh company request`, have that request signed, and give the result with the CAs above it.",
    });
  }
  const path: [CompanyCertificate, ...CompanyCertificate[]] = [own];
  for (let last = own; !isSelfIssued(last); path.push(last)) {
    const below = last;
    const named = all.filter((one) => equalBytes(one.subject, below.issuer) && !path.includes(one));
    const next = named.find((one) => isSignedBy(below, one, nativeSignatures)) ?? named[0];
    if (next === undefined) break;
    last = next;
  }
  return path;
}

/** Under the first root's name, the link of the P-256 root would also convince software that trusts only the first root. */
function expectOwnName({ subject }: CompanyCertificate, mesh: MeshBelow): void {
  // An empty subject is a prefix of every name.
  const isTaken = (name: Uint8Array): boolean => isWithinName(name, subject) && isWithinName(subject, name);
  if (![...subjectsOf(mesh), distinguishedName(undefined)].some(isTaken)) return;
  throw new Refusal("wrong-kind", `the subject ${describeName(subject)} is empty, or names another CA of the mesh`, {
    advice: "Have the request signed with its own subject, or any other that the mesh does not use.",
  });
}

function subjectsOf({ meshId, roots, issuers }: MeshBelow): Uint8Array[] {
  return [
    ...roots.map(({ subject }) => subject),
    authorityName(meshLabel(meshId)),
    ...issuers.map((number) => issuerName(meshId, number)),
  ];
}

function expectUsable(path: readonly CompanyCertificate[], mesh: MeshBelow, now: number): void {
  const label = meshLabel(mesh.meshId);
  for (const [position, certificate] of path.entries()) {
    const below = path.slice(0, position);
    const problem = superiorProblem(certificate, now, {
      domain: meshDomain(label),
      spaces: [...mesh.spaces, ...below.flatMap(dnsNamesOf)],
      subjects: [...subjectsOf(mesh), ...below.map(({ subject }) => subject)],
      leafSubject: distinguishedName(undefined, { organization: meshName(label) }),
    });
    if (problem === undefined) continue;
    throw new Refusal("wrong-kind", `${describeName(certificate.subject)} does not fit: ${problem}`, {
      advice:
        "Ask for a certificate without this restriction. `swarmkeep mesh company request` lists the mesh's needs.",
    });
  }
}

function dnsNamesOf({ extensions }: CompanyCertificate): readonly string[] {
  const value = extensions.get(bytesToHex(SUBJECT_ALT_NAME));
  return value === undefined ? [] : readAlternativeNames(value, "subjectAltName").dns.map((name) => name.toLowerCase());
}
