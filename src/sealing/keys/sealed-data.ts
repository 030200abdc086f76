/**
 * Sealed data that names its fleet, device and version (docs/protocol/shards.md, section 10): a message of
 * deterministic-aead.ts with a label after its header. The label's envelope has the message keys, wrapped with the
 * device's opening key, so that the fleet's owner opens the data without the seed, from which signing keys follow.
 *
 *     0x02 | iv (16) | commitment (32) | u64 fleet | u64 device | u32 version | u8 length | envelope | chunks
 */
import { u64 } from "../../base/runtime/kdf.js";
import {
  HEADER_LENGTH,
  type MessageBudget,
  type MessageContext,
  type MessageKeys,
  type Source,
  isSealedUnder,
  openStream,
  sealStream,
} from "../../shards/keys/deterministic-aead.js";
import { ENVELOPE_LENGTH } from "../../shards/keys/envelope.js";
import { ShardError } from "../../shards/core/errors.js";
import { type Pieces, iterate, takeBytes } from "../../shards/keys/pieces.js";

const FORMAT = { bare: 1, labelled: 2 } as const;
const LABEL_LENGTH = 21;

export interface Origin {
  readonly fleetId: number;
  readonly device: number;
  readonly version: number;
}

export interface Label extends Origin {
  /** The message keys, wrapped for the fleet's owner. Undefined if the version was generated without opening keys. */
  readonly envelope: Uint8Array | undefined;
}

/** Values that have to be the same for sealing and opening. */
export interface DataContext {
  /** Name chosen by the application; by default `file`. */
  readonly domain?: string;
  /** Authenticated, but not part of the output. */
  readonly associatedData?: Uint8Array;
}

export const DEFAULT_DOMAIN = "file";

/** Sealed data whose header was read. */
export interface SealedData {
  /** Undefined for the unlabelled format that `seal` and `sealStream` produce. */
  readonly label: Label | undefined;
  /** The header of the message without its label. */
  readonly header: Uint8Array;
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface OpenedData extends Origin {
  /** The content, each piece authenticated. Throws `not-sealed` if the data was modified or truncated. */
  readonly pieces: AsyncGenerator<Uint8Array>;
}

/** Keys that may have sealed some data. */
export interface Candidate extends Origin {
  readonly keys: MessageKeys;
}

export function contextAt(version: number, { domain, associatedData }: DataContext): MessageContext {
  return { domain: domain ?? DEFAULT_DOMAIN, epoch: version, associatedData: associatedData ?? new Uint8Array() };
}

/** Seals data under the version that `label` names. @throws errors from `sealStream` */
export async function* sealLabelled(
  keys: MessageKeys,
  label: Label,
  context: DataContext,
  source: Source,
  budget: MessageBudget,
): AsyncGenerator<Uint8Array> {
  const { fleetId, device, version, envelope = new Uint8Array() } = label;
  const { taken, rest } = await takeBytes(sealStream(keys, contextAt(version, context), source, budget), HEADER_LENGTH);
  const named = [u64(fleetId), u64(device), u64(version).subarray(4), Uint8Array.of(envelope.length), envelope];
  yield Buffer.concat([Uint8Array.of(FORMAT.labelled), taken.subarray(1), ...named]);
  yield* rest;
}

/**
 * Reads header and label, of which nothing is authenticated yet, and passes them to `open`. Closes `sealed` if the data
 * is refused, so that a backend does not run out of file descriptors.
 * @throws ShardError `not-sealed`, and the errors of `open`
 */
export async function openSealed(
  sealed: Pieces,
  open: (data: SealedData) => Promise<OpenedData> | OpenedData,
): Promise<OpenedData> {
  const pieces = iterate(sealed);
  try {
    return await open(await readSealed(pieces));
  } catch (error) {
    await pieces.return(undefined);
    throw error;
  }
}

async function readSealed(sealed: Pieces): Promise<SealedData> {
  const { taken: start, rest } = await takeBytes(sealed, HEADER_LENGTH);
  if (start[0] === FORMAT.bare) return { label: undefined, header: start, chunks: rest };
  if (start[0] !== FORMAT.labelled) throw unreadable(`its format is ${start[0]}, not 1 or 2`);
  const { taken: named, rest: after } = await takeBytes(rest, LABEL_LENGTH);
  const [fleetId, device] = [Number(named.readBigUInt64BE(0)), Number(named.readBigUInt64BE(8))];
  const length = named.readUInt8(20);
  if (!Number.isSafeInteger(fleetId) || !Number.isSafeInteger(device) || (length !== 0 && length !== ENVELOPE_LENGTH)) {
    throw unreadable(`its label is invalid: fleet ${fleetId}, device ${device}, an envelope of ${length} bytes`);
  }
  const { taken: envelope, rest: chunks } = await takeBytes(after, length);
  return {
    label: { fleetId, device, version: named.readUInt32BE(16), envelope: length === 0 ? undefined : envelope },
    header: Buffer.concat([Uint8Array.of(FORMAT.bare), start.subarray(1)]),
    chunks,
  };
}

/**
 * Opens data with the candidate to which its header commits, and erases the keys of those that it tries.
 * @throws ShardError `not-sealed` if there is none
 */
export function openWith(data: SealedData, context: DataContext, candidates: Iterable<Candidate>): OpenedData {
  for (const { keys, ...origin } of candidates) {
    const message = contextAt(origin.version, context);
    if (isSealedUnder(keys, message, data.header)) return { ...origin, pieces: opened(keys, message, data) };
    keys.wipe();
  }
  throw unreadable(
    data.label === undefined
      ? "it names no version, and no retained one opens it with this domain and associated data"
      : `it was sealed under version ${data.label.version} with another key, domain or associated data, or modified`,
  );
}

async function* opened(keys: MessageKeys, message: MessageContext, data: SealedData): AsyncGenerator<Uint8Array> {
  async function* bare(): AsyncGenerator<Uint8Array> {
    yield data.header;
    yield* data.chunks;
  }
  try {
    yield* openStream(keys, message, bare());
  } finally {
    keys.wipe();
  }
}

function unreadable(problem: string): ShardError {
  return new ShardError("not-sealed", `the message cannot be opened: ${problem}`);
}

/** Returns the error for data of a fleet or device whose keys are elsewhere. @param own such as "fleet 3" */
export function otherOrigin({ fleetId, device, version }: Origin, own: string): ShardError {
  const message = `the data was sealed by device ${device} of fleet ${fleetId}, but these keys are those of ${own}`;
  return new ShardError("other-origin", message, { fleetId, device, version });
}

/** @param why completes the message "the data was sealed under version V of fleet F, which ..." */
export function notRetained({ fleetId, device, version }: Origin, why: string): ShardError {
  const message = `the data was sealed under version ${version} of fleet ${fleetId}, which ${why}`;
  return new ShardError("not-retained", message, { fleetId, device, version });
}
