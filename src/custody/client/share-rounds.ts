/**
 * The two rounds of an operation with the shares of a key: selects custodians, sends them their requests, and observes
 * them. In round one a custodian accepts or refuses the operation, and in round two it returns its partial result.
 */
import { decodeEcdsaRequest } from "../../base/crypto/ecdsa/messages.js";
import { ECDSA_BODY_BYTES, decodeStepAnswer, encodeShareStep } from "../core/ecdsa-requests.js";
import type { Target } from "../core/mandate.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { selectCustodians } from "../core/selection.js";
import type { ShareHolder } from "../core/share-holders.js";
import { type PartProof, decodePartProof, decodeSignedPart } from "../core/signed-part.js";
import type { Connections } from "./custodian-connections.js";
import { PartWatch } from "./part-watch.js";
import type { ReputationStore } from "./reputation-store.js";

/** How long a custodian may take for its part of an operation before others are asked. */
export const PART_MILLISECONDS = 5_000;

export interface RoundsOptions {
  readonly connections: Connections;
  readonly trust: ReputationStore | undefined;
  /** Size of the request to each custodian, used to estimate response times. */
  readonly bytes: number;
  /** Aborts the whole operation. */
  readonly signal: AbortSignal | undefined;
  /** Called with each signed partial result that the operation discards, whether or not it is wrong. */
  readonly onLeftOut: (proof: PartProof) => void;
}

export type ShareRounds = Awaited<ReturnType<typeof prepareRounds>>;

/** Prepares the requests of an operation to the custodians that are expected to answer first. */
export async function prepareRounds(
  record: KeyRecord,
  { connections, trust, bytes, signal, onLeftOut }: RoundsOptions,
) {
  const { plan } = record;
  const version = { keyId: plan.keyId, record: recordDigest(record) };
  const standings = await trust?.standings(plan.custodians.map(({ pin }) => pin));
  const selection = standings && selectCustodians(plan, standings, bytes);
  const watch = trust && new PartWatch(trust, selection);
  const inputs = new Map<number, Uint8Array>();
  const signed = new Map<number, PartProof>();
  const target = ({ custodian }: ShareHolder): Target => plan.custodians[custodian] as Target;
  return {
    /** Options to pass on to the function that runs the operation. */
    given: {
      ...(signal === undefined ? {} : { signal }),
      ...(selection === undefined ? {} : { selection }),
      leftOut: (holder: ShareHolder, error: unknown): void => {
        watch?.leftOut(target(holder), error);
        const proof = signed.get(holder.seat);
        if (proof !== undefined) onLeftOut(proof);
      },
    },
    shareOf: ({ seat }: ShareHolder) => ({ ...version, seat }),
    /**
     * Sends a first-round request.
     * @param input the value that the share will be applied to
     * @param abort cancels the request once enough other custodians have answered
     */
    begin: (holder: ShareHolder, path: string, body: Uint8Array, input: Uint8Array, abort: AbortSignal) => {
      inputs.set(holder.seat, input);
      const asked = connections.postPatiently(target(holder), path, { body, signal: abort });
      return watch === undefined ? asked : watch.begun(holder, target(holder), asked, abort);
    },
    /**
     * Sends a second-round request and returns the partial result. Keeps the signed answer as evidence in case it is
     * wrong.
     */
    perform: async (holder: ShareHolder, path: string, body: Uint8Array) => {
      const request = { body, timeoutMilliseconds: PART_MILLISECONDS, ...(signal === undefined ? {} : { signal }) };
      const asked = connections.postPatiently(target(holder), path, request);
      const answer = decodeSignedPart(await (watch === undefined ? asked : watch.performed(target(holder), asked)));
      const input = inputs.get(holder.seat) as Uint8Array;
      signed.set(holder.seat, { record: version.record, seat: holder.seat, input, request: body, ...answer });
      return answer.part;
    },
    /**
     * Sends one step of ECDSA signing. Keeps the signed evidence that a custodian attaches after a signature has
     * failed.
     */
    step: async (holder: ShareHolder, request: Uint8Array) => {
      const body = encodeShareStep({ ...version, seat: holder.seat, request });
      const limits = { timeoutMilliseconds: PART_MILLISECONDS, maximumAnswerBytes: ECDSA_BODY_BYTES };
      let asked = connections.postPatiently(target(holder), CUSTODY_PATH.ecdsa, {
        body,
        ...limits,
        ...(signal && { signal }),
      });
      if (watch !== undefined) {
        const isSecond = decodeEcdsaRequest(request).kind === "sign";
        asked = isSecond ? watch.performed(target(holder), asked) : watch.begun(holder, target(holder), asked, signal);
      }
      const { answer, proof } = decodeStepAnswer(await asked);
      if (proof !== null) signed.set(holder.seat, decodePartProof(proof));
      return answer;
    },
  };
}
