/**
 * The founder's renewal and replacement of the root (docs/protocol/root.md). Each function continues from the ledger, so
 * it can be repeated after it was killed or has stopped for an external signature.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { MAXIMUM_X509_LENGTH, type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import type { TransactionSender } from "../../ledger/sender.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, writeMeshFile } from "../../base/runtime/mesh-file.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { certifyUnderRoot, groupFacts } from "../mesh/certification.js";
import { type CertifiedNames, namesOf } from "../mesh/certified-names.js";
import type { OperatorFolder } from "../mesh/operator-folder.js";
import { expectOwnNames, expectProposedNames, inheritedCertificates, recordAsOwn } from "../mesh/own-certificates.js";
import { type StatedNames, modelOf, namesAfterTheft } from "./proposed-names.js";
import {
  type RootAuthority,
  addLaterRoot,
  copyRoot,
  laterKeyFolder,
  namedSpareFile,
  openRootOf,
  readRootCertificate,
  selectRoot,
} from "../mesh/root-ca.js";
import { expectChangeableRoot, expectInForce, readCertifiedState, readRoots, waitingRoot } from "../mesh/root-state.js";
import { ROOT_REPLACEMENT, type ReplacementProposal, proposedRoot } from "../proposals/kinds/root-replacement.js";
import { hasUnnamedSpare, spareFolder } from "./spare-folder.js";
import { withSigners } from "../../ca/client/signers.js";
import { hasSameKey, isRenewal, successionValues, verifyRootStep } from "../../ca/core/roots/root-steps.js";
import { extendRoot } from "../mesh/root-renewal.js";
import { uncertified } from "../issuer/operated-mesh.js";
import { openSecondRoot } from "../issuer/second-root.js";
import { crossCertificatesBy } from "../../ca/client/roots/ledger-certificates.js";
import { type LedgerRoots, ifValid, lastingSeparator } from "../../ca/client/roots/ledger-roots.js";

const NAMING_FILE = "spare-naming.sig";
const PROPOSAL_SECONDS = 7 * 86_400;

export interface RootWork {
  readonly operator: OperatorFolder;
  readonly ledger: MeshLedger;
  readonly sender: TransactionSender;
  /** Seconds since 1970. */
  readonly now: number;
}

/**
 * Extends the root to `lifetime` seconds from now, and certifies the group keys for as long.
 * @throws SwarmkeepError `root-not-extended`, `root-not-in-force`, `contracts-too-old`, `root-signature-needed`,
 * `certificate-foreign`, `overlap-would-end`
 */
export async function renewRoot({ operator, ledger, sender, now }: RootWork, lifetime?: number): Promise<void> {
  await expectChangeableRoot(ledger);
  const [{ root, folder }, roots] = [operator, await readRoots(ledger)];
  expectInForce(root, roots);
  await expectOwnNames(ledger, folder.path);
  const renewal = { current: roots.current, name: `root-${roots.steps.length + 1}`, now, lifetime };
  await extendRoot(root, renewal, (certificate) => certifyUnderRoot(ledger, { ...root, certificate }, sender));
}

/**
 * Records the certificates in service as the folder's own, including a renewal of the root.
 * @param confirm called first, with their newest names and the root's end; a rejection prevents it
 * @throws SwarmkeepError `keys-uncertified`
 */
export async function adoptCertificates(
  { operator: { folder, root }, ledger }: Pick<RootWork, "operator" | "ledger">,
  confirm: (names: CertifiedNames, rootEnds: number) => Promise<void>,
): Promise<CertifiedNames> {
  const [inService, { current }] = [await inheritedCertificates(ledger), await readRoots(ledger)];
  const names = namesOf(inService.at(-1) ?? uncertified((await groupFacts(ledger)).generation));
  await confirm(names, current.notAfter);
  await recordAsOwn(
    folder.path,
    inService.map(({ encoded }) => encoded),
  );
  if (isRenewal(current, decodeX509Certificate(root.certificate, "root")))
    await selectRoot(folder.path, current.encoded);
  return names;
}

/** Returns the signature of the current root that names `next` as its successor. */
function signSuccession(
  { operator, ledger }: RootWork,
  roots: LedgerRoots,
  next: X509Certificate,
  isSpare: boolean,
): Promise<Uint8Array> {
  expectInForce(operator.root, roots);
  return signedStep(operator.root, ledger.mesh, successionValues(roots.replaced.length + 1, next, isSpare), isSpare);
}

function signedStep(
  root: RootAuthority,
  mesh: MeshFile,
  values: ReturnType<typeof successionValues>,
  isSpare: boolean,
) {
  const digest = statementDigest(lastingSeparator(mesh), "RootSuccession", values);
  return root.sign(`root-${isSpare ? "spare" : "succession"}-${values.number}`, digest);
}

