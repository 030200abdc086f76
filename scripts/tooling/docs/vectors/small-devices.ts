/** Vectors of a small device's joins and renewals through one member: its request, and the answers that it has to judge. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../../../src/base/crypto/bytes.js";
import { type CborKey, type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { coseKey } from "../../../../src/base/encoding/cose-key.js";
import { derBitString, derOid, derSequence } from "../../../../src/base/encoding/der.js";
import { COSE_ALG, COSE_TYP } from "../../../../src/base/statements/cose.js";
import { certificateSerial } from "../../../../src/ca/core/certificate.js";
import { PROFILES } from "../../../../src/ca/core/profiles/profile.js";
import { meshAuthority, signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { type LeafFields, deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { type CertificateChanges, certificate } from "./device-objects.js";
import { type Fields, type Section, expecting, filler, needing, part } from "./format.js";
import { DAY, DOMAIN, FIRST, type Group, MESH, NOW, OTHER_CHAIN, SECOND, type Signer } from "./keys.js";
import { keyOf, mapOf, p256Signer, seed, sign1, stranger, withByteAfter } from "./keys.js";
import { CODE_KEY, DEVICE, LISTED, OF_BATCH, TICKET, enrolmentOf, listing, tokenWith } from "./tokens.js";
import { BUNDLE_1, BUNDLE_2, memberKey } from "./trust-objects.js";
import { edited, setting } from "./x509-objects.js";

const PERIOD = Math.floor(NOW / DAY);
const SEAT = 2;
const OTHER_DEVICE = p256Signer("another device");
const serialOf = (period: number, k: number): Uint8Array =>
  certificateSerial({ meshId: MESH.meshId, index: DEVICE.index, period, k });

// ---- Requests ------------------------------------------------------------------------------------------------------

type Entries = readonly (readonly [CborKey, CborValue])[];

interface State {
  readonly device: Signer;
  readonly period: number;
  readonly k: number;
  /** The certificate to renew; null in a join. */
  readonly certificate: Uint8Array | null;
  readonly hasCode: boolean;
  readonly seat: number;
  readonly groupAlgorithm: number;
}

/** Returns the entries that identify the device. The proof of possession is still zero. */
function proofOf({ device, certificate: stored, hasCode }: State): Entries {
  if (stored !== null) return [[12, stored]];
  const listed = [11, enrolmentOf(keyOf(device), DEVICE.index)] as const;
  if (!hasCode) return [listed, [13, 1]];
  return [
    [11, OF_BATCH.with(6, 1).with(7, CODE_KEY.publicKey)],
    [13, 1],
    [19, TICKET],
    [21, new Uint8Array(64)],
  ];
}

function requestOf(state: State): Uint8Array {
  const isJoin = state.certificate === null;
  const payload = mapOf(
    [1, isJoin ? 1 : 2],
    [2, DEVICE.index],
    [3, state.period],
    [4, state.k],
    [5, NOW],
    [6, NOW + DEVICE.lifetime],
    [7, DEVICE.scope],
    [8, coseKey(keyOf(state.device))],
    [9, state.groupAlgorithm],
    [10, sha256(encodeCbor(["swarmkeep/small-device/v1", seed(`TLS key ${state.seat}`)]))],
    [16, []],
    ...proofOf(state),
  );
  if (!isJoin || !state.hasCode) return sign1(COSE_TYP.issuanceRequest, encodeCbor(payload), state.device);
  const possession = sha256(concatBytes(utf8ToBytes("swarmkeep/request-proof/v1"), MESH.meshId, encodeCbor(payload)));
  return sign1(COSE_TYP.issuanceRequest, encodeCbor(mapOf(...payload, [21, state.device.sign(possession)])), CODE_KEY);
}

/** Returns the fields of a case that describe the device, and the request that follows from them. */
function asking(state: State): Fields {
  const { device, hasCode, ...rest } = state;
  const token = tokenWith(hasCode ? {} : listing(device));
  return { token, algorithm: device.algorithm, secret: seed("listed device"), ...rest, request: requestOf(state) };
}

// ---- Answers -------------------------------------------------------------------------------------------------------

