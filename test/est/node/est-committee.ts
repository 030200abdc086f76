/** Four EST servers with real stores and signatures, periods of a day, and a quota of 4. */
import type { KeyObject } from "node:crypto";
import { join } from "node:path";

import { hexlify } from "ethers";

import type { DeviceKey } from "../../../src/base/encoding/cose-key.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { createCrossCertificate } from "../../../src/base/encoding/x509/x509-root.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { EST_TYPE, clientCertHeader } from "../../../src/base/net/est-body.js";
import { httpRequest } from "../../../src/base/net/http-request.js";
import { TokenBuckets } from "../../../src/base/net/token-buckets.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { refused } from "../../../src/base/statements/errors.js";
import { firstKeptPeriod } from "../../../src/ca/core/issuance-rules.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { decodeCertsOnly } from "../../../src/ca/core/x509/cms.js";
import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import { memberCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { IssuedStore } from "../../../src/ca/node/issuing/issued-store.js";
import { signedRoute } from "../../../src/ca/node/issuing/late-repeats.js";
import { ALL_DEVICES } from "../../../src/ca/node/record/entry-table.js";
import { confirmedCertificates, confirmedClaims, countsOf } from "../../../src/ca/record/merging.js";
import { decodeHandoverRequest, encodeRecordPage } from "../../../src/ca/record/pages.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import type { CalledRoute } from "../../../src/committee/node/published.js";
import type { EstProof } from "../../../src/est/core/est-request.js";
import { EstService } from "../../../src/est/node/service.js";
import { UNHURRIED } from "../../base/net/unhurried.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import {
  type Holder,
  NOW,
  certificateFields,
  facts,
  makeRoot,
  meshId,
  rootHolder,
  seed,
  validity,
} from "../../ca/core/fixtures.js";
import { type TestMember, certified, fourMembers } from "../../ca/node/four-members.js";
import { applierTo } from "../../ledger/support/events.js";
import { type EstWorld, estWorld } from "./est-world.js";

export const DAY = 86_400;
export const YEAR = 365 * DAY;
/** The period of year-long certificates. */
const LONG_PERIOD = 46 * DAY;
const FIRST_DAY = NOW - (NOW % LONG_PERIOD) + LONG_PERIOD + 3_600;

export interface EstClient {
  /** The certificate and private key for the TLS handshake. */
  readonly shown?: readonly [Uint8Array, KeyObject];
  /** The certificate for the header `Client-Cert`. */
  readonly forwarded?: Uint8Array;
  readonly auth?: string;
  readonly seat?: number;
  /** The header `Via`, by which a gateway names its protocol. */
  readonly via?: string;
}

const recordRoute = ({ certificates }: IssuedStore): CalledRoute => ({
  method: "POST",
  path: CA_PATH.records,
  handle({ body }) {
    const request = decodeHandoverRequest(body);
    return { body: encodeRecordPage({ ...certificates.page(request, request.since), known: null, begins: 0 }) };
  },
});

async function openSeat(world: EstWorld, signing: TestMember) {
  const folder = await openDataFolder(join(await scratchFolder(), "validator"), "validator");
  const issued = await IssuedStore.open(await folder.folder("issued"));
  const devices = new TokenBuckets({ perSecond: 1, burst: 16, now: () => 1_000 * world.now });
  const est = await EstService.open({
    ...world.issuing,
    coverage: world.coverage,
    issued,
    devices,
    folder,
    office: () => ({ signing }),
  } as never);
  Object.assign(signing, {
    topics: { [FROST_KIND.est]: est.topic },
    routes: [signedRoute(issued), recordRoute(issued)],
  });
  const quiet = { log: silentLogger, metrics: createMetrics(false), explain: () => undefined, limits: UNHURRIED };
  const { port } = await est.listen({ listen: "127.0.0.1:0", identity: world.identity, ...quiet });
  return { signing, folder, issued, est, port };
}
type Seat = Awaited<ReturnType<typeof openSeat>>;

export class EstCommittee {
  readonly world: EstWorld;
  seats: readonly Seat[] = [];

  private constructor(world: EstWorld) {
    this.world = world;
  }

