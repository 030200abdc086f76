/** Asks custodians and the ledger which keys this client owns. Does not modify the folder's keys. */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { nativeSignatures } from "../../../base/runtime/device-signatures.js";
import { anchorId } from "../../core/audit-anchor.js";
import { followsListed } from "../../core/directory.js";
import type { Target } from "../../core/mandate.js";
import { type KeyRecord, recordDigest } from "../../core/record.js";
import { roleOf } from "../../core/subkeys.js";
import { type CompleteRecord, isCompleteVersion, isSuccessor } from "../../core/succession.js";
import { offeredCandidates } from "../candidates.js";
import type { Access } from "../catching-up.js";
import { releasedIds } from "../deleted-keys.js";
import type { DirectoryEntry } from "../directory-reader.js";

export interface Report {
  readonly target: Target;
  /**
   * The keys that the custodian reports, unverified: for each key id, the record version in its label, or 0 if it has
   * no label.
   */
  readonly held: ReadonlyMap<string, number>;
  /** The error message, if the custodian did not return its list of keys. */
  readonly problem: string | undefined;
}

/** The result of a survey. All key ids are hexadecimal. */
export interface Survey {
  /** The finished keys of the folder by id. */
  readonly known: ReadonlyMap<string, { readonly name: string; readonly record: KeyRecord }>;
  /** Ids of keys that the folder has put aside as deleted. */
  readonly released: ReadonlySet<string>;
  /** The ledger's entries for keys that are neither known nor released, by id. */
  readonly listed: ReadonlyMap<string, DirectoryEntry>;
  /** Why the ledger could not be read. */
  readonly ledgerProblem: string | undefined;
  /** The custodians that were asked. */
  readonly targets: readonly Target[];
  readonly reports: readonly Report[];
}

/**
 * Queries the custodians of the folder's keys, and `others`. If the ledger lists an unknown key, also queries the
 * custodians on offer there.
 * @throws SwarmkeepError for file system errors
 */
export async function surveyKeys(access: Access, others: readonly Target[] = []): Promise<Survey> {
  const { folder } = access;
  const { pin } = folder.identity;
  const [all, released] = await Promise.all([folder.all(), releasedIds(folder)]);
  const known = new Map(all.flatMap(({ name, record }) => (record ? [[idOf(record), { name, record }] as const] : [])));
  const plans = all.flatMap(({ record, pending }) => (record ?? pending?.record)?.plan ?? []);
  const targets = [
    ...others,
    ...plans.flatMap(({ custodians, mandate }) => [...custodians, ...(mandate?.standby ?? [])]),
  ];
  const listed = new Map<string, DirectoryEntry>();
  let ledgerProblem: string | undefined;
  try {
    for (const entry of await listedKeys(access)) {
      const id = bytesToHex(entry.keyId);
      if (!known.has(id) && !released.has(id)) listed.set(id, entry);
    }
    // Unknown subkeys need no wider search: they are held by their main key's custodians, and stay listed after its
    // deletion.
    const lacksKey = [...listed.values()].some(({ keyId }) => roleOf(keyId) !== "subkey");
    if (lacksKey && folder.ledger) targets.push(...(await offeredCandidates(folder.ledger.mesh, pin, [])));
  } catch (error) {
    ledgerProblem = (error as Error).message;
  }
  const distinct = new Map(targets.map((target) => [`${bytesToHex(target.pin)} ${target.endpoint}`, target]));
  const answers = await Promise.all([...distinct.values()].map((target) => reportOf(access, target)));
  // A custodian that has moved answers under both of its addresses.
  const answered = new Set<string>();
  const isFirst = (name: string): boolean => answered.size < answered.add(name).size;
  const reports = answers.filter(({ target, problem }) => problem !== undefined || isFirst(bytesToHex(target.pin)));
  return { known, released, listed, ledgerProblem, targets, reports };
}

