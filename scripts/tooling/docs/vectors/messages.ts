/** Vectors of signed messages. */
import { utf8ToBytes } from "@noble/hashes/utils.js";
import { getAddress, hexlify } from "ethers";

import { type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { COSE_ALG, COSE_TYP } from "../../../../src/base/statements/cose.js";
import {
  BLS_CERTIFICATE,
  BLS_PROOF,
  CERTIFICATE,
  type CertificateChanges,
  DEVICE,
  HEAD_LIFETIME,
  INDEX,
  ISSUED,
  NOT_BEFORE,
  P256_CERTIFICATE,
  P256_DEVICE,
  PROOF,
  certificate,
  proof,
  serialOf,
} from "./device-objects.js";
import { type Fields, type Section, expecting, filler, needing, part } from "./format.js";
import {
  DAY,
  DOMAIN,
  FIRST,
  MESH,
  NOW,
  OTHER_CHAIN,
  type Signer,
  altered,
  headerOf,
  mapOf,
  p256Signer,
  replaced,
  seed,
  sign1,
  stranger,
} from "./keys.js";
import {
  HANDOVER_ENDS,
  LATE_PROOF,
  LONG_CERTIFICATE,
  SECOND_CERTIFICATE,
  VERIFIER,
  certificateOfLength,
} from "./presentations.js";
import { withHighS } from "./signatures.js";
import { BUNDLE_2, RECOVERED } from "./trust-objects.js";

const AUDIENCE = "telemetry";

interface MessageChanges {
  readonly device?: Signer;
  readonly certificate?: Uint8Array;
  /** null omits it. */
  readonly proof?: Uint8Array | null;
  readonly serial?: Uint8Array;
  readonly audience?: string;
  readonly signedAt?: number;
  readonly domain?: Uint8Array;
  readonly id?: Uint8Array;
  readonly content?: Uint8Array;
}

export function message(changes: MessageChanges = {}): Uint8Array {
  const { device = DEVICE, certificate: own = CERTIFICATE, proof: stapled = PROOF, domain = DOMAIN } = changes;
  const { serial = serialOf(INDEX), audience = AUDIENCE, signedAt = NOW - 10 } = changes;
  const { id = seed("message id").slice(16), content = utf8ToBytes("23.5") } = changes;
  const claims = mapOf([3, audience], [6, signedAt], [7, id]);
  const header = encodeCbor(mapOf([1, device.algorithm], [4, serial], [15, claims], [16, COSE_TYP.message]));
  const unprotected = mapOf([-65_537, own], ...(stapled === null ? [] : [[-65_538, stapled] as const]));
  return sign1(COSE_TYP.message, content, device, { header, unprotected, domain });
}

const of = (changes: MessageChanges): Fields => ({ message: message(changes) });
const MESSAGE = part("message", message());
const OF_LAMPS = { message: part("message-lamps", message({ certificate: certificate({ scope: "grp:city/lamps" }) })) };
const REVOKING = proof({ revoked: [INDEX] });
const HEAD_ENDS = ISSUED + HEAD_LIFETIME;
const ENDING = certificate({ expires: NOW });
const at = (time: number): Fields => ({ now: time, receivedAt: time });

const forPrograms = [
  expecting("accepted", "Ed25519 throughout"),
  expecting("accepted", "a device with a P-256 key", of({ certificate: P256_CERTIFICATE, device: P256_DEVICE })),
  expecting("malformed", "a byte after the message", { message: Uint8Array.of(...MESSAGE, 0) }),
  expecting("wrong-kind", "a certificate in place of a message", { message: CERTIFICATE }),
  expecting("malformed", "an unknown algorithm", of({ device: { ...DEVICE, algorithm: -35 } })),
  expecting("malformed", "an empty audience", of({ audience: "" })),
  expecting("malformed", "a signature of 63 bytes", of({ device: altered(DEVICE, (all) => all.subarray(1)) })),
  expecting("malformed", "an unknown unprotected parameter", {
    message: replaced(MESSAGE, "3a00010001", "3a00010002"),
  }),
  expecting("wrong-audience", "another audience", { audience: "commands" }),
  expecting("generation-unknown", "a later generation", of({ certificate: SECOND_CERTIFICATE })),
  expecting("generation-old", "the previous keys after a recovery", { bundle: RECOVERED }),
  expecting("out-of-scope", "another area", { scope: "geo:v" }),
  expecting("accepted", "a group below the required one", { ...OF_LAMPS, scope: "grp:city" }),
  expecting("out-of-scope", "a group that is wider than the required one", { ...OF_LAMPS, scope: "grp:city/lamps/a" }),
  expecting("out-of-scope", "a sibling group with a common prefix", { ...OF_LAMPS, scope: "grp:city/lamp" }),
  expecting("wrong-certificate", "the serial of another certificate", of({ serial: serialOf(INDEX + 1) })),
  expecting("bad-signature", "changed content", { message: replaced(MESSAGE, "4432332e35", "4432332e36") }),
  expecting("bad-signature", "a message for another chain", of({ domain: OTHER_CHAIN })),
  expecting("bad-signature", "the Ed25519 key names ES256", of({ device: { ...DEVICE, algorithm: COSE_ALG.es256 } })),
  expecting("bad-signature", "a forged certificate", of({ certificate: certificate({ signer: stranger(1).ed25519 }) })),

  expecting("accepted", "signed 60 s after its receipt", at(NOW - 70)),
  expecting("message-future", "signed 61 s after its receipt", at(NOW - 71)),
  expecting("accepted", "as old as the maximum age", { maximumAgeSeconds: 10 }),
  expecting("message-stale", "1 s older than the maximum age", { maximumAgeSeconds: 9 }),
  expecting("accepted", "signed 60 s before nbf", of({ signedAt: NOT_BEFORE - 60 })),
  expecting("not-yet-valid", "signed 61 s before nbf", of({ signedAt: NOT_BEFORE - 61 })),
  expecting("accepted", "signed 1 s before exp, and received at exp", of({ certificate: ENDING, signedAt: NOW - 1 })),
  expecting("expired", "signed at exp", of({ certificate: ENDING, signedAt: NOW })),

  expecting("proof-missing", "no proof", of({ proof: null })),
  expecting("accepted", "no proof, but the verifier has one", { ...of({ proof: null }), proof: PROOF }),
  expecting("revoked", "the verifier's proof replaces the message's", { proof: REVOKING }),
  expecting("malformed", "a proof that does not decode", of({ proof: seed("not a proof") })),
  expecting("accepted", "a proof that does not decode, but the verifier has its own", {
    ...of({ proof: seed("not a proof") }),
    proof: PROOF,
  }),
  expecting("revoked", "a revoked device", of({ proof: REVOKING })),
  expecting("not-listed", "the proof of another word", of({ proof: proof({ index: 0 }) })),
  expecting("bad-signature", "a forged head", of({ proof: proof({ signer: stranger(1).ed25519 }) })),
  expecting("accepted", "received 1 s before the head expired, and verified two days later", {
    receivedAt: HEAD_ENDS - 1,
    now: NOW + 2 * DAY,
  }),
  expecting("head-stale", "received when the head expires", at(HEAD_ENDS)),
  expecting("accepted", "received in the last second of the grace", { ...at(HEAD_ENDS + 599), graceSeconds: 600 }),
  expecting("head-stale", "received at the end of the grace", { ...at(HEAD_ENDS + 600), graceSeconds: 600 }),
  expecting("accepted", "a head from after the receipt, 60 s ahead of now", {
    proof: proof({ issued: NOW + 660 }),
    now: NOW + 600,
  }),
  expecting("head-future", "a head 61 s ahead of now", { proof: proof({ issued: NOW + 660 }), now: NOW + 599 }),

  expecting("generation-old", "order: generation before scope", { bundle: RECOVERED, scope: "geo:v" }),
  expecting("message-stale", "order: the age before nbf", {
    ...of({ signedAt: NOT_BEFORE - 61 }),
    maximumAgeSeconds: 9,
  }),
  expecting("wrong-audience", "order: the audience before the proof", { ...of({ proof: null }), audience: "commands" }),
  expecting("head-stale", "order: the head before the device's bit", { ...of({ proof: REVOKING }), ...at(HEAD_ENDS) }),

  expecting(
    "not-listed",
    "order: the word before the head's signature",
    of({ proof: proof({ index: 0, signer: stranger(1).ed25519 }) }),
  ),
  expecting(
    "bad-signature",
    "order: the head's signature before the device's bit",
    of({ proof: proof({ revoked: [INDEX], signer: stranger(1).ed25519 }) }),
  ),

  ...needing("bls", [
    expecting("accepted", "BLS throughout", of({ certificate: BLS_CERTIFICATE, proof: BLS_PROOF })),
    expecting("accepted", "the previous keys, received in the handover period and verified after it", {
      bundle: BUNDLE_2,
      now: HANDOVER_ENDS,
    }),
    expecting("generation-old", "the previous keys, signed in the handover period and received at its end", {
      ...of({ certificate: LONG_CERTIFICATE, proof: LATE_PROOF, signedAt: HANDOVER_ENDS - 1 }),
      ...at(HANDOVER_ENDS),
      bundle: BUNDLE_2,
    }),
  ]),
];

const nested = (levels: number): CborValue => (levels === 0 ? 0 : [nested(levels - 1)]);
/** An object of another type, which check 2 reports if its headers pass check 1. */
function otherType(parameter: CborValue, unprotected: CborValue = 0): Fields {
  const header = encodeCbor(mapOf([15, parameter], [16, COSE_TYP.certificate]));
  return { message: sign1(COSE_TYP.certificate, filler(1), DEVICE, { header, unprotected: mapOf([15, unprotected]) }) };
}
/** The bytes that `otherType` adds to a long parameter. */
const HEADER_BYTES = 9;

const limits = [
  expecting("wrong-kind", "another type, with a protected header of 8 levels", otherType(nested(7))),
  expecting("malformed", "another type, with a protected header of 9 levels", otherType(nested(8))),
  expecting(
    "wrong-kind",
    "another type, with a protected header of 1,024 bytes",
    otherType(filler(1_024 - HEADER_BYTES)),
  ),
  expecting(
    "malformed",
    "another type, with a protected header of 1,025 bytes",
    otherType(filler(1_025 - HEADER_BYTES)),
  ),
  expecting("malformed", "another type, with an array in the unprotected header", otherType(0, nested(1))),
  expecting("malformed", "another type, above the size of a message", otherType(0, filler(2 ** 20 + 2_560))),
  expecting("accepted", "content of 2^20 bytes", of({ content: filler(2 ** 20) })),
  expecting("malformed", "content of 2^20 + 1 bytes", of({ content: filler(2 ** 20 + 1) })),
  expecting("malformed", "a kid of 15 bytes", of({ serial: filler(15) })),
  expecting("malformed", "an id of 15 bytes", of({ id: filler(15) })),
  expecting("malformed", "a certificate of 301 bytes", of({ certificate: certificateOfLength(301) })),
  expecting("malformed", "a proof of 1,281 bytes, although the verifier has its own", {
    ...of({ proof: filler(1_281) }),
    proof: PROOF,
  }),
  expecting("malformed", "a certificate that does not decode", of({ certificate: filler(32) })),
  expecting(
    "wrong-kind",
    "a certificate of another type",
    of({ certificate: certificate({ header: headerOf(COSE_ALG.eddsa, COSE_TYP.drlHead) }) }),
  ),
];

const CONTRACT = `eip155:${MESH.chainId}:${getAddress(hexlify(seed("receiving contract").slice(12)))}`;
const certified = (changes: CertificateChanges = {}): Uint8Array =>
  certificate({ signer: FIRST.bls, device: P256_DEVICE, ...changes });
const FOR_CONTRACTS = part("bls-p256-certificate", certified());

function toContract(changes: MessageChanges = {}): Fields {
  const sent = of({ certificate: FOR_CONTRACTS, device: P256_DEVICE, audience: CONTRACT, ...changes });
  return { ...sent, audience: CONTRACT, scope: "geo:u33d", scopeRule: "equal" };
}

/** Messages in the algorithms that the Solidity library verifies, with the same result there. */
const forContracts = needing("bls", [
  expecting("accepted", "to a contract", toContract()),
  expecting("accepted", "to a contract: a high s", toContract({ device: altered(P256_DEVICE, withHighS) })),
  expecting("wrong-audience", "to a contract: another audience", toContract({ audience: AUDIENCE })),
  expecting("out-of-scope", "to a contract: a wider scope", { ...toContract(), scope: "geo:u33" }),
  expecting("bad-signature", "to a contract: another key", toContract({ device: p256Signer("thief") })),
  expecting("bad-signature", "to a contract: another chain", toContract({ domain: OTHER_CHAIN })),
  expecting(
    "bad-signature",
    "to a contract: a forged certificate",
    toContract({ certificate: certified({ signer: stranger(1).bls }) }),
  ),
  expecting("generation-old", "to a contract: replaced keys", { ...toContract(), bundle: RECOVERED }),
  expecting("accepted", "to a contract: signed 60 s ahead", toContract({ signedAt: NOW + 60 })),
  expecting("message-future", "to a contract: signed 61 s ahead", toContract({ signedAt: NOW + 61 })),
  expecting("accepted", "to a contract: signed 60 s before nbf", toContract({ signedAt: NOT_BEFORE - 60 })),
  expecting("not-yet-valid", "to a contract: signed 61 s before nbf", toContract({ signedAt: NOT_BEFORE - 61 })),
  expecting(
    "expired",
    "to a contract: signed at exp",
    toContract({ certificate: certified({ expires: NOW }), signedAt: NOW }),
  ),
  expecting("revoked", "to a contract: a revoked device", toContract({ proof: REVOKING })),
]);

export const messages: Section = {
  defaults: { ...VERIFIER, audience: AUDIENCE, receivedAt: NOW, maximumAgeSeconds: DAY, proof: null, message: MESSAGE },
  cases: [...forPrograms, ...limits, ...forContracts],
};
