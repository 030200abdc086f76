/** Decoders of the messages about anonymous credentials, for test/fuzz.medium.test.ts. */
import {
  decodePeriod,
  decodePeriodPayload,
  encodePeriod,
  periodPayload,
} from "../../../src/attestation/core/anonymous/credential-period.js";
import { decodeClaimRequest, encodeClaimRequest } from "../../../src/attestation/core/anonymous/claim-request.js";
import * as messages from "../../../src/attestation/core/anonymous/messages.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

const filled = (length: number): Uint8Array => new Uint8Array(length).fill(7);
const payload = periodPayload({
  generation: 1,
  keyNumber: 2,
  period: 1_500_000,
  periodSeconds: 1_200,
  key: filled(144),
});
const contribution = { dealer: 1, dealt: filled(40), signature: filled(96) };
const dealings = { excluded: [2], contributions: [contribution, { ...contribution, dealer: 3 }] };
const complaint = {
  dealer: 1,
  receiver: 2,
  scalar: 2,
  shared: filled(96),
  challenge: filled(32),
  response: filled(32),
};
const proposal = { number: 2, epoch: 3, dealings: filled(20), complaint };
const request = {
  record: filled(50),
  keyNumber: 1,
  period: 9,
  blinded: filled(320),
  channelBinding: filled(32),
  signature: filled(64),
};

function target<T>(
  decode: (bytes: Uint8Array) => T,
  encode: (value: T) => Uint8Array,
  ...values: NoInfer<T>[]
): FuzzTarget {
  return fuzzTarget(decode.name, values.map(encode), decode, encode);
}

export const credentialTargets: readonly FuzzTarget[] = [
  fuzzTarget("decodePeriodPayload", [payload], decodePeriodPayload, periodPayload),
  fuzzTarget("decodePeriod", [encodePeriod(payload, filled(96))], decodePeriod, (one) =>
    encodePeriod(one.payload, one.signature),
  ),
  target(decodeClaimRequest, encodeClaimRequest, {
    record: filled(50),
    seed: filled(32),
    measurements: [{ name: "pcr0", value: filled(32) }],
  }),
  target(messages.decodeContribution, messages.encodeContribution, contribution),
  target(messages.decodeKeyDealings, messages.encodeKeyDealings, dealings),
  target(messages.decodeKeyProposal, messages.encodeKeyProposal, proposal, { ...proposal, complaint: null }),
  target(messages.decodeProposalAnswer, messages.encodeProposalAnswer, complaint, filled(96)),
  target(messages.decodePeriodOffer, messages.encodePeriodOffer, {
    payload,
    memberKeys: [filled(144)],
    partial: filled(96),
  }),
  target(messages.decodeCredentialRequest, messages.encodeCredentialRequest, request),
  target(messages.decodeCredentialPart, messages.encodeCredentialPart, filled(192)),
];
