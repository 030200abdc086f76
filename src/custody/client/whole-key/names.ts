/**
 * The custody keys of a transit key in a client's folder: the main key `orders`, its later versions `orders@2`, ...,
 * and `orders@mac` and `orders@2@mac` for authentication codes. A slot is one such role: a version number, and whether
 * the key is for MACs. A second subkey in one slot, such as one that a copy of the client has made, is `orders@2@b`.
 */
import type { KeyRecord } from "../../core/record.js";
import { type Slot, slotOf, availableFrom } from "../../core/subkeys.js";
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import { isUnmarkedVersion } from "./unmarked-versions.js";
import { type KeyFolder, MAXIMUM_NAME_LENGTH } from "../key-folder.js";

export interface Subkey extends Slot {
  readonly name: string;
  readonly record: KeyRecord;
}

const SUFFIX = /^(?:@([2-9]|[1-9][0-9]{1,6}))?(@mac)?(?:@[b-z][0-9]{0,3})?$/;
/**
 * Number of names available for subkeys in one slot. It exceeds a custodian's key limit per customer, so a thief with a
 * copy of the client cannot use up the names and leave none for the genuine subkey.
 */
const SUBKEYS_IN_SLOT = 25_000;

export function slotName(name: string, { version, isMac }: Slot): string {
  return `${name}${version === 1 ? "" : `@${version}`}${isMac ? "@mac" : ""}`;
}

/** The first name for a slot that is not taken; undefined if that is too long for a key. */
export function freeSlotName(name: string, slot: Slot, taken: ReadonlySet<string>): string | undefined {
  const letters = "bcdefghijklmnopqrstuvwxyz";
  let free = slotName(name, slot);
  for (let i = 0; taken.has(free) && i < SUBKEYS_IN_SLOT; i++) {
    free = `${slotName(name, slot)}@${letters[i % letters.length]}${Math.floor(i / letters.length) || ""}`;
  }
  return taken.has(free) || free.length > MAXIMUM_NAME_LENGTH ? undefined : free;
}

/** Selects the names that have the form of a subkey of `name`, oldest version first. */
export function namedSlots(names: readonly string[], name: string): (Slot & { readonly name: string })[] {
  const slots = names.flatMap((other) => {
    const [match, version, mac] = (other.startsWith(name) && SUFFIX.exec(other.slice(name.length))) || [];
    if (match === undefined || (version ?? mac) === undefined) return [];
    return [{ name: other, version: Number(version ?? 1), isMac: mac !== undefined }];
  });
  return slots.toSorted((a, b) => a.version - b.version || Number(b.isMac) - Number(a.isMac));
}

/** The slots that a name can stand for, each with the name of its main key. */
export function slotsOfName(name: string): (Slot & { readonly main: string })[] {
  const mains = [...name.matchAll(/@/g)].map(({ index }) => name.slice(0, index));
  return mains.flatMap((main) => namedSlots([name], main).map(({ version, isMac }) => ({ version, isMac, main })));
}

/** Whether the key under a slot's name is a subkey: `backup@2024` need not be a version of `backup`. */
export function isSubkeyOf(
  main: { readonly name: string; readonly record: KeyRecord },
  { record: { plan }, version, isMac }: Subkey,
  names: readonly string[],
): boolean {
  if (slotOf(plan.keyId, main.record.plan.keyId) !== undefined) return true;
  if (plan.kind !== (isMac ? "prf" : main.record.plan.kind)) return false;
  // Users can add the first MAC key by hand, with `keys create NAME@mac`.
  if (isMac && version === 1) return true;
  const hasVersion = (other: number): boolean => names.includes(slotName(main.name, { version: other, isMac: false }));
  return isUnmarkedVersion(plan.keyId, version, hasVersion);
}

/** Returns the subkey of the latest version in the folder; undefined for version 1. */
export async function latestSubkey(folder: KeyFolder, name: string): Promise<Subkey | undefined> {
  return (await subkeysIn(folder, name)).findLast((one) => !one.isMac && !isEarly(one, folder.clock));
}

/** The finished subkeys in the folder, the oldest version first. @throws SwarmkeepError `key-damaged` */
export async function subkeysIn(folder: KeyFolder, name: string): Promise<Subkey[]> {
  const names = await folder.names();
  const slots = namedSlots(names, name);
  const main = slots.length === 0 ? undefined : (await folder.find(name))?.record;
  if (main === undefined) return [];
  const found: Subkey[] = [];
  for (const slot of slots) {
    const record = (await folder.find(slot.name))?.record;
    if (record !== undefined) found.push({ ...slot, record });
  }
  return found.filter((one) => isSubkeyOf({ name, record: main }, one, names));
}

/**
 * Whether a version's number is not available yet. Custodians may have stored such a version under Swarmkeep 0.4.0 or
 * earlier. It is not the key's latest one, or a thief who created the highest number would prevent all rotations.
 */
export function isEarly({ version }: Slot, clock: Clock): boolean {
  return availableFrom(version) > seconds(clock);
}
