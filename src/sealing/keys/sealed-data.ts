/**
 * Sealed data that names its fleet, device and version (docs/protocol/shards.md, section 10): a message of
 * deterministic-aead.ts with a label after its header. The label's envelope has the message keys, wrapped with the
 * device's opening key, so that the fleet's owner opens the data without the seed, from which signing keys follow.
 *
 *     0x02 | iv (16) | commitment (32) | u64 fleet | u64 device | u32 version | u8 length | envelope | chunks
 *
 * Under joint shards the label is the signed entry, which has its own envelope (docs/protocol/joint-shards.md).
 *
 *     0x03 | iv (16) | commitment (32) | u16 length | signed entry | chunks
 */
import { Refusal } from "../../base/encoding/refusal.js";
import { u16, u64 } from "../../base/runtime/kdf.js";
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
import { type JointEntry, MAXIMUM_JOINT_ENTRY_BYTES, decodeJointEntry } from "../../shards/core/joint/entry.js";
import { type Pieces, iterate, takeBytes } from "../../shards/keys/pieces.js";

/** The first byte of sealed data. */
export const FORMAT = { bare: 1, labelled: 2, joint: 3 } as const;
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
  /** Only for data of joint shards: its entry, not verified. `label` then has the entry's origin and no envelope. */
  readonly joint?: { readonly entry: JointEntry; readonly signed: Uint8Array };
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
  const named = [u64(fleetId), u64(device), u64(version).subarray(4), Uint8Array.of(envelope.length), envelope];
  yield* withLabel(FORMAT.labelled, named, sealStream(keys, contextAt(version, context), source, budget));
}

/** Seals data under the joint key that `signedEntry` certifies. @throws errors from `sealStream` */
export async function* sealJoint(
  keys: MessageKeys,
  signedEntry: Uint8Array,
  context: DataContext,
  source: Source,
  budget: MessageBudget,
): AsyncGenerator<Uint8Array> {
  const message = contextAt(decodeJointEntry(signedEntry).version, context);
  yield* withLabel(FORMAT.joint, [u16(signedEntry.length), signedEntry], sealStream(keys, message, source, budget));
}

async function* withLabel(format: number, label: readonly Uint8Array[], bare: Pieces): AsyncGenerator<Uint8Array> {
  const { taken, rest } = await takeBytes(bare, HEADER_LENGTH);
  yield Buffer.concat([Uint8Array.of(format), taken.subarray(1), ...label]);
  yield* rest;
}

/**
 * Reads header and label, of which nothing is authenticated yet, and passes them to `open`. Closes `sealed` if the data
 * is refused, so that a backend does not run out of file descriptors.
 * @throws ShardError `not-sealed`, and the errors of `open`
 */
export async function openSealed<Opened>(
  sealed: Pieces,
  open: (data: SealedData) => Promise<Opened> | Opened,
): Promise<Opened> {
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
  const header = Buffer.concat([Uint8Array.of(FORMAT.bare), start.subarray(1)]);
  if (start[0] === FORMAT.joint) return readJoint(header, rest);
  if (start[0] !== FORMAT.labelled) throw unreadable(`its format is ${start[0]}, not 1, 2 or 3`);
  const { taken: named, rest: after } = await takeBytes(rest, LABEL_LENGTH);
  const [fleetId, device] = [Number(named.readBigUInt64BE(0)), Number(named.readBigUInt64BE(8))];
  const length = named.readUInt8(20);
  if (!Number.isSafeInteger(fleetId) || !Number.isSafeInteger(device) || (length !== 0 && length !== ENVELOPE_LENGTH)) {
    throw unreadable(`its label is invalid: fleet ${fleetId}, device ${device}, an envelope of ${length} bytes`);
  }
  const { taken: envelope, rest: chunks } = await takeBytes(after, length);
  return {
    label: { fleetId, device, version: named.readUInt32BE(16), envelope: length === 0 ? undefined : envelope },
    header,
    chunks,
  };
}

async function readJoint(header: Uint8Array, sealed: Pieces): Promise<SealedData> {
  const { taken, rest } = await takeBytes(sealed, 2);
  const length = taken.readUInt16BE();
  if (length > MAXIMUM_JOINT_ENTRY_BYTES) {
    throw unreadable(`its entry has ${length} bytes, and the limit is ${MAXIMUM_JOINT_ENTRY_BYTES}`);
  }
  const { taken: encoded, rest: chunks } = await takeBytes(rest, length);
  const signed = Uint8Array.from(encoded);
  try {
    const entry = decodeJointEntry(signed);
    const { fleetId, device, version } = entry;
    return { label: { fleetId, device, version, envelope: undefined }, joint: { entry, signed }, header, chunks };
  } catch (error) {
    throw error instanceof Refusal ? unreadable(`its entry is invalid: ${error.message}`) : error;
  }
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
      : `it names version ${data.label.version}, but was sealed with another key, domain or associated data, or modified`,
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

/** The fleet and device that a caller demands of sealed data. */
export interface ExpectedOrigin {
  /** Opens only data that is proven to be of this fleet. */
  readonly fleetId?: number | undefined;
  /** Opens only data that is proven to be of this device. */
  readonly device?: number | undefined;
}

/** Compares a label, which is not authenticated yet, with the demand. @throws ShardError `other-origin` */
export function expectLabel(label: Origin, { fleetId = label.fleetId, device = label.device }: ExpectedOrigin): void {
  if (fleetId !== label.fleetId) throw otherOrigin(label, `fleet ${fleetId}`);
  if (device !== label.device) throw otherOrigin(label, `device ${device}`);
}

/** Returns the error for a label that names another fleet or device. @param own such as "fleet 3" */
export function otherOrigin({ fleetId, device, version }: Origin, own: string): ShardError {
  const message = `the data claims to be of device ${device} in fleet ${fleetId}, not of ${own}`;
  return new ShardError("other-origin", message, { claimed: { fleetId, device, version } });
}

/** @param why completes the message "the data names version V of fleet F, which ..." */
export function notRetained({ fleetId, device, version }: Origin, why: string): ShardError {
  const message = `the data names version ${version} of fleet ${fleetId}, which ${why}`;
  return new ShardError("not-retained", message, { claimed: { fleetId, device, version } });
}
