/**
 * Recovery files act as approvers of a key without needing a client. Each contains the key's record and a private key
 * that can approve and cancel requests, but cannot use the custody key. The files are given to other people and must
 * survive the loss of the client's passphrase, so they are encrypted with age, if at all (recovery-locks.ts).
 */
import { rm, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { approversOf, isAmong } from "../core/approval.js";
import { type AttestationRequirement, requirementText } from "../core/attested.js";
import type { KeyPolicy } from "../core/policy.js";
import { type KeyRecord, encodeRecord } from "../core/record.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../base/net/tls-identity.js";
import {
  makeFolder,
  readIfPresent,
  readLimited,
  writeAtomically,
  writeIfAbsent,
  writeOutside,
} from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { RECOVERY_STANZA, keepPrevious } from "../../base/runtime/key-material.js";
import { ageFormOf } from "../../base/runtime/age-form.js";
import {
  type AgeKey,
  type AgeKeySource,
  type AgeLock,
  ageDecrypt,
  ageEncrypt,
  checkedRecipient,
} from "../../base/runtime/age.js";
import { isBegunWithoutNote, separateMacFile } from "./early-files.js";
import { CustodianClient } from "./custodian-client.js";
import { exportedRecord } from "./exported-keys.js";
import type { KeyFolder } from "./key-folder.js";
import { ENCRYPTED, MAXIMUM_RECOVERY_BYTES, type RecoveryChoice, recoveryLocks } from "./recovery-locks.js";
import { adoptRequirement, requirementIn } from "./requirement-files.js";
import { targetsOf } from "../core/address.js";

const FORMAT = "swarmkeep recovery 1";
const NOTES = "recovery-notes";

export interface RecoveryFile {
  readonly path: string;
  readonly identity: TlsIdentity;
  /** Undefined until custodians have agreed on the key. */
  readonly record: KeyRecord | undefined;
  /** The key's attestation requirement when the file was written, for the client that takes a lost one's place. */
  readonly requirement?: AttestationRequirement | undefined;
  /** If set, the file is encrypted when it is written. */
  readonly lock?: AgeLock | undefined;
  /**
   * A note in the client's folder that lets a repeated creation recognise this recovery file. It stores the file's
   * digest, pin, recipient and previous digest.
   */
  readonly note?: { readonly path: string; readonly recipient: string };
  /**
   * Digest of the file that this creation wrote earlier at the same path. A file with any other content is never
   * replaced.
   */
  readonly replaces?: string | undefined;
  /**
   * Set if the existing file contains the record of an earlier attempt. That file is moved aside, not overwritten,
   * because that attempt may have succeeded after all: if its key was since handed to a new client, custodians answer
   * this client as if it had never been created. `identity` is unknown if the file is encrypted.
   */
  readonly earlier?: { readonly identity?: TlsIdentity };
}

export interface RecoveryFileOptions extends RecoveryChoice {
  /** When an interrupted attempt is resumed: its approvers, whose files are reused. */
  readonly kept?: readonly Uint8Array[] | undefined;
  /**
   * Returns whether an interrupted creation appears never to have been completed, by this or any other copy of the
   * client.
   */
  readonly isGivenUp: (record: KeyRecord) => Promise<boolean>;
}

/** Whether content is meant as a recovery file, encrypted or not, rather than as an exported record. */
export function isRecoveryContent(content: Uint8Array): boolean {
  return ageFormOf(content) !== undefined || new TextDecoder().decode(content).includes(`"${FORMAT}"`);
}

const RECOVERY = v.object({
  format: v.literal(FORMAT),
  key: v.string(),
  record: v.nullable(v.string()),
  onlyAttested: v.optional(v.converted("a fleet and a policy", (text) => requirementIn(String(text)))),
});

/** Opens encrypted recovery files. */
export type RecoveryKey = AgeKey | AgeKeySource;

/**
 * Reads and parses a recovery file.
 * @param given the file's content, if already read; it is zeroed afterwards
 * @throws SwarmkeepError `bad-recovery-file`, `recovery-encrypted`, and errors of `ageDecrypt` and the file system
 */
export async function readRecoveryFile(path: string, given?: Uint8Array, ageKey?: RecoveryKey): Promise<RecoveryFile> {
  let content = given ?? (await readLimited(path, MAXIMUM_RECOVERY_BYTES));
  if (ageFormOf(content) !== undefined) {
    if (ageKey === undefined) {
      throw new SwarmkeepError(`the recovery file ${path} is encrypted`, {
        kind: "usage",
        code: "recovery-encrypted",
        advice: "Decrypt it with age first, or give it to `swarmkeep keys add` with --identity-file.",
        details: { path },
      });
    }
    content = await ageDecrypt(content, ageKey, `the recovery file ${path}`);
  }
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} is not a valid recovery file: ${problem}`, {
      kind: "usage",
      code: "bad-recovery-file",
      advice: "Give a file that `swarmkeep keys create` or `swarmkeep keys recovery` has written.",
      details: { path },
    });
  try {
    const { key, record, onlyAttested: requirement } = v.readJson(RECOVERY, content, damaged);
    const decoded = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "base64"));
    const identity = await tlsIdentity(decoded(key));
    return { path, identity, requirement, record: record === null ? undefined : exportedRecord(decoded(record)) };
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "bad-recovery-file") throw error;
    // The cause is left out, because its message could quote the private key.
    throw damaged("its key or record cannot be decoded");
  } finally {
    content.fill(0);
  }
}

/**
 * Writes a recovery file, and returns the digest of its content.
 * @throws SwarmkeepError `recovery-exists`, and file system errors
 */
export async function writeRecoveryFile({
  path,
  identity,
  record,
  requirement,
  lock,
  note,
  replaces,
  earlier,
}: RecoveryFile): Promise<string> {
  const content = {
    format: FORMAT,
    pin: toHex0x(identity.pin),
    key: identity.key.export({ format: "der", type: "pkcs8" }).toString("base64"),
    record: record === undefined ? null : Buffer.from(encodeRecord(record)).toString("base64"),
    onlyAttested: requirement && requirementText(requirement),
  };
  const text = `${JSON.stringify(content, undefined, 2)}\n`;
  const written = lock === undefined ? new TextEncoder().encode(text) : await ageEncrypt(text, lock, RECOVERY_STANZA);
  const [digest, present] = [toHex0x(sha256(written)), await digestAt(path)];
  if (present !== undefined && present !== replaces) throw recoveryExists(path);
  if (note !== undefined) {
    await makeFolder(dirname(note.path));
    await writeAtomically(note.path, [digest, content.pin, note.recipient, present ?? ""].join(" "));
  }
  if (earlier !== undefined) await keepPrevious(dirname(path), [basename(path)]);
  if (present !== undefined && earlier === undefined) await writeOutside(path, written);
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

/** Removes the notes of a finished creation, so that a later creation cannot mistake the recovery files for its own. */
export async function forgetAttempt(folder: KeyFolder, name: string, { plan }: KeyRecord): Promise<void> {
  for (const i of (plan.policy.approvers ?? []).keys()) await rm(notePathOf(folder, name, i), { force: true });
}

/**
 * Writes a file with a new private key.
 * @throws SwarmkeepError `recovery-exists`, and errors from `checkedRecipient` and the file system
 */
export async function newRecoveryFile(
  path: string,
  record?: KeyRecord,
  recipient?: string,
  requirement?: AttestationRequirement,
): Promise<RecoveryFile> {
  const lock = recipient === undefined ? undefined : { recipients: [await checkedRecipient(recipient)] };
  const file = { ...(await drawnFile(path, lock)), record, requirement };
  await writeRecoveryFile(file);
  return file;
}

async function drawnFile(path: string, lock: AgeLock | undefined): Promise<RecoveryFile> {
  const key = await generateTlsKey();
  return { path, identity: await tlsIdentity(key).finally(() => key.fill(0)), record: undefined, lock };
}

/**
 * Returns the path of a key's recovery file with index `i`.
 * @param folders one for each file; further files are in the client's folder
 */
function pathOf(folder: KeyFolder, name: string, i: number, folders: readonly string[]): string {
  return resolve(join(folders[i] ?? folder.recovery, `${name}.${i + 1}.recovery`));
}

/**
 * Adds recovery files as approvers until a new key has enough. Files of an interrupted attempt are reused if that
 * attempt is resumed or had not generated a key yet. Any other existing file is an error. Encrypted files are written
 * only once the key's record exists.
 * @throws SwarmkeepError `recovery-exists`, `no-recovery-folder`, `bad-recovery-file`, and errors of `recoveryLocks`
 *   and the file system
 */
export async function withRecovery(
  folder: KeyFolder,
  name: string,
  policy: KeyPolicy,
  { kept, isGivenUp, ...choice }: RecoveryFileOptions,
): Promise<{ readonly policy: KeyPolicy; readonly files: readonly RecoveryFile[] }> {
  const { folders = [] } = choice;
  const locks = await recoveryLocks(folder, policy, choice);
  const begun = (await folder.find(name))?.pending?.record;
  const files: RecoveryFile[] = [];
  const approvers = [...(policy.approvers ?? [])];
  for (const [i, lock] of locks.entries()) {
    const path = pathOf(folder, name, i, folders) + (lock === undefined ? "" : ENCRYPTED);
    await (folders[i] === undefined ? makeFolder(dirname(path)) : expectFolder(dirname(path)));
    const note = {
      path: notePathOf(folder, name, i),
      recipient: lock && "recipients" in lock ? lock.recipients.join() : "",
    };
    const replaces = await digestAt(path);
    const [digest, pin, notedRecipient, previous] = new TextDecoder().decode(await readIfPresent(note.path)).split(" ");
    const isNoted = replaces === digest || replaces === previous;
    const keptPin = kept?.[approvers.length];
    let file: RecoveryFile;
    if (replaces === undefined) {
      file = { ...(await drawnFile(path, lock)), note };
      if (lock === undefined) file = { ...file, replaces: await writeRecoveryFile(file) };
    } else if (lock === undefined) {
      file = { ...(await readRecoveryFile(path)), note, replaces };
      const isBegun = isBegunWithoutNote(file.record, begun);
      if (!(isNoted || isBegun) || (file.record && !(await isGivenUp(file.record)))) throw recoveryExists(path);
      if (file.record !== undefined && !(keptPin && equalBytes(keptPin, file.identity.pin))) {
        // Generate a new private key, so that the file that is moved aside cannot approve anything for the new key.
        file = { ...(await drawnFile(path, lock)), note, replaces, earlier: { identity: file.identity } };
      }
    } else {
      if (begun === undefined || !isNoted) throw recoveryExists(path);
      const isKept = keptPin !== undefined && toHex0x(keptPin) === pin && replaces === digest;
      if (isKept && note.recipient === notedRecipient && (await hasPassphraseOf(lock, path))) {
        approvers.push(keptPin);
        continue;
      }
      if (!(await isGivenUp(begun))) throw recoveryExists(path);
      file = { ...(await drawnFile(path, lock)), note, replaces, earlier: {} };
    }
    files.push(file);
    approvers.push(file.identity.pin);
  }
  return { policy: { ...policy, approvers }, files };
}

/** Whether the lock's passphrase, if it has one, opens a file. A repeated command may have been given another one. */
async function hasPassphraseOf(lock: AgeLock, path: string): Promise<boolean> {
  if (!("passphrase" in lock)) return true;
  return (await readRecoveryFile(path, undefined, lock).catch(() => undefined)) !== undefined;
}

/**
 * Checks that a folder for recovery files exists. A missing one is not created, since it may be on a disk that is not
 * mounted.
 * @throws SwarmkeepError `no-recovery-folder`
 */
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
 * Connects to a key's custodians with a recovery file's identity. Unless this client owns the key, also stores the
 * newest record in the folder: a replacement for a lost client has no other source for it.
 * @throws SwarmkeepError `key-unknown`, `recovery-other-key`
 */
export async function connectAs(folder: KeyFolder, name: string, file: RecoveryFile): Promise<CustodianClient> {
  const { path } = file;
  const { book, keys } = folder.addresses;
  const ofFile = file.record === undefined ? [] : [targetsOf(file.record.plan)];
  const custodians = CustodianClient.following(file.identity, {
    book,
    keys: async () => [...ofFile, ...(await keys())],
  });
  try {
    const stored = (await folder.find(name))?.record;
    // Throw `key-unknown` if the key exists under another name, so that a typo does not add it twice.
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
    if (!isCustomer) await adoptRequirement(folder, record.plan.keyId, file.requirement);
    if (record !== stored && !isCustomer) {
      await folder.alone(() => folder.write(name, { record, pending: undefined, unfinished: undefined }));
    }
    return custodians;
  } catch (error) {
    custodians.close();
    throw error;
  }
}

/**
 * The recovery file whose identity the client uses, and the separate file of the first MAC key (`NAME@mac`), if any.
 */
export interface RecoveryFiles {
  readonly own: RecoveryFile;
  readonly ofCodes: RecoveryFile | undefined;
}

/**
 * Reads a file such as `orders.1.recovery`, and that of its MAC key if there is one.
 * @throws SwarmkeepError from `readRecoveryFile`
 */
export async function readRecoveryFiles(
  path: string,
  content?: Uint8Array,
  ageKey?: RecoveryKey,
): Promise<RecoveryFiles> {
  const own = await readRecoveryFile(path, content, ageKey);
  return { own, ofCodes: await separateMacFile(path, own, (beside) => readRecoveryFile(beside, undefined, ageKey)) };
}

async function isInFolder(folder: KeyFolder, known: KeyRecord | undefined): Promise<boolean> {
  return (await folder.all()).some(({ record }) => record && known && equalBytes(record.plan.keyId, known.plan.keyId));
}

function recoveryExists(path: string): SwarmkeepError {
  return new SwarmkeepError(`${path} exists already, and a recovery file never overwrites another file`, {
    kind: "usage",
    code: "recovery-exists",
    advice:
      "Keep it: it may belong to a key that `swarmkeep keys add NAME FILE` brings back. For a new key, move it away, or choose another name or folder.",
    details: { path },
  });
}
