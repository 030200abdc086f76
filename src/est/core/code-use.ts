/** The record that a one-time code was used (docs/protocol/est.md, section 3). */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, text, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_CODE_LENGTH } from "./est-request.js";

export interface CodeUse {
  readonly index: number;
  /** The code itself is the proof: validators know only its hash until a client presents it. */
  readonly characters: string;
  /** The identity of the certificate request, 32 bytes (`requestIdentity`). */
  readonly request: Uint8Array;
  /** The number of the committee's term. */
  readonly term: number;
  /** The start time that the certificate was requested with, in seconds since 1970. */
  readonly time: number;
}

const LIMITS = { maximumLength: 3 * MAXIMUM_CODE_LENGTH + 96, maximumDepth: 1 } as const;

const readUse = tuple<CodeUse>({
  index: uint(),
  characters: text("a one-time code", (code) => code.length >= 1 && code.length <= MAXIMUM_CODE_LENGTH),
  request: bytes(32),
  term: uint(),
  time: uint(),
});

export function encodeCodeUse({ index, characters, request, term, time }: CodeUse): Uint8Array {
  return encodeCbor([index, characters, request, term, time]);
}

/** Decodes a CBOR-encoded `CodeUse`. @throws Refusal `malformed` */
export function decodeCodeUse(encoded: Uint8Array): CodeUse {
  return readUse(decodeCbor(encoded, "codeUse", LIMITS), "codeUse");
}
