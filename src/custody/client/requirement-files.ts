/**
 * Stores the attestation requirements of keys, in `attested/<key id>`. A plan has no such field, because released
 * custodians would refuse it. Labels and recovery files have copies, for a client that lacks the key.
 */
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { makeFolder, readIfPresent, syncFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type AttestationRequirement, requirementText } from "../core/attested.js";
import type { KeyFolder } from "./key-folder.js";

type Folder = Pick<KeyFolder, "path">;

function pathOf(folder: Folder, keyId: Uint8Array): string {
  return join(folder.path, "attested", bytesToHex(keyId));
}

/** Reads the output of `requirementText`; undefined for any other text. */
export function requirementIn(text: string): AttestationRequirement | undefined {
  const [, fleet, policy] = /^([0-9]{1,15}):0x([0-9a-f]{64})$/.exec(text) ?? [];
  return policy === undefined ? undefined : { fleet: Number(fleet), policy: hexToBytes(policy) };
}

/** @throws SwarmkeepError `requirement-damaged` */
export async function readRequirement(folder: Folder, keyId: Uint8Array): Promise<AttestationRequirement | undefined> {
  const path = pathOf(folder, keyId);
  const content = await readIfPresent(path);
  if (content === undefined) return undefined;
  const requirement = requirementIn(new TextDecoder().decode(content).trim());
  if (requirement !== undefined) return requirement;
  throw new SwarmkeepError(`${path} does not name a fleet and a policy`, {
    kind: "environment",
    code: "requirement-damaged",
    advice: "Restore it from a backup, or run `swarmkeep keys rotate NAME --only-attested FLEET:DIGEST`.",
    details: { path },
  });
}

/** Stores a key's requirement. Null removes the stored one, and undefined keeps it. */
export async function writeRequirement(
  folder: Folder,
  keyId: Uint8Array,
  requirement: AttestationRequirement | null | undefined,
): Promise<void> {
  if (requirement === undefined) return;
  const path = pathOf(folder, keyId);
  await makeFolder(dirname(path));
  if (requirement !== null) return writeAtomically(path, `${requirementText(requirement)}\n`);
  await rm(path, { force: true });
  await syncFolder(dirname(path));
}

/** Stores the requirement in a label or a recovery file, unless the folder has one, which may be newer. */
export async function adoptRequirement(
  folder: Folder,
  keyId: Uint8Array,
  requirement: AttestationRequirement | undefined,
): Promise<void> {
  if ((await readIfPresent(pathOf(folder, keyId))) === undefined) await writeRequirement(folder, keyId, requirement);
}
