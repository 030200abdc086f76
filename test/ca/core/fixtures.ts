/** A mesh with complete group keys instead of shares, which signs all objects that a verifier reads. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import {
  certificatePayload,
  certificateSerial,
  certificateToSign,
  encodeCertificate,
  type CertificateFields,
} from "../../../src/ca/core/certificate.js";
import { type DrlHead, drlHeadToSign, drlPosition, encodeDrlProof } from "../../../src/ca/core/drl.js";
import { DrlTree } from "../../../src/ca/core/drl-tree.js";
import { type MessageRequest, signMessage } from "../../../src/ca/core/signed-message.js";
import { Refusal, type RefusalCode } from "../../../src/base/encoding/refusal.js";
import { type SignatureChecks, nobleSignatures } from "../../../src/base/encoding/signatures.js";
import { signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { type MemberFields, memberSerial } from "../../../src/ca/core/x509/x509-leaf.js";
import {
  type MeshFacts,
  createCrossCertificate,
  createRootCertificate,
} from "../../../src/base/encoding/x509/x509-root.js";
import { type MemberHosts } from "../../../src/base/encoding/x509/x509-root-use.js";
import { nobleBls } from "../../../src/base/crypto/bls.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { COSE_ALG, type GroupAlgorithm, KEY_TYPE } from "../../../src/base/statements/cose.js";
import { domainSeparator } from "../../../src/base/statements/eip712.js";
import { toHex0x } from "../../../src/base/encoding/hex.js";
import type { MeshIdentity, Projection } from "../../../src/ledger/projection.js";
import { type Holder, p256HolderOf } from "../../../src/testing/keys.js";

/** The portable implementations, which `swarmkeep/verify` offers. */
export const checks: SignatureChecks = { bls: nobleBls, device: nobleSignatures };

/** Returns 32 bytes that depend only on `label`. */
export const seed = (label: string): Uint8Array => sha256(utf8ToBytes(label));

// The first byte keeps the number below the group's order.
const blsSecret = seed("bls").fill(1, 0, 1);
const edSecret = seed("ed25519");

export const NOW = 1_800_000_000;
export const meshId = seed("mesh");
export const chainId = 31337n;
export const anchor = seed("anchor").slice(12);
export const registry = seed("registry").slice(12);
export const revocationList = seed("revocations").slice(12);

export const externalAad = domainSeparator({ chainId, verifyingContract: anchor, meshId });
export const revocations = domainSeparator({ chainId, verifyingContract: revocationList, meshId });

export const trust = {
  externalAad,
  revocations,
  generation: 1,
  keys: { bls: blstBls.publicKey(blsSecret), ed25519: ed25519.getPublicKey(edSecret) },
};

/** Returns the signature that t members of the committee would create. */
export function groupSign(algorithm: GroupAlgorithm, message: Uint8Array): Uint8Array {
  if (algorithm === COSE_ALG.eddsa) return ed25519.sign(message, edSecret);
  return blstBls.sign(blsSecret, message);
}

/** Signs a TBS structure with the mesh's Ed25519 key, as in X.509 certificates and lists. */
export function signX509(tbs: Uint8Array): Uint8Array {
  return signedBySwarm(tbs, groupSign(COSE_ALG.eddsa, tbs));
}

export type { Holder };

export function ed25519Holder(label = "device"): Holder {
  const secret = seed(label);
  return {
    key: { type: KEY_TYPE.ed25519, bytes: ed25519.getPublicKey(secret) },
    sign: (message) => ed25519.sign(message, secret),
  };
}

export function p256Holder(label = "device"): Holder {
  return p256HolderOf(seed(label));
}

export function certificateFields(changes: Partial<CertificateFields> = {}): CertificateFields {
  const index = changes.index ?? 70_000;
  return {
    notBefore: NOW - 600,
    expires: NOW + 3_000,
    serial: certificateSerial({ meshId, index, period: 20_000, k: 0 }),
    key: ed25519Holder().key,
    scope: "geo:u33db",
    generation: 1,
    index,
    deviceClass: 0,
    ...changes,
  };
}

/** Fields of a validator's TLS certificate, for the key of holder `member`. */
export function memberFields(changes: Partial<MemberFields> = {}): MemberFields {
  const account = seed("account").slice(12);
  return {
    account,
    generation: 1,
    scope: "geo:u33",
    serial: memberSerial(meshId, account, 20_000, 0),
    notBefore: NOW - 600,
    expires: NOW + 3_000,
    key: p256Holder("member").key,
    hosts: { dns: [], ip: [] },
    ...changes,
  };
}

