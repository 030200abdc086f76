/** Finds the path to the company's root among the certificates that its CA has returned, and checks it for this mesh. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { readCertificateFile } from "../../base/encoding/files/certificate-file.js";
import { distinctObjects } from "../../base/encoding/files/der-objects.js";
import { type Outline, outlineOf, serialName, serialsOnCrl } from "../../base/encoding/files/outline.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type X509Certificate, distinguishedName } from "../../base/encoding/x509/x509.js";
import { describeName } from "../../base/encoding/x509/x509-directory-names.js";
import { SUBJECT_ALT_NAME, readAlternativeNames } from "../../base/encoding/x509/x509-extensions.js";
import { meshDomain, meshLabel, meshName } from "../../base/encoding/x509/x509-names.js";
import { superiorProblem } from "../../base/encoding/x509/x509-root-use.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import {
  type CompanyCertificate,
  NEEDED_PATH_LENGTH,
  isSelfIssued,
  verifyCompanyPath,
} from "../../ca/core/company/company-path.js";
import { issuerName } from "../../issuer/core/chain.js";
import { authorityName } from "../../ca/core/x509/x509-authority.js";
import { type CompanyPath, isEquivalentName, pathsAmong } from "./company-paths.js";

/** Size limit of a file, with room for a system's trust store, or for CRLs. */
export const COMPANY_FILE_BYTES = 8 << 20;

/** A file from the company's CA. */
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
    const { certificates, crls } = contentOf(files);
    const revoked = new Set(crls.flatMap(serialsOnCrl));
    const listed = certificates.filter((one) => revoked.has(serialName(one)));
    return firstUsable(pathsAmong(certificates, mesh.roots[0].key), (path) => {
      expectLongRoot(path);
      verifyCompanyPath(path, nativeSignatures);
      expectOwnName(path[0], mesh);
      expectUsable(path, mesh, now);
      expectNotRevoked(path, listed);
    });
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

function contentOf(files: readonly CompanyFile[]) {
  const all = files.flatMap(({ name, content }) => {
    const { certificates, crls } = readCertificateFile(content, name);
    return [...certificates, ...crls].map((one) => ({ ...one, name: `${name}, ${one.name}` }));
  });
  return {
    certificates: distinctObjects(all.filter(({ kind }) => kind !== "CRL")).map(outlineOf),
    crls: all.filter(({ kind }) => kind === "CRL"),
  };
}

/** If none passes, a path that reaches a root gives the reason: a cross-certificate's missing issuer would mislead. */
function firstUsable(paths: Iterable<CompanyPath | Refusal>, check: (path: CompanyPath) => void): CompanyPath {
  let ofComplete: Refusal | undefined;
  let ofAny: Refusal | undefined;
  for (const path of paths) {
    if (path instanceof Refusal) {
      ofAny ??= path;
      continue;
    }
    try {
      check(path);
      return path;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      if (path.some(isSelfIssued)) ofComplete ??= error;
      ofAny ??= error;
    }
  }
  const advice =
    "Run `swarmkeep mesh company request`, have that request signed, and give the result with the CAs above it.";
  throw (
    ofComplete ??
    ofAny ??
    new Refusal("wrong-kind", "no certificate of another CA has the mesh's present root key", { advice })
  );
}

/** Comes before the checks of the CAs below, since no change to those would help. */
function expectLongRoot(path: CompanyPath): void {
  const [root, needed] = [path.find(isSelfIssued), NEEDED_PATH_LENGTH + 1];
  if (root === undefined || root.pathLength >= needed) return;
  const message = `the root ${describeName(root.subject)} is unusable: it has the path length ${root.pathLength}, and the mesh needs ${needed} even if the root itself signs`;
  throw new Refusal("wrong-kind", message, {
    advice: `Have the company's software trust the mesh's own root too: \`swarmkeep mesh root status --out mesh-root.pem\`. Or have the company issue its root again with the same key and name and a path length of at least ${needed}, replace it in that software, and sign the request with it: docs/operate/company-root.md#a-root-with-a-short-path-length.`,
  });
}

function expectNotRevoked(path: CompanyPath, listed: readonly Outline[]): void {
  const found = listed.find(({ der }) => path.some(({ encoded }) => equalBytes(encoded, der)));
  if (found === undefined) return;
  throw new Refusal("revoked", `${describeName(found.subject)} in ${found.name} is revoked by one of the given CRLs`, {
    advice: "Have the request signed again, by a CA that is not revoked.",
  });
}

/** Under the first root's name, the link of the P-256 root would also convince software that trusts only the first root. */
function expectOwnName({ subject }: CompanyCertificate, mesh: MeshBelow): void {
  const isTaken = (name: Uint8Array): boolean => isEquivalentName(name, subject);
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
