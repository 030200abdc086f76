/**
 * Recovery files: approvers of a key that need no client of their own. A file has a private key, which can approve and cancel but not use the
 * custody key, and that key's record. It has to outlast the client's passphrase, and is given to other people, so it is either not
 * encrypted, or to an age recipient of its keeper.
 */
import { rm, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { ageFormOf } from "../core/age-format.js";
import { approversOf, isAmong, missingApprovers } from "../core/approval.js";
import type { KeyPolicy } from "../core/policy.js";
import { type KeyRecord, encodeRecord } from "../core/record.js";
import { roleOf } from "../core/subkeys.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../base/net/tls-identity.js";
import {
  makeFolder,
  readIfPresent,
  readLimited,
  writeAtomically,
  writeIfAbsent,
} from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { RECOVERY_STANZA, keepPrevious } from "../../base/runtime/key-material.js";
import { type AgeEncrypter, ageEncrypter } from "./age-package.js";
import { CustodianClient } from "./custodian-client.js";
import { exportedRecord } from "./exported-keys.js";
import type { KeyFolder } from "./key-folder.js";

const FORMAT = "swarmkeep recovery 1";
export const MAXIMUM_RECOVERY_BYTES = 65_536;
const ENCRYPTED = ".age";
const NOTES = "recovery-notes";

export interface RecoveryFile {
  readonly path: string;
  readonly identity: TlsIdentity;
  /** Undefined until custodians have agreed on the key. */
  readonly record: KeyRecord | undefined;
  /** Encrypts it when it is written. */
  readonly encrypter?: AgeEncrypter | undefined;
  /** File in the client's folder by which a repeated creation recognises this one: its digest, pin, recipient and previous digest. */
  readonly note?: { readonly path: string; readonly recipient: string };
  /** Digest of the content that the same creation has written before. No other content is replaced. */
  readonly replaces?: string | undefined;
  /**
   * Present if that content has the record of an earlier attempt, and is therefore moved aside. Custodians answer a former customer as if
   * its key had never been completed. `identity` is unknown for an encrypted file.
   */
  readonly earlier?: { readonly identity?: TlsIdentity };
}

export interface RecoveryPlaces {
  /** A folder for each file; further files are in the client's folder. */
  readonly folders?: readonly string[] | undefined;
  /** An age recipient for each file, or one for all. */
  readonly recipients?: readonly string[] | undefined;
  /** The approvers of an interrupted attempt, whose files are kept because it is continued. */
  readonly kept?: readonly Uint8Array[] | undefined;
  /** Returns whether the key of an interrupted attempt appears never to have been completed, also not by another copy of the client. */
  readonly isGivenUp: (record: KeyRecord) => Promise<boolean>;
}

/** Whether content is meant as a recovery file, encrypted or not, rather than as an exported record. */
export function isRecoveryContent(content: Uint8Array): boolean {
  return ageFormOf(content) !== undefined || new TextDecoder().decode(content).includes(`"${FORMAT}"`);
}

/** @param given its content, which is erased. @throws SwarmkeepError `bad-recovery-file`, `recovery-encrypted`, and those of files */
export async function readRecoveryFile(path: string, given?: Uint8Array): Promise<RecoveryFile> {
  const content = given ?? (await readLimited(path, MAXIMUM_RECOVERY_BYTES));
  if (ageFormOf(content) !== undefined) {
    throw new SwarmkeepError(`the recovery file ${path} is encrypted`, {
      kind: "usage",
      code: "recovery-encrypted",
      advice:
        "Pass it through age, with - in place of the file: age -d -i IDENTITY FILE | swarmkeep keys ... --recovery -",
      details: { path },
    });
  }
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

/** Returns the digest of the content. @throws SwarmkeepError `recovery-exists`, and those of files */
export async function writeRecoveryFile({
  path,
  identity,
  record,
  encrypter,
  note,
  replaces,
  earlier,
}: RecoveryFile): Promise<string> {
  const content = {
    format: FORMAT,
    pin: toHex0x(identity.pin),
    key: identity.key.export({ format: "der", type: "pkcs8" }).toString("base64"),
    record: record === undefined ? null : Buffer.from(encodeRecord(record)).toString("base64"),
  };
  const text = `${JSON.stringify(content, undefined, 2)}\n`;
  const written = (await encrypter?.encrypt(text)) ?? new TextEncoder().encode(text);
  const [digest, present] = [toHex0x(sha256(written)), await digestAt(path)];
  if (present !== undefined && present !== replaces) throw recoveryExists(path);
  if (note !== undefined) {
    await makeFolder(dirname(note.path));
    await writeAtomically(note.path, [digest, content.pin, note.recipient, present ?? ""].join(" "));
  }
  if (earlier !== undefined) await keepPrevious(dirname(path), [basename(path)]);
  if (present !== undefined && earlier === undefined) await writeAtomically(path, written);
  else if (!(await writeIfAbsent(path, written))) throw recoveryExists(path);
  return digest;
}

async function digestAt(path: string): Promise<string | undefined> {
  const content = await readIfPresent(path);
  return content && toHex0x(sha256(content));
}

function notePathOf(folder: KeyFolder, name: string, i: number): string {
  return join(folder.path, NOTES, `${name}.${i + 1}`);
}

/** Ends a creation: no later one takes the key's files for its own. */
export async function forgetAttempt(folder: KeyFolder, name: string, { plan }: KeyRecord): Promise<void> {
  for (const i of (plan.policy.approvers ?? []).keys()) await rm(notePathOf(folder, name, i), { force: true });
}

/** Writes a file with a new private key. @throws SwarmkeepError `recovery-exists`, and those of `ageEncrypter` and of files */
export async function newRecoveryFile(path: string, record?: KeyRecord, recipient?: string): Promise<RecoveryFile> {
  const file = { ...(await drawnFile(path, recipient)), record };
  await writeRecoveryFile(file);
  return file;
}

async function drawnFile(path: string, recipient: string | undefined): Promise<RecoveryFile> {
  const encrypter = recipient === undefined ? undefined : await ageEncrypter(recipient, RECOVERY_STANZA);
  const key = await generateTlsKey();
  return { path, identity: await tlsIdentity(key).finally(() => key.fill(0)), record: undefined, encrypter };
}

/** @param folders one for each file; further files are in the client's folder */
function pathOf(folder: KeyFolder, name: string, i: number, folders: readonly string[]): string {
  return resolve(join(folders[i] ?? folder.recovery, `${name}.${i + 1}.recovery`));
}

/**
 * Adds as many recovery files to the approvers of a new key as it lacks. Those of an interrupted attempt are used again if it is
 * continued, or had no key yet. Any other file is refused. An encrypted one is only written with the key's record.
 * @throws SwarmkeepError `recovery-recipients`, `recovery-exists`, `no-recovery-folder`, `bad-recovery-file`, and those of files
 */
export async function withRecovery(
  folder: KeyFolder,
  name: string,
  policy: KeyPolicy,
  { folders = [], recipients = [], kept, isGivenUp }: RecoveryPlaces,
): Promise<{ readonly policy: KeyPolicy; readonly files: readonly RecoveryFile[] }> {
  const customer = folder.identity.pin;
  const count = missingApprovers({ customer, policy });
  expectRecipients(recipients.length, count);
  const begun = (await folder.find(name))?.pending?.record;
  const files: RecoveryFile[] = [];
  const approvers = [...(policy.approvers ?? [])];
  for (let i = 0; i < count; i++) {
    const recipient = recipients[i] ?? recipients[0];
    const path = pathOf(folder, name, i, folders) + (recipient === undefined ? "" : ENCRYPTED);
    await (folders[i] === undefined ? makeFolder(dirname(path)) : expectFolder(dirname(path)));
    const note = { path: notePathOf(folder, name, i), recipient: recipient ?? "" };
    const replaces = await digestAt(path);
    const [digest, pin, notedRecipient, previous] = new TextDecoder().decode(await readIfPresent(note.path)).split(" ");
    const isNoted = replaces === digest || replaces === previous;
    const keptPin = kept?.[approvers.length];
    let file: RecoveryFile;
    if (replaces === undefined) {
      file = { ...(await drawnFile(path, recipient)), note };
      if (recipient === undefined) file = { ...file, replaces: await writeRecoveryFile(file) };
    } else if (recipient === undefined) {
      file = { ...(await readRecoveryFile(path)), note, replaces };
      // Releases before 0.4.0 noted only encrypted files.
      const isBegun =
        file.record === undefined
          ? folders[i] === undefined
          : begun && equalBytes(begun.plan.keyId, file.record.plan.keyId);
      if (!(isNoted || isBegun) || (file.record && !(await isGivenUp(file.record)))) throw recoveryExists(path);
      if (file.record !== undefined && !(keptPin && equalBytes(keptPin, file.identity.pin))) {
        // With a new private key, so that the file that is moved aside has no power over the new key.
        file = { ...(await drawnFile(path, recipient)), note, replaces, earlier: { identity: file.identity } };
      }
    } else {
      if (begun === undefined || !isNoted) throw recoveryExists(path);
      if (keptPin !== undefined && toHex0x(keptPin) === pin && recipient === notedRecipient && replaces === digest) {
        approvers.push(keptPin);
        continue;
      }
      if (!(await isGivenUp(begun))) throw recoveryExists(path);
      file = { ...(await drawnFile(path, recipient)), note, replaces, earlier: {} };
    }
    files.push(file);
    approvers.push(file.identity.pin);
  }
  return { policy: { ...policy, approvers }, files };
}

/** A recipient without a file would believe to have one. @throws SwarmkeepError `recovery-recipients` */
function expectRecipients(given: number, files: number): void {
  if (given === 0 || given === files || (given === 1 && files > 0)) return;
  throw new SwarmkeepError(`the key gets ${files} recovery files, and ${given} recipients are given`, {
    kind: "usage",
    code: "recovery-recipients",
    advice: "Give --recovery-recipient one for each file, or one for all.",
  });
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
  const paths = (plan.policy.approvers ?? []).flatMap((_, i) =>
    ["", ENCRYPTED].map((ending) => pathOf(folder, name, i, folders) + ending),
  );
  const found = await Promise.allSettled(paths.map((path) => stat(path)));
  return paths.filter((_, i) => found[i]?.status === "fulfilled");
}

/**
 * Connects to a key's custodians as a recovery file. The folder gets the key's newest record unless it is the customer's: a client that
 * replaces a lost one has no other source.
 * @throws SwarmkeepError `key-unknown`, `recovery-other-key`
 */
export async function connectAs(folder: KeyFolder, name: string, file: RecoveryFile): Promise<CustodianClient> {
  const { path } = file;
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
export async function readRecoveryFiles(path: string, content?: Uint8Array): Promise<RecoveryFiles> {
  const own = await readRecoveryFile(path, content);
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
    advice:
      "Keep it: it may belong to a key that `swarmkeep keys add NAME FILE` brings back. For a new key, move it away, or choose another name or place.",
    details: { path },
  });
}
