import { expect } from "chai";

import {
  type CertificateFields,
  certificateToSign,
  decodeCertificate,
  decodeCertificatePayload,
} from "../../../src/ca/core/certificate.js";
import type { RequestMemory } from "../../../src/ca/core/request-check.js";
import { Refusal } from "../../../src/base/encoding/refusal.js";
import { type EnrolRequest, REQUEST_KIND, type RenewRequest, signRequest } from "../../../src/ca/core/request.js";
import { type ApprovedRequest, type RequestChannel, judgeIssuance } from "../../../src/ca/core/issuance.js";
import { JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { type Holder, NOW, checks, ed25519Holder, externalAad, issue, meshId, seed, trust } from "./fixtures.js";
import { codeOf } from "../../errors.js";
import { INDEX, SCOPE, channel, enrolRequest, ledgerWith, own } from "./issuance-fixture.js";

const stranger = ed25519Holder("stranger");

const { enrolment: _, joinMethod: __, ...common } = enrolRequest;
const renewal = (certificate: Uint8Array): RenewRequest => ({ ...common, kind: REQUEST_KIND.renew, certificate });

interface Changes {
  readonly channel?: Partial<RequestChannel>;
  readonly signer?: Holder;
  readonly memory?: RequestMemory;
}

async function judge(request: EnrolRequest | RenewRequest, changes: Changes = {}): Promise<ApprovedRequest> {
  const encoded = await signRequest(request, changes.signer ?? own, externalAad);
  const over = { ...channel, ...changes.channel };
  return judgeIssuance(encoded, { ...trust, meshId }, ledgerWith(), over, NOW, checks, changes.memory);
}

const refusal = (request: EnrolRequest | RenewRequest, changes: Changes = {}): Promise<string> =>
  codeOf(judge(request, changes));
const current = (changes: Partial<CertificateFields> = {}): Uint8Array => issue({ key: own.key, ...changes });

describe("issuance", () => {
  it("derives every byte to be signed from the request and the mesh", async () => {
    const order = await judge(enrolRequest);
    expect(order.serial).to.deep.equal({ index: INDEX, period: enrolRequest.period, k: 0 });
    const fields = decodeCertificatePayload(order.payload);
    expect(fields).to.include({ index: INDEX, scope: SCOPE, generation: 1, deviceClass: 2 });
    expect((await judge(enrolRequest)).message).to.deep.equal(order.message);
  });

  it("refuses a request for another connection, which was replayed or relayed", async () => {
    expect(await refusal(enrolRequest, { channel: { binding: seed("elsewhere") } })).to.equal("wrong-channel");
  });

  it("refuses a device on the channel of another device's pre-shared key", async () => {
    expect(await refusal(enrolRequest, { channel: { device: { index: INDEX + 1, by: "pre-shared-key" } } })).to.equal(
      "wrong-channel",
    );
  });

  it("refuses a join by pre-shared key on a channel without one", async () => {
    const request = { ...enrolRequest, joinMethod: JOIN_METHOD.preSharedKey };
    expect(await refusal(request)).to.equal("join-method");
    expect(await refusal(request, { channel: { device: { index: INDEX, by: "certificate" } } })).to.equal(
      "join-method",
    );
    expect(await refusal(request, { channel: { device: { index: INDEX, by: "pre-shared-key" } } })).to.equal("done");
  });

  it("refuses a longer lifetime than the fleet permits", async () => {
    expect(await refusal({ ...enrolRequest, expires: NOW + 3_601 })).to.equal("lifetime-too-long");
    expect(await refusal({ ...enrolRequest, notBefore: NOW - 61 })).to.equal("lifetime-too-long");
  });

  it("refuses a request that the listed device did not sign", async () => {
    expect(await refusal(enrolRequest, { signer: stranger })).to.equal("bad-signature");
    const asStranger = { ...enrolRequest, key: stranger.key };
    const listed = { ...asStranger, enrolment: { ...asStranger.enrolment, key: stranger.key } };
    expect(await refusal(listed, { signer: stranger })).to.equal("not-listed");
  });

  it("skips the signature check at renewal only for a certificate that this validator signed", async () => {
    const asked: [number, Uint8Array][] = [];
    const memory = (known: boolean): RequestMemory => ({
      hasSigned(index, message) {
        asked.push([index, message]);
        return known;
      },
    });
    const certificate = current();
    certificate[certificate.length - 1] = (certificate.at(-1) as number) ^ 1;
    expect(await refusal(renewal(certificate), { memory: memory(true) })).to.equal("done");
    expect(await refusal(renewal(certificate), { memory: memory(false) })).to.equal("bad-signature");
    const { algorithm, payload } = decodeCertificate(certificate);
    const message = certificateToSign(algorithm, externalAad, payload);
    expect(asked).to.deep.equal([
      [INDEX, message],
      [INDEX, message],
    ]);
    expect(await refusal(renewal(current({ index: INDEX + 1 })), { memory: memory(true) })).to.equal("not-listed");
    expect(await refusal(renewal(current()), { memory: memory(true), signer: stranger })).to.equal("bad-signature");
  });

  it("refuses to renew another device's certificate, or one that the committee did not sign", async () => {
    expect(await refusal(renewal(current({ index: INDEX + 1 })))).to.equal("not-listed");
    const forged = current();
    forged[forged.length - 1] = (forged.at(-1) ?? 0) ^ 1;
    const error = await judge(renewal(forged)).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(Refusal);
  });
});