export function issue(
  changes: Partial<CertificateFields> = {},
  algorithm: GroupAlgorithm = COSE_ALG.bls,
  aad: Uint8Array = externalAad,
): Uint8Array {
  const payload = certificatePayload(certificateFields(changes));
  return encodeCertificate(algorithm, payload, groupSign(algorithm, certificateToSign(algorithm, aad, payload)));
}

/** A revocation list of `devices` devices in which `listed` are revoked, with a head and the proof of `index`. */
export function listProof({
  index = 70_000,
  devices = 131_072,
  listed = [3, 70_001].filter((listed) => listed < devices),
  head: changes = {},
  algorithm = COSE_ALG.bls,
  tree = drlTree(devices, listed),
}: {
  index?: number;
  devices?: number;
  listed?: readonly number[];
  head?: Partial<DrlHead>;
  algorithm?: GroupAlgorithm;
  tree?: DrlTree;
} = {}): Uint8Array {
  const head: DrlHead = {
    number: 1_000_000,
    root: tree.root(),
    words: tree.words,
    issued: NOW - 300,
    expires: NOW + 900,
    blockNumber: 20_000_000,
    ...changes,
  };
  const signature = groupSign(algorithm, drlHeadToSign(algorithm, head, { revocations, externalAad }));
  return encodeDrlProof({ head, algorithm, signature, ...tree.prove(drlPosition(index).position) });
}

/** A message of the device of `issue`, with its revocation proof. */
export function signedMessage(changes: Partial<MessageRequest> = {}): Promise<Uint8Array> {
  return signMessage({
    content: "23.5",
    audience: "telemetry",
    signedAt: NOW,
    id: seed("id").slice(16),
    certificate: issue({}, COSE_ALG.eddsa),
    drlProof: listProof({ algorithm: COSE_ALG.eddsa }),
    externalAad,
    sign: ed25519Holder().sign,
    ...changes,
  });
}

export function drlTree(devices: number, listed: readonly number[]): DrlTree {
  const tree = new DrlTree(Math.max(1, Math.ceil(devices / 256)));
  for (const index of listed) {
    const { position, bit } = drlPosition(index);
    const word = tree.word(position).slice();
    word[31 - (bit >> 3)] = (word[31 - (bit >> 3)] as number) | (1 << (bit & 7));
    tree.setWord(position, word);
  }
  return tree;
}

export const facts: MeshFacts = {
  generation: 1,
  keys: trust.keys,
  meshId,
  chainId,
  anchor,
  registry,
  revocationList,
};

export const rootHolder = p256Holder("root");
export const validity = { notBefore: NOW - 1_000_000, notAfter: NOW + 1_000_000 };

/** A self-signed root, valid around NOW. */
export function makeRoot(holder = rootHolder, times = validity): Promise<Uint8Array> {
  const serial = seed("root serial").slice(0, 16);
  return createRootCertificate({ ...holder, ...times, commonName: "Example root", serial });
}

export function makeCrossCertificate(
  root: Uint8Array,
  changes: Partial<MeshFacts> = {},
  times = validity,
  hosts?: MemberHosts,
): Promise<Uint8Array> {
  const serial = seed("cross serial").slice(0, 16);
  const all = { ...facts, ...changes };
  return createCrossCertificate({ root, facts: all, serial, ...times, ...(hosts && { hosts }), sign: rootHolder.sign });
}

/** Tells a projection its mesh and the time, as a validator does, so that cross-certificates can be in service. */
export function identify(projection: Projection, rootCertificate: Uint8Array, time = NOW): MeshIdentity["mesh"] {
  const mesh = { meshId, chainId, anchor: toHex0x(anchor), rootCertificate };
  projection.identity = { mesh, addresses: { registry: toHex0x(registry), revocations: toHex0x(revocationList) } };
  projection.time = time;
  return mesh;
}

/** Expects the refusal with `code`, and with `field` if it is given. */
export function expectRefusal(action: () => unknown, code: RefusalCode, field?: string): void {
  let refusal: unknown;
  try {
    action();
  } catch (error) {
    refusal = error;
  }
  expect(refusal, "nothing was refused").to.be.instanceOf(Refusal);
  expect((refusal as Refusal).code, (refusal as Refusal).message).to.equal(code);
  if (field !== undefined) expect((refusal as Refusal).field).to.equal(field);
}

export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
export const fromHex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "hex"));
