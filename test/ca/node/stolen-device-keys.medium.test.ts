/** A validator's answers to a thief of a device's retired key, of its current key, or of its channel keys. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { JOIN_METHOD, KEY_TYPE, REVOCATION_REASON } from "../../../src/base/statements/cose.js";
import { judgeIssuance } from "../../../src/ca/core/issuance.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import { encodeRevokeRequest } from "../../../src/ca/core/messages.js";
import {
  gatewayPreSharedKey,
  preSharedIdentitySeed,
  validatorPreSharedKey,
} from "../../../src/ca/core/pre-shared-key.js";
import { type Enrolment, REQUEST_KIND, signRequest } from "../../../src/ca/core/request.js";
import { signDeviceRevocation } from "../../../src/ca/core/revocation-request.js";
import { enrolmentAttribute, makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { issuanceLedger } from "../../../src/ca/node/issuing/issuing.js";
import { type RevokingOptions, coSignRevocation } from "../../../src/ca/node/revocation/revoking.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { judgeEst } from "../../../src/est/core/est-issuance.js";
import { Projection } from "../../../src/ledger/projection.js";
import { codeOf } from "../../errors.js";
import { ledgerEvent, registerFleet } from "../../ledger/support/events.js";
import { type Holder, NOW, checks, externalAad, issue, meshId, revocations, seed, trust } from "../core/fixtures.js";
import { PERIOD, PERIOD_SECONDS, SCOPE, channel, enrolRequest, estRules } from "../core/issuance-fixture.js";

const GRACE_SECONDS = 600;
const [VICTIM, NEIGHBOUR] = [256, 257];

function holderOf(secret: Uint8Array): Holder {
  const key = { type: KEY_TYPE.ed25519, bytes: ed25519.getPublicKey(secret) };
  return { key, sign: (message) => ed25519.sign(message, secret) };
}

const preSharedKeyOf = (index: number): Uint8Array => seed(`pre-shared key ${index}`);
const manifestKeyOf = (index: number): Holder => holderOf(preSharedIdentitySeed(preSharedKeyOf(index)));
const entryOf = (index: number) => ({ index, salt: seed(`${index}`), key: manifestKeyOf(index).key, deviceClass: 0 });
const tree = new ManifestTree(Buffer.concat([VICTIM, NEIGHBOUR].map((index) => manifestLeaf(entryOf(index)))));
const BATCH = { fleetId: 1, batch: 0, base: VICTIM, count: 2 };

function enrolmentOf(index: number): Enrolment {
  const { index: _, ...entry } = entryOf(index);
  return { ...BATCH, ...entry, root: tree.root(), path: tree.path(index - VICTIM) };
}

const projection = new Projection();
const parameters = { certificatePeriodSeconds: BigInt(PERIOD_SECONDS), headLifetimeSeconds: 900n };
projection.apply(ledgerEvent("anchor", "GenesisAccepted", { parameters }));
const joinMethods = JOIN_METHOD.identityKey | JOIN_METHOD.preSharedKey | JOIN_METHOD.csr;
const policy = { scopes: [SCOPE], maximumLifetime: 3_600, joinMethods, graceSeconds: GRACE_SECONDS };
registerFleet(projection, { ...BATCH, manifestRoot: tree.root(), policy });
const finalised = { number: 1, timestamp: NOW };
const ledger = issuanceLedger(projection, finalised);

/** Each function returns the code of the validator's refusal, or `done`. */
async function enrol(signer: Holder, index: number, enrolment: Enrolment): Promise<string> {
  const request = { ...enrolRequest, index, key: enrolment.key, joinMethod: JOIN_METHOD.preSharedKey, enrolment };
  const encoded = await signRequest(request, signer, externalAad);
  const over = { ...channel, device: { index, by: "pre-shared-key" as const } };
  return codeOf(() => judgeIssuance(encoded, { ...trust, meshId }, ledger, over, NOW, checks));
}

async function enrolByEst(signer: Holder, index: number, enrolment: Enrolment): Promise<string> {
  const attributes = [enrolmentAttribute({ index, scope: SCOPE, enrolment })];
  const fields = { commonName: "device", key: signer.key, attributes };
  const csr = await makeCertificateRequest(fields, async (message) => signer.sign(message));
  return codeOf(() => judgeEst({ period: PERIOD, k: 0, notBefore: NOW, csr }, { ...estRules, ledger }));
}

