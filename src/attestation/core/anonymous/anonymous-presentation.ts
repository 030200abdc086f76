/**
 * Anonymous presentations (experimental): the proof that some machine of a mesh satisfies an appraisal policy, for one verifier,
 * session key and challenge (docs/protocol/anonymous-credentials.md, section 4).
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { type Randomness, bytesToNumberBE, concatBytes, equalBytes, toBytes } from "../../../base/crypto/bytes.js";
import {
  CREDENTIAL_PROOF_LENGTH,
  claimOf,
  decodeCredential,
  decodeCredentialKey,
  proofForLedger,
  proveCredential,
  verifyCredentialProof,
} from "./credential.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { clockTime } from "../../../base/statements/verifier-time.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { type CertificateTrust, checkTrustEnd } from "../../../ca/core/certificate.js";
import { MAXIMUM_PERIOD_LENGTH, decodePeriod, timesOf, verifyPeriod } from "./credential-period.js";
import { bytes, tuple } from "../../../base/encoding/reader.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../../base/encoding/signatures.js";

/** A session with a verifier off the ledger. */
export interface AnonymousSession {
  /** Name of the verifier, at most 255 bytes; empty by default. */
  readonly audience?: string | undefined;
  /**
   * A new public key of the credential's owner, or its hash: 16 to 1,024 bytes. The verifier has to check that its peer
   * has this key.
   */
  readonly sessionKey: Uint8Array;
  /** Random bytes of the verifier, 16 to 64. */
  readonly challenge: Uint8Array;
}

/** A session with a contract. */
export interface ContractSession {
  readonly chainId: bigint;
  /** The contract that calls `IAnonymousCredentials.verify`, 20 bytes. */
  readonly contract: Uint8Array;
  /** The session key: a new account of the credential's owner, 20 bytes. */
  readonly account: Uint8Array;
  /** 32 bytes; zeros by default, as `AttestedSessions` expects. */
  readonly challenge?: Uint8Array | undefined;
}

/** A credential as its holder stores it. */
export interface HeldCredential {
  /** The committee's signed statement that its credential key is valid in this credential's period. */
  readonly period: Uint8Array;
  /** SHA-256 of the appraisal policy. */
  readonly policy: Uint8Array;
  /** The encoded credential, which must be kept secret. */
  readonly credential: Uint8Array;
}

/** All that a presentation reveals. It is the same for all machines with a credential for this policy, period and key. */
export interface AnonymousClaim {
  /** SHA-256 of the appraisal policy. */
  readonly policy: Uint8Array;
  /** Number of the committee's key on the ledger. */
  readonly keyNumber: number;
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly expires: number;
}

const LIMITS = { maximumLength: 800, maximumDepth: 1 } as const;
const readPresentation = tuple({
  period: bytes(1, MAXIMUM_PERIOD_LENGTH),
  policy: bytes(32),
  proof: bytes(CREDENTIAL_PROOF_LENGTH),
});

function sized(value: Uint8Array, name: string, minimum: number, maximum = minimum): Uint8Array {
  if (value instanceof Uint8Array && value.length >= minimum && value.length <= maximum) return value;
  const wanted = minimum === maximum ? String(minimum) : `${minimum} to ${maximum}`;
  const given = value instanceof Uint8Array ? String(value.length) : `a value of type ${typeof value}`;
  throw new SwarmkeepError(`the ${name} of a presentation must have ${wanted} bytes, not ${given}`, {
    kind: "usage",
    code: "bad-session",
    advice: "Give the values that holder and verifier have agreed on, as bytes.",
    details: { name, minimum, maximum },
  });
}

/**
 * Hashes an off-chain session. Its encoding starts with 0x83, whereas a contract session's starts with the leading
 * zeros of a chain id, so a proof for one kind is never valid for the other.
 */
function contextOf({ audience = "", sessionKey, challenge }: AnonymousSession): Uint8Array {
  const fields = [
    sized(utf8ToBytes(audience), "audience", 0, 255),
    sized(sessionKey, "session key", 16, 1_024),
    sized(challenge, "challenge", 16, 64),
  ];
  return keccak_256(encodeCbor(fields));
}

