/**
 * Requests and answers in deterministic CBOR (docs/protocol/issuer.md, section 1). Decoders check shapes and sizes;
 * points, scalars and counts are checked where the curve and the committee are known.
 */
import { type CborValue, decodeCbor, encodeCbor } from "../../encoding/cbor.js";
import * as read from "../../encoding/reader.js";
import { malformed } from "../../encoding/refusal.js";
import { MAXIMUM_COMMITTEE } from "../../statements/quorum.js";
import { POINT_BYTES, SCALAR_BYTES } from "./curve.js";
import { OPENING_BYTES, TERM_KEY_BYTES } from "./term-keys.js";
import { MAXIMUM_MESSAGE, MAXIMUM_SUBJECT } from "./types.js";

interface Codec<T> {
  readonly read: read.Reader<T>;
  write(value: T): CborValue;
}
type Of<C> = C extends Codec<infer T> ? T : never;
type Codecs = Readonly<Record<string, Codec<unknown>>>;
type Choice<C extends Codecs> = { [K in keyof C]: { readonly kind: K; readonly value: Of<C[K]> } }[keyof C];

const plain = <T extends CborValue>(reader: read.Reader<T>): Codec<T> => ({ read: reader, write: (value) => value });
const bytes = (minimum: number, maximum?: number): Codec<Uint8Array> => plain(read.bytes(minimum, maximum));

/** Returns a codec for an array with at most one item for each seat. */
function perSeat<T>(item: Codec<T>): Codec<readonly T[]> {
  return { read: read.list(item.read, 1, MAXIMUM_COMMITTEE), write: (values) => values.map(item.write) };
}

/** An array of the fields, in their order. */
function tuple<C extends Codecs>(fields: C): Codec<{ readonly [K in keyof C]: Of<C[K]> }> {
  const entries = Object.entries(fields);
  return {
    read: read.tuple(Object.fromEntries(entries.map(([name, codec]) => [name, codec.read]))) as never,
    write: (value) => entries.map(([name, codec]) => codec.write(value[name])),
  };
}

/** Returns a codec for a tagged union, encoded as [index of the alternative, value]. */
function choice<C extends Codecs>(alternatives: C): Codec<Choice<C>> {
  const kinds = Object.keys(alternatives);
  const position = read.uint(kinds.length - 1);
  return {
    read(value, field) {
      if (!Array.isArray(value) || value.length !== 2) throw malformed(field, "must be an array of 2 items");
      const kind = kinds[position(value[0] as CborValue, `${field}.kind`)] as string;
      const codec = alternatives[kind] as Codec<unknown>;
      return { kind, value: codec.read(value[1] as CborValue, `${field}.${kind}`) } as Choice<C>;
    },
    write: ({ kind, value }) => [kinds.indexOf(kind as string), (alternatives[kind] as Codec<unknown>).write(value)],
  };
}

export const SALT_BYTES = 16;
const TAG_BYTES = 16;

const nothing = tuple({});
const seat = plain(read.uint(MAXIMUM_COMMITTEE));
const digest = bytes(32);
const signature = bytes(64);
const salt = bytes(SALT_BYTES);
const subject = bytes(0, MAXIMUM_SUBJECT);
const termKey = bytes(TERM_KEY_BYTES.minimum, TERM_KEY_BYTES.maximum);
const commitments = bytes(2 * POINT_BYTES, (MAXIMUM_COMMITTEE / 2) * POINT_BYTES);
/** One receiver's encrypted shares: one scalar when a key is dealt, and three when a nonce is dealt. */
const sealed = bytes(SCALAR_BYTES + TAG_BYTES, 3 * SCALAR_BYTES + TAG_BYTES);
const opening = bytes(OPENING_BYTES);
/**
 * One item for each signer: commitments to the two masking values that the sender has in common with that signer. The
 * sender's own item is empty.
 */
const masks = perSeat(bytes(0, 2 * POINT_BYTES));

const dealing = tuple({ salt, commitments, sealed: perSeat(sealed) });
const complaint = tuple({ dealer: seat, opening });
const keyOrder = tuple({ previous: plain(read.nullable(digest.read)), subject, receivers: perSeat(termKey) });
const keyDealing = tuple({ dealer: termKey, dealing, signature });
const nonceOrder = tuple({ key: digest, digest, subject, signers: perSeat(termKey) });
const relayed = tuple({ salt, digest, sealed });
const testimony = tuple({ blinds: commitments, signature });
const account = tuple({ masks, proof: bytes(5 * SCALAR_BYTES), signature });

export type Dealing = Of<typeof dealing>;
export type Complaint = Of<typeof complaint>;
export type SharingRequest = Of<typeof keyOrder>;
export type KeyDealing = Of<typeof keyDealing>;
export type NonceRequest = Of<typeof nonceOrder>;
export type Testimony = Of<typeof testimony>;
export type Account = Of<typeof account>;

/** The request of each protocol step. `session` identifies a nonce, by the salt in the asked signer's own dealing. */
const REQUESTS = {
  termKey: nothing,
  dealKey: keyOrder,
  takeKey: tuple({ order: keyOrder, dealings: perSeat(keyDealing) }),
  dealNonce: nonceOrder,
  sign: tuple({ session: salt, dealings: perSeat(relayed), commitments }),
  testify: tuple({ session: salt }),
  account: tuple({ session: salt, dealings: perSeat(tuple({ dealing, testimony })) }),
  dispute: tuple({ session: salt, peer: seat, masks, signature }),
};

const ANSWERS = {
  termKey,
  dealKey: keyDealing,
  takeKey: choice({ vote: bytes(0, 1024), complaint }),
  /**
   * `stale` is the seat of a signer whose term key in the request is invalid. It is the answering member's own seat if
   * that member has a new term key.
   */
  dealNonce: choice({ dealing, stale: seat }),
  /**
   * `spoilt` reports that the signer's shares of the nonce do not decrypt, or do not match the dealers' commitments.
   */
  sign: choice({ part: bytes(2 * SCALAR_BYTES), spoilt: nothing }),
  testify: testimony,
  account: choice({ account, complaint }),
  dispute: opening,
};

export type Step = keyof typeof REQUESTS;
export type Request<S extends Step> = Of<(typeof REQUESTS)[S]>;
export type Answer<S extends Step> = Of<(typeof ANSWERS)[S]>;
export type AnyRequest = Choice<typeof REQUESTS>;

const request = choice(REQUESTS);
const LIMITS = { maximumLength: MAXIMUM_MESSAGE, maximumDepth: 6 };

export function encodeEcdsaRequest<S extends Step>(step: S, value: Request<S>): Uint8Array {
  return encodeCbor(request.write({ kind: step, value } as AnyRequest));
}

/** Decodes a CBOR-encoded `AnyRequest`. @throws Refusal `malformed` */
export function decodeEcdsaRequest(encoded: Uint8Array): AnyRequest {
  return request.read(decodeCbor(encoded, "request", LIMITS), "request");
}

export function encodeEcdsaAnswer<S extends Step>(step: S, value: Answer<S>): Uint8Array {
  return encodeCbor((ANSWERS[step] as Codec<unknown>).write(value));
}

/** @throws Refusal `malformed` */
export function decodeEcdsaAnswer<S extends Step>(encoded: Uint8Array, step: S): Answer<S> {
  return ANSWERS[step].read(decodeCbor(encoded, step, LIMITS), step) as Answer<S>;
}
