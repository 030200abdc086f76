/** Entries that the ways in leave in a member's record, and the proof of who sent a refused request. */
import { request } from "node:https";

import { expect } from "chai";

import type { RunningServer } from "../../../../src/base/net/server.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { createMetrics } from "../../../../src/base/runtime/metrics.js";
import { certificateSerial } from "../../../../src/ca/core/certificate.js";
import { type EnrolRequest, signRequest } from "../../../../src/ca/core/request.js";
import { ManifestTree, manifestLeaf } from "../../../../src/ca/core/manifest.js";
import { deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { encodeEstRequest } from "../../../../src/est/core/est-request.js";
import { ALL_DEVICES } from "../../../../src/ca/node/record/entry-table.js";
import { requesterOf } from "../../../../src/ca/node/record/requesters.js";
import { certificateOf, hexOf, refusalOf } from "../../../../src/ca/record/entries.js";
import { UNHURRIED } from "../../../base/net/unhurried.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import {
  NOW,
  certificateFields,
  checks,
  ed25519Holder,
  externalAad,
  meshId,
  seed,
  signX509,
} from "../../core/fixtures.js";
import {
  INDEX,
  authority,
  channel,
  enrolRequest,
  enrolment,
  estRules,
  ledgerWith,
  own,
} from "../../core/issuance-fixture.js";
import { BASE, codesMessage, estWorld, plainRequest } from "../../../est/node/est-world.js";
import { estRequesterOf } from "../../../../src/est/node/requester.js";

const stranger = ed25519Holder("stranger");
/** A ledger that refuses every device before its proof is read. */
const ledger = { ...ledgerWith({ joinMethods: 0 }), isRevoked: () => true };
const [PROVEN, NAMED] = [
  { index: INDEX, isProven: true },
  { index: INDEX, isProven: false, fleetId: 3 },
];

describe("the sender of a refused request", () => {
  after(removeScratchFolders);

  it("counts a refused request's sender as proven only by its signature or TLS identity", async () => {
    const sent = async (changes: Partial<EnrolRequest>, holder = own, on = channel) =>
      requesterOf(await signRequest({ ...enrolRequest, ...changes }, holder, externalAad), on, {
        trust: estRules.trust,
        ledger,
        checks,
      });
    expect(await sent({})).to.deep.equal(PROVEN);
    expect(await sent({}, stranger), "another key").to.deep.equal(NAMED);
    expect(await sent({ channelBinding: seed("another connection") }), "a replay").to.deep.equal(NAMED);
    const entry = { ...enrolment, index: INDEX, key: stranger.key };
    const tree = new ManifestTree(Buffer.concat([seed("a"), manifestLeaf(entry), seed("b")]));
    const forged = {
      key: stranger.key,
      enrolment: { ...enrolment, key: stranger.key, root: tree.root(), path: tree.path(1) },
    };
    expect(await sent(forged, stranger), "a manifest of its own").to.deep.equal(NAMED);
    expect(await sent({}, stranger, { ...channel, device: { index: INDEX, by: "certificate" } })).to.deep.equal(PROVEN);
    expect(await sent({}, stranger, { ...channel, device: { index: 1, by: "certificate" } })).to.deep.equal(NAMED);
    expect(await sent({ index: 5 }), "no device").to.equal(undefined);
    expect(requesterOf(Uint8Array.of(1), channel, { trust: estRules.trust, ledger, checks })).to.equal(undefined);
  });

  it("does not count a copied certificate as proof of who sent an EST request", async () => {
    const fields = certificateFields({ index: INDEX, key: own.key, notBefore: NOW - 90_000, expires: NOW - 80_000 });
    const certificate = signX509(deviceCertificateToSign(fields, [], authority));
    const rules = { ...estRules, ledger };
    expect(estRequesterOf(await plainRequest(own), { certificate }, rules)).to.deep.equal(PROVEN);
    expect(estRequesterOf(await plainRequest(stranger), { certificate }, rules)).to.deep.equal(NAMED);
    expect(estRequesterOf(await plainRequest(stranger), {}, rules)).to.equal(undefined);
  });

  it("records refused and signed EST requests with their device and protocol", async () => {
    const holder = ed25519Holder("ways");
    const world = await estWorld([holder]);
    try {
      const {
        service,
        signingStatus,
        issuing: { issued },
      } = world;
      const listening = { listen: "127.0.0.1:0", identity: world.identity, log: silentLogger, limits: UNHURRIED };
      const server: RunningServer = await service.listen({
        ...listening,
        metrics: createMetrics(false),
        explain: () => undefined,
      });
      await service.codes.take(codesMessage([[BASE, "right", holder.key]]));
      const send = (csr: Uint8Array, more: Record<string, string>) =>
        new Promise((resolve, reject) => {
          const options = {
            host: server.host,
            port: server.port,
            method: "POST",
            headers: { "content-type": "application/pkcs10", ...more },
            rejectUnauthorized: false,
            agent: false,
          };
          request({ ...options, path: "/.well-known/est/simpleenroll" }, (answer) => answer.resume().on("end", resolve))
            .on("error", reject)
            .end(Buffer.from(csr).toString("base64"));
        });
      const basic = (code: string): string => `Basic ${Buffer.from(`${BASE}:${code}`).toString("base64")}`;
      await send(await plainRequest(stranger), { authorization: basic("wrong") });
      await send(await plainRequest(stranger), { authorization: basic("right"), via: "CoAP/1 gateway" });
      const csr = await world.manifestRequest(0);
      const order = encodeEstRequest({ period: Math.floor(NOW / 3_600), k: 0, notBefore: NOW, csr });
      await (await service.topic({ request: order, number: 0, seat: 2, tlsKey: new Uint8Array() } as never)).claim?.();
      signingStatus.projection.bitmap.lists = () => true;
      await send(csr, {});
      await issued.store.write(() => undefined);
      const refusals = issued.refusals.page(ALL_DEVICES, 0).entries.map(refusalOf);
      expect(refusals.map(({ index, code, isProven, way }) => [index, code, isProven, way])).to.deep.equal([
        [BASE, "wrong-code", false, "est"],
        [BASE, "revoked", true, "est"],
        [BASE, "wrong-key", true, "coap"],
      ]);
      const [certificate] = issued.certificates.ofDevice(BASE).map(certificateOf);
      const serial = hexOf(certificateSerial({ meshId, index: BASE, period: Math.floor(NOW / 3_600), k: 0 }));
      expect(certificate).to.include({ serial, notBefore: NOW, way: "est" });
    } finally {
      await world.close();
    }
  });
});
