/**
 * The root CA certifies group keys of a ceremony (docs/protocol.md, section 5), so that software that trusts the root
 * trusts the swarm.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { readOwnNames, readSharedNames } from "../../../base/encoding/x509/x509-own-names.js";
import {
  type MeshFacts,
  createCrossCertificate,
  isCrlUrl,
  verifyCrossCertificate,
} from "../../../base/encoding/x509/x509-root.js";
import { type MemberHosts } from "../../../base/encoding/x509/x509-root-use.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { blsPublicKey } from "../../../base/ledger/points.js";
import type { Receipt, TransactionSender } from "../../../base/ledger/sender.js";
import { endpointHosts } from "../../../base/net/endpoint.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { type NameGrant, nameGrantsOf } from "../../../ca/core/names/name-grants.js";
import { hostTexts, hostsToName } from "../../../ca/core/names/validator-hosts.js";
import { permittedHosts } from "../../../ca/core/x509/x509-authority.js";
import { type MeshLedger, blockTime } from "../ledger.js";
import type { RootAuthority } from "./root-ca.js";
import { isHistoryMissing } from "../../../base/ledger/pruning.js";
import { readMeshState } from "./mesh-state.js";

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
 * Returns the hosts at which members are registered, which their certificates may contain. For a generation's first
 * certificate they are those of the block with its keys; a later one is created for members that joined or moved.
 */
