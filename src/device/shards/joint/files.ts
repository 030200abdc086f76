/** The files of a device's joint shards, besides the secrets in its keystore. */
import { existsSync } from "node:fs";

import { type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { type Reader, bytes, tuple } from "../../../base/encoding/reader.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import { plainView } from "../../../base/runtime/kdf.js";
import { type JointEntry, MAXIMUM_JOINT_ENTRY_BYTES, decodeJointEntry } from "../../../shards/core/joint/entry.js";
import { type JointTerms, decodeJointTerms, encodeJointTerms } from "../../../shards/core/joint/terms.js";
import { masterCode, ownerFingerprint } from "../../../shards/core/master-approval.js";
import { JOINT_FOLDER } from "../../store.js";
import type { Rebuilt } from "../shards-interface.js";

export function jointFiles({ file }: Pick<DataFolder, "file">) {
  return {
    folder: file(JOINT_FOLDER),
    /** A copy of the current `Certified`, for readers without lock or passphrase. Exists while the device uses joint shards. */
    certified: file(JOINT_FOLDER, "entry.cbor"),
    /** The code of the pinned owner. */
    owner: file(JOINT_FOLDER, "owner.txt"),
    /** Exists from a pin by the device's user until the device has a key for it. */
    openPin: file(JOINT_FOLDER, "open-pin"),
    /** See `former-owners.ts`. */
    former: file(JOINT_FOLDER, "former"),
    /** Asks the next holder of the lock to drop the current and the pending key. */
    recovered: file(JOINT_FOLDER, "recovered"),
    /** Exists from the members' word that the key's version is over until the device has a key that they accept. */
    ended: file(JOINT_FOLDER, "ended"),
    tree: file(JOINT_FOLDER, "one-time.keys"),
    /** Counters, by the key's serial number. */
    oneTime: file(JOINT_FOLDER, "one-time.json"),
    messages: file(JOINT_FOLDER, "messages.json"),
    /** The number of the last request for a certification. */
    requests: file(JOINT_FOLDER, "requests.json"),
    retained: file(JOINT_FOLDER, "retained-keys.sealed"),
    erasureTime: file(JOINT_FOLDER, "erasure-time.json"),
  } as const;
}

export type JointFiles = ReturnType<typeof jointFiles>;

/** The public part of a key. */
export interface Certified {
  readonly signedEntry: Uint8Array;
  readonly claims: JointEntry;
  /** The newest terms of its version, which may have been shortened since the entry was signed. */
  readonly terms: JointTerms;
}

const readFields = tuple({ signedEntry: bytes(1, MAXIMUM_JOINT_ENTRY_BYTES), terms: bytes(1, 128) });

export const readCertified: Reader<Certified> = (value, field) => {
  const { signedEntry, terms } = readFields(value, field);
  return { signedEntry, claims: decodeJointEntry(signedEntry), terms: decodeJointTerms(terms) };
};

export function certifiedValue({ signedEntry, terms }: Certified): CborValue {
  return [signedEntry, encodeJointTerms(terms)];
}

/** Returns undefined also if the copy is damaged: the next use with a connection writes it again. */
export async function readCopy(files: JointFiles): Promise<Certified | undefined> {
  const content = await readIfPresent(files.certified);
  try {
    const limits = { maximumLength: 1_024, maximumDepth: 1 };
    return content && readCertified(decodeCbor(plainView(content), "entry", limits), "entry");
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

export async function updateCopy(files: JointFiles, certified: Certified): Promise<void> {
  const [content, stored] = [encodeCbor(certifiedValue(certified)), await readIfPresent(files.certified)];
  if (stored === undefined || Buffer.compare(stored, content) !== 0) await writeAtomically(files.certified, content);
}

export function ownerCodeOf({ settings }: JointTerms): string {
  return masterCode(ownerFingerprint(settings.owner));
}

/** Returns the end of a key's period, and of its use while the device obtains no other. */
export function endsOf({ claims, terms }: Certified): { until: number; keepUntil: number } {
  const until = Math.min(claims.until, terms.validUntil);
  return { until, keepUntil: Math.min(claims.keepUntil, until + terms.keepSeconds) };
}

export function summaryOf(certified: Certified): NonNullable<Rebuilt["joint"]> {
  const { period, turn } = certified.claims;
  return { period, turn, ...endsOf(certified), owner: ownerCodeOf(certified.terms) };
}

/** Ends the use of a key that a thief of the group keys can have certified, and forgets its version. */
export async function forgetJointKey(folder: DataFolder): Promise<void> {
  const files = jointFiles(folder);
  if (existsSync(files.folder)) await writeAtomically(files.recovered, "");
  if (existsSync(files.certified)) await writeAtomically(files.certified, "");
}
