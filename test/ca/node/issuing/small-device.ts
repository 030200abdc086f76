/** A device that follows docs/protocol/small-devices.md, at the members of a `SmallMesh`. */
import { expect } from "chai";

import { nativeSha256 } from "../../../../src/base/runtime/sha256.js";
import { COSE_ALG, JOIN_METHOD } from "../../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { proofOfCode } from "../../../../src/ca/client/provisioning/code-proof.js";
import { certificateSerial, decodeCertificate, verifyCertificate } from "../../../../src/ca/core/certificate.js";
import type { RegisteredDevice } from "../../../../src/ca/core/issuance-rules.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import {
  type EnrolRequest,
  type IssuanceRequest,
  REQUEST_KIND,
  requestProofToSign,
  signRequest,
} from "../../../../src/ca/core/request.js";
import {
  type FinishedAnswer,
  decodeFinishedAnswer,
  smallDeviceBinding,
  spentSerialToSign,
} from "../../../../src/ca/core/small-device.js";
import { verifyDeviceCertificate } from "../../../../src/ca/core/x509/x509-leaf.js";
import { registeredDevice } from "../../../../src/ca/node/issuing/issuing.js";
import { BASE, SCOPE, context } from "../../../est/node/est-world.js";
import { type Holder, meshId, seed } from "../../core/fixtures.js";
import { DAY, SEATS, type SmallMesh, keys } from "./small-mesh.js";

const externalAad = context.separators.anchor;

export class SmallDevice {
  counter = { period: 0, k: 0 };
  certificate: Uint8Array | undefined;
  readonly #mesh: SmallMesh;
  readonly #holder: Holder;
  readonly #code: string | undefined;

  /** @param code without one, `holder` has the listed key of the fleet's only device */
  constructor(mesh: SmallMesh, holder: Holder, code?: string) {
    [this.#mesh, this.#holder, this.#code] = [mesh, holder, code];
  }

  /**
   * Returns the request for a coordinator, with the current time as its start.
   * @param changes with a `csr` or `keyProof`, a join by code has no `requestProof`
   */
  async request(seat: number, changes: Partial<EnrolRequest> = {}, signer?: Holder): Promise<Uint8Array> {
    const [{ world }, holder, { certificate }] = [this.#mesh, this.#holder, this];
    const { key } = holder;
    const fields = {
      index: BASE,
      scope: SCOPE,
      ...this.counter,
      notBefore: world.now,
      expires: world.now + DAY,
      key,
      algorithm: COSE_ALG.eddsa,
      channelBinding: smallDeviceBinding(nativeSha256(this.#mesh.at(seat).signing.signer.tlsKey)),
      csr: undefined,
      keyProof: undefined,
      x509Names: [],
    };
    const sign = (request: IssuanceRequest, by: Parameters<typeof signRequest>[1]): Promise<Uint8Array> =>
      signRequest({ ...request, ...changes } as IssuanceRequest, signer ?? by, externalAad);
    if (certificate !== undefined) return sign({ ...fields, kind: REQUEST_KIND.renew, certificate }, holder);
    const batch = registeredDevice(world.signingStatus.projection, BASE) as RegisteredDevice;
    const leaf = { salt: seed("salt 0"), key, deviceClass: 0, path: new Uint8Array() };
    const enrolment = { ...batch, root: batch.manifestRoot, ...leaf };
    const join = { ...fields, kind: REQUEST_KIND.enrol, joinMethod: JOIN_METHOD.identityKey, enrolment };
    if (this.#code === undefined) return sign(join, holder);
    const { ticket, signer: codeKey } = proofOfCode(meshId, this.#code);
    const byCode = { ...join, ticket, enrolment: { ...enrolment, key: codeKey.key }, ...changes };
    if (byCode.csr ?? byCode.keyProof) return sign(byCode, codeKey);
    return sign({ ...byCode, requestProof: holder.sign(requestProofToSign(meshId, byCode)) }, codeKey);
  }

  /** Returns a verified answer, and stores nothing, as if the answer were withheld. @throws the member's refusal */
  async ask(seat: number, changes: Partial<EnrolRequest> = {}): Promise<FinishedAnswer> {
    return this.send(seat, await this.request(seat, changes));
  }

  async send(seat: number, request: Uint8Array): Promise<FinishedAnswer> {
    const { signingStatus, issuing, now } = this.#mesh.world;
    const answer = decodeFinishedAnswer(await this.#mesh.at(seat).call(CA_PATH.certificate, request));
    const { period, k, compact, x509 } = answer;
    const { generation, keys: groupKeys } = signingStatus.inOffice().committee;
    const trust = { generation, keys: groupKeys, externalAad, meshId };
    const { notBefore, expires, ...fields } = verifyCertificate(compact, trust, now, issuing.checks);
    const expected = { serial: certificateSerial({ meshId, index: BASE, period, k }), key: this.#holder.key };
    expect(k).to.equal(this.#numberIn(period));
    expect(fields).to.deep.include({ ...expected, scope: SCOPE, index: BASE });
    if (x509 !== null) {
      const leaf = verifyDeviceCertificate(x509, trust, now, issuing.checks.device);
      expect(leaf).to.deep.include({ ...expected, notBefore, expires });
    }
    return answer;
  }

  /**
   * Asks the members in turn until it has a certificate, and moves its counter after f + 1 signed statements.
   * @throws the last refusal of a round in which the counter has not moved
   */
  async obtain(seats: readonly number[] = SEATS): Promise<FinishedAnswer> {
    let [statements, refusal]: [number, unknown] = [0, undefined];
    for (const seat of seats) {
      const request = await this.request(seat);
      try {
        const answer = await this.send(seat, request);
        this.certificate = answer.compact;
        this.counter = { period: answer.period, k: answer.k + Number(answer.x509 !== null) };
        return answer;
      } catch (error) {
        if (!(error instanceof SwarmkeepError)) throw error;
        refusal = error;
        if (error.code !== "serial-spent") continue;
        const { period, signature } = error.details as { period: number; signature: Uint8Array };
        const key = keys.bls.verificationKeys.get(seat) as Uint8Array;
        const { bls } = this.#mesh.world.issuing.checks;
        expect(bls.verify(key, spentSerialToSign(externalAad, request, period), signature)).to.equal(true);
        if (++statements < 2) continue;
        this.counter = { period, k: this.#numberIn(period) + 1 };
        return this.obtain(seats);
      }
    }
    throw refusal;
  }

  #numberIn(period: number): number {
    return period === this.counter.period ? this.counter.k : 0;
  }
}

export const startOf = ({ compact }: FinishedAnswer): number => decodeCertificate(compact).notBefore;
