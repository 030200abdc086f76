/** A device of a fleet on the ledger, with its requests in the compact form and in that of EST clients. */
import { hexlify } from "ethers";

import type { CertificateFields } from "../../../src/ca/core/certificate.js";
import { enrolmentAttribute, makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import { type EnrolRequest, type Enrolment, REQUEST_KIND, signRequest } from "../../../src/ca/core/request.js";
import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { Projection } from "../../../src/ledger/projection.js";
import type { EnrolmentCode } from "../../../src/ca/core/enrolment-codes.js";
import { judgeEst } from "../../../src/est/core/est-issuance.js";
import type { EstRules } from "../../../src/est/core/est-proofs.js";
import type { EstProof } from "../../../src/est/core/est-request.js";
import { REFUSED } from "../../../src/ca/core/names/host-names.js";
import { type RequestChannel, judgeIssuance } from "../../../src/ca/core/issuance.js";
import type { FleetPolicy, IssuanceLedger } from "../../../src/ca/core/issuance-rules.js";
import { COSE_ALG, JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { issuanceLedger } from "../../../src/ca/node/issuing/issuing.js";
import {
  NOW,
  certificateFields,
  checks,
  externalAad,
  issue,
  meshId,
  p256Holder,
  seed,
  signX509,
  trust,
} from "./fixtures.js";
import { codeOf } from "../../errors.js";
import { ledgerEvent, registerFleet } from "../../ledger/support/events.js";

export const INDEX = 70_000;
export const PERIOD_SECONDS = 3_600;
export const PERIOD = Math.floor(NOW / PERIOD_SECONDS);
export const SCOPE = "grp:plant/line-2";
/** Key of the device in the manifest. */
export const own = p256Holder();

const entry = { index: INDEX, salt: seed("salt"), key: own.key, deviceClass: 2 };
const tree = new ManifestTree(Buffer.concat([seed("a"), manifestLeaf(entry), seed("b")]));
const BATCH = { fleetId: 3, batch: 1, base: INDEX - 1, count: 3 };

export const enrolment: Enrolment = {
  ...BATCH,
  root: tree.root(),
  salt: entry.salt,
  key: entry.key,
  deviceClass: entry.deviceClass,
  path: tree.path(1),
};

const POLICY: FleetPolicy = {
  scopes: ["grp:plant"],
  maximumLifetime: 3_600,
  quota: 4,
  joinMethods: JOIN_METHOD.identityKey | JOIN_METHOD.preSharedKey | JOIN_METHOD.csr,
  graceSeconds: 600,
};

/** Returns the ledger with the device's fleet. @param policy differences of the fleet's policy */
export function ledgerWith(
  policy: Partial<FleetPolicy> = {},
  blockTime = NOW - 2,
  appraisal?: Uint8Array,
): IssuanceLedger {
  const projection = new Projection();
  const parameters = { certificatePeriodSeconds: BigInt(PERIOD_SECONDS), headLifetimeSeconds: 900n };
  projection.apply(ledgerEvent("anchor", "GenesisAccepted", { parameters }));
  registerFleet(projection, { ...BATCH, manifestRoot: tree.root(), policy: { ...POLICY, ...policy } });
  if (appraisal !== undefined) {
    const args = { fleetId: BigInt(BATCH.fleetId), digest: hexlify(appraisal), policy: "0x01" };
    projection.apply(ledgerEvent("attestations", "PolicyChanged", args));
  }
  return issuanceLedger(projection, { number: 1, timestamp: blockTime });
}

export const channel: RequestChannel = { binding: seed("connection"), device: undefined };

/** The compact request to enrol. */
export const enrolRequest: EnrolRequest = {
  kind: REQUEST_KIND.enrol,
  index: INDEX,
  period: PERIOD,
  k: 0,
  notBefore: NOW,
  expires: NOW + 3_600,
  scope: SCOPE,
  key: own.key,
  algorithm: COSE_ALG.bls,
  channelBinding: channel.binding,
  csr: undefined,
  keyProof: undefined,
  joinMethod: JOIN_METHOD.identityKey,
  enrolment,
};

export const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });

export const estRules: EstRules<EnrolmentCode> = {
  trust: { ...trust, meshId, externalAad },
  ledger: ledgerWith(),
  now: NOW,
  signatures: checks.device,
  findCode: () => undefined,
  hostNamesOf: () => REFUSED,
};

/** Differences to a request that is granted. */
export interface Changes {
  readonly index?: number;
  readonly period?: number;
  readonly k?: number;
  readonly notBefore?: number;
  readonly scope?: string;
  readonly enrolment?: Partial<Enrolment>;
}

/** A form of requests, for tests of the rules that apply to both. */
export interface RequestForm {
  readonly name: string;
  /** Returns the code with which an enrolment is refused, or `done`. */
  enrol(changes?: Changes, ledger?: IssuanceLedger): Promise<string>;
  /**
   * The same for a renewal.
   * @param current differences of the certificate to renew, which by default is valid for 3,600 s, 600 of them over
   * @param lateUntil the time until which the registrar permits the device a renewal after the grace
   */
  renew(current?: Partial<CertificateFields>, ledger?: IssuanceLedger, lateUntil?: number): Promise<string>;
}

const currentFields = (changes: Partial<CertificateFields>): CertificateFields =>
  certificateFields({ index: INDEX, scope: SCOPE, key: own.key, ...changes });

const permitting = (until: number) => ({
  ...trust,
  meshId,
  lateRenewalUntil: (index: number) => (index === INDEX ? until : 0),
});

const compact: RequestForm = {
  name: "in the compact form",
  async enrol({ enrolment: listed, ...changes } = {}, ledger = ledgerWith()) {
    const { notBefore = NOW } = changes;
    const request = { ...enrolRequest, expires: notBefore + 3_600, x509Names: [], ...changes };
    const encoded = await signRequest({ ...request, enrolment: { ...enrolment, ...listed } }, own, externalAad);
    return codeOf(() => judgeIssuance(encoded, { ...trust, meshId }, ledger, channel, NOW, checks));
  },
  async renew(current = {}, ledger = ledgerWith(), lateUntil = 0) {
    const { enrolment: _, joinMethod: __, ...common } = enrolRequest;
    const certificate = issue(currentFields(current));
    const encoded = await signRequest({ ...common, kind: REQUEST_KIND.renew, certificate }, own, externalAad);
    return codeOf(() => judgeIssuance(encoded, permitting(lateUntil), ledger, channel, NOW, checks));
  },
};

async function judgeByEst(
  rules: Partial<typeof estRules>,
  attributes: readonly Uint8Array[],
  proof: EstProof,
  { period = PERIOD, k = 0, notBefore = NOW }: Changes = {},
): Promise<string> {
  const fields = { commonName: "device", key: own.key, attributes };
  const csr = await makeCertificateRequest(fields, async (message) => own.sign(message));
  return codeOf(() => judgeEst({ period, k, notBefore, csr, ...proof }, { ...estRules, ...rules }));
}

const est: RequestForm = {
  name: "of an EST client",
  enrol({ enrolment: listed, index = INDEX, scope = SCOPE, ...changes } = {}, ledger = ledgerWith()) {
    const attribute = enrolmentAttribute({ index, scope, enrolment: { ...enrolment, ...listed } });
    return judgeByEst({ ledger }, [attribute], {}, changes);
  },
  renew(current = {}, ledger = ledgerWith(), lateUntil = 0) {
    const certificate = signX509(deviceCertificateToSign(currentFields(current), [], authority));
    return judgeByEst({ ledger, trust: permitting(lateUntil) }, [], { certificate });
  },
};

export const FORMS: readonly RequestForm[] = [compact, est];