async function renew(signer: Holder, index: number, certificate: Uint8Array): Promise<string> {
  const { enrolment: _, joinMethod: __, ...common } = enrolRequest;
  const request = { ...common, kind: REQUEST_KIND.renew, index, key: signer.key, certificate };
  const encoded = await signRequest(request, signer, externalAad);
  return codeOf(() => judgeIssuance(encoded, { ...trust, meshId }, ledger, channel, NOW, checks));
}

async function revoke(signer: Holder, index: number, subject: Uint8Array | Enrolment): Promise<string> {
  const signingStatus = Object.assign(new SigningStatus(projection), {
    finalised,
    committee: trust,
    signer: { partial: () => undefined },
    silence: undefined,
    doubts: () => undefined,
  });
  const context = { meshId, separators: { anchor: externalAad, revocations } };
  const options = { context, signingStatus, checks, nowSeconds: () => NOW } as unknown as RevokingOptions;
  const fields = { index, reason: REVOCATION_REASON.keyCompromise, expiry: NOW + 60, subject };
  const request = await signDeviceRevocation({ ...fields, channelBinding: channel.binding }, signer, externalAad);
  return codeOf(() => coSignRevocation(options, encodeRevokeRequest({ by: "device", request }), channel.binding));
}

/** Tries everything that a manifest entry authorises. */
const withEntry = (signer: Holder, index: number, enrolment: Enrolment): Promise<string[]> =>
  Promise.all([enrol, enrolByEst, revoke].map((ask) => ask(signer, index, enrolment)));

/** Tries everything that a certificate authorises. */
const withCertificate = (signer: Holder, index: number, certificate: Uint8Array): Promise<string[]> =>
  Promise.all([renew, revoke].map((ask) => ask(signer, index, certificate)));

const certificateOf = ({ key }: Holder, index: number, expires = NOW + 60): Uint8Array =>
  issue({ index, key, scope: SCOPE, notBefore: expires - 3_600, expires });

describe("stolen keys of a device", () => {
  const certified = holderOf(seed("certified key"));

  it("lets a device's pre-shared key enrol and revoke that device, and not the next one of its batch", async () => {
    const thief = manifestKeyOf(VICTIM);
    const [own, other] = [enrolmentOf(VICTIM), enrolmentOf(NEIGHBOUR)];
    expect(await withEntry(thief, VICTIM, own)).to.deep.equal(["done", "done", "done"]);
    expect(await withEntry(thief, NEIGHBOUR, other)).to.deep.equal(["bad-signature", "wrong-key", "bad-signature"]);
    for (const entry of [own, { ...other, key: thief.key }]) {
      expect(await withEntry(thief, NEIGHBOUR, entry)).to.deep.equal(["not-listed", "not-listed", "not-listed"]);
    }
  });

  it("lets a device's certified key renew and revoke that device, and no other", async () => {
    const [own, other] = [certificateOf(certified, VICTIM), certificateOf(manifestKeyOf(NEIGHBOUR), NEIGHBOUR)];
    expect(await withCertificate(certified, VICTIM, own)).to.deep.equal(["done", "done"]);
    expect(await withCertificate(certified, NEIGHBOUR, own)).to.deep.equal(["not-listed", "not-listed"]);
    expect(await withCertificate(certified, NEIGHBOUR, other)).to.deep.equal(["bad-signature", "bad-signature"]);
  });

  it("lets a retired key neither renew nor revoke its device once the fleet's grace period is over", async () => {
    const expiredFor = (seconds: number) =>
      withCertificate(certified, VICTIM, certificateOf(certified, VICTIM, NOW - seconds));
    expect(await expiredFor(GRACE_SECONDS - 1)).to.deep.equal(["done", "done"]);
    expect(await expiredFor(GRACE_SECONDS)).to.deep.equal(["grace-over", "grace-over"]);
  });

  it("lets no channel key of a validator or CoAP gateway enrol or revoke its device", async () => {
    const entry = enrolmentOf(VICTIM);
    const channelKeys = [
      validatorPreSharedKey(preSharedKeyOf(VICTIM), meshId, seed("account").slice(12)),
      gatewayPreSharedKey(preSharedKeyOf(VICTIM), meshId, "hall-3"),
    ];
    // The thief uses each key both as a signing key and in place of the pre-shared key.
    for (const thief of channelKeys.flatMap((key) => [key, preSharedIdentitySeed(key)]).map(holderOf)) {
      expect(await withEntry(thief, VICTIM, entry)).to.deep.equal(["bad-signature", "wrong-key", "bad-signature"]);
      const swapped = await withEntry(thief, VICTIM, { ...entry, key: thief.key });
      expect(swapped).to.deep.equal(["not-listed", "not-listed", "not-listed"]);
    }
  });
});
