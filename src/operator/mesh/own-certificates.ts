/**
 * The cross-certificates that the founder's folder has signed (docs/protocol/root.md). A thief of the root key can publish
 * valid certificates with other names, which only this record tells apart from the founder's own.
 */
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { parsePem, pem } from "../../base/encoding/pem.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { readMeshFacts } from "../../base/encoding/x509/x509-root.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { crossCertificatesBy } from "../../ca/client/roots/ledger-certificates.js";
import { rootsOf } from "../../ca/client/roots/ledger-roots.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { MeshState } from "../../committee/client/mesh-state.js";
import { describeNames, namesOf } from "./certified-names.js";
import { readCertifiedState } from "./root-state.js";

const FILE = "cross-certificates.pem";
/** The file keeps this many certificates, each of at most 5,700 bytes in PEM. */
const KEPT = 128;
const MAXIMUM_BYTES = 1 << 20;

export const IF_FOREIGN =
  "If the founder signed it from another copy of this folder, run `swarmkeep mesh root adopt`. Otherwise the root key is stolen: run `swarmkeep mesh root replace --stolen`.";

export interface Authorship {
  /** The cross-certificates in service from which the root inherits, the newest last. */
  readonly inService: readonly X509Certificate[];
  /**
   * The last certificate that this folder has signed and published. Undefined if it has no record of one, as a folder of
   * an earlier release and that of a spare key.
   */
  readonly own: X509Certificate | undefined;
  /** Those in service that this folder has not signed, since its record began. */
  readonly foreign: readonly X509Certificate[];
}

export const generationOf = (cross: X509Certificate): number => readMeshFacts(cross, "crossCertificate").generation;

/** Returns the cross-certificates in service from which the root inherits its names, the newest last. */
export async function inheritedCertificates(ledger: MeshLedger): Promise<X509Certificate[]> {
  return inheritedIn(await readCertifiedState(ledger), ledger);
}

function inheritedIn({ projection }: MeshState, { mesh }: MeshLedger): X509Certificate[] {
  const { current, replaced, overlapUntil } = rootsOf(projection, mesh);
  const own = crossCertificatesBy(projection, current);
  // A new root key inherits the names that the previous key certified, unless that key was stolen.
  const previous = own.size > 0 || overlapUntil === 0 ? undefined : replaced.at(-1);
  return [...(previous === undefined ? own : crossCertificatesBy(projection, previous)).values()];
}

/** Compares the ledger with a folder's record. @throws SwarmkeepError `own-certificates-damaged` */
export async function authorshipOf(ledger: MeshLedger, folder: string): Promise<Authorship> {
  const [state, recorded] = [await readCertifiedState(ledger), await readRecord(folder)];
  const posted = new Set([...state.projection.certifications.values()].flat());
  // A certificate is recorded before it is sent, so the record may have some that never reached the ledger.
  const published = recorded.filter(({ encoded }) => posted.has(toHex0x(encoded)));
  const inService = inheritedIn(state, ledger);
  const isForeign = (cross: X509Certificate): boolean => {
    const generation = generationOf(cross);
    // Compare with the last one only: after a move, a thief can publish an earlier one again.
    const last = published.findLast((one) => generationOf(one) === generation);
    if (last !== undefined) return !equalBytes(last.encoded, cross.encoded);
    return published.some((one) => generationOf(one) < generation);
  };
  return { inService, own: published.at(-1), foreign: inService.filter(isForeign) };
}

/**
 * Keeps the founder from signing names that a thief has published, which would make them the founder's own.
 * @param read the certificate to check; by default the newest in service
 * @returns the checked certificate. Copy names only from this one, since a thief can publish another at any moment
 * @throws SwarmkeepError `certificate-foreign`, `own-certificates-damaged`
 */
export async function expectOwnNames(
  ledger: MeshLedger,
  folder: string,
  read?: X509Certificate,
): Promise<X509Certificate | undefined> {
  const { inService, own } = await authorshipOf(ledger, folder);
  const newest = read ?? inService.at(-1);
  if (own === undefined || newest === undefined) return newest;
  const [found, expected] = [newest, own].map((cross) => describeNames(namesOf(cross)));
  if (found === expected) return newest;
  throw new SwarmkeepError(
    `this folder did not sign the newest certificate of the group keys, which has ${found}; its own last one has ${expected}`,
    { kind: "refused", code: "certificate-foreign", advice: IF_FOREIGN, details: { folder } },
  );
}

/**
 * Returns the certificate whose names the key of a planned replacement is to certify.
 * @param proposed the one whose names the founder saw in the proposal. A folder without a record knows no others
 * @throws SwarmkeepError `certificate-foreign`, `own-certificates-damaged`
 */
export async function expectProposedNames(
  ledger: MeshLedger,
  folder: string,
  proposed: X509Certificate | undefined,
): Promise<X509Certificate | undefined> {
  const newest = await expectOwnNames(ledger, folder);
  if (proposed === undefined || newest === undefined || (await authorshipOf(ledger, folder)).own !== undefined)
    return newest;
  const [found, expected] = [newest, proposed].map((cross) => describeNames(namesOf(cross)));
  if (found === expected) return newest;
  throw new SwarmkeepError(
    `the newest certificate of the group keys has ${found}, but the proposal showed ${expected}`,
    {
      kind: "refused",
      code: "certificate-foreign",
      advice: IF_FOREIGN,
      details: { folder },
    },
  );
}

/** Appends certificates to a folder's record. @throws SwarmkeepError `own-certificates-damaged` */
export async function recordAsOwn(folder: string, certificates: readonly Uint8Array[]): Promise<void> {
  const all = [...(await readRecord(folder)).map(({ encoded }) => encoded), ...certificates].slice(-KEPT);
  await writeAtomically(join(folder, FILE), all.map((one) => pem("CERTIFICATE", one)).join(""), PUBLIC_FILE);
}

async function readRecord(folder: string): Promise<X509Certificate[]> {
  const path = join(folder, FILE);
  const content = await readIfPresent(path, MAXIMUM_BYTES);
  if (content === undefined) return [];
  try {
    const all = parsePem(decodeText(content)).map(({ der }) => decodeX509Certificate(der, "crossCertificate"));
    if (all.length === 0) throw new Refusal("malformed", "it has no certificate");
    for (const cross of all) namesOf(cross);
    return all;
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    throw new SwarmkeepError(`${path} is damaged: ${cause.message}`, {
      kind: "environment",
      code: "own-certificates-damaged",
      advice: "Restore it from a backup, or remove it and run `swarmkeep mesh root adopt`.",
      details: { path },
      cause,
    });
  }
}
