/** The state of a mesh's P-256 issuer, its roots' CRLs and its company chain, as the validators serve it. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { pem } from "../../base/encoding/pem.js";
import { PUBLIC_FILE, PUBLIC_FOLDER, makeFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import type { Quorum } from "../../base/statements/quorum.js";
import { when } from "../../base/statements/time.js";
import { type IssuerChain, leafIssuer, rootCrlsAt, usableIssuers } from "../../issuer/core/chain.js";
import { type ChainTrust, firstRootCrlKind, type Signed, signerOf } from "../../ca/core/roots/document-kinds.js";
import { companyChainKind } from "../../ca/core/company/company-chain.js";
import { companyFiles, companyReport, describeCompany } from "../company/company-report.js";
import { chainKind } from "../../issuer/core/chain-kind.js";
import type { RootCrl } from "../../ca/core/roots/root-crl.js";
import { type RootDocuments, rootWarnings } from "../../issuer/core/root-deadlines.js";
import { type DocumentHolder, fetchDocument } from "./document-holders.js";
import { rootsPem } from "../../ca/client/roots/device-roots.js";
import type { OperatedMesh } from "./operated-mesh.js";
import { ifRunning, rootsAt } from "../../ca/core/roots/overlap.js";
import { ISSUER_LIFETIME } from "../../issuer/core/issuer-certificate.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";

type PublicRoots = Pick<OperatedMesh, "rootCertificate" | "trustedRoots">;

/**
 * Returns the newest documents of the root that the validators have, and the number of validators that answered.
 */
export async function fetchRootDocuments(
  trust: ChainTrust,
  holders: readonly DocumentHolder[],
): Promise<RootDocuments & { readonly answering: number }> {
  const [chain, list, { newest: company }] = await Promise.all([
    fetchDocument(chainKind(trust, nativeSignatures), holders),
    fetchDocument(firstRootCrlKind(trust, nativeSignatures), holders),
    fetchDocument(companyChainKind(trust, nativeSignatures), holders),
  ]);
  const inForce = <T extends Signed>(document: T | undefined): T | undefined =>
    document && signerOf(document) === (trust.replacedRoots?.length ?? 0) ? document : undefined;
  return {
    chain: inForce(chain.newest),
    firstRootCrl: inForce(list.newest),
    company: company && { ...company, isReplaced: inForce(company) === undefined },
    answering: chain.answering,
  };
}

/** Returns warning lines about the security trade-off of the P-256 issuer for this committee size. */
export function issuerCost({ n, f, t }: Quorum): string[] {
  return [
    "The P-256 issuer is experimental: no outside cryptographer has checked its protocol.",
    `Any ${f + 1} of the ${n} members of one committee could compute its key, where the mesh's other keys need ${t}.`,
    "So it has a root of its own. Some TLS stacks ignore its name constraints: trust that root only within the mesh.",
  ];
}

/** Returns warning lines about an issuer that lasts longer than by default. @param lifetime in seconds */
export function lifetimeRisk({ n, f }: Quorum, lifetime = ISSUER_LIFETIME): string[] {
  if (lifetime <= ISSUER_LIFETIME) return [];
  return [
    `The issuer's key will be valid for up to ${Math.ceil(lifetime / 86_400)} days instead of ${ISSUER_LIFETIME / 86_400}, and so will its successors.`,
    `Any ${f + 1} of the ${n} members of any one committee in that time could compute it unnoticed, and forge certificates until it ends.`,
    "A rotation does not stop them, and a revocation reaches only software that reads the root's CRL.",
  ];
}

export function listReport({ number, nextUpdate, entries }: RootCrl) {
  const revoked = entries.map(({ serial, revoked: time, reason }) => ({ serial, time, reason }));
  return { number, nextUpdate, revoked };
}

