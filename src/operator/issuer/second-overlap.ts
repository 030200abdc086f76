/** Keeps the issuers valid under a replaced P-256 root during its overlap (docs/options/issuer.md). */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { type CertifiedIssuer, type IssuerChain, usableIssuers } from "../../issuer/core/chain.js";
import type { ChainOverlap } from "../../issuer/core/chain-overlap.js";
import { signerOf } from "../../ca/core/roots/document-kinds.js";
import {
  type IssuerCertificateRequest,
  certifyUnder,
  createIssuerCertificate,
} from "../../issuer/core/issuer-certificate.js";
import { serialsOf } from "../../issuer/core/issuer-serials.js";
import { createRootCrl, isListed } from "../../ca/core/roots/root-crl.js";
import { ifRunning } from "../../ca/core/roots/overlap.js";
import { hasSameKey } from "../../ca/core/roots/root-steps.js";
import type { RootAuthority } from "../mesh/root-ca.js";
import type { OperatedMesh } from "./operated-mesh.js";
import { type RootOwner, openFormerRoot } from "./second-root.js";

/** The content of a chain's next version. */
export type ChainDraft = Omit<IssuerChain, "meshId" | "sequence" | "encoded">;

/** Without the replaced key, the overlap ends this long before its last issuer, so that clients can move to the next. */
const CHANGEOVER_SECONDS = 7 * 86_400;

/** Returns the overlap that a chain's root gets if it is replaced now: that of the first root, as far as possible. */
export async function overlapAfter(
  keeper: RootOwner,
  mesh: OperatedMesh,
  chain: IssuerChain,
  now: number,
): Promise<ChainOverlap | undefined> {
  // Only the last replaced key of the first root has an overlap. An earlier one may have been stolen.
  if (signerOf(chain) + 1 !== mesh.replacedRoots?.length) return undefined;
  const { root, rootCrl } = chain;
  const certificates = usableIssuers(chain, mesh.generation, now).map(({ certificate }) => certificate);
  const isLost = (await openFormerRoot(keeper, root)) === undefined;
  const signedUntil = isLost ? [rootCrl.nextUpdate, (certificates.at(-1)?.notAfter ?? 0) - CHANGEOVER_SECONDS] : [];
  const until = Math.min(mesh.overlapUntil ?? 0, root.notAfter, ...signedUntil);
  return ifRunning({ root, rootCrl, certificates, until }, now);
}

/**
 * Has a root certify an issuer that another root has certified.
 * @param terms replace the names and the CRL address of the other root's certificate
 */
export function certifyAgain(
  { number, certificate }: CertifiedIssuer,
  root: X509Certificate,
  signer: RootAuthority,
  terms?: Pick<IssuerCertificateRequest, "meshId" | "hosts" | "names" | "crlUrl">,
): Promise<X509Certificate> {
  const sign = (tbs: Uint8Array): Promise<Uint8Array> => signer.sign(`issuer-${number}`, tbs);
  if (terms === undefined) return certifyUnder(certificate, root, sign);
  const { notBefore, notAfter, key } = certificate;
  const validity = { notBefore, notAfter: Math.min(notAfter, root.notAfter) };
  const revision = serialsOf(terms.meshId, certificate).length - 1;
  return createIssuerCertificate({ ...terms, ...validity, root, number, publicKey: key.bytes, revision, sign });
}

/**
 * Has the replaced root repeat the certificates and revocations of a draft.
 * @throws SwarmkeepError `overlap-would-end`, `root-signature-needed`
 */
export async function withOverlapKept(
  keeper: RootOwner,
  draft: ChainDraft,
  overlap: ChainOverlap,
): Promise<ChainDraft> {
  const former = await openFormerRoot(keeper, overlap.root);
  const formerOf = ({ certificate }: CertifiedIssuer): X509Certificate | undefined =>
    overlap.certificates.find((one) => equalBytes(one.serial, certificate.serial));
  if (former !== undefined) {
    const certificates: X509Certificate[] = [];
    for (const issuer of draft.issuers)
      certificates.push(formerOf(issuer) ?? (await certifyAgain(issuer, overlap.root, former)));
    const { number } = draft.rootCrl;
    const sign = (tbs: Uint8Array): Promise<Uint8Array> => former.sign(`root-crl-${number}`, tbs);
    const rootCrl =
      number === overlap.rootCrl.number ? overlap.rootCrl : await createRootCrl(draft.rootCrl, overlap.root, sign);
    return { ...draft, overlap: { ...overlap, certificates, rootCrl } };
  }
  const isOutdated = (one: X509Certificate): boolean =>
    isListed(draft.rootCrl, one) ||
    draft.issuers.some((issuer) => hasSameKey(issuer.certificate, one) && formerOf(issuer) === undefined);
  const certificates = draft.issuers.flatMap((issuer) => formerOf(issuer) ?? []);
  const isCovered = certificates.some(({ notAfter }) => notAfter - CHANGEOVER_SECONDS >= overlap.until);
  if (!isCovered || overlap.certificates.some(isOutdated)) {
    throw new SwarmkeepError(
      `the previous P-256 root has to sign this change too until ${when(overlap.until)}, but no folder in ${keeper.folder.path} has it`,
      {
        kind: "refused",
        code: "overlap-would-end",
        advice:
          "Put its folder there. Or give TLS software the new P-256 root, and run `swarmkeep mesh issuer end-overlap` first.",
        details: { until: overlap.until },
      },
    );
  }
  // An issuer that only the new root has certified signs no leaves during the overlap.
  const issuers = draft.issuers.map((issuer) =>
    formerOf(issuer) === undefined ? { ...issuer, leavesFrom: Math.max(issuer.leavesFrom, overlap.until) } : issuer,
  );
  return { ...draft, issuers, overlap: { ...overlap, certificates } };
}
