/**
 * Recovery files: approvers of a key that need no client of their own. A file has a private key, which can approve and cancel but not use the
 * custody key, and that key's record. It is not encrypted: it has to outlast the client's passphrase, and is given to other people.
 */
import { stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { approversOf, isAmong, missingApprovers } from "../core/approval.js";
import type { KeyPolicy } from "../core/policy.js";
import { type KeyRecord, encodeRecord } from "../core/record.js";
import { roleOf } from "../core/subkeys.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../base/net/tls-identity.js";
import { makeFolder, readIfPresent, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { CustodianClient } from "./custodian-client.js";
import { exportedRecord } from "./exported-keys.js";
import type { KeyFolder } from "./key-folder.js";

const FORMAT = "swarmkeep recovery 1";
const MAXIMUM_BYTES = 65_536;

export interface RecoveryFile {
  readonly path: string;
  readonly identity: TlsIdentity;
  /** Undefined until custodians have agreed on the key. */
  readonly record: KeyRecord | undefined;
}

/** @throws SwarmkeepError `bad-recovery-file`, and those of files */
export async function readRecoveryFile(path: string): Promise<RecoveryFile> {
  const content = await readLimited(path, MAXIMUM_BYTES);
  try {
    const { format, key, record } = JSON.parse(new TextDecoder().decode(content)) as Record<string, string | null>;
    if (format !== FORMAT) throw new Error("unknown format");
    const decoded = (text: unknown): Uint8Array => Uint8Array.from(Buffer.from(text as string, "base64"));
    const identity = await tlsIdentity(decoded(key));
    return { path, identity, record: record === null ? undefined : exportedRecord(decoded(record)) };
  } catch {
    // Without the cause, whose message could quote the private key.
    throw new SwarmkeepError(`${path} is not a valid recovery file`, {
      kind: "usage",
      code: "bad-recovery-file",
      advice: "Give a file that `swarmkeep keys create` or `swarmkeep keys recovery` has written.",
      details: { path },
    });
  } finally {
    content.fill(0);
  }
}

export async function writeRecoveryFile({ path, identity, record }: RecoveryFile): Promise<void> {
  const content = {
    format: FORMAT,
    pin: toHex0x(identity.pin),
    key: identity.key.export({ format: "der", type: "pkcs8" }).toString("base64"),
    record: record === undefined ? null : Buffer.from(encodeRecord(record)).toString("base64"),
  };
  await writeAtomically(path, `${JSON.stringify(content, undefined, 2)}\n`);
}

/** Writes a file with a new private key. @throws SwarmkeepError `recovery-exists`, and those of files */
export async function newRecoveryFile(path: string, record?: KeyRecord): Promise<RecoveryFile> {
  if ((await readIfPresent(path)) !== undefined) throw recoveryExists(path);
  const key = await generateTlsKey();
  const file = { path, identity: await tlsIdentity(key).finally(() => key.fill(0)), record };
  await writeRecoveryFile(file);
  return file;
}

/** @param folders one for each file; further files are in the client's folder */
function pathOf(folder: KeyFolder, name: string, i: number, folders: readonly string[]): string {
  return resolve(join(folders[i] ?? folder.recovery, `${name}.${i + 1}.recovery`));
}

/**
 * Adds as many recovery files to the approvers of a new key as it lacks. Those of an interrupted attempt are used again, so that it can be
 * completed.
 * @throws SwarmkeepError `recovery-exists`, `no-recovery-folder`, `bad-recovery-file`, and those of files
 */
export async function withRecovery(
  folder: KeyFolder,
  name: string,
  policy: KeyPolicy,
  folders: readonly string[] = [],
): Promise<{ readonly policy: KeyPolicy; readonly files: readonly RecoveryFile[] }> {
  const customer = folder.identity.pin;
  const files: RecoveryFile[] = [];
  for (let i = 0; i < missingApprovers({ customer, policy }); i++) {
    const path = pathOf(folder, name, i, folders);
    await (folders[i] === undefined ? makeFolder(dirname(path)) : expectFolder(dirname(path)));
    const file = await ((await readIfPresent(path)) === undefined ? newRecoveryFile(path) : readRecoveryFile(path));
    if (file.record !== undefined && !equalBytes(file.record.plan.customer, customer)) throw recoveryExists(path);
    files.push(file);
  }
  const approvers = [...(policy.approvers ?? []), ...files.map(({ identity }) => identity.pin)];
  return { policy: { ...policy, approvers }, files };
}

/** A missing folder is not created: it may be a disk that is not mounted. @throws SwarmkeepError `no-recovery-folder` */
async function expectFolder(path: string): Promise<void> {
  if ((await stat(path).catch(() => undefined))?.isDirectory() === true) return;
  throw new SwarmkeepError(`${path} is not a folder for recovery files`, {
    kind: "usage",
    code: "no-recovery-folder",
    advice: "Create or mount it first.",
    details: { path },
  });
}

/** Paths of a key's recovery files that are still where they were written. */
export async function recoveryPaths(
  folder: KeyFolder,
  name: string,
  { plan }: KeyRecord,
  folders: readonly string[] = [],
): Promise<string[]> {
  const paths = (plan.policy.approvers ?? []).map((_, i) => pathOf(folder, name, i, folders));
  const found = await Promise.allSettled(paths.map((path) => stat(path)));
  return paths.filter((_, i) => found[i]?.status === "fulfilled");
}

/**
 * Connects to a key's custodians as a recovery file. The folder gets the key's newest record unless it is the customer's: a client that
 * replaces a lost one has no other source.
 * @throws SwarmkeepError `key-unknown`, `recovery-other-key`, and as `readRecoveryFile`
 */
export async function connectAs(folder: KeyFolder, name: string, path: string): Promise<CustodianClient> {
  const file = await readRecoveryFile(path);
  const custodians = new CustodianClient(file.identity);
  try {
    const stored = (await folder.find(name))?.record;
    // A mistyped name would otherwise add the key once more.
    if (stored === undefined && (await isInFolder(folder, file.record))) await folder.read(name);
    const known = stored ?? file.record;
    const record = known && ((await custodians.successor(known))?.record ?? known);
    if (record === undefined || !isAmong(approversOf(record.plan), file.identity.pin)) {
      throw new SwarmkeepError(`${path} is not an approver of the key ${JSON.stringify(name)}`, {
        kind: "refused",
        code: "recovery-other-key",
        advice: "Compare the pin in the file with the approvers that `swarmkeep keys show` lists.",
        details: { path, name },
      });
    }
    const isCustomer = stored !== undefined && equalBytes(stored.plan.customer, folder.identity.pin);
    if (record !== stored && !isCustomer) {
      await folder.alone(() => folder.write(name, { record, pending: undefined, unfinished: undefined }));
    }
    return custodians;
  } catch (error) {
    custodians.close();
    throw error;
  }
}

/** The recovery file as which a client acts, and that of the key's first codes if they have their own. */
export interface RecoveryFiles {
  readonly own: RecoveryFile;
  readonly ofCodes: RecoveryFile | undefined;
}

/**
 * Reads `orders.1.recovery`, and `orders@mac.1.recovery` if it is in the same folder: earlier releases gave that key approvers of its own.
 * @throws SwarmkeepError as `readRecoveryFile`
 */
export async function readRecoveryFiles(path: string): Promise<RecoveryFiles> {
  const own = await readRecoveryFile(path);
  const beside = path.replace(/\.[0-9]+\.recovery$/, "@mac$&");
  const isThere = beside !== path && (await stat(beside).catch(() => undefined)) !== undefined;
  const file = isThere ? await readRecoveryFile(beside) : undefined;
  const [main, codes] = [own.record?.plan, file?.record?.plan];
  // A later key with the same name has no such file, but the earlier key's may still be there.
  const isStale = main && codes && roleOf(main.keyId) === "main" && roleOf(codes.keyId) === "unmarked";
  const isOfKey = main && codes?.kind === "prf" && equalBytes(codes.customer, main.customer) && !isStale;
  return { own, ofCodes: isOfKey ? file : undefined };
}

async function isInFolder(folder: KeyFolder, known: KeyRecord | undefined): Promise<boolean> {
  return (await folder.all()).some(({ record }) => record && known && equalBytes(record.plan.keyId, known.plan.keyId));
}

function recoveryExists(path: string): SwarmkeepError {
  return new SwarmkeepError(`${path} exists already, and a recovery file replaces no other file`, {
    kind: "usage",
    code: "recovery-exists",
    advice: "Move it away, or choose another place.",
    details: { path },
  });
}
