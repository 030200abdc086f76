/** Reads the ledger data that the founder needs to sign issuer documents, and verifies it against the mesh's root. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate, isIssuedBy } from "../../base/encoding/x509/x509.js";
import { readOwnNames } from "../../base/encoding/x509/x509-own-names.js";
import { verifyCrossCertificate } from "../../base/encoding/x509/x509-root.js";
import type { MemberHosts } from "../../base/encoding/x509/x509-root-use.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { OPEN_ADMISSION, type Quorum, quorumOf } from "../../base/statements/quorum.js";
import { when } from "../../base/statements/time.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { trustFrom } from "../../ca/core/bundle.js";
import { type ChainTrust, chainTrustOf } from "../../ca/core/roots/document-kinds.js";
import type { RecordTrust } from "../../issuer/core/record.js";
import { permittedHosts } from "../../ca/core/x509/x509-authority.js";
import { type DocumentHolder, documentHolders } from "./document-holders.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { crossCertificatesBy } from "../../ca/client/roots/ledger-certificates.js";
import { ifValid, rootsOf } from "../../ca/client/roots/ledger-roots.js";
import { expectOwnNames } from "../mesh/own-certificates.js";
import type { RootAuthority } from "../mesh/root-ca.js";
import { readCertifiedState, readRoots } from "../mesh/root-state.js";
import { trustedRoots } from "../../ca/core/roots/root-history.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { freshnessSeconds, outageBudgetSeconds } from "../../base/statements/mesh-times.js";

/** A generation of group keys, as the root has certified it. */
export interface CertifiedKeys extends RecordTrust {
  readonly hosts: MemberHosts;
  /** Name spaces for registrars; none by default. */
  readonly names?: readonly string[];
  readonly crlUrl: string | undefined;
}

export interface OperatedMesh extends ChainTrust {
  /** The current root, and the previous one during an overlap, DER. */
  readonly trustedRoots?: readonly Uint8Array[];
  /** The current committee's quorum sizes. */
  readonly quorum: Quorum;
  readonly generation: number;
  readonly hasOpenAdmission: boolean;
  /** Whether the last replacement of the root key had no overlap. */
  readonly wasRootStolen?: boolean;
  /** End of that replacement's overlap, in seconds since 1970; 0 for none. */
  readonly overlapUntil?: number;
  /** The two parts of the lifetime of the committee's CRLs. */
  readonly freshnessSeconds: number;
  readonly outageBudgetSeconds: number;
  readonly holders: readonly DocumentHolder[];
  /** Reads the list of validators from the ledger again, since the committee may have changed. */
  currentHolders(): Promise<readonly DocumentHolder[]>;
  /**
   * Returns the keys in office.
   * @param signer the root of a founder who is about to sign their names
   * @throws SwarmkeepError `keys-uncertified`, `certificate-foreign`; Refusal
   */
  keys(signer?: Pick<RootAuthority, "folder">): Promise<CertifiedKeys>;
  /** Returns the root's certificates for a generation, including those that are not in service. */
  crossCertificates(generation: number): Promise<X509Certificate[]>;
}

/**
 * Reads the mesh's data, after checking that this machine's clock is not far ahead of the chain.
 * @throws SwarmkeepError `clock-ahead`
 */
export async function operatedMesh(ledger: MeshLedger): Promise<OperatedMesh> {
  await expectPlausibleClock(ledger);
  return readOperatedMesh(ledger);
}

/** Reads the mesh without checking the clock, since reports and revocations must work while the chain is halted. */
export async function readOperatedMesh(ledger: MeshLedger): Promise<OperatedMesh> {
  const { contracts, mesh } = ledger;
  const [roots, parameters, office, holders] = await Promise.all([
    readRoots(ledger),
    contracts.anchor.parameters(),
    contracts.groupKeys.office(),
    documentHolders(ledger, "all"),
  ]);
  const generation = Number(office.generation);
  async function crossCertificates(wanted: number): Promise<X509Certificate[]> {
    const posted = (await readMeshState(ledger)).projection.certifications.get(BigInt(wanted)) ?? [];
    return posted
      .flatMap((one) => ifValid(() => decodeX509Certificate(fromHex0x(one), "crossCertificate")) ?? [])
      .filter((cross) => isIssuedBy(cross, roots.current, nativeSignatures));
  }
  return {
    ...chainTrustOf(mesh.meshId, roots.certificates),
    wasRootStolen: roots.replaced.length > 0 && roots.overlapUntil === 0,
    overlapUntil: roots.overlapUntil,
    trustedRoots: trustedRoots(roots, seconds(systemClock)),
    quorum: quorumOf(office.committee.length || Number(parameters.committeeSize)),
    generation,
    hasOpenAdmission: Number(parameters.admission) === OPEN_ADMISSION,
    freshnessSeconds: freshnessSeconds(parameters),
    outageBudgetSeconds: outageBudgetSeconds(parameters),
    holders,
    currentHolders: () => documentHolders(ledger, "all"),
    crossCertificates,
    async keys(signer) {
      const cross = await crossCertificateInOffice(ledger, generation);
      if (signer !== undefined) await expectOwnNames(ledger, signer.folder, cross);
      const { encoded } = cross;
      // The keys come from the root's own certificate, so that a ledger endpoint cannot substitute others.
      const facts = verifyCrossCertificate(encoded, roots.current, nativeSignatures);
      return { ...trustFrom(facts), crlUrl: facts.crlUrl, hosts: permittedHosts(encoded), names: readOwnNames(cross) };
    },
  };
}

/** Returns the current root's certificate in service for a generation. @throws SwarmkeepError `keys-uncertified` */
export async function crossCertificateInOffice(ledger: MeshLedger, generation: number): Promise<X509Certificate> {
  const { projection } = await readCertifiedState(ledger);
  const { current } = rootsOf(projection, ledger.mesh);
  return crossCertificatesBy(projection, current).get(generation) ?? uncertified(generation);
}

/**
 * Rejects a clock that is far ahead. The root would drop valid issuers as expired, and validators would erase their
 * keys.
 */
async function expectPlausibleClock({ endpoint }: MeshLedger): Promise<void> {
  const [time, now] = [await blockTime(endpoint), Math.floor(Date.now() / 1000)];
  if (now - time <= 3_600) return;
  throw new SwarmkeepError(`this machine's clock shows ${when(now)}, but the newest block is dated ${when(time)}`, {
    kind: "environment",
    code: "clock-ahead",
    advice: "Correct the clock, or check that the ledger's node is synchronised. The root has signed nothing.",
  });
}

/** @throws SwarmkeepError `keys-uncertified` */
export function uncertified(generation: number): never {
  throw new SwarmkeepError(`the root CA has not certified the group keys of generation ${generation}`, {
    kind: "usage",
    code: "keys-uncertified",
    advice: "Run `swarmkeep mesh certify` once a committee is in office, and then this command again.",
    details: { generation },
  });
}