function chainReport(chain: IssuerChain, generation: number, now: number) {
  const [usable, leaves] = [usableIssuers(chain, generation, now), leafIssuer(chain, generation, now)];
  return {
    experimental: true,
    sequence: chain.sequence,
    rootFingerprint: fingerprintOf(chain.root.encoded),
    rootNotAfter: chain.root.notAfter,
    overlapUntil: ifRunning(chain.overlap, now)?.until,
    rootCrl: listReport(chain.rootCrl),
    wanted: chain.wanted,
    issuers: chain.issuers.map((issuer) => {
      const { serial, key, notAfter } = issuer.certificate;
      const signs = issuer === leaves ? "leaves and CRLs" : usable.includes(issuer) ? "CRLs" : "nothing";
      return { ...issuer, certificate: undefined, serial, publicKey: key.bytes, notAfter, signs };
    }),
  };
}

export function issuerReport(documents: RootDocuments, generation: number, now: number) {
  const { chain, firstRootCrl } = documents;
  return {
    p256: chain && chainReport(chain, generation, now),
    rootCrl: firstRootCrl && listReport(firstRootCrl),
    company: companyReport(documents.company),
    warnings: rootWarnings(documents, generation, now),
  };
}

export type IssuerReport = ReturnType<typeof issuerReport>;

export function describeList({ number, nextUpdate, revoked }: ReturnType<typeof listReport>): string {
  const listed = revoked.map(({ serial, reason }) => `${bytesToHex(serial)} (${reason})`).join(", ");
  return `number ${number}, until ${when(nextUpdate)}, lists ${listed || "no issuer"}`;
}

/** Formats the report as lines; none if the mesh has none of the root's documents. */
export function describeIssuer({ p256, rootCrl, company, warnings }: IssuerReport, now: number): string[] {
  const issuers = (p256?.issuers ?? []).map(({ number, notAfter, signs, leavesFrom }) => {
    const later = signs === "CRLs" && now < leavesFrom ? `, and leaves from ${when(leavesFrom)}` : "";
    return `P-256 issuer ${number} (experimental), until ${when(notAfter)}, signs ${signs}${later}`;
  });
  return [
    ...(rootCrl === undefined ? [] : [`root CRL     ${describeList(rootCrl)}`]),
    ...(p256 === undefined
      ? []
      : [
          `P-256 root   SHA-256 ${bytesToHex(p256.rootFingerprint)}, until ${when(p256.rootNotAfter)}`,
          `its CRL      ${describeList(p256.rootCrl)}`,
        ]),
    ...(p256?.overlapUntil === undefined
      ? []
      : [`overlap      TLS software is given the previous P-256 root too, until ${when(p256.overlapUntil)}`]),
    ...issuers,
    ...(p256?.wanted === undefined ? [] : [`P-256 issuer ${p256.wanted} (experimental) is not certified yet`]),
    ...describeCompany(company),
    ...warnings.map((warning) => `WARNING      ${warning}`),
  ];
}

/** Returns the public files by their names, in PEM. */
function publicFiles(
  { rootCertificate, trustedRoots = [rootCertificate] }: PublicRoots,
  documents: RootDocuments,
): Record<string, string> {
  const { chain, firstRootCrl } = documents;
  const now = seconds(systemClock);
  return {
    "root.pem": rootsPem(trustedRoots),
    ...companyFiles(documents.company),
    ...(firstRootCrl && { "root-crl.pem": pem("X509 CRL", firstRootCrl.encoded) }),
    ...(chain && {
      "p256-root.pem": rootsPem(rootsAt(chain, now)),
      "p256-root-crl.pem": rootCrlsAt(chain, now)
        .map(({ encoded }) => pem("X509 CRL", encoded))
        .join(""),
      "p256-issuers.pem": chain.issuers.map(({ certificate }) => pem("CERTIFICATE", certificate.encoded)).join(""),
    }),
  };
}

/** Writes the public files into a folder. @returns their paths */
export async function writePublicFiles(
  folder: string,
  trust: PublicRoots,
  documents: RootDocuments,
): Promise<string[]> {
  await makeFolder(folder, PUBLIC_FOLDER);
  const files = Object.entries(publicFiles(trust, documents));
  for (const [name, content] of files) await writeAtomically(join(folder, name), content, PUBLIC_FILE);
  return files.map(([name]) => join(folder, name));
}
