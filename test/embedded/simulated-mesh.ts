/** The vectors' mesh with a simulated clock, which answers the requests of one device in the C library. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { certificate, proof } from "../../scripts/tooling/docs/vectors/device-objects.js";
import { DAY, DOMAIN, FIRST, type Group, MESH, NOW, keyOf, mapOf } from "../../scripts/tooling/docs/vectors/keys.js";
import { DEVICE, LISTED } from "../../scripts/tooling/docs/vectors/tokens.js";
import { BUNDLE_1, CROSS_1, memberKey } from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { toBytes } from "../../src/base/crypto/bytes.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../src/base/encoding/cbor.js";
import { COSE_ALG } from "../../src/base/statements/cose.js";
import { certificateSerial } from "../../src/ca/core/certificate.js";
import { type DeviceProfile, PROFILES } from "../../src/ca/core/profiles/profile.js";
import { type IssuanceRequest, decodeRequest } from "../../src/ca/core/request.js";
import { authorityToSign, meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../src/ca/core/x509/x509-crl.js";
import { deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { linkToSign } from "../../src/ca/core/x509/x509-link.js";
import type { Driver } from "./driver.js";

const [SEND, WORK] = [0, 1];

export interface Request {
  /** 0 for an address of the token that is not a member's. */
  readonly seat: number;
  readonly path: string;
  readonly body: Uint8Array;
  readonly timeout?: number | undefined;
}

export interface Response {
  readonly status: number;
  readonly body: Uint8Array;
  readonly headers?: string;
}

export const ok = (body: Uint8Array): Response => ({ status: 200, body });
export const LOST: Response = { status: 0, body: new Uint8Array() };
export const refusal = (code: string, ...details: [string, CborValue][]): Response => ({
  status: 409,
  body: encodeCbor(mapOf([1, code], [2, "message"], [3, "advice"], [4, mapOf(...details)])),
});

const publicKeys = ({ bls, ed25519 }: Group) => ({ bls: bls.publicKey, ed25519: ed25519.publicKey });
const byMember = (seat: number, tag: string, challenge: Uint8Array, number: number): Uint8Array =>
  memberKey(seat).sign(concatBytes(utf8ToBytes(tag), DOMAIN, challenge, toBytes(number, 8)));

export class SimulatedMesh {
  /** The device's monotonic clock. */
  milliseconds = 0;
  keys = FIRST;
  cross = CROSS_1;
  bundle = BUNDLE_1;
  former: { readonly keys: Group; readonly since: number } | undefined;
  company: Uint8Array | undefined;
  headers = "";
  isListed = false;
  /** Further entries of the list, each as the byte that fills its serial. */
  others: readonly number[] = [];
  /** The key that it certifies. */
  device = LISTED.p256;
  issuer = "ed25519";
  profile: DeviceProfile = PROFILES.peer;
  /** Certificates end at this time, unless it is less than five minutes away. */
  grantEnds = 0;
  /** By default an outage budget of a day, and a freshness limit of 30 minutes. */
  headLifetime = 88_201;
  /** Can replace any response, and delay it by adding to `milliseconds`. */
  relay: (request: Request, honest: () => Response) => Response = (_, honest) => honest();
  readonly requests: (Request & { readonly result: string })[] = [];
  /** The request that has first got each serial. */
  readonly issued = new Map<string, IssuanceRequest>();
  readonly #call: Driver;

  constructor(call: Driver) {
    this.#call = call;
  }

  get now(): number {
    return NOW + Math.floor(this.milliseconds / 1000);
  }

  get authority(): Uint8Array {
    return this.#signed(authorityToSign(this.cross));
  }

  get link(): Uint8Array | undefined {
    if (this.former === undefined) return undefined;
    const { keys, since } = this.former;
    return this.#signed(linkToSign(this.cross, { generation: keys.generation, keys: publicKeys(keys), since }));
  }

  list(base?: number): Uint8Array {
    const dates = { number: this.now, base, thisUpdate: this.now, nextUpdate: this.now + this.headLifetime };
    const entries = [...(this.isListed ? [1] : []), ...this.others].map((byte) => ({
      serial: new Uint8Array(16).fill(byte),
      revoked: NOW,
      reason: undefined,
    }));
    return this.#signed(crlToSign({ ...dates, entries }, this.#issuer()));
  }

