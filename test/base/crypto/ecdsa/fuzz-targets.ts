/** The decoders of threshold ECDSA, with one message of each kind. */
import {
  type Answer,
  decodeEcdsaAnswer,
  decodeEcdsaRequest,
  encodeEcdsaAnswer,
  encodeEcdsaRequest,
  type Step,
} from "../../../../src/base/crypto/ecdsa/messages.js";
import { type FuzzTarget, fuzzTarget } from "../../../fuzz-target.js";

const bytes = (length: number): Uint8Array => new Uint8Array(length).fill(length);

export function ecdsaTargets(): FuzzTarget[] {
  const [salt, digest, signature, commitments, termKey] = [bytes(16), bytes(32), bytes(64), bytes(130), bytes(259)];
  const dealing = { salt, commitments, sealed: [bytes(48), bytes(112)] };
  const keyDealing = { dealer: termKey, dealing, signature };
  const order = { previous: digest, subject: bytes(3), receivers: [termKey] };
  const testimony = { blinds: commitments, signature };
  const masks = [bytes(0), commitments];
  const requests = [
    encodeEcdsaRequest("termKey", {}),
    encodeEcdsaRequest("dealKey", { ...order, previous: null }),
    encodeEcdsaRequest("takeKey", { order, dealings: [keyDealing] }),
    encodeEcdsaRequest("dealNonce", { key: digest, digest, subject: bytes(3), signers: [termKey] }),
    encodeEcdsaRequest("sign", { session: salt, dealings: [{ salt, digest, sealed: bytes(112) }], commitments }),
    encodeEcdsaRequest("testify", { session: salt }),
    encodeEcdsaRequest("account", { session: salt, dealings: [{ dealing, testimony }] }),
    encodeEcdsaRequest("dispute", { session: salt, peer: 2, masks, signature }),
  ];
  const answers = <S extends Step>(step: S, ...samples: Answer<S>[]): FuzzTarget =>
    fuzzTarget(
      "decodeEcdsaAnswer",
      samples.map((sample) => encodeEcdsaAnswer(step, sample)),
      (encoded) => decodeEcdsaAnswer(encoded, step),
      (answer) => encodeEcdsaAnswer(step, answer),
    );
  const complaint = { kind: "complaint", value: { dealer: 2, opening: bytes(129) } } as const;
  return [
    fuzzTarget("decodeEcdsaRequest", requests, decodeEcdsaRequest, ({ kind, value }) =>
      encodeEcdsaRequest(kind, value),
    ),
    answers("dealKey", keyDealing),
    answers("takeKey", { kind: "vote", value: digest }, complaint),
    answers("dealNonce", { kind: "dealing", value: dealing }, { kind: "stale", value: 1 }),
    answers("sign", { kind: "part", value: bytes(64) }, { kind: "spoilt", value: {} }),
    answers("account", { kind: "account", value: { masks, proof: bytes(160), signature } }, complaint),
  ];
}
