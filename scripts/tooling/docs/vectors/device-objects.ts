/** Builds certificates, revocation proofs and presentations for the vectors, valid or not. */
import { sha256 } from "@noble/hashes/sha2.js";
import { numberToBytesBE } from "@noble/curves/utils.js";

import { type CborKey, type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { coseKey } from "../../../../src/base/encoding/cose-key.js";
import { COSE_ALG, COSE_TYP } from "../../../../src/base/statements/cose.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { certificateSerial } from "../../../../src/ca/core/certificate.js";
import { DrlTree } from "../../../../src/ca/core/drl-tree.js";
import { part } from "./format.js";
import {
  type CoseChanges,
  DAY,
  DOMAIN,
  FIRST,
  MESH,
  NOW,
  type Signer,
  domainOf,
  ed25519Signer,
  headerOf,
  keyOf,
  mapOf,
  p256Signer,
  seed,
  sign1,
} from "./keys.js";

export const INDEX = 260;
export const [DEVICE, P256_DEVICE] = [ed25519Signer("device"), p256Signer("device")];
export const [NOT_BEFORE, EXPIRES] = [NOW - 600, NOW - 600 + DAY];
export const [ISSUED, HEAD_LIFETIME] = [NOW - 100, 3_600];
export const CHALLENGE = part("challenge", seed("challenge"));
export const AUDIENCE = "gate 7";

export const serialOf = (index: number): Uint8Array =>
  certificateSerial({ meshId: MESH.meshId, index, period: Math.floor(NOW / DAY), k: 0 });

export interface CertificateChanges extends CoseChanges {
  readonly signer?: Signer;
  readonly device?: Signer;
  readonly generation?: number;
  readonly index?: number;
  readonly serial?: Uint8Array;
  readonly deviceClass?: number;
  readonly scope?: string;
  readonly notBefore?: number;
  readonly expires?: number;
  /** Replaces or adds a claim. */
  readonly claim?: readonly [CborKey, CborValue];
  readonly rewrite?: (payload: Uint8Array) => Uint8Array;
}

export function certificate(changes: CertificateChanges = {}): Uint8Array {
  const { signer = FIRST.ed25519, device = DEVICE, generation = 1, index = INDEX, scope = "geo:u33d" } = changes;
  const { notBefore = NOT_BEFORE, expires = EXPIRES, claim, rewrite = (payload) => payload } = changes;
  const claims = mapOf(
    [4, expires],
    [5, notBefore],
    [7, changes.serial ?? serialOf(index)],
    [8, mapOf([1, coseKey(keyOf(device))])],
    [9, scope],
    [-65_537, [generation, index, changes.deviceClass ?? 0]],
    ...(claim === undefined ? [] : [claim]),
  );
  return sign1(COSE_TYP.certificate, rewrite(encodeCbor(claims)), signer, changes);
}

export interface ProofChanges {
  readonly signer?: Signer;
  /** The device whose word is proven. */
  readonly index?: number;
  readonly revoked?: readonly number[];
  readonly words?: number;
  readonly number?: number;
  readonly issued?: number;
  readonly expires?: number;
  readonly domain?: Uint8Array;
}

/** The items of a proof. By default the list has three words, and the head's number follows from its time. */
export function proofItems(changes: ProofChanges = {}): [CborValue[], number, Uint8Array, Uint8Array, Uint8Array] {
  const { signer = FIRST.ed25519, index = INDEX, revoked = [], words = 3, issued = ISSUED } = changes;
  const { number = Math.floor((issued - NOW + 30 * DAY) / 10), expires = issued + HEAD_LIFETIME } = changes;
  const tree = new DrlTree(words);
  for (let position = 0; position < words; position++) {
    const inWord = revoked.filter((device) => device >> 8 === position);
    const bits = inWord.reduce((sum, device) => sum | (1n << BigInt(device % 256)), 0n);
    tree.setWord(position, numberToBytesBE(bits, 32));
  }
  const head = { number, root: tree.root(), words, issued, expires, blockNumber: 7 };
  const values = Object.values(head);
  const header = headerOf(COSE_ALG.eddsa, COSE_TYP.drlHead);
  const signed =
    signer.algorithm === COSE_ALG.bls
      ? statementDigest(changes.domain ?? domainOf(MESH.revocationList), "DrlHead", head)
      : encodeCbor(["Signature1", header, changes.domain ?? DOMAIN, encodeCbor(values)]);
  const { word, path } = tree.prove(index >> 8);
  return [values, signer.algorithm, signer.sign(signed), word, path];
}

export const proof = (changes: ProofChanges = {}): Uint8Array => encodeCbor(proofItems(changes));

export interface AnswerChanges extends CoseChanges {
  readonly device?: Signer;
  readonly challenge?: Uint8Array;
  readonly audience?: string;
  readonly rewrite?: (payload: Uint8Array) => Uint8Array;
}

export function answer(shown: Uint8Array, changes: AnswerChanges = {}): Uint8Array {
  const { device = DEVICE, challenge = CHALLENGE, audience = AUDIENCE, rewrite = (payload) => payload } = changes;
  return sign1(COSE_TYP.presentation, rewrite(encodeCbor([challenge, sha256(shown), audience])), device, changes);
}

export const CERTIFICATE = part("certificate", certificate());
export const BLS_CERTIFICATE = part("bls-certificate", certificate({ signer: FIRST.bls }));
export const P256_CERTIFICATE = part("p256-certificate", certificate({ device: P256_DEVICE }));
export const PROOF = part("proof", proof());
export const BLS_PROOF = part("bls-proof", proof({ signer: FIRST.bls }));
part("answer", answer(CERTIFICATE));
part("bls-answer", answer(BLS_CERTIFICATE));
part("empty-word-and-path", encodeCbor(proofItems().slice(3)).subarray(1));
part("empty-list-root", proofItems()[0][1] as Uint8Array);
part("device-key", DEVICE.publicKey);

export interface Shown {
  readonly certificate?: Uint8Array;
  readonly proof?: Uint8Array;
  readonly answer?: Uint8Array | AnswerChanges;
}

export function presentation(shown: Shown = {}): Uint8Array {
  const { certificate: own = CERTIFICATE, proof: stapled = PROOF, answer: given } = shown;
  return encodeCbor([own, stapled, given instanceof Uint8Array ? given : answer(own, given)]);
}

export const PRESENTATION = part("presentation", presentation());