async function memberHosts(ledger: MeshLedger, generation: number, isFirst: boolean): Promise<MemberHosts> {
  const { projection, records } = await readMeshState(ledger, { contracts: ["registry", "groupKeys"] });
  const block = isFirst ? records.generationBlocks.get(BigInt(generation)) : undefined;
  // A snapshot does not have the members of old blocks.
  const then = block === undefined ? [] : projection.membersAt(block);
  const members = then.length > 0 ? then : projection.members();
  return endpointHosts(members.flatMap(({ contact }) => contact?.endpoint ?? []));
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
 * Returns the root's last certificate for the newest generation that has one. It is verified, so that a ledger endpoint
 * cannot add names to the next one. @throws Refusal
 */
export async function newestCrossCertificate(ledger: MeshLedger): Promise<X509Certificate | undefined> {
  const { rootCertificate, meshId } = ledger.mesh;
  const { certificates } = (await readMeshState(ledger)).projection;
  const newest = [...certificates].toSorted(([a], [b]) => Number(a - b)).at(-1);
  if (newest === undefined) return undefined;
  const encoded = fromHex0x(newest[1]);
  const facts = verifyCrossCertificate(encoded, decodeX509Certificate(rootCertificate, "root"), nativeSignatures);
  return equalBytes(facts.meshId, meshId) ? decodeX509Certificate(encoded, "crossCertificate") : undefined;
}

/** Returns the grants of names that are neither expired nor cancelled. */
export async function validNameGrants(ledger: MeshLedger): Promise<NameGrant[]> {
  const [{ projection }, now] = await Promise.all([readMeshState(ledger), blockTime(ledger.endpoint, "latest")]);
  return nameGrantsOf(projection.grants.values(), now);
}

/** Content of a cross-certificate. */
export interface CertifiedContent {
  readonly facts: MeshFacts;
  /** Hosts of members. */
  readonly hosts: MemberHosts;
  /** DNS names for all members. */
  readonly shared: readonly string[];
  /** Name spaces for registrars. */
  readonly names: readonly string[];
}

/**
 * Creates the cross-certificate of the newest generation. The same input gives the same TBS certificate, so that an
 * external root signs it once: it is valid from the time of the block that put the keys into office, as long as the
 * root.
 * @param earlier number of earlier certificates of this generation
 */
async function crossCertificate(
  ledger: MeshLedger,
  root: RootAuthority,
  { facts, hosts, shared, names }: CertifiedContent,
  earlier: number,
): Promise<Uint8Array> {
  const { records } = await readMeshState(ledger, { contracts: ["registry", "groupKeys"] });
  const first = records.generationBlocks.get(BigInt(facts.generation));
  const notBefore = await validFrom(ledger, first);
  const { notAfter } = decodeX509Certificate(root.certificate, "root");
  const serial = sha256(
    concatBytes(
      utf8ToBytes(`cross-certificate ${earlier}`),
      root.certificate,
      facts.meshId,
      facts.keys.bls,
      facts.keys.ed25519,
      // An attempt that was signed and not sent must not share its serial with one for other names.
      utf8ToBytes([...names, ...shared.map((name) => `=${name}`)].join()),
    ),
  ).slice(0, 16);
  serial[0] = ((serial[0] as number) & 0x3f) | 0x40;
  return createCrossCertificate({
    root: root.certificate,
    facts,
    hosts: withSharedNames(hosts, shared),
    names,
    serial,
    notBefore,
    notAfter,
    sign: (tbs) => root.sign(`cross-certificate-${facts.generation}${suffix(earlier)}`, tbs),
  });
}

/** Returns the hosts with other shared names in place of the present ones. */
function withSharedNames({ dns, ip, shared: before = [] }: MemberHosts, shared: readonly string[]): MemberHosts {
  return { dns: [...new Set([...dns.filter((name) => !before.includes(name)), ...shared])], ip, shared };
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

export interface CertifyOptions {
  /** Address of the mesh's certificate revocation list for software: `http://...`. */
  readonly crlUrl?: string | undefined;
  /** Certifies a generation again: for members that moved, or another address of the list. */
  readonly again?: boolean | undefined;
  /** DNS names for all members in the mesh's first certificate; later ones keep those of the last. */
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
 * @throws SwarmkeepError `no-group-keys`, `bad-crl-url`
 */
export async function certifyGroupKeys(
  ledger: MeshLedger,
  root: RootAuthority,
  sender: TransactionSender,
  { crlUrl, again = false, shared = [], confirm }: CertifyOptions = {},
): Promise<Certified> {
  const named = crlUrl === undefined ? {} : { crlUrl: checkedCrlUrl(crlUrl) };
  const facts = { ...(await groupFacts(ledger)), ...named };
  const posted = await certifications(ledger, facts.generation);
  const known = posted.at(-1);
  if (known !== undefined && !again) return { facts, certificate: fromHex0x(known), receipt: undefined };

  // Read once: a member can change its endpoint while the root's owner answers.
  const registered = await memberHosts(ledger, facts.generation, known === undefined);
  const newest = await newestCrossCertificate(ledger);
  const content =
    newest === undefined
      ? { hosts: registered, names: [], shared }
      : {
          hosts: hostsToName(registered, permittedHosts(newest.encoded), await validNameGrants(ledger)),
          names: readOwnNames(newest),
          shared: readSharedNames(newest),
        };
  await confirm?.(hostTexts(content.hosts));
  return postCertificate(ledger, root, sender, { facts, ...content });
}

async function certifications(ledger: MeshLedger, generation: number): Promise<readonly string[]> {
  return (await readMeshState(ledger)).projection.certifications.get(BigInt(generation)) ?? [];
}

/** Has the root sign one more certificate for a generation, and stores it on the ledger. */
export async function postCertificate(
  ledger: MeshLedger,
  root: RootAuthority,
  sender: TransactionSender,
  content: CertifiedContent,
): Promise<Certified> {
  const { contracts, addresses } = ledger;
  const { facts } = content;
  const posted = await certifications(ledger, facts.generation);
  const certificate = await crossCertificate(ledger, root, content, posted.length);
  const digest = statementDigest(ledger.placeSeparator("anchor"), "KeyCertification", {
    generation: facts.generation,
    certificateHash: keccak_256(certificate),
  });
  const signature = await root.sign(`key-certification-${facts.generation}${suffix(posted.length)}`, digest);
  const data = contracts.anchor.interface.encodeFunctionData("certifyKeys", [
    facts.generation,
    certificate,
    toHex0x(signature.subarray(0, 32)),
    toHex0x(signature.subarray(32)),
  ]);
  const receipt = await sender.send({ to: addresses.anchor, data, action: "certify the group keys" });
  return { facts, certificate, receipt };
}
