/**
 * Maps request paths to the handlers for both rounds of each kind of operation. Round one checks the request and opens
 * a session, and round two uses the share.
 */
import { decodeEcdsaRequest } from "../../base/crypto/ecdsa/messages.js";
import type { Caller } from "../core/caller.js";
import { decodeShareStep, encodeStepAnswer } from "../core/ecdsa-requests.js";
import {
  type CommitRequest,
  decodeBeginRequest,
  decodeBlindedRequest,
  decodeCommitRequest,
  encodeCommitAnswer,
  encodeSession,
} from "../core/requests.js";
import { encodeSignedPart } from "../core/signed-part.js";
import { CUSTODY_PATH } from "../core/paths.js";
import type { ShareOperations } from "./share-operations.js";

export interface OperationHandler {
  /**
   * Handles a request of `caller`, and returns the encoded response.
   * @param coordinator pin of the custodian that sends the request on the user's behalf, if any
   */
  answer(body: Uint8Array, caller: Caller, coordinator?: Uint8Array): Promise<Uint8Array>;
  /** Extracts the share and the input from a first-round request. */
  subjectOf?(body: Uint8Array): CommitRequest | undefined;
}

export function operationHandlers(operations: ShareOperations): ReadonlyMap<string, OperationHandler> {
  const second = (round: "sign" | "multiply" | "evaluate" | "signBls"): OperationHandler => ({
    answer: async (body, { user }) => encodeSignedPart(await operations[round](body, user)),
  });
  const first = (
    round: "begin" | "beginEvaluation" | "beginBls",
    subjectOf: (body: Uint8Array) => CommitRequest,
  ): OperationHandler => ({
    answer: async (body, { user, aliases }) => encodeSession(await operations[round](body, user, aliases)),
    subjectOf,
  });
  const commit: OperationHandler = {
    answer: async (body, { user, aliases }) => encodeCommitAnswer(await operations.commit(body, user, aliases)),
    subjectOf: decodeCommitRequest,
  };
  const ecdsa: OperationHandler = {
    answer: async (body, { user, aliases }, coordinator) =>
      encodeStepAnswer(await operations.ecdsa(body, user, coordinator, aliases)),
    subjectOf: orderedNonce,
  };
  return new Map([
    [CUSTODY_PATH.commit, commit],
    [CUSTODY_PATH.sign, second("sign")],
    [CUSTODY_PATH.begin, first("begin", senderKey)],
    [CUSTODY_PATH.multiply, second("multiply")],
    [CUSTODY_PATH.blinded, first("beginEvaluation", blindedInput)],
    [CUSTODY_PATH.evaluate, second("evaluate")],
    [CUSTODY_PATH.message, first("beginBls", decodeCommitRequest)],
    [CUSTODY_PATH.partial, second("signBls")],
    [CUSTODY_PATH.ecdsa, ecdsa],
  ]);
}

function senderKey(body: Uint8Array): CommitRequest {
  const { publicKey, ...share } = decodeBeginRequest(body);
  return { ...share, message: publicKey };
}

function orderedNonce(body: Uint8Array): CommitRequest | undefined {
  const { request, ...share } = decodeShareStep(body);
  const { kind, value } = decodeEcdsaRequest(request);
  return kind === "dealNonce" ? { ...share, message: value.subject } : undefined;
}

function blindedInput(body: Uint8Array): CommitRequest {
  const { element, ...share } = decodeBlindedRequest(body);
  return { ...share, message: element };
}