/**
 * Rejects a new root key that the mesh has used before.
 * @throws Refusal `root-replayed`
 */
async function expectUnused(
  operator: OperatorFolder,
  { certificates }: LedgerRoots,
  next: X509Certificate,
): Promise<void> {
  const second = await openSecondRoot(operator);
  if (![...certificates, ...(second ? [second] : [])].some((root) => hasSameKey(root, next))) return;
  throw new Refusal("root-replayed", "this key is or was a root key of the mesh", {
    advice: "Use a new key; `swarmkeep mesh root renew` extends the present one.",
  });
}

/** Names the key in the founder's spare folder as the successor of the current root. Nothing is published. */
export async function nameSpare(work: RootWork): Promise<void> {
  const { path } = work.operator.folder;
  const [roots, next] = [await readRoots(work.ledger), await readRootCertificate(spareFolder(path))];
  await expectUnused(work.operator, roots, next);
  await storeNaming(work.operator, work.ledger.mesh, next, await signSuccession(work, roots, next, true));
}

/** Works like `nameSpare` for a mesh that was just founded, whose ledger may not be final yet. It can be repeated. */
export async function nameFirstSpare(operator: OperatorFolder, mesh: MeshFile): Promise<void> {
  const { folder, root } = operator;
  if (!hasUnnamedSpare(folder.path) || existsSync(folder.file("later-roots"))) return;
  const next = await readRootCertificate(spareFolder(folder.path));
  await storeNaming(operator, mesh, next, await signedStep(root, mesh, successionValues(1, next, true), true));
}

async function storeNaming(
  { folder, root }: OperatorFolder,
  mesh: MeshFile,
  next: X509Certificate,
  signature: Uint8Array,
): Promise<void> {
  const spare = spareFolder(folder.path);
  await writeAtomically(join(spare, NAMING_FILE), signature);
  await writeAtomically(namedSpareFile(folder.path, root.certificate), next.encoded);
  // The mesh file is written last, and marks the folder as complete.
  await writeMeshFile(join(spare, "mesh.json"), mesh);
}

/** Copies a spare key into the founder's folder, and returns its certificate. */
export async function importSpare({ operator, ledger }: RootWork, spare: OperatorFolder): Promise<Uint8Array> {
  const { certificate } = spare.root;
  const naming = await namingIn(spare.folder.path, certificate, ledger);
  if (spare === operator) return certificate;
  await addLaterRoot(operator.folder.path, (empty) =>
    copyRoot(spare.folder.path, spare.sealer, empty, operator.sealer),
  );
  await writeAtomically(join(folderOfKey(operator, spare.root), NAMING_FILE), naming);
  return certificate;
}

/**
 * Reads and verifies the signature by which the current root has designated a spare key.
 * @throws SwarmkeepError `not-a-spare`
 */
async function namingIn(folder: string, certificate: Uint8Array, ledger: MeshLedger): Promise<Uint8Array> {
  const [signature, { certificates }] = [await readIfPresent(join(folder, NAMING_FILE), 64), await readRoots(ledger)];
  const step = signature && { certificate, isSpare: true, signature };
  if (step && ifValid(() => verifyRootStep(step, certificates, lastingSeparator(ledger.mesh), nativeSignatures)))
    return step.signature;
  throw new SwarmkeepError(`${folder} has no spare key that the current root has named for this mesh`, {
    kind: "refused",
    code: "not-a-spare",
    advice: "Give the folder spare-root of the founder's folder, or a copy of it from after the last replacement.",
    details: { folder },
  });
}

/**
 * Returns the folder that holds the new root's key files.
 * @throws SwarmkeepError `no-new-root`
 */
function folderOfKey({ folder, root }: OperatorFolder, next: Pick<X509Certificate, "key">): string {
  const later = laterKeyFolder(folder.path, next.key);
  if (existsSync(later)) return later;
  if (hasSameKey(root, next)) return folder.path;
  throw new SwarmkeepError(`${folder.path} does not have the new root key of this proposal`, {
    kind: "usage",
    code: "no-new-root",
    advice: "Use the folder in which the proposal was made, or make a new proposal.",
  });
}

/**
 * Path of the cross-certificate that is saved with the proposal. After a theft, the new root copies its names from there.
 */
const modelPath = (operator: OperatorFolder, next: X509Certificate): string =>
  join(folderOfKey(operator, next), "proposed-names.der");

/**
 * Proposes a key of the founder's folder as the next root.
 * @param overlap seconds; 0 if the old key is stolen
 * @param stated names in place of the folder's own, if the old key is stolen
 * @returns also the names that the new key will certify, and those in service if they differ
 * @throws SwarmkeepError `certificate-foreign`, `names-unknown`
 */
