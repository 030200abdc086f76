/**
 * Probes of candidates by members in office (docs/protocol/committee.md, section 3.1), and the verification of
 * responses. An echo measures the distance of the candidate; the work measures its speed in filling memory and signing
 * with its registered key. All of it is bound to the candidate's account and to the connection, so that it cannot be
 * precomputed, copied from another candidate, or forwarded by a machine in the middle. No input or output; the caller
 * computes scrypt (`work`).
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytesToSign } from "../../base/encoding/cose.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { concatBytes } from "../../base/crypto/bytes.js";
import { COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";
import { PROBE } from "../../base/statements/probe.js";
import { TAG } from "../../base/statements/tags.js";

const LIMITS: CborLimits = { maximumLength: 1_024, maximumDepth: 2 };
const KIND = { typ: COSE_TYP.probeStep, algorithm: COSE_ALG.es256 } as const;

/** Requests an echo of the challenge, or work on it. */
export interface Probe {
  /** Epoch in which the requesting member is in office. */
  readonly epoch: number;
  /** Random, 32 bytes. */
  readonly challenge: Uint8Array;
}

const readProbe = tuple<Probe>({ epoch: uint(), challenge: bytes(PROBE.challenge) });

export function encodeProbe({ epoch, challenge }: Probe): Uint8Array {
  return encodeCbor([epoch, challenge]);
}

/** Decodes a CBOR-encoded `Probe`. @throws Refusal `malformed`, like every decoder here */
export function decodeProbe(encoded: Uint8Array): Probe {
  return readProbe(decodeCbor(encoded, "probe", LIMITS), "probe");
}

const readEcho = bytes(PROBE.challenge);

export function encodeEcho(challenge: Uint8Array): Uint8Array {
  return encodeCbor(challenge);
}

export function decodeEcho(encoded: Uint8Array): Uint8Array {
  return readEcho(decodeCbor(encoded, "echo", LIMITS), "echo");
}

/** A candidate's response. */
export interface ProbeAnswer {
  /** Result of the memory-hard part, 32 bytes. */
  readonly work: Uint8Array;
  /** ES256 by the registered TLS key, 64 bytes each, in order. */
  readonly signatures: readonly Uint8Array[];
}

const readAnswer = tuple<ProbeAnswer>({
  work: bytes(PROBE.challenge),
  signatures: list(bytes(64), PROBE.steps, PROBE.steps),
});

export function encodeProbeAnswer({ work, signatures }: ProbeAnswer): Uint8Array {
  return encodeCbor([work, [...signatures]]);
}

export function decodeProbeAnswer(encoded: Uint8Array): ProbeAnswer {
  return readAnswer(decodeCbor(encoded, "probeAnswer", LIMITS), "probeAnswer");
}

/** The data to which a probe response is bound. Both ends of a connection derive it, and no other connection can. */
export interface ProbeSubject {
  /** The candidate's account, 20 bytes. */
  readonly account: Uint8Array;
  readonly challenge: Uint8Array;
  /** Channel binding (RFC 9266), 32 bytes. */
  readonly channel: Uint8Array;
}

/** Returns password and salt of scrypt, whose cost is `PROBE.work` and whose result has 32 bytes. */
export function workInput({ account, challenge, channel }: ProbeSubject): { password: Uint8Array; salt: Uint8Array } {
  return { password: concatBytes(utf8ToBytes(TAG.probeWork), challenge), salt: concatBytes(account, channel) };
}

/**
 * Returns the bytes that the TLS key signs in a step. Steps cannot be computed in parallel, since each signs the
 * previous one.
 * @param separator of the TrustAnchor
 * @param previous the work, or SHA-256 of the previous step's signature
 */
export function stepToSign(
  separator: Uint8Array,
  { account, challenge, channel }: ProbeSubject,
  step: number,
  previous: Uint8Array,
): Uint8Array {
  return bytesToSign(KIND, separator, encodeCbor([account, challenge, channel, step, previous]));
}

/** Signs all steps. */
export function signSteps(
  separator: Uint8Array,
  subject: ProbeSubject,
  work: Uint8Array,
  sign: (message: Uint8Array) => Uint8Array,
): Uint8Array[] {
  const signatures: Uint8Array[] = [];
  for (let step = 0, previous = work; step < PROBE.steps; step++) {
    const signature = sign(stepToSign(separator, subject, step, previous));
    signatures.push(signature);
    previous = sha256(signature);
  }
  return signatures;
}

/** Returns whether each step of a response was signed by the key that `verify` uses. The caller compares the work. */
export function verifySteps(
  separator: Uint8Array,
  subject: ProbeSubject,
  { work, signatures }: ProbeAnswer,
  verify: (message: Uint8Array, signature: Uint8Array) => boolean,
): boolean {
  let previous = work;
  return signatures.every((signature, step) => {
    const isGood = verify(stepToSign(separator, subject, step, previous), signature);
    previous = sha256(signature);
    return isGood;
  });
}
