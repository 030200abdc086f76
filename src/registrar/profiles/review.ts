/** Applies a profile to a fleet's devices as validators would, before anything is changed. Needs no passphrase. */
import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { readMeshFacts } from "../../base/encoding/x509/x509-root.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { refused } from "../../base/statements/errors.js";
import { patternName } from "../../ca/core/names/device-names.js";
import { COMMON_NAMES, DNS_NAMES, IP_ADDRESSES, PROFILE_CELLS, SERIALS } from "../../ca/core/names/device-page.js";
import { applyProfile } from "../../ca/core/profiles/device-profile.js";
import { type CertificateProfile, columnsOf } from "../../ca/core/profiles/profile.js";
import type { ProfileCells } from "../../ca/core/profiles/profile-cells.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { BatchFacts } from "../../fleet/batch-folder.js";
import { withLabelColumns } from "../../fleet/inventory/label-headings.js";
import type { DeviceCells } from "../../fleet/device-columns.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { cellProblem, cellsOf } from "../../fleet/profiles/device-cells.js";
import { grantCommand, optionsToGrant } from "../../fleet/profiles/lacking-grants.js";
import type { ProfileReview, SampleCertificate } from "../../fleet/profiles/review-types.js";
import { sampleCertificate } from "../../fleet/profiles/sample.js";
import { readRevoked } from "../../fleet/revocation.js";
import { storedSerials } from "../../fleet/serial-file.js";
import { columnsIn } from "../../fleet/setting-kinds.js";
import { newestCrossCertificate, validNameGrants } from "../../operator/mesh/certification.js";

const SHOWN_REASONS = 3;

export interface Candidate extends DeviceCells, Pick<BatchFacts, "scope" | "lifetimeSeconds" | "deviceClass"> {
  /** Names the device or its row in a message. */
  readonly place: string;
}

export interface Reviewer {
  readonly ledger: MeshLedger;
  readonly folder: string;
  readonly account: string;
  /** Undefined for a new fleet. */
  readonly fleetId: number | undefined;
}

export interface Review extends ProfileReview {
  /** The first problem that no grant removes. */
  readonly problem: SwarmkeepError | undefined;
}

/** Yields the devices of a fleet that this folder has, unless they are revoked. */
export async function* livingDevices({ ledger, folder, fleetId }: Reviewer): AsyncGenerator<Candidate> {
  const [inventory, isRevoked] = [await openInventory(folder, [fleetId ?? 0]), await readRevoked(ledger)];
  for (const { name: batch, facts } of inventory.batches) {
    const { scope, lifetimeSeconds, deviceClass } = facts;
    for await (const device of inventory.devices({ batch }))
      if (!isRevoked(device.index))
        yield { ...device, scope, lifetimeSeconds, deviceClass, place: `device ${device.index}` };
  }
}

export async function reviewProfile(
  reviewer: Reviewer,
  profile: CertificateProfile,
  devices: AsyncIterable<Candidate> | Iterable<Candidate>,
): Promise<Review> {
  const [columns, now] = [columnsOf(profile), seconds(systemClock)];
  const rights = { registrar: reviewer.account, grants: await validNameGrants(reviewer.ledger) };
  const [lacking, reasons] = [new Set<string>(), new Set<string>()];
  function checkGrants(cells: ProfileCells): void {
    const { ungranted, omissions } = applyProfile({ profile, cells, rights: () => rights }, now);
    for (const name of ungranted) lacking.add(name);
    for (const { code, message } of omissions)
      if (code === "name-not-allowed" && reasons.size < SHOWN_REASONS) reasons.add(message);
  }
  // Also for a folder without devices.
  checkGrants(new Map());
  let [first, largest, problem]: [Candidate?, { device: Candidate; bytes: number }?, SwarmkeepError?] = [];
  const stored = columnsIn((await storedSerials(reviewer.folder, reviewer.fleetId ?? 0, PROFILE_CELLS)).pattern);
  for await (const listed of devices) {
    const device = withLabelColumns(listed, columns, stored);
    first ??= device;
    if (columns.length === 0) break;
    const cells = cellsOf(columns, device);
    const bytes = Buffer.byteLength([...cells.values()].join(""));
    if (bytes > (largest?.bytes ?? -1)) largest = { device, bytes };
    problem ??= cellProblem(profile, device, device.place);
    checkGrants(cells);
  }
  let sample: SampleCertificate | null = null;
  try {
    if (first && !problem) sample = await sampleOf(reviewer, profile, first);
    if (largest && !problem) await sampleOf(reviewer, profile, largest.device);
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "name-not-allowed") throw error;
    problem = error;
  }
  return {
    sample,
    problem,
    leftOut: [...reasons],
    grantCommand: lacking.size === 0 ? null : grantCommand(reviewer.account, optionsToGrant(profile, lacking)),
  };
}

/**
 * Returns the public part of a review.
 * @param needsGrants false for a dry run, which only reports them
 * @throws SwarmkeepError `bad-profile-cell`, `name-not-allowed`
 */
export function expectUsable({ problem, ...review }: Review, needsGrants: boolean): ProfileReview {
  if (problem !== undefined) throw problem;
  if (review.grantCommand === null || !needsGrants) return review;
  throw refused(
    "name-not-allowed",
    `the profile needs a further grant: ${review.leftOut[0]}`,
    `Nothing was changed. Ask the validators' operators for \`${review.grantCommand}\`. \`swarmkeep up\` takes the same names and usages. A column with many values needs a prefix, which one grant covers.`,
  );
}

async function sampleOf(
  { ledger, folder, fleetId = 0 }: Reviewer,
  profile: CertificateProfile,
  device: Candidate,
): Promise<SampleCertificate> {
  const [{ index, scope, deviceClass, lifetimeSeconds }, notBefore] = [device, seconds(systemClock)];
  const [commonNames, serials, hosts, addresses] = await Promise.all(
    [COMMON_NAMES, SERIALS, DNS_NAMES, IP_ADDRESSES].map((kind) => storedSerials(folder, fleetId, kind)),
  );
  const [commonName, serialNumber] = [commonNames?.serials.get(index), serials?.serials.get(index)];
  const names = [
    ...(hosts?.hostPatterns ?? []).map((pattern) => patternName(pattern, index, serialNumber)),
    ...[hosts, addresses].map((table) => table?.serials.get(index)),
  ];
  const ownNames = [...new Set(names.flatMap((name) => name ?? []))].sort();
  const cross = await newestCrossCertificate(ledger);
  const { generation = 1, crlUrl } = cross === undefined ? {} : readMeshFacts(cross, "crossCertificate");
  const cells = cellsOf(columnsOf(profile), device);
  const granting = (spaces: readonly string[]) => {
    const grants = spaces.map((space) => ({ grantId: 0, registrar: "", space, expiry: Infinity }));
    return applyProfile({ profile, cells, rights: () => ({ registrar: "", grants }) }, notBefore);
  };
  const validity = { notBefore, expires: notBefore + lifetimeSeconds };
  return sampleCertificate(
    { index, scope, deviceClass, generation, ...validity, commonName, serialNumber, ownNames },
    { label: meshLabel(ledger.mesh.meshId), crlUrl },
    granting(granting([]).ungranted).profile,
  );
}
