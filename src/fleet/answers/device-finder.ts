/**
 * Decides which device a text means, for commands, the library, the API and the explorer: an index, a serial number, a
 * MAC address, a name, or the serial of a certificate. A text that could mean two things is refused, since a revocation
 * cannot be undone (docs/reference/cli-conventions.md).
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText, visibleText } from "../../base/statements/text.js";
import {
  type Inventory,
  type InventoryDevice,
  type LabelMatch,
  MAXIMUM_MATCHES,
  openInventory,
} from "../inventory/inventory.js";
import { type LabelKind, isDigits } from "../inventory/label-kinds.js";
import { LABELS, type Label, comparable } from "../inventory/labels.js";
import { predecessorsOf, successorBatch } from "../inventory/succession.js";
import { storedSerials } from "../serial-file.js";
import { MAXIMUM_INDEXES } from "../../ca/core/drl-tree.js";

/** Ways to interpret the user's text. A prefix selects one interpretation, as in `serial:002`. */
const READINGS = ["index", ...LABELS, "cert"] as const;
export type Reading = (typeof READINGS)[number];

const WORDS: Readonly<Record<Reading, string>> = {
  index: "index",
  serial: "serial number",
  mac: "MAC address",
  name: "name",
  cert: "certificate",
};
const PREFIXED = new RegExp(`^(${READINGS.join("|")}):(.+)$`, "s");
/** Maximum number of devices listed in an error message. */
const LISTED = 5;
/** Labels of one request that are also looked up as certificate serials. Each costs a query of the validators. */
const CERTIFICATE_CHECKS = 8;

export interface FoundDevice {
  readonly index: number;
  readonly by: Reading;
  /** Undefined if no local batch contains the index. The ledger then decides whether the device exists. */
  readonly device: InventoryDevice | undefined;
}

/** Returns the index of the device that got a certificate; undefined if the record has none with this serial. */
export type CertificateLookup = (serial: Uint8Array) => Promise<number | undefined>;

/** Returns those of the devices that are revoked for good. It is called only if a label fits several devices. */
export type RevocationLookup = (indexes: readonly number[]) => Promise<readonly number[]>;

export interface Search {
  /**
   * Searches only this batch, which need not be registered. By default only registered batches are searched, since the
   * indexes of an unregistered batch may belong to other devices.
   */
  readonly batch?: string | undefined;
  /** Whether an index needs its prefix wherever devices have serial numbers, even if none of them is numeric. */
  readonly isStrict?: boolean;
}

/** A device that a text may mean, and the part of the text that fits it. */
type Meaning = FoundDevice & { readonly text: string };

/** The devices that the inventory has for the names of one request, by label and by index. */
interface Candidates {
  readonly labelled: ReadonlyMap<string, readonly LabelMatch[] | undefined>;
  readonly indexed: ReadonlyMap<number, InventoryDevice>;
}

export class DeviceFinder {
  readonly inventory: Inventory;
  /** Whether any device has a serial number, MAC address or name. If not, digits can only be an index. */
  readonly #hasLabels: boolean;
  readonly #ofCertificate: CertificateLookup;
  readonly #revokedAmong: RevocationLookup;
  readonly #kinds = new Map<string | undefined, ReadonlySet<LabelKind>>();
  #certificateChecks = CERTIFICATE_CHECKS;
  /** The fleets to which the inventory is limited. */
  readonly fleets: readonly number[] | undefined;

  constructor(
    inventory: Inventory,
    hasLabels: boolean,
    ofCertificate: CertificateLookup,
    revokedAmong: RevocationLookup,
    fleets: readonly number[] | undefined,
  ) {
    this.fleets = fleets;
    this.#revokedAmong = revokedAmong;
    this.inventory = inventory;
    this.#hasLabels = hasLabels;
    this.#ofCertificate = ofCertificate;
  }

  /**
   * @param name a number is always an index
   * @throws SwarmkeepError `no-such-device`, `ambiguous-device`; errors of the two lookups
   */
  async find(name: string | number, search?: Search): Promise<FoundDevice> {
    return (await this.findAll([name], search))[0] as FoundDevice;
  }

