/** The error type for signed and encoded objects that fail to decode or verify. */
import { SwarmkeepError } from "../statements/errors.js";

/**
 * - `malformed`: an object is not in the encoding that the protocol allows; `field` names the place.
 * - `wrong-kind`: a well-formed object has another type or algorithm than expected.
 * - `bad-signature`: a signature does not match its signer, its data or the mesh (chain, contract).
 * - `wrong-mesh`: a bundle belongs to another mesh or root than the pinned one.
 * - `generation-old`: an object is signed by group keys that were replaced.
 * - `generation-unknown`: an object is signed by newer group keys than those in the trust bundle.
 * - `root-forged`: a change of the root lacks the signature of the previous root or of the committee.
 * - `root-replayed`: a root history repeats a key or a certificate.
 * - `root-old`: a bundle or document is under an earlier root than one seen before.
 * - `not-yet-valid`: the validity period has not started.
 * - `expired`: the validity period is over.
 * - `head-stale`: the head of the revocation list has expired.
 * - `head-future`: the head of the revocation list is from the future.
 * - `head-rollback`: the head of the revocation list is older than one seen before, and could hide a revocation.
 * - `message-stale`: a signed message was received too long after its signing.
 * - `message-future`: a signed message names a time after its receipt.
 * - `proof-missing`: neither a signed message nor its verifier has a revocation proof.
 * - `revoked`: the revocation list contains the device.
 * - `not-listed`: a proof of the revocation list or the manifest does not cover this device.
 * - `wrong-challenge`: the answer belongs to another challenge.
 * - `wrong-audience`: the answer is intended for another verifier.
 * - `wrong-certificate`: the answer was made with another certificate.
 * - `wrong-class`: the device's class does not allow this operation.
 * - `out-of-scope`: the certificate is valid, but not in the required scope.
 * - `name-not-allowed`: an X.509 certificate must not contain the requested name for this device or member.
 */
export type RefusalCode =
  | "malformed"
  | "wrong-kind"
  | "bad-signature"
  | "wrong-mesh"
  | "generation-old"
  | "generation-unknown"
  | "root-forged"
  | "root-replayed"
  | "root-old"
  | "not-yet-valid"
  | "expired"
  | "head-stale"
  | "head-future"
  | "head-rollback"
  | "message-stale"
  | "message-future"
  | "proof-missing"
  | "revoked"
  | "not-listed"
  | "wrong-challenge"
  | "wrong-audience"
  | "wrong-certificate"
  | "wrong-class"
  | "out-of-scope"
  | "name-not-allowed";

const ADVICE: Readonly<Record<RefusalCode, string>> = {
  malformed: "The sender has to encode it exactly as described in docs/protocol/README.md.",
  "wrong-kind": "Send an object, key or algorithm of the expected type.",
  "bad-signature":
    "Check that signer and verifier use the same mesh, chain and contracts. If they do, the object is forged.",
  "wrong-mesh": "Fetch the bundle of the mesh for which this device was provisioned.",
  "generation-old": "The sender has to fetch the newest bundle and renew its certificate.",
  "generation-unknown": "Fetch a newer trust bundle on this machine.",
  "root-forged": "Fetch the bundle from another source, and inform the founder: a key may be stolen.",
  "root-replayed": "Fetch the bundle from another source.",
  "root-old": "Use the current root; validators serve its bundle at /v1/bundle?roots=1.",
  "not-yet-valid": "Check the clocks of both machines.",
  expired: "The holder has to renew the certificate.",
  "head-stale": "The presenter has to fetch a newer revocation proof.",
  "head-future": "Correct the clock of this machine.",
  "head-rollback": "The presenter has to fetch a newer revocation proof.",
  "message-stale": "Check the signer's clock, or allow older messages (maximumAgeSeconds, --max-age).",
  "message-future": "Check the clocks of the signer and of the receiver.",
  "proof-missing":
    "Give the verifier a proof (drlProof, --proof or --validator): the device signed without a connection.",
  revoked: "Do not admit the device. Its registrar knows the reason for the revocation.",
  "not-listed": "The sender has to fetch a proof for its own index.",
  "wrong-challenge": "Answer the challenge of the current connection.",
  "wrong-audience":
    "Give the verifier its own audience, by `audience` or --audience. The device has to answer with the same one.",
  "wrong-certificate": "Send the certificate with which the answer was made.",
  "wrong-class": "Use a gateway-class device; the class is set in the registrar's manifest.",
  "out-of-scope": "Request a certificate for the required scope, or for one within it.",
  "name-not-allowed":
    "Request only names below the device's own, or for a server below its scope's domain (docs/protocol/certificates.md, section 2.3; docs/protocol/acme.md).",
};

export interface RefusalOptions {
  readonly field?: string;
  /** Replaces the default advice for the error code. */
  readonly advice?: string;
  readonly cause?: unknown;
}

/**
 * The error thrown when an input is malformed or fails verification. `code` gives the reason.
 * @example
 * ```ts
 * new Refusal("malformed", "must be 32 bytes long", { field: "request.key" }).field; // => "request.key"
 * ```
 */
export class Refusal extends SwarmkeepError {
  override readonly name = "Refusal";
  declare readonly code: RefusalCode;
  /** Dotted path of the invalid field, if there is one. */
  readonly field: string | undefined;

  constructor(code: RefusalCode, message: string, { field, advice = ADVICE[code], cause }: RefusalOptions = {}) {
    const details = field === undefined ? {} : { field };
    super(message, { kind: "refused", code, advice, details, cause });
    this.field = field;
  }
}

/**
 * The error for bytes that are not in the allowed encoding.
 * @example
 * ```ts
 * malformed("request.key", "must be 32 bytes long").code; // => "malformed"
 * ```
 */
export function malformed(field: string, problem: string, cause?: unknown): Refusal {
  return new Refusal("malformed", `${field}: ${problem}`, { field, cause });
}
