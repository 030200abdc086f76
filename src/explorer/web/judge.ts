/**
 * Verifies signed objects with the same code as devices and verifiers (src/ca/core), under the keys on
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
  verifyDrlHead,
} from "../../ca/core/drl.js";
import { decodeAnswer, decodePresentation } from "../../ca/core/presentation.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { verifyPresentation } from "../../ca/core/verify.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { decodeCrl } from "../../ca/core/x509/x509-crl.js";
import { nobleBls } from "../../base/crypto/bls.js";
import { COSE_ALG, KEY_TYPE } from "../../base/statements/cose.js";
import { capital } from "../wording.js";
import { judgeBundle } from "./judge-bundle.js";
import { type Evidence, type Gather, Unanswered, evidenceAt, proofFor } from "./judge-evidence.js";
import { CHECKS, memory, tryDevice, tryGeneration, tryNewestChange, tryProof } from "./judge-trust.js";
import { judgeCrl, judgeX509 } from "./judge-x509.js";
import { type Facts, Trial } from "./trial.js";
import { type Case, type Verdict, refused, undecided } from "./verdict.js";

const CLASSES = ["sensor", "actuator", "gateway"];

export async function judge({ bytes, time, index }: Case): Promise<Verdict> {
  const gather: Gather = (device) => evidenceAt(time, device);
  try {
    const encoded = hexToBytes(bytes);
    const decoded = decode(encoded);
    if (decoded === undefined) return unknown(encoded);
    switch (decoded.kind) {
      case "certificate":
        return await judgeCertificate(decoded.value, gather);
      case "presentation":
        return await judgePresentation(encoded, gather);
      case "trust bundle":
        return judgeBundle(encoded, await gather());
      case "revocation proof":
        return judgeProof(decoded.value, await gather(index), index);
      case "revocation head":
        return judgeHead(encoded, await gather());
      case "committee list":
        return judgeList(encoded, decoded.value, await gather());
      case "X.509 certificate":
        return await judgeX509(encoded, gather);
      case "X.509 revocation list":
        return judgeCrl(encoded, await gather());
    }
  } catch (error) {
    if (error instanceof Refusal) return refused(error.code, `${capital(error.message)}.`);
    if (error instanceof Unanswered) return undecided(`Not checked. The mesh's keys are unknown: ${error.message}.`);
    return undecided(`The check failed: ${String(error)}`);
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
    return refused(
      "unknown-object",
      `These ${encoded.length} bytes start like X.509, but are not a certificate of a mesh or a revocation list under its group keys: they may be damaged, or of the P-256 issuer, the root or another authority.`,
    );
  }
  try {
    decodeCertificate(encoded);
  } catch (error) {
    const reason = error instanceof Refusal && encoded[0] === 0xd2 ? ` Error as a certificate: ${error.message}.` : "";
    return refused(
      "unknown-object",
      `These ${encoded.length} bytes are not a certificate, presentation, bundle, proof, head, revocation list or committee list.${reason}`,
    );
  }
  return refused("unknown-object", "These bytes are not a known object.");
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

async function judgeCertificate(certificate: Certificate, gather: Gather): Promise<Verdict> {
  const { index, generation } = certificate;
  const [evidence, proof] = await Promise.all([gather(index), proofFor(index)]);
  const { standing, mesh, time } = evidence;
  const trial = new Trial(standing);
  trial.pass("Encoding", "the encoding that the protocol requires");
  const keys = tryGeneration(trial, generation, evidence);
  trial.try("Signature", "by the committee of this mesh, chain and contract", () =>
    checkCertificateSignature(certificate, { ...mesh, keys }, CHECKS),
  );
  trial.try("Time", "within the validity period", () => checkValidity(certificate, time));
  tryDevice(trial, index);
  tryProof(trial, proof, index, evidence);
  const words = `Valid: signed by the committee, and device ${index} is not revoked. A file does not prove who sent it.`;
  return trial.verdict("certificate", words, certificateFacts(certificate), index);
}

async function judgePresentation(encoded: Uint8Array, gather: Gather): Promise<Verdict> {
  const { certificate, drlProof, answer: encodedAnswer } = decodePresentation(encoded);
  const decoded = decodeCertificate(certificate);
  // Decode in the order of all verifiers, so that the first fault gives the same code.
  decodeDrlProof(drlProof);
  const answer = decodeAnswer(encodedAnswer);
  const { standing, mesh, time } = await gather(decoded.index);
  const trial = new Trial(standing);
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
  tryDevice(trial, decoded.index);
  trial.open("Challenge", "only the verifier that made it can tell an answer from a replay");
  const facts: Facts = [
    ["Challenge", bytesToHex(answer.challenge)],
    ["Audience", answer.audience === "" ? "not specified" : answer.audience],
    ...certificateFacts(decoded),
  ];
  return trial.verdict("presentation", "Valid.", facts, decoded.index);
}

function judgeProof(proof: DrlProof, { standing, mesh, time }: Evidence, index: number | undefined): Verdict {
  const trial = new Trial(standing);
  trial.try("Head", "signed by the committee, and not expired", () =>
    verifyDrlHead(proof, mesh, time, memory(), CHECKS),
  );
  const facts = headFacts(proof.head);
  if (index === undefined) trial.open("Device", "a proof does not name its device; verify it on the device's page");
  else {
    trial.try("List", `device ${index} is not in it`, () => checkNotRevoked(proof, index));
    tryDevice(trial, index);
  }
  return trial.verdict("revocation proof", `Valid: device ${index} is not revoked.`, facts, index);
}

function judgeHead(encoded: Uint8Array, { standing, mesh, time }: Evidence): Verdict {
  const { head, bls, ed25519 } = decodeSignedDrlHead(encoded);
  const trial = new Trial(standing);
  trial.try("BLS signature", "by the committee, and the head has not expired", () =>
    verifyDrlHead({ head, algorithm: COSE_ALG.bls, signature: bls }, mesh, time, memory(), CHECKS),
  );
  if (ed25519 !== null)
    trial.try("Ed25519 signature", "by the committee", () =>
      verifyDrlHead({ head, algorithm: COSE_ALG.eddsa, signature: ed25519 }, mesh, time, memory(), CHECKS),
    );
  tryNewestChange(trial, head);
  const signatures = ed25519 === null ? "BLS12-381 only" : "BLS12-381 and Ed25519";
  return trial.verdict("revocation head", "Valid and current.", [...headFacts(head), ["Signed with", signatures]]);
}

function judgeList(encoded: Uint8Array, list: CommitteeList, { standing, mesh }: Evidence): Verdict {
  const trial = new Trial(standing);
  trial.try("Signature", "by the committee of this mesh", () => void verifyCommitteeList(encoded, mesh, nobleBls));
  trial.onLedger("Office", ({ epoch }) => {
    const message = `the list is of epoch ${list.epoch}, but the committee of epoch ${epoch} is in office`;
    if (list.epoch === epoch) trial.pass("Office", `the committee of epoch ${epoch} is in office`);
    else trial.fail("Office", { code: "outdated", message });
  });
  const facts: Facts = [
    ["Epoch", String(list.epoch)],
    ["Generation of the keys", String(list.generation)],
    ["Issued", String(list.issued)],
    ["Members", String(list.members.length)],
  ];
  return trial.verdict("committee list", "Valid: these members are in office.", facts);
}
