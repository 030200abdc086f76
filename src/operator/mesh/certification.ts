/**
 * The root CA certifies a ceremony's group keys (docs/protocol/certificates.md, section 1), so that software that
 * trusts the root trusts the committee.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { fromHex0x } from "../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate, isIssuedBy } from "../../base/encoding/x509/x509.js";
import { readOwnNames, readSharedNames } from "../../base/encoding/x509/x509-own-names.js";
import { type MeshFacts, createCrossCertificate, isCrlUrl } from "../../base/encoding/x509/x509-root.js";
import type { MemberHosts } from "../../base/encoding/x509/x509-root-use.js";
import { blsPublicKey } from "../../ledger/points.js";
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { endpointHosts } from "../../base/net/endpoint.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { type NameGrant, nameGrantsOf } from "../../ca/core/names/name-grants.js";
import { hasSecondListFormat } from "../../ca/core/x509/list-format.js";
import { hostTexts, hostsToName } from "../../ca/core/names/validator-hosts.js";
import { permittedHosts } from "../../ca/core/x509/x509-authority.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import type { RootAuthority } from "./root-ca.js";
import { isHistoryMissing } from "../../ledger/pruning.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { crossCertificateOf, crossCertificatesBy } from "../../ca/client/roots/ledger-certificates.js";
import { rootsOf } from "../../ca/client/roots/ledger-roots.js";
import { type CertifiedNames, namesOf, withSharedNames } from "./certified-names.js";
import { authorshipOf, expectOwnNames, generationOf, inheritedCertificates, recordAsOwn } from "./own-certificates.js";
import { expectInForce, halvesOf, readCertifiedState, readRoots } from "./root-state.js";
import { isRenewal } from "../../ca/core/roots/root-steps.js";
import { RELEASES } from "../../ledger/release.js";
import { type OverlapChoice, certifyByFormerRoot } from "./former-root.js";

/** Returns the newest generation and its keys from the ledger. @throws SwarmkeepError `no-group-keys` */
export async function groupFacts({ contracts, places, mesh }: MeshLedger): Promise<MeshFacts> {
  const office = await contracts.groupKeys.office();
  if (office.generation === 0n) {
    throw new SwarmkeepError("the mesh has no group keys yet", {
      kind: "usage",
      code: "no-group-keys",
      advice: "Start the validators and wait until `swarmkeep mesh status` shows a committee in office.",
    });
  }
  // Devices identify the mesh by its first contracts.
  const { anchor, registry, revocations } = places.first.addresses;
  return {
    generation: Number(office.generation),
    keys: { bls: blsPublicKey(office.blsKey), ed25519: fromHex0x(office.edKey) },
    meshId: mesh.meshId,
    chainId: mesh.chainId,
    anchor: fromHex0x(anchor),
    registry: fromHex0x(registry),
    revocationList: fromHex0x(revocations),
  };
}

/**
 * Returns the validators' registered hosts, which their certificates may contain. A generation's first
 * cross-certificate uses the hosts at the block that activated its keys. Later ones use the current hosts, to cover
 * members that joined or moved.
 */
async function memberHosts(ledger: MeshLedger, generation: number, isFirst: boolean): Promise<MemberHosts> {
  const { projection, records } = await readMeshState(ledger, { contracts: ["registry", "groupKeys"] });
  const block = isFirst ? records.generationBlocks.get(BigInt(generation)) : undefined;
  // Fall back to the current members if the state comes from a snapshot, which lacks the membership at old blocks.
  const then = block === undefined ? [] : projection.membersAt(block);
  const members = then.length > 0 ? then : projection.members();
  return endpointHosts(members.flatMap(({ contact }) => contact?.endpoint ?? []));
}

/** Returns the hosts that validators have registered, except those in the name space of a grant. */
export async function registeredHosts(ledger: MeshLedger): Promise<MemberHosts> {
  return hostsToName(await memberHosts(ledger, 0, false), { dns: [], ip: [] }, await validNameGrants(ledger));
}

