/**
 * Certificates that one validator signs per second with its complete issuing path (decoding, policy, manifest, the
 * device's signature, the record on disk, partial signature, evidence), relative to native BLS signatures per second on
 * one thread.
 */
import type { OffchainFigure } from "../figure.js";
import { issuedOverBareSign } from "./issuing-rate.js";

export const issuedPerSecondOverBareSign: OffchainFigure = {
  operation: "issuedPerSecondOverBareSign",
  unit: "partial signatures of one validator for each bare native BLS signature: the compact form, without TLS and with the ledger in memory",
  goal: 0.5,
  atLeast: true,
  best: undefined,
  source: "SPIRE: 500 signings/s for each address",

  measure: () => issuedOverBareSign(async ({ requests }) => requests),
};