  proof(): Uint8Array {
    const dates = { issued: this.now, expires: this.now + this.headLifetime };
    return proof({ signer: this.keys.ed25519, ...dates, revoked: this.isListed ? [DEVICE.index] : [] });
  }

  spent({ seat, body }: Request): Response {
    const period = Math.floor(this.now / DAY);
    const signature = byMember(seat, "swarmkeep/serial-spent/v1", sha256(body), period);
    return refusal("serial-spent", ["period", period], ["signature", signature]);
  }

  /** Runs the device for some time, and returns the problem of its last sleep, with any refusal. */
  async run(seconds = 0): Promise<string> {
    const end = this.milliseconds + 1000 * seconds;
    for (let steps = 0; steps < 5_000; steps++) {
      const { code, numbers, values } = await this.#call("next", this.milliseconds);
      expect(code).to.equal("accepted");
      const [kind, , , , , until = 0] = numbers;
      const [, , host, path, body = new Uint8Array(), , problem, refused] = values;
      if (kind === SEND) {
        const seat = Number(/^validator-(\d+)/.exec(String(host))?.[1] ?? 0);
        await this.#exchange({ seat, path: String(path), body, timeout: numbers[8] });
      } else if (kind !== WORK) {
        if (this.milliseconds >= end) return `${String(problem)} ${String(refused)}`.trim();
        expect(until).to.be.above(this.milliseconds);
        this.milliseconds = Math.min(until, end);
      }
    }
    throw new Error("the device does not come to rest");
  }

  async #exchange(request: Request): Promise<void> {
    const { status, body, headers = this.headers } = this.relay(request, () => this.answer(request));
    let code = "again";
    while (code === "again") ({ code } = await this.#call("answer", this.milliseconds, status, headers, body));
    this.requests.push({ ...request, result: code });
  }

  answer({ seat, path, body }: Request): Response {
    if (path === "/v1/certificate") return this.isListed ? refusal("revoked") : ok(this.#issue(body));
    if (path === "/v1/time") {
      const nonce = decodeCbor(body, "nonce") as Uint8Array;
      return ok(encodeCbor([this.now, byMember(seat, "swarmkeep/signed-time/v1", nonce, this.now)]));
    }
    if (path.startsWith("/v1/bundle?roots=1&from=")) return ok(this.bundle);
    if (path === `/v1/drl/proof/${DEVICE.index}?alg=ed25519`) return ok(this.proof());
    if (path === "/crl/mesh.crl") return ok(this.list());
    if (path === "/x509/mesh.crt") return ok(this.authority);
    const document = { "/x509/link.crt": this.link, "/v1/company-chain": this.company }[path];
    return document === undefined ? refusal("not-found") : ok(document);
  }

  #issue(body: Uint8Array): Uint8Array {
    const { request } = decodeRequest(body);
    const period = Math.floor(this.now / DAY);
    const k = request.period === period ? request.k : 0;
    const first = this.issued.get(`${period}/${k}`) ?? request;
    this.issued.set(`${period}/${k}`, first);
    const { index, scope, notBefore } = first;
    const expires = Math.min(first.expires, this.grantEnds > notBefore + 300 ? this.grantEnds : Infinity);
    const serial = certificateSerial({ meshId: MESH.meshId, index, period, k });
    const [{ generation }, device] = [this.keys, this.device];
    const fields = { index, scope, notBefore, expires, serial, generation, deviceClass: DEVICE.class };
    const tbs = deviceCertificateToSign({ ...fields, key: keyOf(device) }, [], this.#issuer(), this.profile);
    const leaf = this.#signed(tbs);
    const signer = request.algorithm === COSE_ALG.bls ? this.keys.bls : this.keys.ed25519;
    const compact = certificate({ ...fields, device, signer });
    const x509 = request.x509Names === undefined ? null : leaf;
    return encodeCbor([period, k, compact, x509, generation, this.issuer, null]);
  }

  #issuer() {
    return meshAuthority({ meshId: MESH.meshId, keys: publicKeys(this.keys) });
  }

  #signed(tbs: Uint8Array): Uint8Array {
    return signedBySwarm(tbs, this.keys.ed25519.sign(tbs));
  }
}
