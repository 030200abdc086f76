/** Verifies a presentation: whether it proves the identity of a device of this mesh, here and now. */
import { sha256 } from "@noble/hashes/sha2.js";
import { isBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import {
  type CertificateFields,
  type CertificateTrust,
  checkCertificateSignature,
  checkTrustEnd,
  checkValidity,
  decodeCertificate,
} from "./certificate.js";
import {
  type DrlHead,
  type DrlProof,
  type HeadTrust,
  type ProofVerifier,
  checkNotRevoked,
  decodeDrlProof,
  knownTime,
  showsListed,
  timedVerifier,
  verifyDrlProof,
} from "./drl.js";
import type { HeadMemory } from "./head-memory.js";
import { type Answer, checkAnswerSignature, decodeAnswer, decodePresentation } from "./presentation.js";
import { type ScopeRequirement, checkScope } from "./required-scope.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { keysOf } from "../../committee/core/succession.js";
import type { GraceUsed } from "./grace.js";
import type { VerifierTime } from "../../base/statements/verifier-time.js";

export interface VerificationRequest extends ScopeRequirement {
  /** A verified trust bundle (`nextBundle`), or the same data from another source. */
  readonly trust: CertificateTrust & HeadTrust;
  readonly presentation: Uint8Array;
  /** The challenge that this verifier created for the presenter; use it once. */
  readonly challenge: Uint8Array;
  /** Expected audience of the answer. Default: the empty text. */
  readonly audience?: string;
  /**
   * Seconds since 1970; the system's time by default. A device without a clock passes `"unknown"`, and then uses the
   * time of the newest revocation head or of the committee list, whichever is later.
   */
  readonly now?: VerifierTime | undefined;
  /**
   * Seconds for which an expired revocation head is still accepted, to survive a chain outage; 0 by default, at most a
   * day. Revocations since that head are not seen. Certificates get no grace.
   */
  readonly graceSeconds?: number | undefined;
  /** Refuses a revocation head that is older, even if it has not expired or is within the grace. */
  readonly maximumListAgeSeconds?: number | undefined;
  readonly memory: HeadMemory;
  readonly checks: SignatureChecks;
}

/** Data of an accepted presenter. */
export interface Accepted extends CertificateFields {
  readonly accepted: true;
  /** The revocation head under which it was accepted. */
  readonly head: DrlHead;
  /** Set only if that head had expired. */
  readonly grace?: GraceUsed;
}

export interface Refused {
  readonly accepted: false;
  readonly refusal: Refusal;
}

/**
 * Verifies a presentation with at most three signature checks. Any input gives either the device's data or a refusal.
 * @throws only `bad-time`, `bad-grace`, `bad-list-age`, `memory-missing`, and errors of `memory` when it cannot store a
 * newer head
 * @example
 * ```ts
 * const memory = new HeadMemory(undefined, () => undefined);
 * const here = { audience: "gate 7", scope: "geo:u33d" };
 * verifyPresentation({ trust, presentation, challenge, ...here, now, memory, checks }).accepted; // => true
 * ```
 */
export function verifyPresentation(request: VerificationRequest): Accepted | Refused {
  try {
    return judge(request);
  } catch (refusal) {
    if (refusal instanceof Refusal) return { accepted: false, refusal };
    throw refusal;
  }
}

function judge(request: VerificationRequest): Accepted {
  const verifier = timedVerifier({ ...request, receivedAt: undefined });
  const { trust, checks } = request;
  const { now } = verifier;
  if (now !== "unknown") checkTrustEnd(trust, now);
  const presentation = decodePresentation(request.presentation);
  const certificate = decodeCertificate(presentation.certificate);
  const proof = decodeDrlProof(presentation.drlProof);
  const answer = decodeAnswer(presentation.answer);

  checkAddressee(answer, request, presentation.certificate);
  const time = now === "unknown" ? Math.max(proof.head.issued, knownTime(verifier)) : now;
  const keys = keysOf(certificate.generation, trust, time);
  if (now !== "unknown") checkValidity(certificate, now);
  checkScope(certificate.scope, request);
  if (showsListed(proof, certificate.index)) refuseListed(proof, certificate.index, verifier);

  checkAnswerSignature(answer, certificate.key, trust.externalAad, checks.device);
  checkCertificateSignature(certificate, { ...trust, keys }, checks);
  const grace = verifyDrlProof(proof, certificate.index, verifier);
  if (now === "unknown") checkValidity({ ...certificate, notBefore: 0 }, time);

  const { notBefore, expires, serial, key, scope, generation, index, deviceClass } = certificate;
  const fields = { notBefore, expires, serial, key, scope, generation, index, deviceClass };
  return { accepted: true, ...fields, head: proof.head, ...(grace && { grace }) };
}

/**
 * Remembers the revocation if the head is valid, so that the device cannot go back to an older proof.
 * @throws Refusal `revoked`, whatever else is wrong with the head
 */
function refuseListed(proof: DrlProof, index: number, verifier: ProofVerifier): void {
  try {
    verifyDrlProof(proof, index, verifier);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
  }
  checkNotRevoked(proof, index);
}

function checkAddressee(answer: Answer, request: VerificationRequest, certificate: Uint8Array): void {
  if (!isBytes(request.challenge)) throw new Refusal("wrong-challenge", "the verifier has not passed its `challenge`");
  if (!equalBytes(answer.challenge, request.challenge)) {
    throw new Refusal("wrong-challenge", "the presentation answers another challenge: it may be a replay");
  }
  if (!equalBytes(answer.certificateHash, sha256(certificate))) {
    throw new Refusal(
      "wrong-certificate",
      "the answer was made with another certificate than the one in the presentation",
    );
  }
  const audience = request.audience ?? "";
  if (answer.audience !== audience) {
    const [found, wanted] = [JSON.stringify(answer.audience), JSON.stringify(audience)];
    throw new Refusal("wrong-audience", `the presentation is intended for ${found}, not for ${wanted}`);
  }
}
