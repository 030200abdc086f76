/** The facts about a mesh that its operator needs to sign for the issuer, from the ledger and under its own root. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { readOwnNames } from "../../../base/encoding/x509/x509-own-names.js";
import { verifyCrossCertificate } from "../../../base/encoding/x509/x509-root.js";
import type { MemberHosts } from "../../../base/encoding/x509/x509-root-use.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { OPEN_ADMISSION, type Quorum, quorumOf } from "../../../base/statements/quorum.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { trustFrom } from "../../core/bundle.js";
import type { ChainTrust } from "../../core/issuer/chain.js";
import type { RecordTrust } from "../../core/issuer/record.js";
import { permittedHosts } from "../../core/x509/x509-authority.js";
import { type DocumentHolder, documentHolders } from "./document-holders.js";
import { readMeshState } from "../../../committee/client/mesh/mesh-state.js";

/** A generation of group keys, as the root has certified it. */
export interface CertifiedKeys extends RecordTrust {
  readonly hosts: MemberHosts;
  /** Name spaces for registrars; none by default. */
  readonly names?: readonly string[];
  readonly crlUrl: string | undefined;
}

export interface OperatedMesh extends ChainTrust {
  /** Of the committee in office. */
  readonly quorum: Quorum;
  readonly generation: number;
  readonly hasOpenAdmission: boolean;
  /** Lifetime of the swarm's CRLs in seconds. */
  readonly crlLifetime: number;
  readonly holders: readonly DocumentHolder[];
  /** Reads the holders from the ledger again, since the committee may have changed. */
  currentHolders(): Promise<readonly DocumentHolder[]>;
  /** Returns the keys in office. @throws SwarmkeepError `keys-uncertified`; Refusal */
  keys(): Promise<CertifiedKeys>;
  /** Returns the root's certificates for a generation, the newest last. */
  crossCertificates(generation: number): Promise<X509Certificate[]>;
}

export async function operatedMesh(ledger: MeshLedger): Promise<OperatedMesh> {
  const { contracts, mesh } = ledger;
  const { meshId, rootCertificate } = mesh;
  const [parameters, office, holders] = await Promise.all([
    contracts.anchor.parameters(),
    contracts.groupKeys.office(),
    documentHolders(ledger, "all"),
  ]);
  const generation = Number(office.generation);
  async function crossCertificates(wanted: number): Promise<X509Certificate[]> {
    const posted = (await readMeshState(ledger)).projection.certifications.get(BigInt(wanted)) ?? [];
    return posted.map((one) => decodeX509Certificate(fromHex0x(one), "crossCertificate"));
  }
  return {
    meshId,
    rootCertificate,
    quorum: quorumOf(office.committee.length || Number(parameters.committeeSize)),
    generation,
    hasOpenAdmission: Number(parameters.admission) === OPEN_ADMISSION,
    crlLifetime: Number(parameters.headLifetimeSeconds),
    holders,
    currentHolders: () => documentHolders(ledger, "all"),
    crossCertificates,
    async keys() {
      const cross = (await crossCertificates(generation)).at(-1) ?? uncertified(generation);
      const { encoded } = cross;
      // The keys come from the root's own certificate, so that a ledger endpoint cannot substitute others.
      const facts = verifyCrossCertificate(encoded, decodeX509Certificate(rootCertificate, "root"), nativeSignatures);
      return { ...trustFrom(facts), crlUrl: facts.crlUrl, hosts: permittedHosts(encoded), names: readOwnNames(cross) };
    },
  };
}

function uncertified(generation: number): never {
  throw new SwarmkeepError(`the root CA has not certified the group keys of generation ${generation}`, {
    kind: "usage",
    code: "keys-uncertified",
    advice: "Run `swarmkeep mesh certify` once a committee is in office, and then this command again.",
    details: { generation },
  });
}
