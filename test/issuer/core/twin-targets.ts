import { decodeCrlTwin } from "../../../src/issuer/core/crl-twin.js";
import * as batch from "../../../src/issuer/core/step-batch.js";
import * as api from "../../../src/issuer/core/twin-api.js";
import { decodeOriginal, judgedCertificate } from "../../../src/ca/core/x509/twin-original.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";
import { NOW } from "../../ca/core/fixtures.js";
import { crlTwinOf, madeTwins, twinOf } from "./made-twins.js";

export async function twinTargets(): Promise<FuzzTarget[]> {
  const { originals, older, list, fields } = await madeTwins(NOW);
  const leaves = Object.values(originals);
  const entries = [{ serial: fields.device.serial, revoked: NOW, reason: undefined }];
  const lists = [list(), list({ base: 3, entries })].map((one) => crlTwinOf(one, older));
  const [certificate, signature] = [Uint8Array.of(0x30, 0), new Uint8Array(64)];
  const order = { isDelta: true, number: 7, original: signature };
  const message = <T>(name: string, sample: T, decode: (bytes: Uint8Array) => T, encode: (value: T) => Uint8Array) =>
    fuzzTarget(name, [encode(sample)], decode, encode);
  return [
    fuzzTarget("decodeOriginal", [...leaves, ...leaves.map((leaf) => twinOf(leaf, older))], (bytes) =>
      decodeOriginal(judgedCertificate(bytes)),
    ),
    fuzzTarget("decodeCrlTwin", lists, decodeCrlTwin),
    message("decodeTwinRequest", { certificate }, api.decodeTwinRequest, api.encodeTwinRequest),
    message("decodeTwinAnswer", { twin: certificate, issuer: 2 }, api.decodeTwinAnswer, api.encodeTwinAnswer),
    message<api.LeafTwinRequest>(
      "decodeLeafTwinRequest",
      { certificate, uriName: true, addresses: false },
      api.decodeLeafTwinRequest,
      api.encodeLeafTwinRequest,
    ),
    message("decodeListTwinRequest", order, api.decodeListTwinRequest, api.encodeListTwinRequest),
    message("decodeListResult", { ...order, issuer: 1, signature }, api.decodeListResult, api.encodeListResult),
    message<Uint8Array[]>("decodeSteps", [certificate, signature], batch.decodeSteps, batch.encodeSteps),
    message<batch.StepResult[]>(
      "decodeStepResults",
      [{ status: 200, body: signature }],
      (bytes) => batch.decodeStepResults(bytes, 1),
      batch.encodeStepResults,
    ),
  ];
}
