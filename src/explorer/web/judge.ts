/**
 * Verifies signed objects in a worker, with the same code as devices and verifiers (src/ca/core), under the keys on
 * the ledger. Reports each check, and the reason for the first failure. X.509 is in judge-x509.ts.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { decodeBundle } from "../../ca/core/bundle.js";
import {
  type Certificate,
  type CertificateFields,
  checkCertificateSignature,
  checkValidity,
  decodeCertificate,
} from "../../ca/core/certificate.js";
import { type CommitteeList, decodeCommitteeList, verifyCommitteeList } from "../../ca/core/committee-list.js";
import {
  type DrlHead,
  type DrlProof,
  checkNotRevoked,
  decodeDrlProof,
  decodeSignedDrlHead,
  drlPosition,
  isListed,
  verifyDrlHead,
} from "../../ca/core/drl.js";
import { decodeAnswer, decodePresentation } from "../../ca/core/presentation.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { verifyPresentation } from "../../ca/core/verify.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { decodeCrl } from "../../ca/core/x509/x509-crl.js";
import { nobleBls } from "../../base/crypto/bls.js";
import { COSE_ALG, KEY_TYPE } from "../../base/statements/cose.js";
import { CHECKS, type Mesh, memory, meshOf, proofFor, tryGeneration, tryRevocation } from "./judge-trust.js";
import { judgeBundle } from "./judge-bundle.js";
import { judgeCrl, judgeX509 } from "./judge-x509.js";
import { type Facts, Trial, capital, none } from "./trial.js";
import type { Case, Verdict } from "./verdict.js";

const CLASSES = ["sensor", "actuator", "gateway"];

self.addEventListener("message", ({ data }: MessageEvent<Case>) => {
  void judge(data).then((verdict) => postMessage(verdict));
});

async function judge({ bytes, trust, time, index }: Case): Promise<Verdict> {
  const encoded = hexToBytes(bytes);
  try {
    const decoded = decode(encoded);
    if (decoded === undefined) return unknown(encoded);
    if (trust.generations.length === 0) return withoutKeys(decoded.kind);
    const mesh = meshOf(trust);
    switch (decoded.kind) {
      case "certificate":
        return await judgeCertificate(decoded.value, mesh, time);
      case "presentation":
        return judgePresentation(encoded, mesh, time);
      case "trust bundle":
        return judgeBundle(encoded, trust, mesh, time);
      case "revocation proof":
        return judgeProof(decoded.value, mesh, time, index);
      case "revocation head":
        return judgeHead(encoded, mesh, time);
      case "committee list":
        return judgeList(encoded, decoded.value, mesh);
      case "X.509 certificate":
        return await judgeX509(encoded, trust, mesh, time);
      case "X.509 revocation list":
        return judgeCrl(encoded, mesh, time);
    }
  } catch (error) {
    if (!(error instanceof Refusal)) return none("internal", `The check failed: ${String(error)}`);
    return none(error.code, `${capital(error.message)}.`);
  }
}

type Decoded =
  | { readonly kind: "certificate"; readonly value: Certificate }
  | { readonly kind: "committee list"; readonly value: CommitteeList }
  | { readonly kind: "revocation proof"; readonly value: DrlProof }
  | {
      readonly kind:
        "presentation" | "trust bundle" | "revocation head" | "X.509 certificate" | "X.509 revocation list";
    };

/** Tries each decoder in turn. The encodings are strict and distinct, so at most one decoder succeeds. */
function decode(encoded: Uint8Array): Decoded | undefined {
  const kinds: readonly (() => Decoded)[] = [
    () => ({ kind: "certificate", value: decodeCertificate(encoded) }),
    () => (decodePresentation(encoded), { kind: "presentation" }),
    () => (decodeBundle(encoded), { kind: "trust bundle" }),
    () => ({ kind: "revocation proof", value: decodeDrlProof(encoded) }),
    () => (decodeSignedDrlHead(encoded), { kind: "revocation head" }),
    () => ({ kind: "committee list", value: decodeCommitteeList(encoded) }),
    () => (decodeX509Certificate(encoded, "certificate"), { kind: "X.509 certificate" }),
    () => (decodeCrl(encoded), { kind: "X.509 revocation list" }),
  ];
  for (const kind of kinds) {
    try {
      return kind();
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
    }
  }
  return undefined;
}

/** DER SEQUENCE with a two-byte length, the start of every X.509 file. */
const X509_START = 0x3082;

/**
 * Returns the verdict for input that no decoder accepts, with a specific explanation if it starts like a certificate.
 */
function unknown(encoded: Uint8Array): Verdict {
  if (((encoded[0] ?? 0) << 8) + (encoded[1] ?? 0) === X509_START) {
    return none(
      "unknown-object",
      `These ${encoded.length} bytes start like X.509, but are not a certificate or revocation list of a mesh: they may be damaged or belong to another authority.`,
    );
  }
  try {
    decodeCertificate(encoded);
  } catch (error) {
    const reason = error instanceof Refusal && encoded[0] === 0xd2 ? ` Error as a certificate: ${error.message}.` : "";
    return none(
      "unknown-object",
      `These ${encoded.length} bytes are not a certificate, presentation, bundle, proof, head, revocation list or committee list.${reason}`,
    );
  }
  return none("unknown-object", "These bytes are not a known object.");
}

function withoutKeys(kind: string): Verdict {
  return {
    ...none("no-keys", `This is a ${kind}, but the mesh has no group keys yet, so it cannot be verified.`),
    kind,
  };
}

