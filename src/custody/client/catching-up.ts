/** Brings a client's record, the custodians' shares and the ledger's entry of a key together again (docs/protocol.md, section 21.8). */
import { equalBytes } from "../../base/crypto/bytes.js";
import { followsListed, shortRecord } from "../core/directory.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { type CompleteRecord, isCompleteVersion } from "../core/succession.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import type { CustodianClient } from "./custodian-client.js";
import type { DirectoryClient } from "./directory-client.js";
import { type Successor, toldOf } from "./following.js";
import type { KeyFolder } from "./key-folder.js";

export interface Access {
  readonly folder: KeyFolder;
  readonly custodians: CustodianClient;
  readonly directory?: Pick<DirectoryClient, "list" | "isFinal" | "reader">;
}

/**
 * Complete versions of a key that its custodians have.
 * @param version asks each for the next step from there, instead of its newest version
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

/** The version to use in place of an outdated one: its successor, or the listed one if that is a rival. @throws LedgerError */
export async function currentVersion(access: Access, known: KeyRecord): Promise<Successor | undefined> {
  const next = await access.custodians.successor(known);
  const reader = access.directory?.reader;
  if (next !== undefined || reader === undefined) return next;
  const listed = await reader.entryOf(known);
  if (listed === undefined || equalBytes(listed.digest, recordDigest(known))) return undefined;
  // The ledger may lag behind the client, but never leads it back.
  if ((listed.version ?? 0) < known.plan.version) return undefined;
  const found = (await versionsAt(access, known)).find(({ record }) => equalBytes(recordDigest(record), listed.digest));
  return found && { ...found, steps: [] };
}

/**
 * The version with which the customer goes on, if that is not the known one. A listed version is not replaced by one that cannot be listed
 * after it, or that has terms which the customer has not set.
 * @param ifLost accepts those too if custodians have erased the known version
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
 * Whether the ledger has gone beyond a record whose shares custodians still have. They learn of a listed version only once its block is
 * final, and never if the client that listed it is lost before. @throws LedgerError
 */
export async function precedesListed(access: Access, record: KeyRecord): Promise<boolean> {
  const listed = await access.directory?.reader.entryOf(record);
  return (listed?.version ?? 0) >= record.plan.version && isHeld(access, record);
}

/** Whether custodians with a threshold of its shares still have a version. */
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

/** Whether the customer's record is later than the listed one, and has terms that the customer has set. @throws LedgerError */
export async function isToList(access: Access, record: KeyRecord): Promise<boolean> {
  const reader = isOwn(access, record) ? access.directory?.reader : undefined;
  return reader !== undefined && (await reader.listingOf(record)) === "other" && reader.accepts(record);
}

/** Notes that a key's record has yet to be listed, with the receipts that its custodians have. */
export async function noteUnlisted(access: Access, name: string): Promise<void> {
  const stored = await access.folder.read(name);
  const { record, unfinished } = stored;
  if (record === undefined || unfinished !== undefined) return;
  const digest = recordDigest(record);
  const found = (await versionsAt(access, record)).find((one) => equalBytes(recordDigest(one.record), digest));
  if (found === undefined) return;
  const earlier = (await access.directory?.reader.records.of(record.plan.keyId)) ?? [];
  const custodians = toldOf(
    record,
    earlier.findLast((one) => one.plan.version < record.plan.version),
  );
  await access.folder.write(name, { ...stored, unfinished: { receipts: found.receipts, custodians } });
}

function isOwn({ folder }: Access, { plan }: KeyRecord): boolean {
  return equalBytes(plan.customer, folder.identity.pin);
}
