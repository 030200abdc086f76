/** Accepts, follows and removes the company chain (docs/protocol/root.md, section 6). Each operation can be repeated. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { derTime } from "../../base/encoding/der.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import {
  type X509Certificate,
  caExtensions,
  decodeX509Certificate,
  encodeTbsCertificate,
  encodeX509Certificate,
  keyIdentifier,
} from "../../base/encoding/x509/x509.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import {
  type CompanyChain,
  type CompanyChainFields,
  companyChainKind,
  companyEnd,
  createCompanyChain,
  isLinked,
} from "../../ca/core/company/company-chain.js";
import type { CompanyCertificate } from "../../ca/core/company/company-path.js";
import { chainKind } from "../../issuer/core/chain-kind.js";
import { createRootCrl } from "../../ca/core/roots/root-crl.js";
import { ifRunning } from "../../ca/core/roots/overlap.js";
import { type Published, fetchDocument } from "../issuer/document-holders.js";
import { DocumentPublisher } from "../issuer/document-publisher.js";
import type { OperatedMesh } from "../issuer/operated-mesh.js";
import type { RootOwner } from "../issuer/second-root.js";
import { forgetSignatures, keepingSignatures } from "../mesh/kept-signatures.js";
import type { RootAuthority } from "../mesh/root-ca.js";
import { type CompanyFile, checkedCompanyPath } from "./company-checks.js";

export interface CompanyWork {
  readonly keeper: RootOwner;
  readonly mesh: OperatedMesh;
  /** Seconds since 1970. */
  readonly now: number;
}

export interface CompanyChange extends Published {
  readonly company: CompanyChain;
  /** False if the newest version was only sent again. */
  readonly isChanged: boolean;
  /** The version that this change has replaced. */
  readonly previous?: CompanyChain | undefined;
}

/** A root of the mesh, and the latest end of its link. */
interface Linked {
  readonly root: X509Certificate;
  readonly until: number;
}

type Content = Pick<CompanyChainFields, "path" | "links" | "crl">;

/**
 * Checks the certificates from the company's CA, links the mesh's roots to them, and publishes the result.
 * @throws SwarmkeepError `bad-company-chain`, `root-signature-needed`, and errors of `DocumentPublisher`
 */
export async function acceptCompanyChain(work: CompanyWork, files: readonly CompanyFile[]): Promise<CompanyChange> {
  const { keeper, mesh, now } = work;
  const publisher = publisherOf(work);
  const [last, { current, others, issuers }, { names = [] }] = [
    await publisher.newest(),
    await rootsToLink(work, false),
    await mesh.keys(),
  ];
  const roots = [current.root, ...others.map(({ root }) => root)] as const;
  const path = checkedCompanyPath(files, { meshId: mesh.meshId, roots, issuers, spaces: names }, now);
  const isSame =
    last?.path.length === path.length &&
    last.path.every(({ encoded }, i) => equalBytes(encoded, path[i]?.encoded as Uint8Array)) &&
    isComplete(publisher, last, roots);
  return publish(work, last, isSame ? undefined : (number) => linked(path, [current, ...others], keeper.root, number));
}

/**
 * Links new roots under the accepted certificates. After a replacement of the first root, the previous key does that
 * for the time of the overlap.
 * @returns undefined if the mesh has no valid chain, or if the certified key is stolen or not at hand
 */
