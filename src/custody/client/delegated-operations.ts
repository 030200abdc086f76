/**
 * Operations that a custodian coordinates for this client (docs/protocol/custody.md, section 12). The client
 * verifies every result, and blinds what is decrypted or derived: the coordinator learns no more than any other
 * custodian.
 */
import { randomBytes, sign } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { blindInput, verifyEvaluation } from "../core/threshold-oprf.js";
import { blindPeer, combineSecret, verifyPartialSecret } from "../core/threshold-x25519.js";
import { peerPoint } from "../core/decryption.js";
import { outputOf } from "../core/derivation.js";
import { type EcdsaInput, digestOf } from "../core/ecdsa-requests.js";
import { type EcdsaSignature, ecdsaSubject } from "../core/ecdsa-signing.js";
import type { Target } from "../core/mandate.js";
import {
  type DelegatedRequest,
  type DelegatedResult,
  TURN_SECONDS,
  coordinatorsOf,
  decodeDelegatedResult,
  encodeCoordinateRequest,
  encodeDelegatedRequest,
  delegatedRequestToSign,
} from "../core/delegated-request.js";
import { expectKind, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest, verificationKeyOf } from "../core/record.js";
import { decodeEvaluateAnswer, decodeMultiplyAnswer } from "../core/requests.js";
import { signWithTlsKey } from "../../base/net/tls-identity.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { ClientUser } from "./client-settings.js";
import { type Connections, isRateLimited } from "./custodian-connections.js";
import { PART_MILLISECONDS } from "./share-rounds.js";
import { isRecoverable, isSignature } from "./signatures.js";

/** Timeout for a delegated operation. It lets the coordinator time out on one custodian and start again. */
const ORDER_MILLISECONDS = 2 * PART_MILLISECONDS;

const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));

export class DelegatedOperations {
  readonly #connections: Connections;
  readonly #user: ClientUser;
  /** Time of each coordinator's last failure, by pin. For `TURN_SECONDS` afterwards, that coordinator is tried last. */
  readonly #failed = new Map<string, number>();

  constructor(connections: Connections, user: ClientUser) {
    this.#connections = connections;
    this.#user = user;
  }