export async function proposeReplacement(
  { operator, ledger, now }: RootWork,
  certificate: Uint8Array,
  isSpare: boolean,
  overlap: number,
  stated: StatedNames = {},
) {
  const [roots, next] = [await readRoots(ledger), decodeX509Certificate(certificate, "root")];
  if (!isSpare) expectInForce(operator.root, roots);
  await expectUnused(operator, roots, next);
  const theft = overlap === 0 ? await namesAfterTheft(ledger, operator.folder.path, stated) : undefined;
  const model = await (theft === undefined
    ? expectOwnNames(ledger, operator.folder.path)
    : modelOf(ledger, next, theft.names));
  if (model !== undefined) await writeAtomically(modelPath(operator, next), model.encoded);
  const waiting = isSpare ? Number((await ledger.contracts.anchor.parameters()).recoverySeconds) : 0;
  const fields = {
    number: BigInt(roots.replaced.length + 1),
    certificate: toHex0x(certificate),
    isSpare: BigInt(isSpare),
    overlapUntil: BigInt(overlap === 0 ? 0 : Math.min(now + waiting + overlap, roots.current.notAfter)),
    expiry: BigInt(now + PROPOSAL_SECONDS),
  };
  const proposal = await ROOT_REPLACEMENT.propose(ledger, fields, async () => "");
  return { proposal, names: model && namesOf(model), dropped: theft?.dropped };
}

/**
 * Takes an approved replacement as far as the ledger allows, and certifies the group keys with the new key.
 * @param confirm called before the submission, with the names that the new key will certify; a rejection prevents it
 * @returns the new root, or the end of the waiting time
 * @throws SwarmkeepError `overlap-would-end`
 */
export async function replaceRoot(
  work: RootWork,
  proposal: ReplacementProposal,
  confirm: (names: CertifiedNames | undefined) => Promise<void>,
): Promise<{ readonly root: RootAuthority } | { readonly waitsUntil: number }> {
  const { operator, ledger, sender, now } = work;
  const next = proposedRoot(proposal);
  const saved = await readIfPresent(modelPath(operator, next), MAXIMUM_X509_LENGTH);
  let model = saved && decodeX509Certificate(saved, "crossCertificate");
  const root = await openRootOf(next.encoded, operator.folder.path, operator.sealer, operator.custody);
  const request = toHex0x(ROOT_REPLACEMENT.digest(proposal));
  const isDone = (await readRoots(ledger)).certificates.some(({ encoded }) => equalBytes(encoded, next.encoded));
  if (!isDone && (await waitingRoot(ledger))?.request !== request) {
    const isStolen = proposal.overlapUntil === 0n;
    if (!isStolen) model = await expectProposedNames(ledger, operator.folder.path, model);
    await submit(work, proposal, root, async () => {
      await confirm(model && namesOf(model));
      if (model !== undefined) await writeAtomically(modelPath(operator, next), model.encoded);
    });
  }
  const waiting = await waitingRoot(ledger);
  if (waiting?.request === request) {
    if ((await blockTime(ledger.endpoint, "latest")) <= waiting.until) return { waitsUntil: waiting.until };
    const data = ledger.contracts.anchor.interface.encodeFunctionData("completeRootReplacement", [next.encoded]);
    await sender.send({ to: ledger.addresses.anchor, data, action: "complete the replacement of the root" });
  }
  const roots = await readRoots(ledger);
  expectInForce(root, roots);
  await selectRoot(operator.folder.path, roots.current.encoded);
  // A lost key must not block its own replacement, which is complete with the spare key's first certificate.
  const endOverlap =
    proposal.isSpare === 1n &&
    crossCertificatesBy((await readCertifiedState(ledger)).projection, roots.current).size === 0;
  await certifyUnderRoot(ledger, root, sender, { model, endOverlap });
  // The spare key's certificate may have expired in storage.
  if (roots.current.notAfter < now) await renewRoot({ ...work, operator: { ...operator, root } });
  return { root };
}

async function submit(
  work: RootWork,
  proposal: ReplacementProposal,
  root: RootAuthority,
  confirm: () => Promise<void>,
): Promise<void> {
  const { operator, ledger, sender } = work;
  await ROOT_REPLACEMENT.expectPossible(ledger, proposal);
  await confirm();
  const old =
    proposal.isSpare === 1n
      ? await namingIn(folderOfKey(operator, root), root.certificate, ledger)
      : await signSuccession(work, await readRoots(ledger), proposedRoot(proposal), false);
  const next = await root.sign(`new-root-consent-${proposal.number}`, ROOT_REPLACEMENT.digest(proposal));
  const signed = { ...proposal, signatures: { old, next } };
  await withSigners(ledger, (signers) => ROOT_REPLACEMENT.submit(ledger, signers, sender, signed));
}
