/**
 * Operations that a custodian coordinates for this client (docs/protocol.md, section 21.12). The client verifies every result, and blinds what
 * is decrypted or derived: the coordinator learns no more than any other custodian.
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
  type Order,
  type OrderResult,
  TURN_SECONDS,
  coordinatorsOf,
  decodeOrderResult,
  encodeCoordinateRequest,
  encodeOrder,
  orderBytes,
} from "../core/order.js";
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

/** Time for the coordinator to wait for one custodian in vain, and to begin again. */
const ORDER_MILLISECONDS = 2 * PART_MILLISECONDS;

const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));

export class Ordering {
  readonly #connections: Connections;
  readonly #user: ClientUser;
  /** When coordinators have failed, by their pins: they are asked last for one turn. */
  readonly #failed = new Map<string, number>();

  constructor(connections: Connections, user: ClientUser) {
    this.#connections = connections;
    this.#user = user;
  }

  /** A signature by a key of the kind `ed25519` or `bls`. */
  sign(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#order(record, message, signal, ([{ part } = { part: new Uint8Array() }]) => {
      if (isSignature(record, message, part)) return part;
      throw wrongResult();
    });
  }

  /** As `CustodianClient.signEcdsa`. */
  signEcdsa(record: KeyRecord, input: EcdsaInput, signal?: AbortSignal): Promise<EcdsaSignature> {
    return this.#order(record, ecdsaSubject(record.plan, input), signal, ([{ part } = { part: new Uint8Array() }]) => {
      const signed = { signature: part.subarray(0, -1), recovery: part.at(-1) ?? 0 };
      if (isRecoverable(record, digestOf(input), signed)) return signed;
      throw wrongResult();
    });
  }

  /** As `CustodianClient.decrypt`. */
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
      const combined = combineSecret(parts);
      const secret = combined && unblind(combined);
      const opened = secret && (await open(secret));
      secret?.fill(0);
      if (opened !== undefined) return opened;
      const peer = peerPoint(blinded);
      const isRight = [...parts].every(([seat, one]) =>
        verifyPartialSecret(verificationKeyOf(record, seat), peer, one),
      );
      if (isRight) return undefined;
      throw wrongResult();
    });
  }

  /** As `CustodianClient.evaluate`. */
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
   * Asks one coordinator after the other until a result is accepted. A refusal counts once coordinators with a threshold of the shares have
   * reported it, since a single one could invent it.
   * @throws SwarmkeepError that refusal, or `custody-too-few`; the signal's reason
   */
  async #order<T>(
    record: KeyRecord,
    input: Uint8Array,
    signal: AbortSignal | undefined,
    accept: (result: OrderResult) => T | Promise<T>,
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
        const accepted = await accept(decodeOrderResult(answer));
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
    const order: Order = {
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
    const signed = orderBytes(order);
    const signature = key.asymmetricKeyType === "ed25519" ? sign(null, signed, key) : signWithTlsKey({ key }, signed);
    return encodeOrder({ ...order, signature });
  }
}

/** Expects the parts of exactly a threshold of the key's shares. */
function partsOf<Part>(
  { plan }: KeyRecord,
  result: OrderResult,
  decode: (part: Uint8Array) => Part,
): ReadonlyMap<number, Part> {
  const parts = new Map(result.map(({ seat, part }) => [seat, decode(part)]));
  if (parts.size === plan.threshold && result.every(({ seat }) => seat >= 1 && seat <= shareCount(plan))) return parts;
  throw wrongResult();
}

function wrongResult(): Error {
  return new Error("the coordinator sent a wrong result");
}

/** Prefers the report of a coordinator, which names the custodians that are missing. */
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
