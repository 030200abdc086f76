/**
 * The coordinator's side of signing, decryption and derivation. The coordinator is the client, or a custodian to which
 * the client has delegated the operation.
 */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { PartialSecret } from "../core/threshold-x25519.js";
import { signBlsWithShares } from "../core/bls-signing.js";
import { type DecryptionRounds, collectSecrets, decryptWithShares, peerPoint } from "../core/decryption.js";
import { type EvaluationRounds, collectEvaluations, evaluateWithShares, expectBlinded } from "../core/derivation.js";
import { type EcdsaInput, decodeEcdsaInput } from "../core/ecdsa-requests.js";
import { type EcdsaSignature, KnownSigners, ecdsaSubject, signEcdsaWithShares } from "../core/ecdsa-signing.js";
import type { DelegatedResult } from "../core/delegated-request.js";
import { isEcdsa, seatsOf } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import {
  decodeCommitAnswer,
  decodeEvaluateAnswer,
  decodeMultiplyAnswer,
  decodePartialAnswer,
  decodeSession,
  decodeSignAnswer,
  encodeBeginRequest,
  encodeBlindedRequest,
  encodeCommitRequest,
  encodeEvaluateAnswer,
  encodeMultiplyAnswer,
  encodeSession,
  encodeSignRequest,
} from "../core/requests.js";
import type { PartRounds } from "../core/share-parts.js";
import { type PartProof, culpritOfPart, encodeReport } from "../core/signed-part.js";
import { signWithShares } from "../core/signing.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { blstBls } from "../../base/runtime/blst.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { publicEcdsaEngine } from "../../base/runtime/ecdsa-engine.js";
import type { Connections } from "./custodian-connections.js";
import { type ShareRounds, prepareRounds } from "./share-rounds.js";
import type { ReputationStore } from "./reputation-store.js";

/** Creates a cache of the signers of recently used ECDSA keys, keyed by record digest. */
export function signerCache(): BoundedMap<string, KnownSigners> {
  return new BoundedMap(256);
}

export class Operations {
  readonly #connections: Connections;
  readonly #trust: ReputationStore | undefined;
  readonly #signers: BoundedMap<string, KnownSigners>;

  /** @param trust ranks the custodians; if undefined, they are asked in the order of the key's plan */
  constructor(connections: Connections, trust: ReputationStore | undefined, signers = signerCache()) {
    this.#connections = connections;
    this.#trust = trust;
    this.#signers = signers;
  }

  /**
   * Collects and combines the parts of an Ed25519 signature.
   * @throws SwarmkeepError from `signWithShares`
   */
  async sign(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const { shareOf, begin, perform, given } = await this.#rounds(record, message, signal);
    return signWithShares(record, message, {
      signatures: nativeSignatures,
      commit: async (holder, abort) => {
        const body = encodeCommitRequest({ ...shareOf(holder), message });
        const answer = await begin(holder, CUSTODY_PATH.commit, body, message, abort);
        return { ...decodeCommitAnswer(answer), seat: holder.seat };
      },
      share: async (holder, session, { commitments }) =>
        decodeSignAnswer(await perform(holder, CUSTODY_PATH.sign, encodeSignRequest({ session, commitments }))),
      ...given,
    });
  }

  /**
   * Collects and combines the parts of a BLS signature.
   * @throws SwarmkeepError from `signBlsWithShares`
   */
  async signBls(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const { shareOf, begin, perform, given } = await this.#rounds(record, message, signal);
    return signBlsWithShares(record, message, {
      bls: blstBls,
      begin: async (holder, abort) => {
        const body = encodeCommitRequest({ ...shareOf(holder), message });
        return decodeSession(await begin(holder, CUSTODY_PATH.message, body, message, abort));
      },
      perform: async (holder, session) =>
        decodePartialAnswer(await perform(holder, CUSTODY_PATH.partial, encodeSession(session))),
      ...given,
    });
  }

  /**
   * Runs threshold ECDSA with the key's custodians.
   * @param subject the encoded input. A delegated operation must pass the client's exact bytes, which custodians
   *   compare.
   * @throws SwarmkeepError from `signEcdsaWithShares`
   */
  async signEcdsa(
    record: KeyRecord,
    input: EcdsaInput,
    signal?: AbortSignal,
    subject = ecdsaSubject(record.plan, input),
  ): Promise<EcdsaSignature> {
    const { step: ask, given } = await this.#rounds(record, subject, signal);
    const known = this.#signers.remember(bytesToHex(recordDigest(record)), () => new KnownSigners());
    const tools = { engine: publicEcdsaEngine, signatures: nativeSignatures, now: () => performance.now() };
    return signEcdsaWithShares(record, input, { ...tools, known, ask, ...given }, subject);
  }