interface Issued extends Pick<CertificateChanges, "signer" | "domain"> {
  readonly device?: Signer;
  readonly by?: Group;
  readonly serial?: Uint8Array;
  readonly index?: number;
  readonly deviceClass?: number;
  readonly scope?: string;
  readonly notBefore?: number;
  readonly expires?: number;
}

function fieldsOf({ device = LISTED.p256, by = FIRST, notBefore = NOW, ...changes }: Issued): LeafFields {
  const usual = { serial: serialOf(PERIOD, 0), index: DEVICE.index, deviceClass: DEVICE.class, scope: DEVICE.scope };
  const validity = { notBefore, expires: notBefore + DEVICE.lifetime };
  return { ...usual, ...validity, key: keyOf(device), generation: by.generation, ...changes };
}

function compact(issued: Issued = {}): Uint8Array {
  const { device = LISTED.p256, by = FIRST, signer = by.ed25519 } = issued;
  const fields = fieldsOf(issued);
  return certificate({ ...fields, device, signer });
}

function x509(issued: Issued & Pick<LeafFields, "commonName" | "ownNames"> = {}, profile = PROFILES.peer): Uint8Array {
  const { by = FIRST, signer = by.ed25519 } = issued;
  const keys = { bls: by.bls.publicKey, ed25519: by.ed25519.publicKey };
  const tbs = deviceCertificateToSign(fieldsOf(issued), [], meshAuthority({ meshId: MESH.meshId, keys }), profile);
  return signedBySwarm(tbs, signer.sign(tbs));
}

const [COMPACT, X509] = [part("issued-compact", compact()), part("issued-x509", x509())];
const ITEMS = { period: PERIOD, k: 0, compact: COMPACT, x509: X509, epoch: 1, issuer: "ed25519", roots: null };
const ANSWER = encodeCbor(Object.values(ITEMS));

const answering = (changes: Partial<Record<keyof typeof ITEMS, CborValue>>): Fields => ({
  answer: encodeCbor(Object.values({ ...ITEMS, ...changes })),
});
/** An answer with both forms, and the counter after it. */
function issuing(issued: Issued, period = PERIOD, k = 0): Fields {
  const own = { serial: serialOf(period, k), ...issued };
  return { ...answering({ period, k, compact: compact(own), x509: x509(own) }), nextPeriod: period, nextK: k + 1 };
}
/** An answer without the X.509 form, so that only a check of the compact form can refuse it. */
const withCompact = (issued: Issued, k = 0): Fields =>
  answering({ k, compact: compact({ serial: serialOf(PERIOD, k), ...issued }), x509: null });
const withX509 = (...how: Parameters<typeof x509>): Fields => answering({ x509: x509(...how) });

const OTHER_FIELDS: Readonly<Record<string, Issued>> = {
  key: { device: OTHER_DEVICE },
  serial: { serial: serialOf(PERIOD, 1) },
  index: { index: DEVICE.index - 1 },
  class: { deviceClass: 0 },
  scope: { scope: "grp:city" },
};

// ---- Joins ---------------------------------------------------------------------------------------------------------

const JOINING: State = {
  device: LISTED.p256,
  period: 0,
  k: 0,
  certificate: null,
  hasCode: true,
  seat: SEAT,
  groupAlgorithm: COSE_ALG.eddsa,
};
const [ED25519, WITHOUT_CODE] = [{ device: LISTED.ed25519 }, { hasCode: false }];
const COMMON = { bundle: BUNDLE_1, now: NOW, answer: ANSWER, nextPeriod: PERIOD, nextK: 1 };

const ofX509 = [
  expecting("accepted", "no X.509 form, which leaves the serial in use", { ...answering({ x509: null }), nextK: 0 }),
  expecting(
    "accepted",
    "a common name, an own name and the usages that the registrar has chosen",
    withX509({ commonName: "lamp-7", ownNames: ["lamp-7.example.com"] }, PROFILES.client),
  ),
  expecting("malformed", "a byte after the X.509 form", answering({ x509: withByteAfter(X509) })),
  expecting("bad-signature", "an X.509 form by another signer", withX509({ signer: stranger(1).ed25519 })),
  expecting(
    "wrong-kind",
    "an X.509 form with an unknown critical extension",
    answering({
      x509: edited(X509, FIRST.ed25519, {
        ...setting(derOid("2.999.1"), derSequence(), true),
        signature: derBitString,
      }),
    }),
  ),
  ...Object.entries({
    ...OTHER_FIELDS,
    start: { notBefore: NOW - 1, expires: NOW + DAY },
    end: { expires: NOW + DAY - 1 },
  }).map(([field, issued]) => expecting("wrong-certificate", `an X.509 form with another ${field}`, withX509(issued))),
];

