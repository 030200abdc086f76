/** The published vectors of tokens, of joins and renewals through one member, and of X.509 encodings, in the library. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";

import { equalBytes } from "../../../src/base/crypto/bytes.js";
import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import type { DeviceKey } from "../../../src/base/encoding/cose-key.js";
import { Refusal } from "../../../src/base/encoding/refusal.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG, JOIN_METHOD, KEY_TYPE } from "../../../src/base/statements/cose.js";
import { type JoinToken, decodeJoinToken, encodeJoinToken } from "../../../src/ca/client/provisioning/join-token.js";
import { manifestKeyOf } from "../../../src/ca/client/provisioning/keystore.js";
import type { MeshTrust } from "../../../src/ca/core/bundle.js";
import { type CertificateFields, decodeCertificate, verifyCertificate } from "../../../src/ca/core/certificate.js";
import type { CommitteeMember } from "../../../src/ca/core/committee-list.js";
import type { EnrolmentCode } from "../../../src/ca/core/enrolment-codes.js";
import { deriveFromCode, firstBootKeyHash } from "../../../src/ca/core/first-boot.js";
import { nextBundle } from "../../../src/ca/core/next-bundle.js";
import { PROFILES } from "../../../src/ca/core/profiles/profile.js";
import { REQUEST_KIND, decodeRequest, enrolmentValue, requestedCertificate } from "../../../src/ca/core/request.js";
import { checkRequestWithCodes } from "../../../src/ca/core/request-check.js";
import { decodeFinishedAnswer, smallDeviceBinding, spentSerialToSign } from "../../../src/ca/core/small-device.js";
import { meshAuthority, signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import {
  type LeafFields,
  deviceCertificateToSign,
  verifyDeviceCertificate,
} from "../../../src/ca/core/x509/x509-leaf.js";
import { type IssuanceCase, JOINS, RENEWALS, SPENT_SERIALS, TOKENS, X509_ENCODINGS, expectResults } from "./file.js";
import { NOBLE } from "./noble.js";

const keyOf = (bytes: Uint8Array): DeviceKey => ({
  type: bytes.length === 32 ? KEY_TYPE.ed25519 : KEY_TYPE.p256,
  bytes,
});

function derivedFrom({ code, provisioning }: JoinToken): { ticket: string; key: DeviceKey } | null {
  if (code === null) return null;
  const { secret, ticket } = deriveFromCode(provisioning.meshId, code.characters);
  return { ticket, key: manifestKeyOf({ kind: "pre-shared-key", preSharedKey: secret }) };
}

const trusts = new Map<string, MeshTrust>();

/** Returns what a device knows from its token and its bundle. */
function opened({ token: text, bundle, seat }: Pick<IssuanceCase, "token" | "bundle" | "seat">) {
  const [token, id] = [decodeJoinToken(text), bundle.join()];
  const trust = trusts.get(id) ?? nextBundle(undefined, bundle, { ...token.provisioning, now: "unknown" }, NOBLE).trust;
  trusts.set(id, trust);
  return { token, trust, member: trust.committee?.members.find((one) => one.seat === seat) as CommitteeMember };
}

/** Verifies a request as a member does, and compares it with the device's state. */
function expectRequest(one: IssuanceCase): void {
  const { token, trust, member } = opened(one);
  const { index, scope, lifetimeSeconds, enrolment } = token.provisioning;
  const [signed, derived] = [decodeRequest(one.request), derivedFrom(token)];
  const code = derived && {
    keyHash: firstBootKeyHash(one.now, derived.key),
    scope,
    deviceClass: enrolment.deviceClass,
  };
  const findCode = (_: number, ticket: string) => (ticket === derived?.ticket ? (code as EnrolmentCode) : undefined);
  checkRequestWithCodes(signed, { ...trust, findCode }, NOBLE);
  expect(signed.request, one.name).to.deep.include({
    index,
    scope,
    period: one.period,
    k: one.k,
    notBefore: one.now,
    expires: one.now + lifetimeSeconds,
    key: keyOf((one.algorithm === COSE_ALG.eddsa ? ed25519 : p256).getPublicKey(one.secret)),
    algorithm: one.groupAlgorithm,
    channelBinding: smallDeviceBinding(member.tlsPin),
    x509Names: [],
    ...(one.certificate === null
      ? { kind: REQUEST_KIND.enrol, joinMethod: JOIN_METHOD.identityKey }
      : { kind: REQUEST_KIND.renew, certificate: one.certificate }),
  });
}

const isSame = (...[one, other]: readonly [LeafFields, CertificateFields]): boolean =>
  equalBytes(one.serial, other.serial) &&
  equalBytes(one.key.bytes, other.key.bytes) &&
  (["scope", "index", "deviceClass", "generation", "notBefore", "expires"] as const).every(
    (field) => one[field] === other[field],
  );