/** Returns the time of a block, or the start of the mesh if the node has dropped that block. */
async function validFrom({ endpoint, contracts }: MeshLedger, block: number | undefined): Promise<number> {
  try {
    return await blockTime(endpoint, block ?? "latest");
  } catch (error) {
    if (!isHistoryMissing(error)) throw error;
    return Number(await contracts.anchor.start());
  }
}

/**
 * Returns the latest cross-certificate of the newest certified generation. Its signature is verified, because its names
 * are copied into the next certificate and a ledger endpoint must not be able to add any.
 */
export async function newestCrossCertificate(ledger: MeshLedger): Promise<X509Certificate | undefined> {
  return (await inheritedCertificates(ledger)).at(-1);
}

/** Returns the grants of names that are neither expired nor cancelled. */
export async function validNameGrants(ledger: MeshLedger): Promise<NameGrant[]> {
  const [{ projection }, now] = await Promise.all([readMeshState(ledger), blockTime(ledger.endpoint, "latest")]);
  return nameGrantsOf(projection.grants.values(), now);
}

/** Content of a cross-certificate. */
export interface CertifiedContent extends Omit<CertifiedNames, "crlUrl"> {
  readonly facts: MeshFacts;
  /** Announces the second format of revocation lists. Later certificates repeat the announcement by themselves. */
  readonly secondListFormat?: boolean;
}

/**
 * Creates the newest generation's cross-certificate. The TBS certificate is deterministic, so that an external root has
 * to sign only once: validity runs from the block that activated the keys until the root expires. A further certificate
 * of a generation begins a second after the previous one, which gives them a signed order for small devices.
 * @param earlier number of earlier certificates of this generation
 */
async function crossCertificate(
  ledger: MeshLedger,
  root: RootAuthority,
  { facts, hosts, shared, names, secondListFormat }: CertifiedContent,
  earlier: number,
): Promise<Uint8Array> {
  const { records } = await readMeshState(ledger, { contracts: ["registry", "groupKeys"] });
  const { projection } = await readCertifiedState(ledger);
  const previous = crossCertificateOf(projection, facts.generation);
  const first = records.generationBlocks.get(BigInt(facts.generation));
  const notBefore = Math.max(await validFrom(ledger, first), (previous?.notBefore ?? 0) + 1);
  const { notAfter } = decodeX509Certificate(root.certificate, "root");
  const serial = sha256(
    concatBytes(
      utf8ToBytes(`cross-certificate ${earlier}`),
      root.certificate,
      facts.meshId,
      facts.keys.bls,
      facts.keys.ed25519,
      // Hash the names into the serial, so that a signed but unsent certificate never shares it with a different one.
      utf8ToBytes([...names, ...shared.map((name) => `=${name}`), ...(secondListFormat ? ["+"] : [])].join()),
    ),
  ).slice(0, 16);
  serial[0] = ((serial[0] as number) & 0x3f) | 0x40;
  return createCrossCertificate({
    root: root.certificate,
    facts,
    hosts: withSharedNames(hosts, shared),
    names,
    secondListFormat: secondListFormat || hasSecondListFormat(projection.certifications),
    serial,
    notBefore,
    notAfter,
    sign: (tbs) => root.sign(`cross-certificate-${facts.generation}${suffix(earlier)}`, tbs),
  });
}

export interface Certified {
  readonly facts: MeshFacts;
  /** X.509, DER. */
  readonly certificate: Uint8Array;
  /** Undefined if the ledger already had a certificate of this generation. */
  readonly receipt: Receipt | undefined;
}

/** Suffix that distinguishes the files for an external root. */
function suffix(earlier: number): string {
  return earlier === 0 ? "" : `-${earlier}`;
}

