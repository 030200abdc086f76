/** Keeps the trust bundle and the revocation heads of a program that verifies devices, in the same files as the commands. */
import { join } from "node:path";

import { readHex } from "../../base/encoding/hex.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { makeFolder } from "../../base/runtime/atomic-file.js";
import { hasDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshTrust, newestFactsIn } from "../../ca/core/bundle.js";
import type { HeadMemory } from "../../ca/core/head-memory.js";
import { loadChecks } from "../open.js";
import { openHeadMemory, verifierHeadFile } from "../revocation/head-file.js";
import { storedBundles, takeBundle } from "./last-bundle.js";
import { type VerifierTime, verifierTime } from "../../base/statements/verifier-time.js";

export interface VerifierOptions {
  /** SHA-256 of the mesh's root certificate, as bytes or hexadecimal digits. Keep it after a replacement of the root. */
  readonly rootFingerprint: Uint8Array | string;
  /**
   * A trust bundle. Take the first from a source that you trust. Later ones may come from anywhere, since each has to
   * follow from the stored one. Default: the stored one.
   */
  readonly bundle?: Uint8Array | undefined;
  /**
   * Accepts a recovery: the fingerprint that `mesh certify` printed. Pass it once, with the new `bundle`, while nothing
   * else uses the folder: an open memory would store the heads of the old keys again.
   */
  readonly recovered?: Uint8Array | string | undefined;
  /** Seconds since 1970, or `"unknown"` on a device without a clock. Default: the system's time. */
  readonly now?: VerifierTime | undefined;
}

const OPTIONS = ["rootFingerprint", "bundle", "recovered", "now"];

/** The arguments of `verifyPresentation` and `verifyMessage` that describe the verifier. */
export interface StoredVerifier {
  readonly trust: MeshTrust;
  readonly memory: HeadMemory;
  readonly checks: SignatureChecks;
}

/**
 * Opens or creates a verifier's folder, which keeps one mesh's last trust bundle and the revocation heads seen so far.
 * Processes and commands can share the folder. Call it again with each new bundle, and then use only the new result.
 * @throws SwarmkeepError `bad-verifier-option`, `bad-time`, `no-bundle`, `root-file-damaged`, `head-file-damaged`, and
 * those of files; Refusal as `nextBundle`, in which case the stored bundle stays
 * @example
 * ```ts
 * const { rootFingerprint } = provisioning;
 * await openVerifier(folder, { rootFingerprint, bundle, now });
 * // After a restart:
 * (await openVerifier(folder, { rootFingerprint, now })).trust.generation; // => 1
 * ```
 */
export async function openVerifier(folder: string, options: VerifierOptions): Promise<StoredVerifier> {
  // With a misspelt `bundle`, the verifier would silently keep its stored one, and so miss a re-key.
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) throw badOption("option", unknown, `only these options: ${OPTIONS.join(", ")}`);
  const { bundle } = options;
  const now = verifierTime(options.now);
  const rootFingerprint = fingerprintOf("rootFingerprint", options.rootFingerprint);
  const recovered = options.recovered === undefined ? undefined : fingerprintOf("recovered", options.recovered);
  if (bundle !== undefined && !(bundle instanceof Uint8Array)) {
    throw badOption("bundle", bundle, "the bundle's bytes as a Uint8Array or Buffer");
  }
  // Commands in a device's folder would trust the stored bundle, although it was not checked against the device's keys.
  if (await hasDataFolder(folder)) throw badOption("folder", folder, "a folder that no other role uses for its data");

  await makeFolder(folder);
  const checks = await loadChecks();
  const [stored, ...others] = await storedBundles(folder, checks);
  if (others.length > 0) throw badOption("folder", folder, "a folder for each mesh, since this one has several");
  const offered = bundle ?? stored?.bundle;
  if (offered === undefined) {
    throw new SwarmkeepError(`${folder} has no trust bundle yet`, {
      kind: "usage",
      code: "no-bundle",
      advice: "Pass `bundle`, from a source that you trust.",
    });
  }
  // The stored bundle decides the mesh, so that no offer can begin a fresh memory.
  const memory = join(folder, verifierHeadFile(newestFactsIn(stored?.bundle ?? offered).meshId));
  const offer = {
    offered,
    isStored: bundle === undefined,
    ofDevice: undefined,
    memory,
    isNamedByOffer: stored === undefined,
  };
  const { trust } = await takeBundle({ ...offer, pins: { rootFingerprint, recovered, now } }, checks);
  return { trust, memory: await openHeadMemory(memory), checks };
}

/** Takes bytes, plain digits, or `ab:cd:...` as openssl prints it. */
function fingerprintOf(option: string, given: Uint8Array | string): Uint8Array {
  const bytes = typeof given === "string" ? readHex(given.trim().replaceAll(":", "")) : given;
  if (bytes instanceof Uint8Array && bytes.length === 32) return bytes;
  throw badOption(option, given, "a SHA-256 fingerprint as 32 bytes or 64 hexadecimal digits");
}

function badOption(option: string, value: unknown, wanted: string): SwarmkeepError {
  const shown = value instanceof Uint8Array ? `${value.length} bytes` : JSON.stringify(String(value).slice(0, 200));
  return new SwarmkeepError(`a verifier cannot use ${shown} as its ${option}`, {
    kind: "usage",
    code: "bad-verifier-option",
    advice: `Give openVerifier ${wanted}.`,
    details: { option },
  });
}