/** The ledger's entries for this customer's keys, deleted ones included. @throws LedgerError */
async function listedKeys({ folder, directory }: Access): Promise<DirectoryEntry[]> {
  const entries = [...((await directory?.reader.newest(folder.identity.pin))?.entries.values() ?? [])];
  const anchors = new Set(entries.map(({ keyId }) => bytesToHex(anchorId(keyId))));
  return entries.filter(({ keyId }) => !anchors.has(bytesToHex(keyId)));
}

async function reportOf({ custodians }: Access, target: Target): Promise<Report> {
  try {
    const held = new Map(
      (await custodians.holdings(target)).map(({ keyId, labelled }) => [bytesToHex(keyId), labelled]),
    );
    return { target, held, problem: undefined };
  } catch (error) {
    return { target, held: new Map(), problem: (error as Error).message };
  }
}

/**
 * Fetches the records of an unlabelled key. Each record is checked only against its own receipts, so it may still be
 * invented.
 */
export async function claimedRecords(access: Access, { reports }: Survey, id: string): Promise<CompleteRecord[]> {
  const targets = reports.filter(({ held, problem }) => held.has(id) || problem).map(({ target }) => target);
  const answers = await Promise.allSettled(targets.map((target) => access.custodians.newest(target, hexToBytes(id))));
  return answers
    .flatMap((one) => (one.status === "fulfilled" && one.value !== undefined ? [one.value] : []))
    .filter((one) => isCompleteVersion(one, one.record, nativeSignatures))
    .filter(({ record }) => idOf(record) === id && equalBytes(record.plan.customer, access.folder.identity.pin));
}

/**
 * Returns the record of an unlabelled key, choosing among those that custodians sent the one that the ledger confirms.
 * If the ledger does not list the key, the record has to equal or succeed every other one, and all its custodians have
 * to be among those that were asked.
 * @throws LedgerError
 */
export async function confirmedRecord(access: Access, survey: Survey, id: string): Promise<KeyRecord | undefined> {
  const { pin } = access.folder.identity;
  const claimed = await claimedRecords(access, survey, id);
  const records = claimed
    .map(({ record }) => record)
    .toSorted((a, b) => b.plan.threshold - a.plan.threshold || b.plan.version - a.plan.version);
  const entry = survey.listed.get(id);
  if (entry === undefined) {
    const isAsked = (one: Target): boolean => survey.reports.some(({ target }) => equalBytes(target.pin, one.pin));
    const isUndisputed = (one: CompleteRecord): boolean =>
      records.every(
        (other) =>
          equalBytes(recordDigest(other), recordDigest(one.record)) || isSuccessor(one, other, nativeSignatures),
      );
    return claimed.find((one) => one.record.plan.custodians.every(isAsked) && isUndisputed(one))?.record;
  }
  const same = records.find((record) => equalBytes(recordDigest(record), entry.digest));
  if (same !== undefined || records.length === 0) return same;
  const short = await access.directory?.reader.shortRecordOf(pin, entry);
  return short && records.find((record) => followsListed(record, short));
}

/**
 * Whether a listed key is destroyed: so many custodians report having no shares that the rest are below the threshold.
 * @throws LedgerError
 */
export async function isGone(access: Access, targets: readonly Target[], entry: DirectoryEntry): Promise<boolean> {
  const short = await access.directory?.reader.shortRecordOf(access.folder.identity.pin, entry);
  if (short === undefined) return false;
  const possible = await Promise.all(
    short.custodians.map(async ({ pin, shares }) => {
      const target = targets.find((one) => equalBytes(one.pin, pin));
      const status = target && (await access.custodians.status(target, entry.keyId).catch(() => undefined));
      return status?.records.length === 0 ? 0 : shares;
    }),
  );
  return possible.reduce((sum, shares) => sum + shares, 0) < short.threshold;
}

export function idOf({ plan }: KeyRecord): string {
  return bytesToHex(plan.keyId);
}