export interface CertifyOptions extends OverlapChoice {
  /** Address of the mesh's certificate revocation list for software: `http://...`. */
  readonly crlUrl?: string | undefined;
  /** Certifies an already certified generation again, after members' hosts or the CRL's URL have changed. */
  readonly again?: boolean | undefined;
  /**
   * DNS names shared by all members. Used only for the mesh's first cross-certificate; later ones inherit the names.
   */
  readonly shared?: readonly string[];
  /** Called before the root CA signs, with the hosts of members that it will certify; a rejection prevents the signature. */
  readonly confirm?: (hosts: readonly string[]) => Promise<void>;
}

/** @throws SwarmkeepError `bad-crl-url` */
export function checkedCrlUrl(crlUrl: string): string {
  if (!isCrlUrl(crlUrl)) {
    throw new SwarmkeepError(`${JSON.stringify(crlUrl.slice(0, 80))} is not a valid address of a revocation list`, {
      kind: "usage",
      code: "bad-crl-url",
      advice: "Use http:// and at most 240 visible characters; validators serve the list at /crl/mesh.crl.",
    });
  }
  return crlUrl;
}

/**
 * Certifies the newest generation on the ledger, unless it is already certified.
 * @throws SwarmkeepError `no-group-keys`, `bad-crl-url`, `option-unused`, `certificate-foreign`
 */
export async function certifyGroupKeys(
  ledger: MeshLedger,
  root: RootAuthority,
  sender: TransactionSender,
  { crlUrl, again = false, shared = [], confirm, endOverlap }: CertifyOptions = {},
): Promise<Certified> {
  const named = crlUrl === undefined ? {} : { crlUrl: checkedCrlUrl(crlUrl) };
  const facts = { ...(await groupFacts(ledger)), ...named };
  const { projection } = await readCertifiedState(ledger);
  // An interrupted run may have published only the replaced root's certificate.
  const known = crossCertificatesBy(projection, rootsOf(projection, ledger.mesh).current).get(facts.generation);
  if (known !== undefined && !again) {
    if (crlUrl === undefined || crlUrl === namesOf(known).crlUrl) {
      return { facts, certificate: known.encoded, receipt: undefined };
    }
    throw new SwarmkeepError(`--crl-url has no effect: the keys are already certified without ${crlUrl}`, {
      kind: "usage",
      code: "option-unused",
      advice: "Run `swarmkeep mesh certify --again` with that option.",
    });
  }

  const newest = await expectOwnNames(ledger, root.folder);
  // Read the hosts only once, because a member could change its endpoint while the root's owner is confirming them.
  const registered = await memberHosts(
    ledger,
    facts.generation,
    crossCertificateOf(projection, facts.generation) === undefined,
  );
  const isFounding = crossCertificateOf(projection) === undefined && facts.generation === 1;
  const content =
    newest === undefined
      ? {
          hosts: registered,
          names: [],
          shared,
          secondListFormat: isFounding,
        }
      : {
          hosts: hostsToName(registered, permittedHosts(newest.encoded), await validNameGrants(ledger)),
          names: readOwnNames(newest),
          shared: readSharedNames(newest),
        };
  await confirm?.(hostTexts(content.hosts));
  return postCertificate(ledger, root, sender, { facts, ...content }, { endOverlap });
}

async function certifications(ledger: MeshLedger, generation: number): Promise<readonly string[]> {
  return (await readMeshState(ledger)).projection.certifications.get(BigInt(generation)) ?? [];
}

/**
 * Has the root sign one more certificate for a generation, and stores it on the ledger. During an overlap, the replaced
 * root certifies the same. @throws SwarmkeepError `overlap-would-end`, `root-signature-needed`
 */