  /**
   * Combines the X25519 shared secret with `publicKey` from the custodians' parts, and passes it to `open`.
   * @throws SwarmkeepError from `decryptWithShares`
   */
  async decrypt<T>(
    record: KeyRecord,
    publicKey: Uint8Array,
    open: DecryptionRounds<T>["open"],
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    const rounds = secretRounds(await this.#rounds(record, publicKey, signal), publicKey);
    return decryptWithShares(record, publicKey, { open, ...rounds });
  }

  /**
   * Evaluates a `prf` key on an input, which custodians see only in blinded form.
   * @throws SwarmkeepError from `evaluateWithShares`
   */
  async evaluate(record: KeyRecord, input: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const rounds = evaluationRounds(await this.#rounds(record, input, signal));
    return evaluateWithShares(record, input, { random: (length) => new Uint8Array(randomBytes(length)), ...rounds });
  }

  /**
   * Executes a delegated operation and returns the verified result.
   * @param input the message, the encoded ECDSA input, the sender's X25519 key, or the blinded PRF input
   */
  async carryOut(record: KeyRecord, input: Uint8Array, signal: AbortSignal): Promise<DelegatedResult> {
    const { kind } = record.plan;
    if (kind === "ed25519") return [{ seat: 0, part: await this.sign(record, input, signal) }];
    if (kind === "bls") return [{ seat: 0, part: await this.signBls(record, input, signal) }];
    if (isEcdsa(kind)) {
      const { signature, recovery } = await this.signEcdsa(record, decodeEcdsaInput(input), signal, input);
      return [{ seat: 0, part: Uint8Array.of(...signature, recovery) }];
    }
    const rounds = await this.#rounds(record, input, signal);
    if (kind === "x25519") {
      const parts = await collectSecrets(record, input, secretRounds(rounds, input));
      return [...parts].map(([seat, part]) => ({ seat, part: encodeMultiplyAnswer(part) }));
    }
    expectBlinded(input);
    const parts = await collectEvaluations(record, input, evaluationRounds(rounds));
    return [...parts].map(([seat, part]) => ({ seat, part: encodeEvaluateAnswer(part) }));
  }

  #rounds(record: KeyRecord, { length: bytes }: Uint8Array, signal: AbortSignal | undefined): Promise<ShareRounds> {
    const onLeftOut = (proof: PartProof): void => this.#accuse(record, proof);
    return prepareRounds(record, { connections: this.#connections, trust: this.#trust, bytes, signal, onLeftOut });
  }

  /**
   * If a partial result is provably wrong, reports it to the other custodians in the background, while the operation
   * continues without its sender.
   */
  #accuse(record: KeyRecord, proof: PartProof): void {
    const { plan } = record;
    if (plan.mandate === undefined) return;
    if (
      culpritOfPart(record, proof, { signatures: nativeSignatures, bls: blstBls, ecdsa: publicEcdsaEngine }) ===
      undefined
    )
      return;
    const body = encodeReport({ keyId: plan.keyId, proof });
    for (const [i, target] of plan.custodians.entries()) {
      if (seatsOf(plan)[i]?.includes(proof.seat)) continue;
      // Ignore failures: unreachable custodians get the proof from their peers.
      this.#connections.post(target, CUSTODY_PATH.report, { body }).catch(() => undefined);
    }
  }
}

function secretRounds(
  { shareOf, begin, perform, given }: ShareRounds,
  publicKey: Uint8Array,
): PartRounds<PartialSecret> {
  return {
    begin: async (holder, abort) => {
      const body = encodeBeginRequest({ ...shareOf(holder), publicKey });
      return decodeSession(await begin(holder, CUSTODY_PATH.begin, body, peerPoint(publicKey), abort));
    },
    perform: async (holder, session) =>
      decodeMultiplyAnswer(await perform(holder, CUSTODY_PATH.multiply, encodeSession(session))),
    ...given,
  };
}

function evaluationRounds({ shareOf, begin, perform, given }: ShareRounds): Omit<EvaluationRounds, "random"> {
  return {
    begin: async (holder, element, abort) => {
      const body = encodeBlindedRequest({ ...shareOf(holder), element });
      return decodeSession(await begin(holder, CUSTODY_PATH.blinded, body, element, abort));
    },
    perform: async (holder, session) =>
      decodeEvaluateAnswer(await perform(holder, CUSTODY_PATH.evaluate, encodeSession(session))),
    ...given,
  };
}
