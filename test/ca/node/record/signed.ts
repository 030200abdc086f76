/** Certificates with their details, as signers record them. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { FORM } from "../../../../src/ca/node/issuing/issued-store.js";
import { type CertificateFacts, entryOfFacts, fingerprintOf } from "../../../../src/ca/node/record/certificate-log.js";
import { renewalOrigin } from "../../../../src/ca/node/record/details.js";
import { type CertificateDetails, detailNotes } from "../../../../src/ca/record/notes.js";
import { PERIOD_SECONDS, type RecordMesh, factsOf } from "./record-mesh.js";

export interface Signed extends CertificateFacts {
  readonly index: number;
  readonly hex: string;
}

export interface Signing extends Partial<CertificateDetails> {
  readonly index?: number;
  /** The byte with which the key is filled. */
  readonly key?: number;
  readonly way?: CertificateFacts["way"];
  /** Returns further notes for the certificate's entry. */
  readonly noted?: (entry: string) => string[];
  readonly renews?: Signed;
  readonly signers?: readonly number[];
}

const keyOf = (byte: number) => ({ type: KEY_TYPE.ed25519, bytes: new Uint8Array(32).fill(byte) });
export const fingerprint = (byte: number): string => fingerprintOf(keyOf(byte));

let count = 0;

export async function signAt(mesh: RecordMesh, time: number, signing: Signing = {}): Promise<Signed> {
  const { renews, index = renews?.index ?? 0, key = 1, way = "own", signers = [1, 2, 3], noted, ...given } = signing;
  const serial = { index, period: Math.floor(time / PERIOD_SECONDS), k: count++ };
  const facts = { ...factsOf(index, serial.k, time, way), key: keyOf(key) };
  const origin = renews === undefined ? ({ proof: "manifest-key" } as const) : renewalOrigin(renews, true);
  const details = { ...origin, scope: "grp:city", hasStandardNames: true, names: [], ...given };
  const entry = entryOfFacts(index, facts);
  const notes = [...detailNotes(entry, FORM.x509, details), ...(noted?.(entry) ?? [])];
  await Promise.all(signers.map((one) => mesh.at(one).issued.claim(serial, facts.serial, FORM.x509, facts, notes)));
  return { ...facts, index, hex: bytesToHex(facts.serial) };
}
