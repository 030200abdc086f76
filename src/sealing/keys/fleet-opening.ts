/** Opens sealed data with the key of its fleet (docs/protocol/shards.md, section 10). */
import { wipe } from "../../base/runtime/kdf.js";
import { ShardError } from "../../shards/core/errors.js";
import { unwrapKeys } from "../../shards/keys/envelope.js";
import {
  type FleetKey,
  ROW_LENGTH,
  type Retained,
  type RetainedVersion,
  openingKey,
  stepChain,
  MAXIMUM_CHAIN_STEPS,
} from "../../shards/keys/fleet-key.js";
import type { Pieces } from "../../shards/keys/pieces.js";
import {
  type Candidate,
  type DataContext,
  type ExpectedOrigin,
  type Label,
  type OpenedData,
  type SealedData,
  expectLabel,
  notRetained,
  openSealed,
  openWith,
  otherOrigin,
} from "./sealed-data.js";

export interface OpenOptions extends DataContext, ExpectedOrigin {}

/**
 * Opens data that a device of the fleet sealed, without the device or a connection. Each device has a key of its own,
 * so the result's origin is proven, except against the registrar and other holders of the fleet's key.
 * @throws ShardError `not-sealed`, `not-retained`, `other-origin`, `other-key`
 * @example
 * ```ts
 * const { device, pieces } = await openWithFleetKey(decodeFleetKey(delegated), [sealedByDevice]);
 * device; // => context.device
 * Buffer.concat(await Array.fromAsync(pieces)).toString(); // => "23.5 degrees"
 * ```
 */
export async function openWithFleetKey(key: FleetKey, sealed: Pieces, options: OpenOptions = {}): Promise<OpenedData> {
  return openSealed(sealed, (data) => openWithKeys([key], data, options));
}

/** Opens data with the key of its fleet, or with any key if it names none. @throws errors from `openWithFleetKey` */
export function openWithKeys(keys: readonly FleetKey[], data: SealedData, options: OpenOptions): OpenedData {
  const { label, joint } = data;
  if (joint !== undefined) throw ownerKeyNeeded();
  if (label === undefined) {
    const wanted = keys.filter(({ fleetId }) => options.fleetId === undefined || fleetId === options.fleetId);
    return openWith(data, options, listed(wanted, options.device));
  }
  expectLabel(label, options);
  const key = keys.find(({ fleetId }) => fleetId === label.fleetId);
  if (key === undefined)
    throw otherOrigin(label, keys.map(({ fleetId }) => `fleet ${fleetId}`).join(" or ") || "a fleet of these keys");
  const retained = key.versions.find(({ version }) => version === label.version) ?? ahead(key, label);
  const { fleetId, device, version, envelope } = label;
  if (envelope === undefined) {
    if (retained.envelopes.length === 0) throw notRetained(label, "these keys do not cover");
    return openWith(data, options, listed([{ ...key, versions: [retained] }], device));
  }
  const found = unwrapFor(key, retained, device, envelope);
  return openWith(data, options, found === undefined ? [] : [{ fleetId, device, version, keys: found }]);
}

export function ownerKeyNeeded(): ShardError {
  return new ShardError("other-key", "the data was sealed under joint shards, and needs the key of the fleet's owner");
}

function ahead({ next, chain: first }: Retained, label: Label): RetainedVersion {
  if (label.version < next) throw notRetained(label, "is not retained with these keys");
  if (label.version - next >= MAXIMUM_CHAIN_STEPS)
    throw notRetained(label, `is ${MAXIMUM_CHAIN_STEPS} or more after these keys`);
  let step = stepChain(first);
  for (let version = next; version < label.version; version++) step = stepChain(step.chain);
  return { version: label.version, until: 0, secret: step.secret, envelopes: new Uint8Array() };
}

/** Yields the message keys that the fleet keys store for their retained versions, for one device or for all. */
export function* listed(keys: readonly FleetKey[], only: number | undefined): Generator<Candidate> {
  for (const key of keys) {
    for (const retained of key.versions) {
      const { buffer, byteOffset, length } = retained.envelopes;
      const rows = Buffer.from(buffer, byteOffset, length);
      for (let at = 0; at + ROW_LENGTH <= length; at += ROW_LENGTH) {
        const device = Number(rows.readBigUInt64BE(at));
        if (!Number.isSafeInteger(device) || device !== (only ?? device)) continue;
        const found = unwrapFor(key, retained, device, rows.subarray(at + 8, at + ROW_LENGTH));
        if (found !== undefined) yield { fleetId: key.fleetId, device, version: retained.version, keys: found };
      }
    }
  }
}

function unwrapFor(
  { key }: FleetKey,
  retained: RetainedVersion,
  device: number,
  envelope: Uint8Array,
): Candidate["keys"] | undefined {
  const opening = openingKey(key, retained, device);
  try {
    return unwrapKeys(opening, envelope);
  } finally {
    wipe(opening);
  }
}
