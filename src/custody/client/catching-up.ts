/**
 * Reconciles three views of a key that can drift apart: the client's record, the custodians' shares and the entry in
 * the ledger's key directory (docs/protocol/custody.md, section 8). A version is "listed" if that entry names it. A
 * key version is complete once every one of its custodians has signed a receipt for its shares.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { followsListed, shortRecord } from "../core/directory.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { type CompleteRecord, isCompleteVersion, supersedes } from "../core/succession.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import type { CustodianClient } from "./custodian-client.js";
import type { DirectoryClient } from "./directory-client.js";
import { type Successor, custodiansToNotify } from "./following.js";
import type { KeyFolder } from "./key-folder.js";

export interface Access {
  readonly folder: KeyFolder;
  readonly custodians: CustodianClient;
  readonly directory?: Pick<DirectoryClient, "list" | "isFinal" | "reader">;
}

/**
 * Fetches key versions from the custodians, and returns those with valid storage receipts from all their custodians.
 * @param version if given, each custodian returns the next record on the way from this version instead of its newest
 */
export async function versionsAt(
  { custodians }: Access,
  known: KeyRecord,
  version?: number,
): Promise<CompleteRecord[]> {
  const { plan } = known;
  const answers = await Promise.allSettled(
    plan.custodians.map((target) => custodians.newest(target, plan.keyId, version)),
  );
  return answers
    .flatMap((one) => (one.status === "fulfilled" && one.value !== undefined ? [one.value] : []))
    .filter((one) => isCompleteVersion(one, known, nativeSignatures));
}

/**
 * Returns the replacement for an outdated record: its successor, or a rival of either that the ledger lists.
 * @throws LedgerError
 */
export async function currentVersion(access: Access, known: KeyRecord): Promise<Successor | undefined> {
  const next = await access.custodians.successor(known);
  const reader = access.directory?.reader;
  if (reader === undefined) return next;
  const listed = await reader.entryOf(known);
  if (listed === undefined || equalBytes(listed.digest, recordDigest(next?.record ?? known))) return next;
  if (next !== undefined && (listed.version !== next.record.plan.version || !next.record.plan.mandate?.isListed))
    return next;
  // The ledger may lag behind the client. Never roll back to an older version because of it.
  if ((listed.version ?? 0) < known.plan.version) return undefined;
  const found = (await versionsAt(access, known)).find(({ record }) => equalBytes(recordDigest(record), listed.digest));
  if (found === undefined || (next !== undefined && supersedes(next.record.plan, found.record.plan))) return next;
  return { ...found, steps: [] };
}

/**
 * Returns the version that the customer should switch to, or undefined to keep `known`. A newer version is ignored if
 * the ledger would not accept it after the listed one, or if it has settings that the customer did not choose.
 * @param ifLost accept a version that would be ignored, if custodians have erased the shares of `known`
 * @throws LedgerError
 */
export async function versionToFollow(
  access: Access,
  known: KeyRecord,
  { ifLost }: { readonly ifLost: boolean },
): Promise<Successor | undefined> {
  const reader = isOwn(access, known) ? access.directory?.reader : undefined;
  const next = reader === undefined ? await access.custodians.successor(known) : await currentVersion(access, known);
  if (next === undefined || reader === undefined) return next;
  const isKept = (await reader.listingOf(known)) === "current" && known.plan.mandate?.isListed === true;
  const isListable = !isKept || followsListed((next.steps[0] ?? next).record, shortRecord(known));
  if (isListable && (await reader.accepts(next.record))) return next;
  return ifLost && !(await isHeld(access, known)) ? next : undefined;
}

/**
 * Whether the ledger lists a version at least as new as this record, while custodians still hold the record's shares.
 * They erase those only when the client tells them to, after the listing is final, and never if the client is lost
 * before then.
 * @throws LedgerError
 */
export async function precedesListed(access: Access, record: KeyRecord): Promise<boolean> {
  const listed = await access.directory?.reader.entryOf(record);
  return (listed?.version ?? 0) >= record.plan.version && isHeld(access, record);
}

/** Whether custodians still hold at least a threshold of this version's shares. */
async function isHeld({ custodians }: Access, record: KeyRecord): Promise<boolean> {
  const { plan } = record;
  const digest = recordDigest(record);
  const held = await Promise.all(
    plan.custodians.map((target) =>
      custodians.status(target, plan.keyId).then(
        ({ records }) => (records.some((one) => equalBytes(one, digest)) ? target.shares : 0),
        () => 0,
      ),
    ),
  );
  return held.reduce((sum, shares) => sum + shares, 0) >= plan.threshold;
}

/**
 * Whether this client should list the record: it owns the key, and the record is newer than the ledger's and keeps the
 * customer's settings.
 * @throws LedgerError
 */
export async function isToList(access: Access, record: KeyRecord): Promise<boolean> {
  const reader = isOwn(access, record) ? access.directory?.reader : undefined;
  return reader !== undefined && (await reader.listingOf(record)) === "other" && reader.accepts(record);
}

/**
 * Marks a key's record as still to be listed on the ledger, and saves the custodians' receipts that listing requires.
 */
export async function noteUnlisted(access: Access, name: string): Promise<void> {
  const stored = await access.folder.read(name);
  const { record, unfinished } = stored;
  if (record === undefined || unfinished !== undefined) return;
  const digest = recordDigest(record);
  const found = (await versionsAt(access, record)).find((one) => equalBytes(recordDigest(one.record), digest));
  if (found === undefined) return;
  const earlier = (await access.directory?.reader.records.of(record.plan.keyId)) ?? [];
  const custodians = custodiansToNotify(
    record,
    earlier.findLast((one) => one.plan.version < record.plan.version),
  );
  await access.folder.write(name, { ...stored, unfinished: { receipts: found.receipts, custodians } });
}

function isOwn({ folder }: Access, { plan }: KeyRecord): boolean {
  return equalBytes(plan.customer, folder.identity.pin);
}