  static async found(holders: readonly Holder[], lifetime: number): Promise<EstCommittee> {
    const mesh = new EstCommittee(await estWorld(holders, { ...validity, notAfter: NOW + 3 * YEAR }));
    const { projection, committee } = mesh.world.signingStatus.inOffice();
    Object.assign(projection.genesis?.parameters ?? {}, { certificatePeriodSeconds: BigInt(DAY) });
    const policy = { maximumLifetime: BigInt(lifetime), quota: 4n, graceSeconds: BigInt(DAY) };
    Object.assign(projection.fleets.get(1n)?.policy ?? {}, policy);
    const cross = await createCrossCertificate({
      ...validity,
      notAfter: NOW + 3 * YEAR,
      root: await makeRoot(),
      facts: { ...facts, keys: committee.keys },
      secondListFormat: true,
      serial: seed("cross").slice(16),
      sign: rootHolder.sign,
    });
    applierTo(projection)("anchor", "KeysCertified", { generation: 1n, certificate: hexlify(cross) });
    await mesh.replaceMembers();
    await mesh.setDay(0);
    return mesh;
  }

  at(seat: number): Seat {
    return this.seats[seat - 1] as Seat;
  }

  /** Replaces all members. The new ones get the claims and certificates by the rules of a handover, and nothing else. */
  async replaceMembers(): Promise<void> {
    const claims = this.seats.map(({ issued }) => issued.page(ALL_DEVICES, 0));
    const certificates = this.seats.map(({ issued }) => issued.certificates.page(ALL_DEVICES, 0));
    await this.#closeSeats();
    this.seats = await Promise.all(fourMembers(this.world).map((signing) => openSeat(this.world, signing)));
    for (const { issued } of this.seats) {
      await issued.inherit(confirmedClaims(claims, { n: 4, f: 1 }));
      await issued.certificates.takeOver(confirmedCertificates(countsOf(certificates, 1), 1), () => true);
    }
  }

  /** Sets the clock and the ledger's time, ends earlier periods, and renews the servers' certificates. */
  async setDay(day: number): Promise<void> {
    const { world } = this;
    const now = (world.now = FIRST_DAY + Math.round(day * DAY));
    Object.assign(world.signingStatus, { finalised: { number: 1, timestamp: now } });
    const key = decodeX509Certificate(world.identity.certificate, "identity").key as DeviceKey;
    const own = { key, account: new Uint8Array(20).fill(1), hosts: { dns: [], ip: [] } };
    const fields = { ...certificateFields({ notBefore: now, expires: now + DAY }), ...own };
    const authority = meshAuthority({ meshId, keys: world.signingStatus.inOffice().committee.keys, crlUrl: undefined });
    const chain = [await certified(world, memberCertificateToSign(fields, authority))] as const;
    for (const { issued, est } of this.seats) {
      await issued.forgetBefore(firstKeptPeriod(now, DAY));
      est.renew({ key: world.identity.key, chain });
    }
  }

  enrol(seat: number, csr: Uint8Array, proof: EstProof = {}): Promise<Uint8Array> {
    return this.at(seat).est.enrol(csr, proof, new AbortController().signal);
  }

  /** Sends a request to `simpleenroll` on a new connection, and returns the certificate. @throws the server's error */
  async post(csr: Uint8Array, { shown, forwarded, via, seat = 1, ...more }: EstClient = {}): Promise<Uint8Array> {
    const { status, body } = await httpRequest(`https://127.0.0.1:${this.at(seat).port}/.well-known/est/simpleenroll`, {
      ...more,
      ...(shown && { cert: pem("CERTIFICATE", shown[0]), key: shown[1].export({ format: "pem", type: "pkcs8" }) }),
      method: "POST",
      headers: {
        "content-type": EST_TYPE.request,
        ...(forwarded && { "client-cert": clientCertHeader(forwarded) }),
        ...(via && { via }),
      },
      body: Buffer.from(csr).toString("base64"),
      agent: false,
      rejectUnauthorized: false,
      maximumBytes: 8_192,
      milliseconds: 600_000,
    });
    const text = String(body);
    if (status !== 200)
      throw refused(/^code: (.*)$/m.exec(text)?.[1] ?? "no-proof", `${status} ${text}`, "Read the message.");
    return decodeCertsOnly(Uint8Array.from(Buffer.from(text, "base64")))[0] as Uint8Array;
  }

  async #closeSeats(): Promise<void> {
    for (const part of this.seats.flatMap(({ est, issued, folder }) => [est, issued, folder])) await part.close();
  }

  async close(): Promise<void> {
    await this.#closeSeats();
    await this.world.close();
  }
}