export const joins: Section = {
  defaults: { ...asking(JOINING), ...COMMON },
  cases: [
    expecting("accepted", "by code, with a P-256 key"),
    expecting("accepted", "by code, with an Ed25519 key", {
      ...asking({ ...JOINING, ...ED25519 }),
      ...issuing(ED25519),
    }),
    expecting("accepted", "by a listed P-256 key", asking({ ...JOINING, ...WITHOUT_CODE })),
    expecting("accepted", "by a listed Ed25519 key", {
      ...asking({ ...JOINING, ...WITHOUT_CODE, ...ED25519 }),
      ...issuing(ED25519),
    }),
    expecting("accepted", "through another member", { seat: 4, request: requestOf({ ...JOINING, seat: 4 }) }),
    expecting("accepted", "the certificate of an earlier request", issuing({ notBefore: NOW - 3_600 })),
    expecting("accepted", "a start in 60 s", issuing({ notBefore: NOW + 60 })),
    expecting("accepted", "a lifetime that a grant has shortened", issuing({ expires: NOW + 600 })),
    expecting("accepted", "other hints", answering({ epoch: 9, issuer: "p256", roots: 3 })),

    expecting("malformed", "an empty answer", { answer: new Uint8Array() }),
    expecting("malformed", "a byte after the answer", { answer: withByteAfter(ANSWER) }),
    expecting("malformed", "six items", { answer: encodeCbor(Object.values(ITEMS).slice(0, -1)) }),
    expecting("malformed", "eight items", { answer: encodeCbor([...Object.values(ITEMS), null]) }),
    expecting("malformed", "a negative period", answering({ period: -1 })),
    expecting("malformed", "no compact form", answering({ compact: null })),
    expecting("malformed", "a byte after the compact form", answering({ compact: withByteAfter(COMPACT) })),
    expecting("malformed", "an X.509 form of 4,097 bytes", answering({ x509: filler(4_097) })),
    expecting("bad-signature", "another signer", withCompact({ signer: stranger(1).ed25519 })),
    expecting("bad-signature", "another chain", withCompact({ domain: OTHER_CHAIN })),
    expecting("generation-unknown", "later group keys", withCompact({ by: SECOND })),
    expecting("not-yet-valid", "a start in 61 s", withCompact({ notBefore: NOW + 61 })),
    expecting("expired", "a certificate that ends now", withCompact({ notBefore: NOW - DAY })),
    ...Object.entries(OTHER_FIELDS).map(([field, issued]) =>
      expecting("wrong-certificate", `another ${field}`, withCompact(issued)),
    ),
    expecting("wrong-certificate", "a longer lifetime", withCompact({ expires: NOW + DAY + 1 })),
    expecting("wrong-certificate", "another period than the serial's", answering({ period: PERIOD + 1 })),
    expecting("wrong-certificate", "k = 1 in a new period", withCompact({}, 1)),
    ...needing("x509", ofX509),
  ],
};

// ---- Renewals ------------------------------------------------------------------------------------------------------

const STORED_SINCE = NOW - 3_600;
const STORED = part("stored-compact", compact({ notBefore: STORED_SINCE }));
const RENEWING: State = { ...JOINING, period: PERIOD, k: 1, certificate: STORED };
const storing = (issued: Issued): Fields => {
  const stored = compact(issued);
  return { certificate: stored, request: requestOf({ ...RENEWING, certificate: stored }) };
};
const UNDER_BLS = { groupAlgorithm: COSE_ALG.bls, request: requestOf({ ...RENEWING, groupAlgorithm: COSE_ALG.bls }) };
const SECOND_SERIAL = { serial: serialOf(PERIOD, 1) };
const BY_BLS = answering({
  k: 1,
  compact: compact({ ...SECOND_SERIAL, signer: FIRST.bls }),
  x509: x509(SECOND_SERIAL),
});

