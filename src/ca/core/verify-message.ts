/**
 * Verifies a signed message, at once or later from a queue (docs/protocol/certificates.md, section 2.5). The signer
 * chooses `signedAt`, so that time decides nothing about revocation or replaced group keys: the time of receipt does.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { visibleText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { algorithmOf, verifyByDevice } from "../../base/encoding/cose-key.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { keysOf } from "../../committee/core/succession.js";
import {
  type Certificate,
  type CertificateTrust,
  checkCertificateSignature,
  checkTrustEnd,
  decodeCertificate,
} from "./certificate.js";
import { type HeadTrust, decodeDrlProof, verifyDrlProof } from "./drl.js";
import { type HeadMemory, expectMemory } from "./head-memory.js";
import { type ScopeRequirement, checkScope } from "./required-scope.js";
import { type MessageClaims, type SignedMessage, decodeSignedMessage, messageToSign } from "./signed-message.js";
import type { Accepted, Refused } from "./verify.js";
import { checkedGrace } from "./grace.js";
import { clockTime, receiptTime } from "../../base/statements/verifier-time.js";

/** Default of `maximumAgeSeconds`. */
export const DEFAULT_MESSAGE_AGE_SECONDS = 86_400;

export interface MessageVerification extends ScopeRequirement {
  /** A verified trust bundle (`nextBundle`), or the same data from another source. */
  readonly trust: CertificateTrust & HeadTrust;
  readonly message: Uint8Array;
  /** The audience that the message must have. */
  readonly audience: string;
  /** Seconds since 1970; the system's time by default. A verifier without a clock cannot verify messages. */
  readonly now?: number | undefined;
  /**
   * When the message arrived, by a clock that the verifier trusts, such as that of its queue; `now` by default. Never
   * a time that the sender supplies: a revoked device could name one before its revocation.
   */
  readonly receivedAt?: number | undefined;
  /**
   * Maximum time from signing to receipt; a day by default. This also limits how long after a certificate's expiry its
   * key can produce accepted, backdated messages.
   */
  readonly maximumAgeSeconds?: number | undefined;
  /**
   * The verifier's own revocation proof for the device, which replaces the message's. It may be newer than the receipt.
   */
  readonly drlProof?: Uint8Array | undefined;
  /**
   * Seconds, at most a day, for which an expired revocation head is accepted, counted up to the receipt;
   * 0 by default. Revocations since that head are not seen. Certificates get no grace.
   */
  readonly graceSeconds?: number | undefined;
  /** Refuses a revocation head that is older at the receipt, even if it has not expired or is within the grace. */
  readonly maximumListAgeSeconds?: number | undefined;
  /** The verifier's memory of heads, the same for all messages and presentations. */
  readonly memory: HeadMemory;
  readonly checks: SignatureChecks;
}

/** An accepted message, with the fields of its signer's certificate. */
export interface AcceptedMessage extends Accepted, MessageClaims {
  readonly content: Uint8Array;
  /**
   * Identifies the message, even if it was re-encoded. To stop replays, the application rejects values that it has
   * seen.
   */
  readonly replayKey: string;
}

/**
 * Verifies a message offline, with three signature checks. Any message gives either its content and signer, or a
 * refusal. Remembers no messages, so replays are accepted: see `replayKey`.
 * @throws SwarmkeepError `bad-time` if `receivedAt` is after `now`, or one of them is not a time in seconds;
 * `memory-missing`
 * @example
 * ```ts
 * const memory = new HeadMemory(undefined, () => undefined);
 * const expected = { trust, message: signedMessage, audience: "telemetry", scope: "geo:u33", memory, checks };
 * verifyMessage({ ...expected, now }).index; // => fields.index
 * verifyMessage({ ...expected, now: now + 6 * 3600, receivedAt: now }).accepted; // => true
 * ```
 */
export function verifyMessage(request: MessageVerification): AcceptedMessage | Refused {
  expectMemory(request.memory);
  const now = clockTime(request.now);
  const receivedAt = receiptTime(request.receivedAt, now);
  try {
    return judge(request, { now, receivedAt });
  } catch (refusal) {
    if (refusal instanceof Refusal) return { accepted: false, refusal };
    throw refusal;
  }
}

interface Times {
  readonly now: number;
  readonly receivedAt: number;
}