export async function followCompanyChain(work: CompanyWork): Promise<CompanyChange | undefined> {
  const { keeper, mesh, now } = work;
  const publisher = publisherOf(work);
  // A mesh without a company chain does not need the quorum that `newest` asks for.
  if ((await knownCompanyChain(keeper, mesh)) === undefined) return undefined;
  const last = await publisher.newest();
  const own = last?.path[0];
  if (last === undefined || own === undefined || now > companyEnd(last)) return undefined;
  const isByPrevious = !isSameKey(own.key, decodeX509Certificate(mesh.rootCertificate, "root").key);
  const { current, others } = await rootsToLink(work, isByPrevious);
  const all = [current, ...others];
  const certified = all.find(({ root }) => isSameKey(root.key, own.key));
  if (certified === undefined) return undefined;
  const roots = all.map(({ root }) => root);
  if (isComplete(publisher, last, roots)) return publish(work, last, undefined);
  if (!isByPrevious) return publish(work, last, (number) => linked(last.path, all, keeper.root, number));
  const limited = all.map(({ root, until }) => ({ root, until: Math.min(until, certified.until) }));
  let content: Content;
  try {
    const signer = await keeper.root.openOther(certified.root.encoded);
    if (signer.keptIn === "elsewhere") return undefined;
    content = await linked(last.path, limited, signer, last.sequence + 1);
  } catch (error) {
    // A lost token must not stop the replacement of its key. The deadline `company-chain` then warns.
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
  return publish(work, last, async () => content);
}

/**
 * Publishes a version without certificates, which takes precedence over all earlier ones.
 * @throws SwarmkeepError `no-company-chain`
 */
export async function removeCompanyChain(work: CompanyWork): Promise<CompanyChange> {
  const publisher = publisherOf(work);
  const last = await publisher.newest();
  if (last === undefined) {
    throw new SwarmkeepError("this mesh has no company chain", {
      kind: "usage",
      code: "no-company-chain",
      advice: "Nothing has to be removed. `swarmkeep mesh company request` is the first step to one.",
    });
  }
  const isDone = last.path.length === 0 && !publisher.isReplaced(last);
  return publish(work, last, isDone ? undefined : async () => ({ path: [], links: [], crl: undefined }));
}

/** Returns the newest version of the validators that answer, or else the folder's. */
export async function knownCompanyChain(keeper: RootOwner, mesh: OperatedMesh): Promise<CompanyChain | undefined> {
  const { newest } = await fetchDocument(companyChainKind(mesh, nativeSignatures), mesh.holders);
  return newest ?? publisherOf({ keeper, mesh }).stored();
}

function publisherOf({ keeper, mesh }: Omit<CompanyWork, "now">): DocumentPublisher<CompanyChain> {
  return new DocumentPublisher(companyChainKind(mesh, nativeSignatures), keeper.folder.path, mesh);
}

function isComplete(
  publisher: DocumentPublisher<CompanyChain>,
  chain: CompanyChain,
  roots: readonly X509Certificate[],
): boolean {
  return !publisher.isReplaced(chain) && roots.every((root) => isLinked(chain, root));
}

/**
 * Returns the root in force, and the other roots under which the mesh issues.
 * @param isByPrevious whether the replaced root key signs the links
 */
async function rootsToLink({ keeper, mesh, now }: CompanyWork, isByPrevious: boolean) {
  const publisher = new DocumentPublisher(chainKind(mesh, nativeSignatures), keeper.folder.path, mesh);
  const newest = await publisher.newest();
  // A link cannot be revoked, so the key in force links no P-256 root that only a replaced key vouches for: that root
  // may be a thief's, or about to be replaced as stolen.
  const isVouchedFor = newest && (!publisher.isReplaced(newest) || (isByPrevious && mesh.wasRootStolen !== true));
  const chain = isVouchedFor ? newest : undefined;
  const former = mesh.replacedRoots?.at(-1);
  const others: (Linked | undefined)[] = [
    former && ifRunning({ root: decodeX509Certificate(former, "root"), until: mesh.overlapUntil ?? 0 }, now),
    chain && { root: chain.root, until: Infinity },
    ifRunning(chain?.overlap, now),
  ];
  return {
    current: { root: decodeX509Certificate(mesh.rootCertificate, "root"), until: Infinity },
    others: others.filter((one) => one !== undefined),
    issuers: chain?.issuers.map(({ number }) => number) ?? [],
  };
}

/** Signs the links and their CRL with the certified key. They do not end with their roots, so a renewal needs no new ones. */
async function linked(
  path: readonly CompanyCertificate[],
  roots: readonly Linked[],
  certified: RootAuthority,
  number: number,
): Promise<Content> {
  const own = path[0] as CompanyCertificate;
  const signer = keepingSignatures(certified, certified.folder);
  const end = Math.min(...path.map(({ notAfter }) => notAfter));
  const links: X509Certificate[] = [];
  for (const { root, until } of roots) {
    const { subject, key } = root;
    const notAfter = Math.min(end, until);
    const serial = sha256(concatBytes(own.encoded, root.encoded, derTime(notAfter))).slice(0, 16);
    serial[0] = ((serial[0] as number) & 0x3f) | 0x40;
    const tbs = encodeTbsCertificate({
      serial,
      issuer: own.subject,
      subject,
      notBefore: own.notBefore,
      notAfter,
      key,
      issuerKeyType: signer.key.type,
      extensions: caExtensions(key, 1, own.subjectKeyId ?? keyIdentifier(own.key), root.subjectKeyId),
    });
    const signature = await signer.sign(`company-link-${number}-${links.length + 1}`, tbs);
    links.push(decodeX509Certificate(encodeX509Certificate(tbs, signer.key.type, signature), "link"));
  }
  const list = { number, thisUpdate: own.notBefore, nextUpdate: end, entries: [] };
  return { path, links, crl: await createRootCrl(list, own, (tbs) => signer.sign(`company-crl-${number}`, tbs)) };
}

/** @param contentOf undefined sends `last` again, for validators that an earlier run has not reached */
async function publish(
  work: CompanyWork,
  last: CompanyChain | undefined,
  contentOf: ((number: number) => Promise<Content>) | undefined,
): Promise<CompanyChange> {
  const { keeper, mesh, now } = work;
  const publisher = publisherOf(work);
  if (contentOf === undefined) {
    const company = last as CompanyChain;
    return { company, isChanged: false, ...(await publisher.publish(company)) };
  }
  const company = await publisher.sign(last, now, async (sequence, time) =>
    createCompanyChain({ meshId: mesh.meshId, sequence, time, ...(await contentOf(sequence)) }, (message) =>
      keeper.root.sign(`company-chain-${sequence}`, message),
    ),
  );
  await forgetSignatures(keeper.folder.path);
  return { company, isChanged: true, previous: last, ...(await publisher.publish(company)) };
}