export async function postCertificate(
  ledger: MeshLedger,
  root: RootAuthority,
  sender: TransactionSender,
  content: CertifiedContent,
  choice: OverlapChoice = {},
): Promise<Certified> {
  const { contracts, addresses } = ledger;
  const { facts } = content;
  const { generation } = facts;
  const earlier = (await certifications(ledger, generation)).length;
  const callFor = async (signed: Uint8Array, prefix = ""): Promise<string> => {
    const values = { generation, certificateHash: keccak_256(signed) };
    const digest = statementDigest(ledger.placeSeparator("anchor"), "KeyCertification", values);
    const signature = await root.sign(`${prefix}key-certification-${generation}${suffix(earlier)}`, digest);
    return contracts.anchor.interface.encodeFunctionData("certifyKeys", [generation, signed, ...halvesOf(signature)]);
  };
  const certificate = await crossCertificate(ledger, await publishedRoot(ledger, root, sender), content, earlier);
  const cross = decodeX509Certificate(certificate, "crossCertificate");
  const byFormer = await certifyByFormerRoot(ledger, root, cross, choice, (former) =>
    crossCertificate(
      ledger,
      { ...former, sign: (name, tbs) => former.sign(`previous-root-${name}`, tbs) },
      content,
      earlier,
    ),
  );
  // Everything is signed before anything is sent, since the overlap pauses between the two transactions.
  const [data, formerData] = [await callFor(certificate), byFormer && (await callFor(byFormer, "overlap-"))];
  // A folder without a record has taken the names from the ledger, so they become its own only by `mesh root adopt`.
  const { own, inService } = await authorshipOf(ledger, root.folder);
  if (own !== undefined || inService.length === 0) await recordAsOwn(root.folder, [certificate]);
  // The current root's certificate comes last, since it shows a later run that this one is complete.
  if (formerData !== undefined)
    await sender.send({ to: addresses.anchor, data: formerData, action: "certify the group keys for the overlap" });
  const receipt = await sender.send({ to: addresses.anchor, data, action: "certify the group keys" });
  return { facts, certificate, receipt };
}

/** Publishes the folder's root certificate if it renews the ledger's. @returns the root with the certificate in force */
async function publishedRoot(
  ledger: MeshLedger,
  root: RootAuthority,
  sender: TransactionSender,
): Promise<RootAuthority> {
  const roots = await readRoots(ledger);
  expectInForce(root, roots);
  const own = decodeX509Certificate(root.certificate, "root");
  if (!isRenewal(own, roots.current) || !RELEASES[await ledger.release()].changesRoot) {
    return { ...root, certificate: roots.current.encoded };
  }
  const digest = statementDigest(ledger.placeSeparator("anchor"), "RootRenewal", {
    certificateHash: keccak_256(own.encoded),
  });
  const signature = halvesOf(await root.sign(`root-renewal-${roots.steps.length + 1}`, digest));
  const data = ledger.contracts.anchor.interface.encodeFunctionData("renewRoot", [own.encoded, ...signature]);
  await sender.send({ to: ledger.addresses.anchor, data, action: "renew the root" });
  return root;
}

/**
 * Certifies the current group keys under a renewed or new root, unless already done. Hosts and names are unchanged.
 * `model` is the cross-certificate with the names that the founder has confirmed for a new key. It is used after a
 * theft, and if the folder has no record, since a thief of the old key may have published others since.
 * @throws SwarmkeepError `overlap-would-end` if the keys are new, and the previous root does not certify them
 */
export async function certifyUnderRoot(
  ledger: MeshLedger,
  given: RootAuthority,
  sender: TransactionSender,
  { model, endOverlap }: OverlapChoice & { readonly model?: X509Certificate | undefined } = {},
): Promise<void> {
  const [root, facts] = [await publishedRoot(ledger, given, sender), await groupFacts(ledger)];
  const certificate = decodeX509Certificate(root.certificate, "root");
  const { inService, own } = await authorshipOf(ledger, root.folder);
  const newest = inService.at(-1);
  const isDone =
    newest?.notAfter === certificate.notAfter &&
    generationOf(newest) === facts.generation &&
    isIssuedBy(newest, certificate, nativeSignatures);
  if (isDone) return;
  const source = newest === undefined ? model : (own ?? model ?? newest);
  if (source === undefined) return void (await certifyGroupKeys(ledger, root, sender, { again: true }));
  const { crlUrl, ...names } = namesOf(source);
  await postCertificate(ledger, root, sender, { facts: { ...facts, crlUrl }, ...names }, { endOverlap });
}