function certificateFacts(certificate: CertificateFields & { readonly algorithm?: number }): Facts {
  const { index, deviceClass, scope, notBefore, expires, serial, generation, key, algorithm } = certificate;
  return [
    ["Device", String(index)],
    ["Class", CLASSES[deviceClass] ?? String(deviceClass)],
    ["Scope", scope],
    ["Valid from", String(notBefore)],
    ["Expires", String(expires)],
    ["Serial", bytesToHex(serial)],
    ["Generation of the keys", String(generation)],
    ["Signed with", algorithm === COSE_ALG.eddsa ? "Ed25519" : "BLS12-381"],
    ["Certified key", `${key.type === KEY_TYPE.ed25519 ? "Ed25519" : "P-256"} ${bytesToHex(key.bytes)}`],
  ];
}

function headFacts({ number, issued, expires, words, blockNumber }: DrlHead): Facts {
  return [
    ["Head", String(number)],
    ["Head issued", String(issued)],
    ["Head expires", String(expires)],
    ["Devices covered", String(256 * words)],
    ["As of block", String(blockNumber)],
  ];
}

async function judgeCertificate(certificate: Certificate, mesh: Mesh, time: number): Promise<Verdict> {
  const trial = new Trial();
  trial.try("Encoding", "the encoding that the protocol requires", () => undefined);
  const keys = tryGeneration(trial, certificate.generation, mesh, time);
  trial.try("Signature", "by the committee of this mesh, chain and contract", () =>
    checkCertificateSignature(certificate, { ...mesh, keys }, CHECKS),
  );
  trial.try("Time", "within the validity period", () => checkValidity(certificate, time));
  const proof = await proofFor(certificate.index);
  tryRevocation(trial, proof, certificate.index, mesh, time);
  trial.open("Possession", "not proven by a file; the device has to answer a challenge");
  const facts = certificateFacts(certificate);
  return trial.verdict(
    "certificate",
    `Valid: signed by the committee, and device ${certificate.index} is not revoked.`,
    facts,
    certificate.index,
  );
}

function judgePresentation(encoded: Uint8Array, mesh: Mesh, time: number): Verdict {
  const { certificate, drlProof, answer: encodedAnswer } = decodePresentation(encoded);
  const decoded = decodeCertificate(certificate);
  // Decode in the order of all verifiers, so that the first fault gives the same code.
  decodeDrlProof(drlProof);
  const answer = decodeAnswer(encodedAnswer);
  const trial = new Trial();
  trial.try("Presentation", "certificate, revocation proof and answer belong together and are signed", () => {
    const { challenge, audience } = answer;
    const request = {
      trust: mesh,
      presentation: encoded,
      challenge,
      audience,
      scope: decoded.scope,
      now: time,
      memory: memory(),
      checks: CHECKS,
    };
    const result = verifyPresentation(request);
    if (!result.accepted) throw result.refusal;
  });
  trial.open("Challenge", "compare it with the verifier's challenge, which is valid once");
  const facts: Facts = [
    ["Challenge", bytesToHex(answer.challenge)],
    ["Audience", answer.audience === "" ? "not specified" : answer.audience],
    ...certificateFacts(decoded),
  ];
  return trial.verdict("presentation", "Valid as the answer to the challenge that it contains.", facts, decoded.index);
}

function judgeProof(proof: DrlProof, mesh: Mesh, time: number, index: number | undefined): Verdict {
  const trial = new Trial();
  if (index === undefined)
    trial.open("Device", "a proof does not contain its device: open the device's page to check it");
  else trial.try("Device", `device ${index} is not in the list`, () => checkNotRevoked(proof, index));
  trial.try("Head", "signed by the committee, and current", () => verifyDrlHead(proof, mesh, time, memory(), CHECKS));
  const facts = headFacts(proof.head);
  if (index !== undefined)
    facts.push(["Revocation bit", isListed(proof.word, drlPosition(index).bit) ? "set: refused" : "not set"]);
  return trial.verdict(
    "revocation proof",
    index === undefined ? "The head is signed by the committee and current." : `Valid: device ${index} is not revoked.`,
    facts,
    index,
  );
}

function judgeHead(encoded: Uint8Array, mesh: Mesh, time: number): Verdict {
  const { head, bls, ed25519 } = decodeSignedDrlHead(encoded);
  const trial = new Trial();
  trial.try("BLS signature", "by the committee, and the head is current", () =>
    verifyDrlHead({ head, algorithm: COSE_ALG.bls, signature: bls }, mesh, time, memory(), CHECKS),
  );
  if (ed25519 === null) trial.open("Ed25519 signature", "not available yet");
  else
    trial.try("Ed25519 signature", "by the committee", () =>
      verifyDrlHead({ head, algorithm: COSE_ALG.eddsa, signature: ed25519 }, mesh, time, memory(), CHECKS),
    );
  return trial.verdict("revocation head", "Valid and current.", headFacts(head));
}

function judgeList(encoded: Uint8Array, list: CommitteeList, mesh: Mesh): Verdict {
  const trial = new Trial();
  trial.try("Signature", "by the committee of this mesh", () => void verifyCommitteeList(encoded, mesh, nobleBls));
  const facts: Facts = [
    ["Epoch", String(list.epoch)],
    ["Generation of the keys", String(list.generation)],
    ["Issued", String(list.issued)],
    ["Members", String(list.members.length)],
  ];
  return trial.verdict("committee list", "Valid: these were the members at its time.", facts);
}
