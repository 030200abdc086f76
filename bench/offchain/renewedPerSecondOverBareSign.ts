/** As `issuedPerSecondOverBareSign`, for devices that renew a certificate that this validator signed. */
import type { OffchainFigure } from "../figure.js";
import { answerAll, issuedOverBareSign } from "./issuing-rate.js";

export const renewedPerSecondOverBareSign: OffchainFigure = {
  operation: "renewedPerSecondOverBareSign",
  unit: "partial signatures of one validator for each bare native BLS signature: the compact form, without TLS and with the ledger in memory",
  goal: 0.5,
  atLeast: true,
  best: undefined,
  source: "SPIRE: 500 signings/s for each address",

  measure: () =>
    issuedOverBareSign(async (validator) => {
      await answerAll(validator, validator.requests);
      return validator.renewals();
    }),
};