/** keccak256(abi.encode(chainId, contract, account, challenge)). */
function contractContextOf({
  chainId,
  contract,
  account,
  challenge = new Uint8Array(32),
}: ContractSession): Uint8Array {
  const addresses = [sized(contract, "contract", 20), sized(account, "account", 20)].map(bytesToNumberBE);
  const words = [chainId, ...addresses].map((value) => toBytes(value, 32));
  return keccak_256(concatBytes(...words, sized(challenge, "challenge", 32)));
}

function proofOf(held: HeldCredential, context: Uint8Array, random: Randomness): Uint8Array {
  const { key, period } = decodePeriod(held.period);
  const subject = { key: decodeCredentialKey(key), claim: claimOf(held.policy, period), context };
  return proveCredential(decodeCredential(held.credential), subject, random);
}

/**
 * Creates an anonymous proof of possession of a credential, valid only for `session`.
 * @throws SwarmkeepError `bad-session`
 */
export function presentToVerifier(held: HeldCredential, session: AnonymousSession, random: Randomness): Uint8Array {
  return encodeCbor([held.period, held.policy, proofOf(held, contextOf(session), random)]);
}

/** Returns the argument `presentation` of `IAnonymousCredentials.verify`. @throws SwarmkeepError `bad-session` */
export function presentToContract(held: HeldCredential, session: ContractSession, random: Randomness): Uint8Array {
  const proof = proofOf(held, contractContextOf(session), random);
  return concatBytes(toBytes(decodePeriod(held.period).keyNumber, 8), proofForLedger(proof));
}

/** Returns what presentations of a credential reveal. @throws Refusal `malformed` or `wrong-kind` */
export function claimIn({ period, policy }: Pick<HeldCredential, "period" | "policy">): AnonymousClaim {
  const decoded = decodePeriod(period);
  return { policy, keyNumber: decoded.keyNumber, ...timesOf(decoded) };
}

/**
 * Verifies offline that some machine of the mesh satisfies `expected.policy`, and has made this presentation for the session.
 * Experimental: see docs/options/anonymous-credentials.md.
 * @param expected the session, and SHA-256 of the appraisal policy
 * @param now seconds since 1970; undefined for the system's time
 * @throws Refusal `malformed`, `wrong-kind`, `generation-old`, `generation-unknown`, `bad-signature`, `not-yet-valid` or
 * `expired`; SwarmkeepError `other-policy`, `bad-session`, `bad-time`
 * @example
 * ```ts
 * const { presentation, policy, sessionKey, challenge } = anonymous;
 * const expected = { policy, sessionKey, challenge, audience: "gate 7" };
 * verifyAnonymousPresentation(presentation, expected, trust, now, nobleBls).expires > now; // => true
 * ```
 */
export function verifyAnonymousPresentation(
  encoded: Uint8Array,
  expected: AnonymousSession & { readonly policy: Uint8Array },
  trust: CertificateTrust,
  now: number | undefined,
  bls: SwarmSignatures,
): AnonymousClaim {
  const context = contextOf(expected);
  const presented = readPresentation(decodeCbor(encoded, "presentation", LIMITS), "presentation");
  const { policy, proof } = presented;
  if (!equalBytes(policy, sized(expected.policy, "policy's digest", 32))) {
    throw new SwarmkeepError(`the presentation is for the policy ${bytesToHex(policy)}, not for the expected one`, {
      kind: "refused",
      code: "other-policy",
      advice: "Have the machine attest with this policy.",
      details: { expected: bytesToHex(expected.policy), found: bytesToHex(policy) },
    });
  }
  const time = clockTime(now);
  checkTrustEnd(trust, time);
  const { key, period } = verifyPeriod(presented.period, trust, time, bls);
  if (!verifyCredentialProof(proof, { key: decodeCredentialKey(key), claim: claimOf(policy, period), context })) {
    throw new Refusal("bad-signature", "the proof is not valid for this audience, session key and challenge", {
      advice: "Check that holder and verifier use the same three values. If they do, the presentation is forged.",
    });
  }
  return claimIn(presented);
}