  /** Works like `find` for each name, and looks them up together. @throws the error of the first wrong name */
  async findAll(names: readonly (string | number)[], search: Search = {}): Promise<FoundDevice[]> {
    const [texts, indexes, selection] = [new Set<string>(), [] as number[], { batch: search.batch }];
    for (const name of names) {
      const index = indexIn(name);
      if (index !== undefined) indexes.push(index);
      if (typeof name === "number" || !this.#hasLabels) continue;
      const { only, text } = withoutPrefix(name);
      if (only !== undefined) texts.add(name);
      if (labelsFor(only).length > 0) texts.add(text);
    }
    const matches = await this.inventory.findAll([...texts], selection);
    const candidates: Candidates = {
      labelled: new Map([...texts].map((text, at) => [text, matches[at]])),
      indexed: await this.inventory.devicesAt(indexes, selection),
    };
    const found: FoundDevice[] = [];
    for (const name of names) found.push(await this.#choose(name, search, candidates));
    return found;
  }

  async #choose(name: string | number, search: Search, candidates: Candidates): Promise<FoundDevice> {
    const { batch } = search;
    const at = (index: number): FoundDevice => foundAt(index, "index", candidates.indexed.get(index), batch);
    if (typeof name === "number") return at(name);
    const [{ only, text }, number] = [withoutPrefix(name), indexIn(name)];
    const labelled = labelledAs(text, candidates.labelled.get(text), only);
    const holders = await this.#holders(labelled, batch);
    const indexed = number === undefined ? undefined : at(number);

    if (indexed !== undefined && only === undefined && holders.length === 0) {
      if (labelled[0] !== undefined && indexed.device === undefined)
        throw notRegistered(text, labelled[0].device, this.inventory);
      const label = await this.#labelLike(text, search);
      if (label !== undefined) throw unknownNumber(text, label, indexed, this.fleets);
    }
    const isIndex =
      indexed !== undefined && (holders.length === 0 || (indexed.device !== undefined && !isPadded(text)));
    const certified = (only ?? "cert") === "cert" ? await this.#certified(text, batch, labelled.length > 0) : [];
    const others = [...(isIndex ? [indexed] : []), ...certified];
    const found = [...without(others, holders), ...holders];
    // A label may itself begin with a prefix.
    const whole = only === undefined ? [] : await this.#holders(labelledAs(name, candidates.labelled.get(name)), batch);
    const rivals = without(whole, found).map((one) => ({ ...one, text: name.trim() }));
    if (found.length > 1 || rivals.length > 0) {
      const meanings = [...found.map((one) => ({ ...one, text })), ...rivals];
      throw ambiguous(rivals[0]?.text ?? text, meanings, await this.#spellings(meanings, batch));
    }
    if (found[0] !== undefined) return found[0];
    throw labelled[0]
      ? notRegistered(text, labelled[0].device, this.inventory)
      : noSuchDevice(name, batch, this.fleets);
  }

  /** Leaves out the devices that have passed the label on, and the revoked ones unless all are revoked. */
  async #holders(labelled: readonly FoundDevice[], batch: string | undefined): Promise<FoundDevice[]> {
    const usable = labelled.filter(({ device }) => isUsable(device, batch));
    // A search that has reached its limit may have missed further holders.
    if (usable.length < 2 || labelled.length >= MAXIMUM_MATCHES) return usable;
    const registered = usable.flatMap(({ index, device }) => (device?.fleetId === undefined ? [] : index));
    const replaced = new Set(registered.flatMap((index) => predecessorsOf(this.inventory, index)));
    const last = usable.filter(({ index }) => !replaced.has(index));
    if (last.length === 1 || registered.length === 0) return last;
    const revoked = await this.#revokedAmong(registered);
    const living = last.filter(({ index }) => !revoked.includes(index));
    // An interrupted replacement has to find its device again.
    const interrupted = last.filter(({ index }) => {
      const successor = successorBatch(this.inventory, index);
      return successor !== undefined && successor.facts.registered === undefined;
    });
    return [living, interrupted].find(({ length }) => length > 0) ?? last;
  }

  /** Returns the label that a number may be meant as although no device has it, as after a typing error. */
  async #labelLike(digits: string, { batch, isStrict }: Search): Promise<"serial" | "name" | undefined> {
    if (!this.#hasLabels) return undefined;
    if (isPadded(digits)) return "serial";
    const kinds = this.#kinds.get(batch) ?? (await this.inventory.labelKinds({ batch }));
    this.#kinds.set(batch, kinds);
    if (kinds.has(isStrict ? "serial" : "numeric serial")) return "serial";
    return kinds.has("numeric name") ? "name" : undefined;
  }

  /**
   * Returns the device whose certificate has the text as its serial. That serial is a hash, so a label equals it only
   * if it was copied. Labels therefore work without the validators, as a hold must.
   */
  async #certified(text: string, batch: string | undefined, isLabel: boolean): Promise<FoundDevice[]> {
    const serial = certificateSerialOf(text);
    // Shorter labels, such as the 96-bit identifiers of chips, are too unlikely as a hash.
    if (serial === undefined || (isLabel && (text.length < 30 || this.#certificateChecks-- <= 0))) return [];
    try {
      const index = await this.#ofCertificate(serial);
      return index === undefined ? [] : [foundAt(index, "cert", await this.inventory.device(index, { batch }), batch)];
    } catch (error) {
      if (!isLabel || !(error instanceof SwarmkeepError)) throw error;
      this.#certificateChecks = 0;
      return [];
    }
  }

  /** Returns for each listed meaning a text that has no other. */
  async #spellings(meanings: readonly Meaning[], batch: string | undefined): Promise<string[]> {
    const spellings: string[] = [];
    for (const { index, by, text } of meanings.slice(0, LISTED)) {
      const isAlone = meanings.filter((other) => other.by === by && other.text === text).length === 1;
      let spelling = isAlone ? `${by}:${text}` : `index:${index}`;
      for (let zeros = ""; (await this.inventory.find(spelling, { batch })).length > 0; zeros += "0")
        spelling = `index:${zeros}${index}`;
      spellings.push(spelling);
    }
    return spellings;
  }
}

/** Splits `serial:002` into the reading that it selects and the rest. */
export function withoutPrefix(name: string): { readonly only: Reading | undefined; readonly text: string } {
  const [, only, text = name] = PREFIXED.exec(name.trim()) ?? [];
  return { only: only as Reading | undefined, text: text.trim() };
}

/** Returns the index that a name may be. */
function indexIn(name: string | number): number | undefined {
  if (typeof name === "number") return name;
  const { only = "index", text } = withoutPrefix(name);
  return only === "index" && isDigits(text) && Number(text) < MAXIMUM_INDEXES ? Number(text) : undefined;
}

const labelsFor = (only: Reading | undefined): Label[] => LABELS.filter((label) => (only ?? label) === label);

function labelledAs(text: string, matches: readonly LabelMatch[] = [], only?: Reading) {
  return matches.flatMap(({ device }) => {
    const by = labelsFor(only).find((label) => {
      const wanted = comparable(label, text);
      return wanted !== undefined && wanted === comparable(label, device[label]);
    });
    return by === undefined ? [] : [{ index: device.index, by, device }];
  });
}

function foundAt(
  index: number,
  by: Reading,
  device: InventoryDevice | undefined,
  batch: string | undefined,
): FoundDevice {
  return { index, by, device: isUsable(device, batch) ? device : undefined };
}

const isUsable = (device: InventoryDevice | undefined, batch: string | undefined): boolean =>
  batch !== undefined || device?.fleetId !== undefined;

const without = (devices: readonly FoundDevice[], others: readonly FoundDevice[]): FoundDevice[] =>
  devices.filter(({ index }) => !others.some((other) => other.index === index));

/** @param path the registrar's data folder @param fleets searches only these */
export async function openDeviceFinder(
  path: string,
  ofCertificate: CertificateLookup,
  revokedAmong: RevocationLookup,
  fleets?: readonly number[],
): Promise<DeviceFinder> {
  const inventory = await openInventory(path, fleets);
  let hasLabels = inventory.batches.some(({ hasInventory }) => hasInventory);
  for (const fleetId of new Set(inventory.batches.flatMap(({ facts }) => facts.registered?.fleetId ?? []))) {
    hasLabels ||= (await storedSerials(path, fleetId)).serials.size > 0;
  }
  return new DeviceFinder(inventory, hasLabels, ofCertificate, revokedAmong, fleets);
}

/** Whether a text is a number with leading zeros, which serial numbers have and indexes do not. */
export function isPadded(text: string): boolean {
  return /^0[0-9]+$/.test(text);
}

/** Parses a 16-byte serial. Tools print it as an integer, so they may drop leading zeros or add a zero sign byte. */
function certificateSerialOf(text: string): Uint8Array | undefined {
  const digits = /^(?:0x)?(?:00(?=.{32}$))?([0-9a-f]{24,32})$/i.exec(text.replace(/[: ]/g, ""))?.[1];
  return digits === undefined ? undefined : hexToBytes(digits.padStart(32, "0"));
}

/** Returns a device with its labels, as one safe line: `device 7 (SN-0417, 02:00:5e:00:00:01, pump)`. */
export function deviceInWords({ index, device }: Pick<FoundDevice, "index" | "device">): string {
  const labels = LABELS.flatMap((label) => device?.[label] ?? []);
  return labels.length === 0 ? `device ${index}` : `device ${index} (${visibleText([...new Set(labels)].join(", "))})`;
}

function ambiguous(text: string, found: readonly FoundDevice[], choices: readonly string[]): SwarmkeepError {
  const listed = found.slice(0, LISTED).map((one) => `the ${WORDS[one.by]} of ${deviceInWords(one)}`);
  const more = found.length > LISTED ? ["of more"] : [];
  if (found.length === 1) listed.push("begins with a prefix");
  return new SwarmkeepError(`${quotedText(text)} is ${[...listed, ...more].join(", and ")}`, {
    kind: "usage",
    code: "ambiguous-device",
    advice: `Say which one you mean: ${visibleText(choices.join(" or "))}.`,
    details: { devices: found.map(({ index, by }) => ({ index, by })) },
  });
}

function unknownNumber(
  text: string,
  label: Reading,
  indexed: FoundDevice,
  fleets: readonly number[] | undefined,
): SwarmkeepError {
  const index = indexed.device === undefined ? "an index" : `the index of ${deviceInWords(indexed)}`;
  const holder = fleets === undefined ? "registered device" : "device of the fleet";
  // A backend gets the same code for every unknown serial number, whether or not it equals an index.
  const isAmbiguous = fleets === undefined && (indexed.device !== undefined || isPadded(text));
  return new SwarmkeepError(`${quotedText(text)} may be ${index}, or a ${WORDS[label]} that no ${holder} has`, {
    kind: "usage",
    code: isAmbiguous ? "ambiguous-device" : "no-such-device",
    advice: `Check the number for a typing error: \`swarmkeep fleet devices --search\` finds partial matches. Say which one you mean: index:${indexed.index} or ${label}:${text}.`,
  });
}

function notRegistered(text: string, { batch }: InventoryDevice, { batches }: Inventory): SwarmkeepError {
  // A registration would put a successor into a new fleet, and might leave its predecessor valid.
  const replaces = batches.find(({ name }) => name === batch)?.facts.replaces;
  return new SwarmkeepError(`${quotedText(text)} is a device of the batch ${batch}, which is not registered`, {
    kind: "usage",
    code: "no-such-device",
    advice:
      replaces === undefined
        ? `Run \`swarmkeep fleet register ${batch}\` first.`
        : `Repeat \`swarmkeep fleet replace index:${replaces}\` with its options, since it was interrupted.`,
    details: { batch },
  });
}

/** @param fleets those to which the search was limited */
export function noSuchDevice(text: string, batch: string | undefined, fleets?: readonly number[]): SwarmkeepError {
  const limited = fleets?.length === 1 ? `of fleet ${fleets[0]}` : "of the request's fleets";
  const which = batch === undefined ? (fleets ? limited : "of this registrar") : `of the batch ${batch}`;
  return new SwarmkeepError(`no device ${which} is known as ${quotedText(text)}`, {
    kind: "usage",
    code: "no-such-device",
    advice:
      "Give an index, or a whole serial number, MAC address, name or certificate serial; `swarmkeep fleet devices --search` finds partial matches.",
  });
}
