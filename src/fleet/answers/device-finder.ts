/**
 * Finds the device that a person means by a text: an index, a serial number, a MAC address, a name, or the serial of a
 * certificate. A text that fits two devices is refused, since a revocation cannot be undone. A revoked device
 * is found by a label only while no other device has that label.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText, visibleText } from "../../base/statements/text.js";
import { type Inventory, type InventoryDevice, MAXIMUM_MATCHES, openInventory } from "../inventory/inventory.js";
import { LABELS, comparable } from "../inventory/labels.js";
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

export class DeviceFinder {
  readonly inventory: Inventory;
  /** Whether any device has a serial number, MAC address or name. If not, digits can only be an index. */
  readonly #hasLabels: boolean;
  readonly #ofCertificate: CertificateLookup;
  readonly #revokedAmong: RevocationLookup;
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
   * @param batch searches only this batch, which need not be registered. By default only registered batches are
   *   searched, since the indexes of an unregistered batch may belong to other devices
   * @throws SwarmkeepError `no-such-device`, `ambiguous-device`; errors of the two lookups
   */
  async find(given: string, batch?: string): Promise<FoundDevice> {
    const [, only, text = given.trim()] = PREFIXED.exec(given.trim()) ?? [];
    const may = (reading: Reading): boolean => only === undefined || only === reading;
    const isUsable = ({ fleetId }: InventoryDevice): boolean => batch !== undefined || fleetId !== undefined;
    const at = async (index: number, by: Reading): Promise<FoundDevice> => {
      const device = await this.inventory.device(index, { batch });
      return { index, by, device: device && isUsable(device) ? device : undefined };
    };

    const labelled = this.#hasLabels && only !== "index" ? await this.#labelled(text, batch, may) : [];
    const found = await this.#holders(labelled.filter(({ device }) => isUsable(device)));
    const isDigits = may("index") && /^[0-9]{1,16}$/.test(text);
    const mayBeSerial = only === undefined && this.#hasLabels && isPadded(text);
    if (isDigits && !mayBeSerial && Number(text) < MAXIMUM_INDEXES) {
      const indexed = await at(Number(text), "index");
      const isRival = indexed.device !== undefined && !found.some(({ index }) => index === indexed.index);
      if (isRival || labelled.length === 0) found.unshift(indexed);
    }
    if (found.length > 1) throw ambiguous(text, found);
    if (found[0] !== undefined) return found[0];
    if (labelled[0] !== undefined) throw notRegistered(text, labelled[0].device);

    const serial = may("cert") ? certificateSerialOf(text) : undefined;
    const index = serial && (await this.#ofCertificate(serial));
    if (index !== undefined) return at(index, "cert");
    if (isDigits && mayBeSerial) throw padded(text);
    throw noSuchDevice(given, batch, this.fleets);
  }

  /** Leaves out the revoked devices. If all are revoked, it keeps those that have not passed their labels on. */
  async #holders(labelled: readonly FoundDevice[]): Promise<FoundDevice[]> {
    // A search that has reached its limit may have missed further holders.
    if (labelled.length < 2 || labelled.length >= MAXIMUM_MATCHES) return [...labelled];
    const registered = labelled.filter(({ device }) => device?.fleetId !== undefined);
    const revoked = registered.length === 0 ? [] : await this.#revokedAmong(registered.map(({ index }) => index));
    const living = labelled.filter(({ index }) => !revoked.includes(index));
    if (living.length > 0) return living;
    const successorOf = ({ index }: FoundDevice) =>
      this.inventory.batches.find(({ facts }) => facts.replaces === index);
    // An interrupted replacement has to find its device again.
    const interrupted = labelled.filter((one) => successorOf(one) && successorOf(one)?.facts.registered === undefined);
    const last = labelled.filter((one) => successorOf(one) === undefined);
    return [...([interrupted, last].find(({ length }) => length > 0) ?? labelled)];
  }

  async #labelled(text: string, batch: string | undefined, may: (reading: Reading) => boolean) {
    const matches = await this.inventory.find(text, { batch });
    return matches.flatMap(({ device }) => {
      const by = LABELS.find((label) => {
        const wanted = comparable(label, text);
        return may(label) && wanted !== undefined && wanted === comparable(label, device[label]);
      });
      return by === undefined ? [] : [{ index: device.index, by, device }];
    });
  }
}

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
  return labels.length === 0 ? `device ${index}` : `device ${index} (${visibleText(labels.join(", "))})`;
}

function ambiguous(text: string, found: readonly FoundDevice[]): SwarmkeepError {
  const listed = found.slice(0, LISTED).map((one) => `the ${WORDS[one.by]} of ${deviceInWords(one)}`);
  const more = found.length > LISTED ? ["of more"] : [];
  const isAlone = ({ by }: FoundDevice): boolean => found.filter((other) => other.by === by).length === 1;
  const choices = found.slice(0, LISTED).map((one) => (isAlone(one) ? `${one.by}:${text}` : `index:${one.index}`));
  return new SwarmkeepError(`${quotedText(text)} is ${[...listed, ...more].join(", and ")}`, {
    kind: "usage",
    code: "ambiguous-device",
    advice: `Say which one you mean: ${visibleText(choices.join(" or "))}.`,
    details: { devices: found.map(({ index, by }) => ({ index, by })) },
  });
}

function padded(text: string): SwarmkeepError {
  return new SwarmkeepError(`${quotedText(text)} looks like a serial number, but no device has it`, {
    kind: "usage",
    code: "ambiguous-device",
    advice: `For the device with this index write index:${Number(text)}; \`swarmkeep fleet devices --search\` finds serial numbers.`,
  });
}

function notRegistered(text: string, { batch }: InventoryDevice): SwarmkeepError {
  return new SwarmkeepError(`${quotedText(text)} is a device of the batch ${batch}, which is not registered`, {
    kind: "usage",
    code: "no-such-device",
    advice: `Run \`swarmkeep fleet register ${batch}\` first.`,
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