export const renewals: Section = {
  defaults: { ...asking(RENEWING), hasX509: true, ...COMMON, ...issuing({}, PERIOD, 1) },
  cases: [
    expecting("accepted", "in the counter's period"),
    expecting("accepted", "with an Ed25519 key", {
      ...asking({ ...RENEWING, ...ED25519, certificate: compact({ ...ED25519, notBefore: STORED_SINCE }) }),
      ...issuing(ED25519, PERIOD, 1),
    }),
    expecting("accepted", "in a later period", issuing({}, PERIOD + 1)),
    expecting(
      "accepted",
      "a start one second after the stored one",
      issuing({ notBefore: STORED_SINCE + 1 }, PERIOD, 1),
    ),
    expecting("wrong-certificate", "the same start as the stored one", withCompact({ notBefore: STORED_SINCE }, 1)),
    expecting("wrong-certificate", "the stored certificate again, after the counter has left its period", {
      period: PERIOD + 1,
      request: requestOf({ ...RENEWING, period: PERIOD + 1 }),
      ...issuing({ notBefore: STORED_SINCE }),
    }),
    expecting("accepted", "after a certificate from the future", storing({ notBefore: NOW + 61 })),
    expecting("wrong-certificate", "the answer to the join again", answering({ compact: STORED, x509: null })),
    expecting("wrong-certificate", "a skipped k", withCompact({}, 2)),
    expecting(
      "wrong-certificate",
      "an earlier start than the stored one",
      withCompact({ notBefore: STORED_SINCE - 1 }, 1),
    ),
    expecting("wrong-certificate", "another key", withCompact({ device: OTHER_DEVICE }, 1)),
    expecting("bad-signature", "another signer", withCompact({ signer: stranger(1).ed25519 }, 1)),
    ...needing("x509", [
      expecting("accepted", "the stored certificate with the X.509 form that it lacked", {
        hasX509: false,
        k: 0,
        request: requestOf({ ...RENEWING, k: 0 }),
        ...issuing({ notBefore: STORED_SINCE }),
      }),
    ]),
    ...needing("bls", [
      expecting("accepted", "under the BLS key", { ...UNDER_BLS, ...BY_BLS }),
      expecting("wrong-certificate", "the Ed25519 key in place of the requested BLS key", UNDER_BLS),
      expecting("accepted", "after a re-key", { bundle: BUNDLE_2, ...issuing({ by: SECOND }, PERIOD, 1) }),
      expecting("accepted", "after a re-key, with the same start as the stored one", {
        bundle: BUNDLE_2,
        ...issuing({ by: SECOND, notBefore: STORED_SINCE }, PERIOD, 1),
      }),
      expecting("generation-old", "the previous keys in their handover period", { bundle: BUNDLE_2 }),
    ]),
  ],
};

// ---- Spent serials -------------------------------------------------------------------------------------------------

const REQUEST = requestOf(RENEWING);
function spent({
  tag = "serial-spent",
  domain = DOMAIN,
  request = REQUEST,
  period = PERIOD,
  seat = SEAT,
} = {}): Fields {
  const message = concatBytes(utf8ToBytes(`swarmkeep/${tag}/v1`), domain, sha256(request), toBytes(period, 8));
  return { signature: memberKey(seat).sign(message) };
}

export const spentSerials: Section = {
  defaults: { token: tokenWith(), bundle: BUNDLE_1, request: REQUEST, seat: SEAT, period: PERIOD, ...spent() },
  cases: needing("bls", [
    expecting("accepted", "by the coordinator"),
    expecting("bad-signature", "by another member", spent({ seat: 3 })),
    expecting("bad-signature", "about another request", spent({ request: requestOf({ ...RENEWING, k: 2 }) })),
    expecting("bad-signature", "about another period", spent({ period: PERIOD - 1 })),
    expecting("bad-signature", "for another chain", spent({ domain: OTHER_CHAIN })),
    expecting("bad-signature", "a signed time with the request's hash as its nonce", spent({ tag: "signed-time" })),
  ]),
};
