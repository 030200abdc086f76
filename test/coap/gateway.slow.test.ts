/** The whole gateway between libcoap's client and validators that fail, lie or refuse. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

import { expect } from "chai";

import { decodeCertsOnly } from "../../src/ca/core/x509/cms.js";
import { WANTED_ATTRIBUTES, encodeCsrAttributes } from "../../src/ca/core/x509/csr-attributes.js";
import { decodeCertificateRequest } from "../../src/ca/core/x509/pkcs10.js";
import { decodeDeviceCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { meshLabel } from "../../src/base/encoding/x509/x509-names.js";
import { openGatewayFolder, writeGatewayKeys } from "../../src/coap/folder.js";
import { startGateway } from "../../src/coap/gateway.js";
import { buildDtlsProgram } from "../../src/coap/dtls/build.js";
import { HttpError } from "../../src/base/net/error-body.js";
import { overloaded } from "../../src/base/net/server-errors.js";
import type { Route, RunningServer } from "../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { gatewayPreSharedKey } from "../../src/ca/core/pre-shared-key.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { deviceRevoked } from "../../src/base/statements/errors.js";
import { ed25519Holder, hex, meshId, seed } from "../ca/core/fixtures.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import type { GatewayIssuer } from "../../src/coap/est-coaps.js";
import { verifyTwin } from "../../src/issuer/core/twin.js";
import { madeChain } from "../issuer/core/made-chain.js";
import { twinOf } from "../issuer/core/made-twins.js";
import { UNHURRIED } from "../base/net/unhurried.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { withTool } from "../tools.js";
import { BASE, estWorld, plainRequest } from "../est/node/est-world.js";
import { type CoapOutcome, coapClient, posting, withMbedTls } from "./clients.js";
import {
  GATEWAY,
  type TestDevice,
  certify,
  chain,
  credentialsOf,
  cross,
  deviceCertificate,
  estServer,
  flipped,
  issuer as p256Issuer,
  root,
  testDevice,
  twinRoutes,
} from "./gateway-world.js";
import { expectDeviceKey } from "../../src/base/encoding/certified-key.js";

const CLIENT = "coap-client-openssl";

withMbedTls(() =>
  withTool(CLIENT, "the CoAP gateway", () =>
    describe("the CoAP gateway", () => {
      let [program, port] = ["", 0];
      let lamp: TestDevice;
      let meter: TestDevice;
      const cleanUp: (() => Promise<unknown>)[] = [];

      before(async () => {
        program = join(await scratchFolder(), "dtls");
        await buildDtlsProgram(program);
        [lamp, meter] = [await testDevice(BASE), await testDevice(BASE + 1)];
      });
      afterEach(async () => {
        for (const end of cleanUp.splice(0).toReversed()) await end();
      });
      after(removeScratchFolders);

      const start = (...validators: readonly RunningServer[]): Promise<void> => startWith("ed25519", ...validators);

      async function startWith(issuer: GatewayIssuer, ...validators: readonly RunningServer[]): Promise<void> {
        cleanUp.push(...validators.map((server) => () => server.close()));
        const path = await scratchFolder();
        const keys = new Map([lamp, meter].map(({ index, psk }) => [index, psk]));
        await writeGatewayKeys(
          path,
          "secret",
          { name: GATEWAY, meshId, rootCertificate: root },
          { base: BASE, keys },
          LIGHT_KDF,
        );
        const folder = await openGatewayFolder(path, "secret");
        cleanUp.push(() => folder.close());
        const listen = { host: "127.0.0.1", port: 0 };
        const gateway = await startGateway({ folder, listen, validators, program, issuer, log: silentLogger });
        cleanUp.push(() => gateway.stop());
        ({ port } = gateway);
      }

      const ask = (device: TestDevice, path: string, ...options: string[]): Promise<CoapOutcome> =>
        coapClient(CLIENT, device.folder, `coaps://127.0.0.1:${port}/.well-known/${path}`, ...options);

      async function post(
        device: TestDevice,
        name: string,
        body = device.request,
        ...options: string[]
      ): Promise<CoapOutcome> {
        await writeFile(join(device.folder, "body"), body);
        return ask(device, `est/${name}`, ...posting(join(device.folder, "body")), ...options);
      }

      const errorIn = async (outcome: Promise<CoapOutcome>): Promise<string> => {
        const { said } = await outcome;
        return /^\d\.\d\d [a-z-]+/m.exec(said)?.[0] ?? said;
      };

      it("serves discovery, authorities, attributes and certificates in each format", async () => {
        await start(await estServer());
        const links = async (query: string): Promise<string> =>
          Buffer.from((await ask(lamp, `core${query}`)).body ?? []).toString();
        expect((await links("?rt=ace.est*")).split(",")).to.have.length(4);
        expect(await links("?rt=ace.est.sren")).to.equal('</.well-known/est/sren>;rt="ace.est.sren";ct="281 287"');
        expect(await links("?ct=285")).to.equal('</.well-known/est/att>;rt="ace.est.att";ct=285');
        expect(decodeCertsOnly((await ask(lamp, "est/crts", "-b", "16")).body as Uint8Array)).to.deep.equal([
          cross,
          root,
        ]);
        expect((await ask(lamp, `est/${meshLabel(meshId)}/crts`, "-A", "287")).body).to.deep.equal(cross);
        expect((await ask(lamp, "est/att")).body).to.deep.equal(encodeCsrAttributes(WANTED_ATTRIBUTES));
        const { body } = await post(lamp, "sen", lamp.request, "-A", "287", "-b", "32", "-N");
        expect(decodeDeviceCertificate(body as Uint8Array).index).to.equal(lamp.index);
      });

      const originalIn = ({ body, said }: CoapOutcome): Uint8Array => {
        expect(body, said).to.be.instanceOf(Uint8Array);
        return verifyTwin(body as Uint8Array, chain.issuers, Date.now() / 1000, nativeSignatures).original;
      };

      it("delivers authorities of several blocks, and a certificate, from a slow validator", async () => {
        // Longer than the gateway's wait for a piggybacked response, and than the client's first timeout.
        const slow = twinRoutes().map((route): Route => ({
          ...route,
          handle: (asked) => delay(3_100).then(() => route.handle(asked)),
        }));
        const authorities = () => [cross, root, root, root];
        await startWith("fleet", await estServer({ authorities }, "validator", slow));
        const { body, said } = await ask(lamp, "est/crts");
        expect(body?.length ?? 0, said).to.be.above(1_024);
        const enrolled = await post(lamp, "p256/sen");
        expect(decodeCertsOnly(enrolled.body as Uint8Array)).to.have.length(1);
      });

      it("serves twins and their chain by the label p256, by its own default, or by a fleet's choice", async () => {
        const ofP256 = [p256Issuer.certificate.encoded, chain.root.encoded].map(hex);
        const crts = async (device: TestDevice, path = "crts"): Promise<string[]> =>
          decodeCertsOnly((await ask(device, `est/${path}`)).body as Uint8Array).map(hex);
        const validator = () => estServer({}, "validator", twinRoutes(undefined, meter.index));
        await start(await validator());
        expect([await crts(meter), await crts(lamp, "p256/crts")]).to.deep.equal([[cross, root].map(hex), ofP256]);
        for (const name of ["p256/sen", "p256/sren"]) {
          const original = originalIn(await post(lamp, name, lamp.request, "-A", "287"));
          expect(decodeDeviceCertificate(original).index).to.equal(lamp.index);
        }
        await startWith("p256", await validator());
        expect([await crts(lamp, "ed25519/crts"), await crts(lamp)]).to.deep.equal([[cross, root].map(hex), ofP256]);
        await startWith("fleet", await validator());
        expect([await crts(lamp), await crts(meter)]).to.deep.equal([[cross, root].map(hex), ofP256]);
        originalIn(await post(meter, "sen", meter.request, "-A", "287"));
      });

      it("passes on no twin of another certificate and no chain of another root, and enrols once for a late twin", async () => {
        let [enrolments, isHonest] = [0, false];
        const other = deviceCertificate({ index: lamp.index, key: ed25519Holder("thief").key });
        const enrol: typeof certify = (...given) => ((enrolments += 1), certify(...given));
        const foreign = (await madeChain({ meshId, now: Math.floor(Date.now() / 1000) })).chain;
        await startWith("p256", await estServer({ enrol }, "validator", twinRoutes(undefined, -1, foreign)));
        expect([await errorIn(post(lamp, "sen")), enrolments]).to.deep.equal(["5.03 no-validator", 0]);
        const routes = twinRoutes((original) => twinOf(isHonest ? original : other, p256Issuer));
        await startWith("p256", await estServer({ enrol }, "validator", routes));
        expect(await errorIn(post(lamp, "sen"))).to.equal("5.03 no-validator");
        isHonest = true;
        originalIn(await post(lamp, "sen", lamp.request, "-A", "287"));
        expect(enrolments).to.equal(1);
      });

      it("answers malformed, oversized, mistyped and foreign requests itself", async () => {
        let asked = 0;
        await start(await estServer({ enrol: (...given) => ((asked += 1), certify(...given)) }));
        expect(await errorIn(post(lamp, "sen", lamp.request.slice(0, -1)))).to.equal("4.00 malformed");
        const forged = flipped(lamp.request);
        expect(await errorIn(post(lamp, "sen", forged))).to.equal("4.03 bad-signature");
        expect(await errorIn(post(lamp, "sen", new Uint8Array(4_097)))).to.equal("4.13 body-too-large");
        expect(await errorIn(post(lamp, "sen", meter.request))).to.equal("4.03 wrong-channel");
        expect(await errorIn(post(lamp, "sren", await plainRequest(ed25519Holder())))).to.equal("4.01 no-proof");
        expect(await errorIn(post(lamp, "sen", lamp.request, "-A", "60"))).to.equal("4.06 not-acceptable");
        expect(await errorIn(ask(lamp, "est/sen", "-m", "post", "-t", "60", "-e", "x"))).to.equal(
          "4.15 wrong-media-type",
        );
        expect(await errorIn(ask(lamp, "est/sen"))).to.equal("4.05 wrong-method");
        for (const path of ["est/skg", "est/00000000/crts", "est/crts/x", "est"]) {
          expect(await errorIn(ask(lamp, path)), path).to.equal("4.04 not-found");
        }
        expect(asked).to.equal(0);
      });

      it("does not accept the key that a device derives for another gateway", async () => {
        await start(await estServer());
        const elsewhere = await testDevice(lamp.index);
        await writeFile(
          join(elsewhere.folder, "psk"),
          gatewayPreSharedKey(seed(`device ${lamp.index}`), meshId, "hall-4"),
        );
        const { body, said } = await ask(elsewhere, "est/att", "-v", "7");
        expect(body).to.equal(undefined);
        expect(said).to.match(/bad record mac/i);
      });

      it("forwards a renewal with the certificate of the session's device only", async () => {
        const shown: (number | undefined)[] = [];
        const enrol: typeof certify = (csr, proofs, signal, issuer) => {
          shown.push(proofs.certificate && decodeDeviceCertificate(proofs.certificate).index);
          return certify(csr, proofs, signal, issuer);
        };
        await start(await estServer({ enrol }));
        for (const [device, name] of [
          [lamp, "sen"],
          [meter, "sren"],
          [lamp, "sren"],
          [meter, "sren"],
          [lamp, "sen"],
        ] as const) {
          expect((await post(device, name)).body).not.to.equal(undefined);
        }
        expect(shown).to.deep.equal([undefined, undefined, lamp.index, meter.index, undefined]);
      });

      it("skips validators that are down, busy or not validators, and those that return another certificate", async () => {
        const down = await estServer();
        const asked: string[] = [];
        const named = (name: string, enrol = certify) => ({
          enrol: ((...given) => (asked.push(name), enrol(...given))) as typeof certify,
        });
        const busy = new HttpError("busy", { status: 503, kind: "network", code: "not-in-office", advice: "Wait." });
        const { key } = decodeCertificateRequest(lamp.request);
        const good = deviceCertificate({ index: lamp.index, key: expectDeviceKey(key) });
        await start(
          down,
          await estServer(named("self-issued"), "nobody"),
          await estServer(named("device"), "device"),
          await estServer({ ...named("busy", () => Promise.reject(busy)) }),
          await estServer(named("other key", async () => deviceCertificate({ index: lamp.index }))),
          await estServer({
            ...named("unsigned", async () => flipped(good)),
            authorities: () => [flipped(root), root],
          }),
          await estServer(named("honest")),
        );
        await down.close();
        expect((await post(lamp, "sen", lamp.request, "-A", "287")).body).to.deep.equal(good);
        expect(decodeCertsOnly((await ask(lamp, "est/crts")).body as Uint8Array)).to.deep.equal([cross, root]);
        await post(meter, "sen");
        expect(asked).to.deep.equal(["busy", "other key", "unsigned", "honest", "honest"]);
      });

      it("asks two overloaded validators at most, and makes the device wait for the earlier one", async () => {
        const asked: number[] = [];
        const busy = (seconds: number) =>
          estServer({ enrol: () => (asked.push(seconds), Promise.reject(overloaded(seconds))) });
        await start(await busy(240), await busy(280), await busy(200));
        const { said } = await post(lamp, "sen", lamp.request, "-v", "7");
        expect(said).to.include("5.03").and.include("Max-Age:240");
        expect(await errorIn(post(lamp, "sen", lamp.request))).to.equal("4.29 too-many-requests");
        expect(asked).to.deep.equal([240, 280]);
      });

      it("answers 5.03 with Max-Age without any validator", async () => {
        await start(await estServer({}, "nobody"));
        const { said } = await post(lamp, "sen", lamp.request, "-v", "7");
        expect(said).to.include("5.03 no-validator").and.to.include("Max-Age:30");
      });

      it("passes on refusals, and limits the refused device but not the others", async () => {
        let asked = 0;
        const enrol: typeof certify = async (csr, ...rest) => {
          if (!Buffer.from(csr).equals(lamp.request)) return certify(csr, ...rest);
          asked += 1;
          throw deviceRevoked(lamp.index);
        };
        await start(await estServer({ enrol }), await estServer({ enrol }));
        for (let i = 0; i < 3; i++) expect(await errorIn(post(lamp, "sen"))).to.equal("4.03 revoked");
        expect(await errorIn(post(lamp, "sen"))).to.equal("4.29 too-many-requests");
        expect(asked).to.equal(3);
        expect((await post(meter, "sen")).body).not.to.equal(undefined);
      });

      it("passes on a request again that got no certificate", async () => {
        const world = await estWorld([ed25519Holder()]);
        cleanUp.push(() => world.close());
        const identity = await tlsIdentity(await generateTlsKey());
        const rest = { log: silentLogger, metrics: createMetrics(false), explain: () => undefined, limits: UNHURRIED };
        await world.service.listen({ listen: "127.0.0.1:0", identity, ...rest });
        world.service.renew(await credentialsOf("validator"));
        await start(world.service.server as RunningServer);
        const request = await world.manifestRequest(0);
        // The other members are away, so nothing is signed, and the request stays open.
        expect(await errorIn(post(lamp, "sen", request))).to.equal("5.03 too-few-validators");
        world.now += 31;
        expect(await errorIn(post(lamp, "sen", request))).to.equal("5.03 too-few-validators");
      });
    }),
  ),
);
