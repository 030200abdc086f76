/** Applies `nextBundle` for commands and `openVerifier`, which store their last bundle beside their memory of heads. */
import { readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { makeFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { waitForLock } from "../../base/runtime/lock.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { readBundleFile } from "../../ca/client/bundle-file.js";
import { type MeshTrust, rootsIn } from "../../ca/core/bundle.js";
import { type TrustPins, type TrustedBundle, nextBundle, reopenBundle } from "../../ca/core/next-bundle.js";
import { isRecoveryStep } from "../../ca/core/recovery-step.js";
import { hasSameKey } from "../../ca/core/roots/root-steps.js";
import { forgetHeads, openHeadMemory } from "../revocation/head-file.js";
import { readVerifierMarks } from "./verifier-marks.js";
import { verifierTime } from "../../base/statements/verifier-time.js";

export interface BundleOffer {
  readonly offered: Uint8Array;
  /** Whether `offered` was read from the folder, where another process may have replaced it since. */
  readonly isStored?: boolean;
  readonly pins: TrustPins;
  /** The bundle of the device whose folder is used. Only its agent replaces it. */
  readonly ofDevice: Uint8Array | undefined;
  /** Path of the memory of heads. */
  readonly memory: string;
  /** Whether the memory's name comes from the offered bundle's mesh id. */
  readonly isNamedByOffer: boolean;
}

const FILE_NAME = /^bundle-.+\.cbor$/;
const LOCK_MILLISECONDS = 30_000;

/**
 * Returns the bundle in force after an offer, and stores it.
 * @throws Refusal as `nextBundle`; SwarmkeepError `root-file-damaged`, `generation-file-damaged`, `folder-locked`, and
 * those of files
 */
export async function takeBundle(offer: BundleOffer, checks: SignatureChecks): Promise<TrustedBundle> {
  const stem = join(dirname(offer.memory), `bundle-${basename(offer.memory, ".json")}`);
  const [path, lockFolder] = [`${stem}.cbor`, `${stem}.lock`];
  const unlocked = await decide(path, offer, checks);
  if (!unlocked.isNew) return unlocked;
  // The lock has a folder of its own, since a running agent holds that of a device's folder.
  await makeFolder(lockFolder);
  const lock = await waitForLock(lockFolder, LOCK_MILLISECONDS);
  try {
    // Another process may have stored a later bundle meanwhile.
    const { bundle, trust, isNew, isRecovery } = await decide(path, offer, checks);
    // A thief's heads can have any date. They go first: after a crash, the repeated recovery would otherwise keep them.
    if (isRecovery) forgetHeads(offer.memory);
    if (isNew) await writeAtomically(path, bundle);
    return { bundle, trust, isNew };
  } finally {
    await lock.release();
  }
}

/** Returns the bundle in force after an offer. It is new if it has to be written to `path`. */
async function decide(
  path: string,
  offer: BundleOffer,
  checks: SignatureChecks,
): Promise<TrustedBundle & { readonly isRecovery: boolean }> {
  const { offered, pins, ofDevice, memory } = offer;
  const stored = await readBundleFile(path, checks, pins.rootFingerprint);
  const marks = stored === undefined ? await readVerifierMarks(memory) : undefined;
  if (offer.isNamedByOffer && marks?.minimumGeneration === 0) await expectOnlyMesh(path, offer, checks);
  const later = stored && laterOf(stored, offer, checks);
  // Without another offer, the device's or the stored bundle is only the default, and not an attempt at a rollback.
  const isDefault = (offered === ofDevice || offer.isStored === true) && pins.recovered === undefined;
  // A recovery may lead to a lower generation than the thief of the old keys has reached.
  const limits = { ...pins, ...marks, ...(pins.recovered !== undefined && { minimumGeneration: 0 }) };
  const { bundle, trust } = nextBundle(
    later ?? ofDevice,
    isDefault ? (later?.bundle ?? offered) : offered,
    limits,
    checks,
  );
  if (pins.recovered !== undefined) expectRecoveredDevice(offer, trust, checks);
  const before = stored?.bundle ?? ofDevice;
  const isRecovery = isRecoveryStep(stored, offered, pins, checks) || (await hasHeadOfThief(offer));
  return { bundle, trust, isRecovery, isNew: isRecovery || before === undefined || !equalBytes(bundle, before) };
}

/**
 * Whether a recovery is confirmed while the newest head is dated ahead. The thief can have led the verifier to the
 * recovered keys, so that the confirmation changes no bundle.
 */
async function hasHeadOfThief({ pins, memory }: BundleOffer): Promise<boolean> {
  const now = verifierTime(pins.now);
  if (pins.recovered === undefined || now === "unknown") return false;
  // A program may verify at a past time, after which honest heads are dated too.
  return ((await openHeadMemory(memory)).mark?.issued ?? 0) > Math.max(now, Date.now() / 1000) + CLOCK_SKEW_SECONDS;
}

/** A recovery would not last while the device trusts the stolen keys, since commands also follow the device's bundle. */
function expectRecoveredDevice(
  { offered, pins, ofDevice }: BundleOffer,
  recovered: MeshTrust,
  checks: SignatureChecks,
): void {
  if (ofDevice === undefined && pins.groupKeys === undefined) return;
  try {
    const { trust } = nextBundle(ofDevice, offered, { ...pins, recovered: undefined }, checks);
    if (trust.former === undefined || recovered.former !== undefined) return;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
  }
  throw new Refusal("wrong-mesh", "the device whose folder is used has not accepted this recovery", {
    advice: "Run `swarmkeep device recover` with the same fingerprint first.",
  });
}

/**
 * Chooses between the stored bundle and the device's bundle or delivery. Each was accepted by the rule, but neither need
 * follow from the other: a bundle can omit old successions, and only one of them may have been told of a recovery.
 */
function laterOf(
  stored: TrustedBundle,
  { ofDevice, pins }: BundleOffer,
  checks: SignatureChecks,
): TrustedBundle | undefined {
  if (ofDevice === undefined && pins.groupKeys === undefined) return stored;
  const own = ofDevice && reopenBundle(ofDevice, checks, pins.rootFingerprint);
  if (stored.trust.generation > ((own?.trust ?? pins.groupKeys)?.generation ?? 0)) return stored;
  try {
    return nextBundle(own, stored.bundle, { ...pins, recovered: undefined }, checks);
  } catch (error) {
    if (error instanceof Refusal) return own;
    throw error;
  }
}

/**
 * A thief of the root key could otherwise get a fresh memory by certifying another mesh id. Roots are compared by key,
 * since the pinned certificate may be a renewal that no stored bundle has.
 */
async function expectOnlyMesh(own: string, { offered, pins }: BundleOffer, checks: SignatureChecks): Promise<void> {
  const pinned = rootsIn(offered).find(({ encoded }) => equalBytes(sha256(encoded), pins.rootFingerprint));
  // `nextBundle` reports a bundle that lacks the pinned root.
  if (pinned === undefined) return;
  for (const { path, bundle } of await storedBundles(dirname(own), checks)) {
    // Another process may just have stored the first bundle of the same mesh.
    if (path === own || !rootsIn(bundle).some((root) => hasSameKey(root, pinned))) continue;
    throw new Refusal("wrong-mesh", `the bundle belongs to another mesh than ${path}, under the same root`, {
      advice: "If this root does certify several meshes, give each a folder of its own with --data.",
    });
  }
}

/** Reads the last bundle of each mesh in a verifier's folder. */
export async function storedBundles(
  folder: string,
  checks: SignatureChecks,
): Promise<{ readonly path: string; readonly bundle: Uint8Array }[]> {
  const found = [];
  for (const name of (await readdir(folder)).filter((one) => FILE_NAME.test(one))) {
    const path = join(folder, name);
    const stored = await readBundleFile(path, checks);
    if (stored !== undefined) found.push({ path, bundle: stored.bundle });
  }
  return found;
}
