/** Chooses the names that a new root key certifies if the old key is stolen. None comes from a certificate on the ledger. */
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { createCrossCertificate } from "../../base/encoding/x509/x509-root.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { groupFacts, registeredHosts } from "../mesh/certification.js";
import { type CertifiedNames, describeNames, namesOf, withSharedNames } from "../mesh/certified-names.js";
import { authorshipOf } from "../mesh/own-certificates.js";

/** The founder states these names in place of those in the folder's record. */
export type StatedNames = Partial<Pick<CertifiedNames, "names" | "shared" | "crlUrl">>;

export interface NamesAfterTheft {
  readonly names: CertifiedNames;
  /** Those in service, if they differ. They are the thief's, or the founder's own if the folder is an older backup. */
  readonly dropped: CertifiedNames | undefined;
}

/**
 * Returns the names of the folder's last own certificate, with the stated ones in their place. Without such a
 * certificate, they are the stated ones and the validators' registered hosts.
 * @throws SwarmkeepError `names-unknown`, `own-certificates-damaged`
 */
export async function namesAfterTheft(
  ledger: MeshLedger,
  folder: string,
  stated: StatedNames,
): Promise<NamesAfterTheft> {
  const { own, inService } = await authorshipOf(ledger, folder);
  const served = inService.map(namesOf).at(-1);
  if (own === undefined && served !== undefined && Object.values(stated).every((one) => one === undefined)) {
    throw new SwarmkeepError(
      `this folder has no record of what it signed, and the certificate on the ledger may be the thief's: ${describeNames(served)}`,
      {
        kind: "usage",
        code: "names-unknown",
        advice:
          "If these names are right, run `swarmkeep mesh root adopt` first. Otherwise state yours with --domain, --shared and --crl-url.",
      },
    );
  }
  const base: CertifiedNames =
    own === undefined
      ? { hosts: await registeredHosts(ledger), shared: [], names: [], crlUrl: undefined }
      : namesOf(own);
  const { shared = base.shared, names = base.names, crlUrl = base.crlUrl } = stated;
  const chosen = { hosts: withSharedNames(base.hosts, shared), shared, names, crlUrl };
  return { names: chosen, dropped: served && describeNames(served) !== describeNames(chosen) ? served : undefined };
}

/**
 * Returns the names as a cross-certificate without a valid signature, which a proposal keeps until it is submitted.
 * @throws Refusal `malformed` if they do not fit into a certificate
 */
export async function modelOf(
  ledger: MeshLedger,
  root: X509Certificate,
  { crlUrl, hosts, names }: CertifiedNames,
): Promise<X509Certificate> {
  const facts = { ...(await groupFacts(ledger)), crlUrl };
  const sign = (): Uint8Array => new Uint8Array(64).fill(1);
  const encoded = await createCrossCertificate({ ...root, root: root.encoded, facts, hosts, names, sign });
  return decodeX509Certificate(encoded, "crossCertificate");
}
