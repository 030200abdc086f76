/**
 * The steps after a change of the root on the ledger: validators serve it, and its CRL, the company chain and the issuer
 * chain are signed again.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { quorumOf } from "../../base/statements/quorum.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { newestCrossCertificate } from "../mesh/certification.js";
import { readRoots } from "../mesh/root-state.js";
import { decodeBundle, rootsIn } from "../../ca/core/bundle.js";
import { firstRootCrlKind } from "../../ca/core/roots/document-kinds.js";
import { WHOLE_BUNDLE } from "../../ca/core/paths.js";
import { followCompanyChain } from "../company/company-operator.js";
import { DocumentPublisher } from "../issuer/document-publisher.js";
import { type DocumentHolder, documentHolders } from "../issuer/document-holders.js";
import { IssuerOperator } from "../issuer/issuer-operator.js";
import { operatedMesh } from "../issuer/operated-mesh.js";
import { renewFirstRootCrl } from "../issuer/root-lists.js";
import type { RootOwner } from "../issuer/second-root.js";
import { freshnessSeconds } from "../../base/statements/mesh-times.js";

const POLL_MILLISECONDS = 1_000;
const SHORTEST_PATIENCE_SECONDS = 120;

/**
 * Waits until n - f members serve the current root, which they do after the change is final and a head is signed.
 * @throws SwarmkeepError `root-not-served`
 */
export async function untilRootServed(ledger: MeshLedger): Promise<void> {
  const [{ current }, cross] = [await readRoots(ledger), await newestCrossCertificate(ledger)];
  const serves = async (holder: DocumentHolder): Promise<boolean> => {
    const bundle = await holder.request(WHOLE_BUNDLE);
    const isCertified = decodeBundle(bundle).crossCertificates.some((one) => cross && equalBytes(one, cross.encoded));
    return isCertified && rootsIn(bundle).some(({ encoded }) => equalBytes(encoded, current.encoded));
  };
  const look = async (): Promise<void> => {
    const holders = await documentHolders(ledger, "committee");
    const serving = (await Promise.all(holders.map((one) => serves(one).catch(() => false)))).filter(Boolean).length;
    if (serving >= quorumOf((await ledger.contracts.groupKeys.committee()).length).a) return;
    throw new SwarmkeepError(`the ledger has the new root, but only ${serving} of ${holders.length} members serve it`, {
      kind: "network",
      code: "root-not-served",
      advice: "Start the validators, which then serve it by themselves. After a replacement, run this command again.",
    });
  };
  const patience = Math.max(SHORTEST_PATIENCE_SECONDS, freshnessSeconds(await ledger.contracts.anchor.parameters()));
  const deadline = performance.now() + 1_000 * patience;
  await retry(look, {
    attempts: patience,
    delayAfter: () => (performance.now() < deadline ? POLL_MILLISECONDS : undefined),
  });
}

/** Signs the root's CRL, the company chain and the issuer chain with a new root key, if the mesh has them. */
export async function signDocumentsAgain(keeper: RootOwner, ledger: MeshLedger, now: () => number): Promise<void> {
  const mesh = await operatedMesh(ledger);
  const list = await new DocumentPublisher(firstRootCrlKind(mesh, nativeSignatures), keeper.folder.path, mesh).newest();
  if (list !== undefined) await renewFirstRootCrl({ keeper, mesh, now: now(), ifDue: true });
  await followCompanyChain({ keeper, mesh, now: now() });
  await new IssuerOperator({ keeper, mesh, now }).followFirstRoot();
}