/** Applies docs/protocol/small-devices.md, section 3, with the library's decoders and verifiers. */
function judgeAnswer(one: IssuanceCase): string {
  const [{ token, trust }, { request }] = [opened(one), decodeRequest(one.request)];
  const { period, k, compact: encoded, x509 } = decodeFinishedAnswer(one.answer);
  const compact = verifyCertificate(encoded, { ...trust, former: undefined }, one.now, NOBLE);
  const { notBefore, expires } = compact;
  const from = { ...trust, deviceClass: token.provisioning.enrolment.deviceClass };
  const stored = one.certificate && decodeCertificate(one.certificate);
  const isNews =
    stored === null ||
    notBefore > stored.notBefore ||
    stored.generation < compact.generation ||
    stored.notBefore > one.now + CLOCK_SKEW_SECONDS ||
    (equalBytes(stored.serial, compact.serial) && one.hasX509 === false);
  const isRequested =
    k === (period === one.period ? one.k : 0) &&
    compact.algorithm === request.algorithm &&
    isSame(compact, requestedCertificate({ ...request, period, k, notBefore, expires }, from)) &&
    expires - notBefore <= request.expires - request.notBefore &&
    isNews &&
    (!x509 || isSame(verifyDeviceCertificate(x509, trust, one.now, NOBLE.device), compact));
  if (!isRequested) return "wrong-certificate";
  expect([period, x509 ? k + 1 : k], one.name).to.deep.equal([one.nextPeriod, one.nextK]);
  return "accepted";
}

describe("the vectors of joining", () => {
  it("have the results and the content of their tokens in the library", () =>
    expectResults(TOKENS, ({ name, token: text, groupKeys, ...stated }) => {
      const token = decodeJoinToken(text);
      const [own, derived] = [token.provisioning, derivedFrom(token)];
      const { generation, keys, former } = own.groupKeys;
      expect(stated, name).to.deep.equal({
        expect: "accepted",
        serialNumber: token.serialNumber,
        issued: token.issued,
        code: token.code?.characters ?? null,
        codeExpires: token.code?.expires ?? null,
        ticket: derived?.ticket ?? null,
        codeKey: derived?.key.bytes ?? null,
        index: own.index,
        scope: own.scope,
        class: own.enrolment.deviceClass,
        lifetime: own.lifetimeSeconds,
        period: own.periodSeconds,
        enrolment: encodeCbor(enrolmentValue(own.enrolment)),
        addresses: own.validators,
        rootFingerprint: own.rootFingerprint,
        meshId: own.meshId,
        chainId: Number(own.chainId),
        anchor: own.anchor,
        registry: own.registry ?? null,
        revocationList: own.revocationList ?? null,
        laterRoot: own.laterRoot ?? null,
      });
      const previous = former && { former: { ...former.keys, since: former.since } };
      expect(groupKeys, name).to.deep.equal({ generation, ...keys, ...previous });
      expect(text, name).to.include(encodeJoinToken(token));
      return "accepted";
    }));

  it("have requests that follow from the device's state, and that a member verifies", () => {
    const distinct = new Map([...JOINS, ...RENEWALS].map((one) => [one.request.join(), one]));
    for (const one of distinct.values()) expectRequest(one);
  });

  it("have the results of their answers under the library's verifiers", () =>
    expectResults([...JOINS, ...RENEWALS], judgeAnswer));

  it("have the statements about spent serials that members sign", () =>
    expectResults(SPENT_SERIALS, (one) => {
      const { trust, member } = opened(one);
      const message = spentSerialToSign(trust.externalAad, one.request, one.period);
      if (NOBLE.bls.verify(member.blsKey, message, one.signature)) return "accepted";
      throw new Refusal("bad-signature", "the member has not signed this statement");
    }));

  it("have the X.509 certificates that members build", () =>
    expectResults(X509_ENCODINGS, ({ meshId, groupKey, crlAddress, commonName, ...one }) => {
      const keys = { ed25519: groupKey, bls: new Uint8Array() };
      const authority = meshAuthority({ meshId, keys, crlUrl: crlAddress ?? undefined });
      const fields = { ...one, key: keyOf(one.key), deviceClass: one.class, commonName: commonName ?? undefined };
      const tbs = deviceCertificateToSign(fields, one.names, authority, PROFILES[one.profile]);
      const { signature } = decodeX509Certificate(one.certificate, "certificate");
      expect(signedBySwarm(tbs, signature), one.name).to.deep.equal(one.certificate);
      expect(NOBLE.device.verifyEd25519(groupKey, tbs, signature), one.name).to.equal(true);
      return "accepted";
    }));
});
