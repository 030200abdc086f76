/**
 * The owners, masters and roots that a device has left (docs/protocol/joint-shards.md, section 6). Approvals have no order,
 * so an old one would otherwise lead the device back to a stolen key.
 *
 * Each has an empty file, named by its code or by `rootName`. A file is written before the change that it records, and
 * only the device's user removes one afterwards, by a pin or by `restoreKeys`.
 */
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { eraseFile, makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { JointFiles } from "./joint/files.js";

/** From this number of files on, approvals no longer count. Dropping the oldest instead would let an attacker flush them. */
export const MAXIMUM_FORMER = 1_024;

const NAME = /^[0-9a-f]{16,72}$/;

export async function readCode(path: string): Promise<string | undefined> {
  const content = await readIfPresent(path, 4_096);
  return content && Buffer.from(content).toString().trim();
}

/** A name is undefined if it is unknown, and invalid if it comes from a damaged file. The functions below ignore both. */
function isName(name: string | undefined): name is string {
  return name !== undefined && NAME.test(name);
}

export function hasLeft({ former }: JointFiles, name: string | undefined): boolean {
  return isName(name) && existsSync(join(former, name));
}

export async function markLeft(files: JointFiles, name: string | undefined): Promise<void> {
  if (!isName(name) || hasLeft(files, name)) return;
  await makeFolder(files.former);
  await writeAtomically(join(files.former, name), "");
}

export async function unmarkLeft({ former }: JointFiles, name: string | undefined): Promise<void> {
  if (isName(name)) await eraseFile(join(former, name));
}

/** Removes the pin, which counts as left unless it names `master`, whose shards the device takes. */
export async function removePin(files: JointFiles, master: string | undefined): Promise<void> {
  const pin = await readCode(files.owner);
  if (pin !== master) await markLeft(files, pin);
  for (const path of [files.openPin, files.owner]) await eraseFile(path);
}

/** An owner or master to which the version in force would move the device. */
export interface Successor {
  readonly fleetId: number;
  /** Undefined if no holder has shown the master. */
  readonly code: string | undefined;
  /** Whether the device has left it. */
  readonly isFormer: boolean;
  /** Asks the members. */
  expectApproved(): Promise<void>;
}

/**
 * Checks that operators have approved a successor, and that their approval counts on this device.
 * @throws SwarmkeepError `master-not-approved`, `too-few-validators`
 */
export async function expectSuccessor(files: JointFiles, successor: Successor): Promise<void> {
  const { fleetId, code, isFormer } = successor;
  const hasRoom = (await formerNames(files)).length < MAXIMUM_FORMER;
  if (existsSync(files.openPin) && !isFormer && hasRoom) {
    // The user has chosen against this approval, so it must not count after the first key for the pin either.
    const isApproved = await successor.expectApproved().then(
      () => true,
      () => false,
    );
    if (isApproved) await markLeft(files, code);
  }
  await expectNoOpenPin(files, fleetId);
  if (isFormer) {
    throw refusal(
      fleetId,
      `the shards of fleet ${fleetId} are for an owner or master that this device has left, and no approval leads back to one`,
      "If no return was planned, the registrar's account may be stolen. Otherwise have the registrar post a new owner or master, or run `swarmkeep device reconstruct --owner CODE` with a code from the fleet's owner.",
    );
  }
  if (hasRoom) return successor.expectApproved();
  throw refusal(
    fleetId,
    `this device remembers its limit of ${MAXIMUM_FORMER} former owners, masters and roots, and follows no further approval`,
    "Get the code from the fleet's owner, and run `swarmkeep device reconstruct --owner CODE`.",
  );
}

/** @throws SwarmkeepError `master-not-approved` while the device has had no key since its user's pin */
export async function expectNoOpenPin(files: JointFiles, fleetId: number): Promise<void> {
  const pin = existsSync(files.openPin) ? await readCode(files.owner) : undefined;
  if (pin === undefined) return;
  throw refusal(
    fleetId,
    `this device has pinned the owner ${pin.slice(0, 16)}..., and has no shards of fleet ${fleetId} for that owner`,
    "Try again with a connection once the registrar has posted that owner. If the pin is wrong, get the code from the fleet's owner, and run `swarmkeep device reconstruct --owner CODE`.",
  );
}

/** Returns the warning for a change. @param to undefined if the new master's code is unknown */
export function ownerChanged(from: string | undefined, to: string | undefined, by: string): SwarmkeepError {
  const previous = from === undefined ? "" : `, and no longer for ${from}`;
  return new SwarmkeepError(`by ${by}, this device now seals only for ${to ?? "another master"}${previous}`, {
    kind: "refused",
    code: "owner-changed",
    advice:
      "Compare the code with that of the fleet's owner. If they differ, run `swarmkeep device reconstruct --owner CODE` with the owner's.",
    details: { from, to },
  });
}

export async function formerNames({ former }: JointFiles): Promise<string[]> {
  return existsSync(former) ? readdir(former) : [];
}

/** The message omits the offered code, so that nobody pins a thief's code from a log. */
function refusal(fleetId: number, message: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "refused", code: "master-not-approved", advice, details: { fleetId } });
}