  /** Has a coordinator obtain a signature by an `ed25519` or `bls` key, and verifies it. */
  sign(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#order(record, message, signal, ([{ part } = { part: new Uint8Array() }]) => {
      if (isSignature(record, message, part)) return part;
      throw wrongResult();
    });
  }

  /** Has a coordinator obtain an ECDSA signature, and verifies it. */
  signEcdsa(record: KeyRecord, input: EcdsaInput, signal?: AbortSignal): Promise<EcdsaSignature> {
    return this.#order(record, ecdsaSubject(record.plan, input), signal, ([{ part } = { part: new Uint8Array() }]) => {
      const signed = { signature: part.subarray(0, -1), recovery: part.at(-1) ?? 0 };
      if (isRecoverable(record, digestOf(input), signed)) return signed;
      throw wrongResult();
    });
  }

  /**
   * Computes the X25519 shared secret with `publicKey` through a coordinator, and passes it to `open`. The public key
   * is blinded, so the coordinator does not learn the secret.
   */
  decrypt<T>(
    record: KeyRecord,
    publicKey: Uint8Array,
    open: (secret: Uint8Array) => T | undefined | Promise<T | undefined>,
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    expectKind(record.plan, "x25519");
    const { blinded, unblind } = blindPeer(peerPoint(publicKey), random);
    return this.#order(record, blinded, signal, async (result) => {
      const parts = partsOf(record, result, decodeMultiplyAnswer);
      const peer = peerPoint(blinded);
      if (![...parts].every(([seat, one]) => verifyPartialSecret(verificationKeyOf(record, seat), peer, one)))
        throw wrongResult();
      const combined = combineSecret(parts);
      const secret = combined && unblind(combined);
      try {
        return secret && (await open(secret));
      } finally {
        secret?.fill(0);
      }
    });
  }

  /** Evaluates a `prf` key through a coordinator, which sees only the blinded input. */
  async evaluate(record: KeyRecord, input: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    expectKind(record.plan, "prf");
    const blinded = blindInput(input, random);
    const verified = await this.#order(record, blinded.element, signal, (result) => {
      const parts = partsOf(record, result, decodeEvaluateAnswer);
      if ([...parts].every(([seat, one]) => verifyEvaluation(verificationKeyOf(record, seat), blinded, one)))
        return parts;
      throw wrongResult();
    });
    return outputOf(record, blinded, verified);
  }

  /**
   * Tries coordinators in turn until `accept` verifies a result. A single coordinator could invent a refusal, so a
   * refusal is believed only once coordinators with a threshold of shares report it.
   * @throws SwarmkeepError with that refusal, or `custody-too-few`; the signal's abort reason
   */
  async #order<T>(
    record: KeyRecord,
    input: Uint8Array,
    signal: AbortSignal | undefined,
    accept: (result: DelegatedResult) => T | Promise<T>,
  ): Promise<T> {
    const { plan } = record;
    const now = Math.floor(Date.now() / 1_000);
    const isLast = ({ pin }: Target): number => Number((this.#failed.get(bytesToHex(pin)) ?? 0) > now - TURN_SECONDS);
    const refusals = new Map<string, number>();
    const failures: { readonly endpoint: string; readonly error: Error }[] = [];
    const coordinators = coordinatorsOf(plan, now).toSorted((a, b) => isLast(a) - isLast(b));
    for (const coordinator of coordinators) {
      try {
        const body = encodeCoordinateRequest({ order: this.#signed(record, input, coordinator), input });
        const request = { body, timeoutMilliseconds: ORDER_MILLISECONDS, ...(signal && { signal }) };
        // An overloaded coordinator is waited for only if no other one is left.
        const waitsAfter = coordinator === coordinators.at(-1) ? undefined : isRateLimited;
        const answer = await this.#connections.postPatiently(coordinator, CUSTODY_PATH.coordinate, request, waitsAfter);
        const accepted = await accept(decodeDelegatedResult(answer));
        this.#failed.delete(bytesToHex(coordinator.pin));
        return accepted;
      } catch (error) {
        signal?.throwIfAborted();
        this.#failed.set(bytesToHex(coordinator.pin), now);
        failures.push({ endpoint: coordinator.endpoint, error: error as Error });
        if (!(error instanceof SwarmkeepError) || error.kind !== "refused") continue;
        const shares = (refusals.get(error.code) ?? 0) + coordinator.shares;
        if (shares >= plan.threshold) throw error;
        refusals.set(error.code, shares);
      }
    }
    throw noCoordinator(failures);
  }

  #signed(record: KeyRecord, input: Uint8Array, { pin }: Target): Uint8Array {
    const { plan } = record;
    const { key, chain } = this.#user.credentials();
    const order: DelegatedRequest = {
      keyId: plan.keyId,
      record: recordDigest(record),
      input: sha256(input),
      coordinator: pin,
      attempts: shareCount(plan) - plan.threshold + 1,
      time: Math.floor(Date.now() / 1_000),
      nonce: random(16),
      certificate: chain[0] as Uint8Array,
      grant: this.#user.grant ?? null,
    };
    const signed = delegatedRequestToSign(order);
    const signature = key.asymmetricKeyType === "ed25519" ? sign(null, signed, key) : signWithTlsKey({ key }, signed);
    return encodeDelegatedRequest({ ...order, signature });
  }
}

/** Decodes the partial results, and checks that they come from exactly `threshold` distinct shares of the key. */
function partsOf<Part>(
  { plan }: KeyRecord,
  result: DelegatedResult,
  decode: (part: Uint8Array) => Part,
): ReadonlyMap<number, Part> {
  const parts = new Map(result.map(({ seat, part }) => [seat, decode(part)]));
  if (parts.size === plan.threshold && result.every(({ seat }) => seat >= 1 && seat <= shareCount(plan))) return parts;
  throw wrongResult();
}

function wrongResult(): Error {
  return new Error("the coordinator sent a wrong result");
}

/**
 * Builds the error for when all coordinators failed. Prefers a coordinator's own report, which names the missing
 * custodians.
 */
function noCoordinator(failures: readonly { readonly endpoint: string; readonly error: Error }[]): Error {
  const reported = failures.find(({ error }) => error instanceof SwarmkeepError && error.code === "custody-too-few");
  if (reported !== undefined) return reported.error;
  const missing = failures.map(({ endpoint }) => endpoint);
  const cause = failures[0]?.error;
  return new SwarmkeepError(
    `no custodian has coordinated the operation; missing: ${missing.join(", ")} (${cause?.message})`,
    {
      kind: "network",
      code: "custody-too-few",
      advice: "Try again when more custodians can be reached.",
      details: { missing },
      cause,
    },
  );
}