function judge(request: MessageVerification, times: Times): AcceptedMessage {
  const { receivedAt } = times;
  const { trust, checks, maximumAgeSeconds = DEFAULT_MESSAGE_AGE_SECONDS } = request;
  checkTrustEnd(trust, times.now);
  const message = decodeSignedMessage(request.message);
  const certificate = decodeCertificate(message.certificate);

  if (message.audience !== request.audience) {
    const [found, wanted] = [visibleText(JSON.stringify(message.audience)), JSON.stringify(request.audience)];
    throw new Refusal("wrong-audience", `the message is intended for ${found}, not for ${wanted}`, {
      advice: "Sign and verify with the same audience.",
    });
  }
  const keys = keysOf(certificate.generation, trust, receivedAt);
  checkScope(certificate.scope, request);
  checkSigner(message, certificate, request);
  checkCertificateSignature(certificate, { ...trust, keys }, checks);
  checkTime(message, certificate, receivedAt, maximumAgeSeconds);
  const revocation = checkRevocation(request.drlProof ?? message.drlProof, certificate.index, times, request);

  const { algorithm: _algorithm, signature: _signature, payload: _payload, ...fields } = certificate;
  const { content, audience, signedAt, id } = message;
  const replayKey = `${certificate.index}-${bytesToHex(id)}`;
  return { accepted: true, ...fields, ...revocation, content, audience, signedAt, id, replayKey };
}

function checkSigner(message: SignedMessage, { serial, key }: Certificate, request: MessageVerification): void {
  if (!equalBytes(message.serial, serial)) {
    throw new Refusal("wrong-certificate", "the message was signed with another certificate than the one in it", {
      advice: "Send the message as the device made it.",
    });
  }
  const signed = messageToSign(message, request.trust.externalAad);
  if (
    message.algorithm !== algorithmOf(key) ||
    !verifyByDevice(key, signed, message.signature, request.checks.device)
  ) {
    throw new Refusal("bad-signature", "the message is modified, or not signed with the certified key for this mesh");
  }
}

function checkTime(
  { signedAt }: MessageClaims,
  certificate: Certificate,
  receivedAt: number,
  maximumAge: number,
): void {
  const signed = `the message was signed at ${when(signedAt)}`;
  if (signedAt > receivedAt + CLOCK_SKEW_SECONDS) {
    throw new Refusal("message-future", `${signed}, after its receipt at ${when(receivedAt)}`);
  }
  // This form of the comparison also refuses NaN.
  if (!(receivedAt - signedAt <= maximumAge)) {
    throw new Refusal(
      "message-stale",
      `${signed}, more than ${maximumAge} s before its receipt at ${when(receivedAt)}`,
    );
  }
  if (signedAt < certificate.notBefore - CLOCK_SKEW_SECONDS) {
    throw new Refusal("not-yet-valid", `${signed}, and its certificate begins at ${when(certificate.notBefore)}`);
  }
  if (signedAt >= certificate.expires) {
    throw new Refusal("expired", `${signed}, and its certificate expired at ${when(certificate.expires)}`);
  }
}

/** Requires a head that was valid at the receipt, or is newer. */
function checkRevocation(
  encoded: Uint8Array | undefined,
  index: number,
  { now, receivedAt }: Times,
  { trust, memory, checks, graceSeconds, maximumListAgeSeconds }: MessageVerification,
): Pick<Accepted, "head" | "grace"> {
  if (encoded === undefined) throw new Refusal("proof-missing", `there is no revocation proof for device ${index}`);
  const proof = decodeDrlProof(encoded);
  const { issued, expires } = proof.head;
  if (expires + checkedGrace(graceSeconds) <= receivedAt) {
    const problem = `the revocation proof of device ${index} expired at ${when(expires)}, before the message's receipt at ${when(receivedAt)}`;
    throw new Refusal("head-stale", problem, {
      advice:
        "If it arrived earlier, give that time (receivedAt, --received-at); otherwise a newer proof (drlProof, --proof or --validator).",
    });
  }
  const time = Math.max(receivedAt, Math.min(issued, now));
  const verifier = { trust, now: time, memory, checks };
  // A head from after `now` shows that the clock is behind, and so is the time of receipt.
  const lag = Math.max(0, (memory.mark?.issued ?? now) - now);
  const grace = verifyDrlProof(proof, index, {
    ...verifier,
    graceSeconds,
    maximumListAgeSeconds,
    receivedAt: receivedAt + lag,
  });
  return { head: proof.head, ...(grace && { grace }) };
}
