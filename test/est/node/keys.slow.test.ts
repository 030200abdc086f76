/** Keys of EST clients: the kinds that are certified, and renewals with a new one (RFC 7030, section 4.2.2). */
import { X509Certificate, createPublicKey } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { mock } from "node:test";
import type { ConnectionOptions } from "node:tls";

import { p384 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { Wallet } from "ethers";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import type { DeviceKey } from "../../../src/base/encoding/cose-key.js";
import { hashOfKey } from "../../../src/ca/core/enrolment-codes.js";
import { giveFactoryKeys, keysOfCertificates } from "../../../src/fleet/factory-keys.js";
import { applierTo, registerFleet, transferFleet } from "../../ledger/support/events.js";
import { CERTIFIES } from "../../../src/ca/core/names/factory-keys.js";
import { derBitString, derSequence, readSequence } from "../../../src/base/encoding/der.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { subjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import { HANDSHAKE, readHandshakeMessages } from "../../../src/base/encoding/tls-handshake.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { TLS_PROFILE } from "../../../src/base/net/tls-profile.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { type EstRequest, encodeEstRequest } from "../../../src/est/core/est-request.js";
import { meshLabel } from "../../../src/base/encoding/x509/x509-names.js";
import { decodeCertsOnly } from "../../../src/ca/core/x509/cms.js";
import { makeCertificateRequest, renewalAttribute } from "../../../src/ca/core/x509/csr-proofs.js";
import type { TwinSource } from "../../../src/issuer/node/twins/twin-source.js";
import { verifyTwin } from "../../../src/issuer/core/twin.js";
import { decodeCertificateRequest, verifyCertificateRequest } from "../../../src/ca/core/x509/pkcs10.js";
import type { DeviceProfile } from "../../../src/ca/core/profiles/profile.js";
import { requestIdentity } from "../../../src/ca/core/x509/request-identity.js";
import { meshAuthority, signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import {
  decodeDeviceCertificate,
  deviceCertificateToSign,
  memberCertificateToSign,
} from "../../../src/ca/core/x509/x509-leaf.js";
import { readKeyToCertify, readPublicKeys } from "../../../src/fleet/public-keys.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import { UNHURRIED } from "../../base/net/unhurried.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NARROW } from "../../ca/core/x509/made-profiles.js";
import { errorOf, codeOf } from "../../errors.js";
import { run, withTool } from "../../tools.js";
import { NOW, certificateFields, expectRefusal, meshId, p256Holder } from "../../ca/core/fixtures.js";
import { madeTwins, twinOf } from "../../issuer/core/made-twins.js";
import { certified } from "../../ca/node/four-members.js";
import { BASE, type EstWorld, SCOPE, codesMessage, context, estWorld, factoryMessage, registrar } from "./est-world.js";

const KEYS = {
  p256: ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"],
  p384: ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-384"],
  ed25519: ["-algorithm", "ed25519"],
  rsa: ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"],
  next: ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"],
} as const;
type KeyName = keyof typeof KEYS;
/** Answer to a valid request in a world whose other members do not sign. */
const FORWARDED = "too-few-validators";

describe("keys of EST clients", () => {
  withTool("openssl", "keys of EST clients", () => {
    let folder: string;
    let world: EstWorld;
    let port: number;
    const file = (name: string): string => join(folder, name);

    async function csrOf(name: KeyName, ...options: readonly string[]): Promise<Uint8Array> {
      const words = ["req", "-new", "-key", file(name), "-subj", "/CN=x", "-outform", "DER", "-out", file("csr")];
      const { code, stderr } = await run("openssl", [...words, ...options]);
      expect(code, stderr).to.equal(0);
      return Uint8Array.from(readFileSync(file("csr")));
    }

    async function certificateOf(name: KeyName, profile?: DeviceProfile): Promise<Uint8Array> {
      const { key } = decodeCertificateRequest(await csrOf(name));
      const fields = { ...certificateFields({ index: BASE, scope: SCOPE, notBefore: NOW, expires: NOW + 900 }), key };
      const { keys } = world.signingStatus.inOffice().committee;
      const authority = meshAuthority({ meshId, keys, crlUrl: undefined });
      return certified(world, deviceCertificateToSign(fields, [], authority, profile));
    }

    /** Returns the TBSCertificate of the validator, as a member or as a device with its TLS key. */
    function serverToSign(kind: "member" | "device"): Uint8Array {
      const { key } = decodeX509Certificate(world.identity.certificate, "identity");
      const fields = { ...certificateFields({ index: BASE, scope: SCOPE, notBefore: NOW, expires: NOW + 900 }), key };
      const authority = meshAuthority({
        meshId,
        keys: world.signingStatus.inOffice().committee.keys,
        crlUrl: undefined,
      });
      if (kind === "device") return deviceCertificateToSign(fields, [], authority);
      const own = { key: key as DeviceKey, account: new Uint8Array(20).fill(1), hosts: { dns: [], ip: [] } };
      return memberCertificateToSign({ ...fields, ...own }, authority);
    }
    const present = (certificate: Uint8Array): void =>
      world.service.renew({ key: world.identity.key, chain: [certificate] });

    /** Returns the code of the error. */
    function send(
      operation: string,
      csr: Uint8Array,
      options: ConnectionOptions & { auth?: string; headers?: object },
    ): Promise<string> {
      const headers = { "content-type": "application/pkcs10", accept: "*/*", ...options.headers };
      const place = { host: "127.0.0.1", port, path: `/.well-known/est/${operation}`, method: "POST" };
      return new Promise((resolve, reject) => {
        request({ ...place, ...(options as object), headers, rejectUnauthorized: false, agent: false }, (answer) => {
          answer.toArray().then((chunks) => resolve(/code: (\S+)/.exec(chunks.join(""))?.[1] ?? ""), reject);
        })
          .on("error", reject)
          .end(Buffer.from(csr).toString("base64"));
      });
    }

    const shown = (name: KeyName, certificate: Uint8Array) => ({
      key: readFileSync(file(name)),
      cert: pem("CERTIFICATE", certificate),
    });
    /** Judges a request as another member does. */
    const judged = async (order: EstRequest, tlsKey = world.identity.spki) =>
      world.service.topic({ kind: FROST_KIND.est, number: 0, seat: 2, tlsKey, request: encodeEstRequest(order) });
    const lastOrder = (): EstRequest => world.orders.at(-1) as EstRequest;

    before(async () => {
      folder = await scratchFolder();
      for (const [name, options] of Object.entries(KEYS))
        await run("openssl", ["genpkey", ...options, "-out", file(name)]);
    });
    beforeEach(async () => {
      world = await estWorld([p256Holder()]);
      const quiet = { log: silentLogger, metrics: createMetrics(false), explain: () => undefined, limits: UNHURRIED };
      ({ port } = await world.service.listen({ listen: "127.0.0.1:0", identity: world.identity, ...quiet }));
      present(await certified(world, serverToSign("member")));
    });
    afterEach(() => world.close());
    after(removeScratchFolders);

    it("are not renewed with a wrong renewal signature, even after a valid handshake", async () => {
      const next = p256Holder("next");
      const client = shown("p256", await certificateOf("p256"));
      async function renew(attributes: readonly Uint8Array[]): Promise<string> {
        const fields = { commonName: "x", key: next.key, names: [], attributes };
        return send("simplereenroll", await makeCertificateRequest(fields, async (tbs) => next.sign(tbs)), client);
      }
      expect(await renew([renewalAttribute(next.sign(meshId))])).to.equal("wrong-key");
      expect(await renew([])).to.equal(FORWARDED);
    });

    it("are renewed whatever usages, further attributes and URIs the device's certificate has", async () => {
      for (const [name, profile] of Object.entries(NARROW)) {
        const certificate = await certificateOf("p256", profile);
        expect(await send("simplereenroll", await csrOf("next"), shown("p256", certificate)), name).to.equal(FORWARDED);
        expect(lastOrder().certificate, name).to.deep.equal(certificate);
      }
      expect((await judged(lastOrder())).asker).to.equal(`device ${BASE}`);
    });

    describe("with a factory certificate", () => {
      const keyOf = async (name: KeyName) => decodeCertificateRequest(await csrOf(name)).key;
      const list = async (name: KeyName, fields = {}) =>
        world.service.factory.pages.take(factoryMessage([await keyOf(name)], fields));
      async function factory(name: KeyName) {
        const { stdout } = await run("openssl", [
          "req",
          "-x509",
          "-key",
          file(name),
          "-subj",
          "/O=Maker/serialNumber=A7",
        ]);
        return { key: readFileSync(file(name)), cert: stdout };
      }
      const enrol = async (by: KeyName, wanted: KeyName, label = "") =>
        send(`${label}simpleenroll`, await csrOf(wanted), await factory(by));

      for (const name of ["p256", "rsa"] as const) {
        it(`of ${name} enrols its key or a new one, once the registrar has listed it`, async () => {
          expect(await enrol(name, name)).to.equal("no-proof");
          await list(name);
          for (const wanted of [name, "next"] as const) {
            expect(await enrol(name, wanted)).to.equal(FORWARDED);
            expect((await judged(lastOrder())).asker).to.equal(`device ${BASE}`);
          }
          expect(await enrol("next", "next")).to.equal("no-proof");
        });
      }

      it("gives a member no key of its own without the device's handshake", async () => {
        await list("p256");
        await enrol("p256", "next");
        const order = lastOrder();
        expect(await codeOf(judged({ ...order, handshake: undefined }))).to.equal("wrong-key");
        expect(await codeOf(judged(order, new Uint8Array(91)))).to.equal("wrong-key");
        const own = { index: BASE, key: subjectPublicKeyInfo(await keyOf("next")) };
        expect(await codeOf(judged({ ...order, factory: own }))).to.equal("statement-unknown");
      });

      it("follows the registrar's restriction and withdrawal", async () => {
        await list("p256", { certifies: CERTIFIES.sameKey });
        expect([await enrol("p256", "next"), await enrol("p256", "p256")]).to.deep.equal(["wrong-key", FORWARDED]);
        await list("p256", { issued: NOW + 1, keyHashes: [null] });
        expect(await enrol("p256", "p256")).to.equal("no-proof");
        expect(await codeOf(judged(lastOrder()))).to.equal("statement-unknown");
      });

      it("gives a member no key of its own by a renewal with the handshake of the enrolment", async () => {
        await list("p256");
        await enrol("p256", "next");
        const renewal = { ...lastOrder(), factory: undefined, certificate: await certificateOf("p256") };
        expect((await errorOf(judged(renewal))).message).to.include("was made with another certificate");
      });

      const post = async (body: Uint8Array) =>
        world.service.factory.route().handle({ body, peer: { address: "::1" } } as never, undefined as never);
      const deliver = async (fields = {}) => post(encodeCbor([factoryMessage([await keyOf("p256")], fields)]));

      it("enrols a new key only if the registrar has asked for that", async () => {
        const key = await keyOf("p256");
        const members = [1, 2, 3, 4].map((seat) => ({ account: Buffer.alloc(20, seat) }));
        const committee = async () => members.map(({ account }) => `0x${account.toString("hex")}`);
        const ledger = { separator: () => context.separators.fleets, contracts: { groupKeys: { committee } } };
        const validators = { members, client: () => ({ request: ({ body }: { body: Uint8Array }) => post(body) }) };
        const give = (seconds: number, base: number, choice: object) => {
          const batch = { facts: { base, count: 1, deviceClass: 0, scope: SCOPE } } as never;
          const clock = mock.method(Date, "now", () => seconds * 1000).mock;
          const order = { batch, fleetId: 1, keyOf: () => hashOfKey(key), ...choice };
          return giveFactoryKeys(ledger as never, validators as never, registrar, order).finally(() => clock.restore());
        };
        await give(NOW, BASE, {});
        expect([await enrol("p256", "next"), await enrol("p256", "p256")]).to.deep.equal(["wrong-key", FORWARDED]);
        await give(NOW + 1, BASE, { anyKey: true });
        expect(await enrol("p256", "next")).to.equal(FORWARDED);
        await give(NOW + 2, BASE, {});
        expect((await errorOf(judged(lastOrder()))).advice).to.include("--any-key");
        registerRival();
        expect(await codeOf(give(NOW, 1_024, { fleetId: 2 }))).to.equal("factory-key-taken");
      });

      function registerRival(account = registrar.address): void {
        const policy = { scopes: [SCOPE], maximumLifetime: 60, quota: 1, joinMethods: 0xff, graceSeconds: 1 };
        const batch = { base: 1_024, count: 1, manifestRoot: new Uint8Array(32) };
        registerFleet(world.signingStatus.projection, {
          fleetId: 2,
          policy,
          ...batch,
          registrar: account,
          expiry: 1n << 40n,
        });
      }

      it("stays with the fleet that has listed it first, also while that changes its registrar", async () => {
        registerRival();
        await deliver();
        const rival = { fleetId: 2, page: 8 };
        expect(await codeOf(deliver(rival))).to.equal("factory-key-taken");
        await deliver({ ...rival, needsLabel: true });
        await deliver({ issued: NOW + 1 });
        for (const [label, index] of [
          [undefined, BASE],
          [2, 1_024],
        ]) {
          const { raw } = new X509Certificate((await factory("p256")).cert);
          expect(world.service.factory.proofOf(Uint8Array.from(raw), label)?.index).to.equal(index);
        }
        transferFleet(world.signingStatus.projection, 1, `0x${"11".repeat(20)}`);
        expect(await codeOf(deliver({ ...rival, issued: NOW + 1 }))).to.equal("factory-key-taken");
      });

      it("is free for another fleet once the grant of the account that listed it is cancelled", async () => {
        const { projection } = world.signingStatus;
        const [apply, other] = [applierTo(projection), new Wallet(`0x${"22".repeat(32)}`)];
        const rival = async () =>
          post(encodeCbor([factoryMessage([await keyOf("p256")], { fleetId: 2, page: 8 }, other)]));
        registerRival(other.address);
        await deliver();
        expect(await codeOf(rival())).to.equal("factory-key-taken");
        apply("fleets", "GrantCancelled", { grantId: 1n });
        transferFleet(projection, 1, `0x${"11".repeat(20)}`);
        await rival();
        const { raw } = new X509Certificate((await factory("p256")).cert);
        expect(world.service.factory.proofOf(Uint8Array.from(raw))?.index).to.equal(1_024);
      });

      it("is free for another fleet after a withdrawal", async () => {
        registerRival();
        await deliver();
        await deliver({ issued: NOW + 1, keyHashes: [null] });
        await deliver({ fleetId: 2, page: 8 });
      });

      it("costs few lookups, however often a fleet lists it", async () => {
        const book = world.service.factory;
        await book.pages.take(factoryMessage(Array(128).fill(await keyOf("p256"))));
        const lookups = mock.method(book, "pageWith").mock;
        const { raw } = new X509Certificate((await factory("p256")).cert);
        expect([book.proofOf(Uint8Array.from(raw))?.index, lookups.callCount()]).to.deep.equal([BASE + 127, 4]);
      });

      it("is not given to another fleet whose page a dishonest member has passed on", async () => {
        registerRival();
        await list("p256");
        await list("p256", { fleetId: 2, page: 8 });
        expect(await enrol("p256", "p256")).to.equal("factory-key-ambiguous");
        expect(await enrol("p256", "p256", "fleet1/")).to.equal(FORWARDED);
        expect(lastOrder().factory?.index).to.equal(BASE);
      });

      it("is asked for without names of authorities, by which clients would withhold it", async () => {
        const { stdout } = await run("openssl", ["s_client", "-connect", `127.0.0.1:${port}`]);
        expect(stdout).to.include("No client certificate CA names sent").and.include("Requested Signature Algorithms");
      });

      it("is assigned to a device by its serial number", async () => {
        const { cert } = await factory("rsa");
        expect(keysOfCertificates(cert, new Map([["A7", 9]]))(9)).to.deep.equal(hashOfKey(await keyOf("rsa")));
        expect(() => keysOfCertificates(cert, new Map())).to.throw('block 1 has the serial number "A7"');
      });
    });

    it("requests verify with each hash and padding, and not after a change", async () => {
      const pss = ["-sigopt", "rsa_padding_mode:pss"];
      const forms: [KeyName, ...string[]][] = [
        ...(["p256", "p384", "rsa"] as const).flatMap((name) =>
          ["-sha256", "-sha384", "-sha512"].map((hash): [KeyName, string] => [name, hash]),
        ),
        ["rsa", ...pss],
        ["rsa", ...pss, "-sha384", "-sigopt", "rsa_pss_saltlen:20"],
      ];
      for (const [name, ...options] of forms) {
        const csr = await csrOf(name, ...options);
        const { key } = verifyCertificateRequest(csr, nativeSignatures);
        const wanted = createPublicKey(readFileSync(file(name))).export({ format: "der", type: "spki" });
        expect(wanted.equals(subjectPublicKeyInfo(key)), `${name} ${options.join(" ")}`).to.equal(true);
        const changed = csr.with(csr.length - 1, (csr.at(-1) as number) ^ 1);
        expectRefusal(() => verifyCertificateRequest(changed, nativeSignatures), "bad-signature");
      }
    });

    it("both signatures of a P-384 request have one identity", async () => {
      const csr = await csrOf("p384");
      const parts = readSequence(csr, "csr", "request");
      const [info, algorithm] = [parts.any(), parts.any()];
      const { r, s } = p384.Signature.fromBytes(parts.bitString(), "der");
      const other = derBitString(new p384.Signature(r, p384.Point.Fn.ORDER - s).toBytes("der"));
      const flipped = verifyCertificateRequest(derSequence(info, algorithm, other), nativeSignatures);
      expect(requestIdentity(flipped)).to.deep.equal(requestIdentity(decodeCertificateRequest(csr)));
    });

    for (const [name, usage] of [
      ["rsa", "Digital Signature, Key Encipherment"],
      ["p384", "Digital Signature"],
    ] as const) {
      it(`${name} enrols with a code, and has its key usage and a twin`, async () => {
        const csr = await csrOf(name);
        const written = Buffer.from(pem("CERTIFICATE REQUEST", csr));
        expect((await errorOf(readPublicKeys(written, "manifest"))).message).to.contain("expected Ed25519 or P-256");
        const key = (await readKeyToCertify(written, "csr")) ?? "none";
        await world.service.codes.take(codesMessage([[BASE, "code", key]]));
        world.now = NOW + 40;
        expect(await send("simpleenroll", csr, { auth: `${BASE}:code` })).to.equal(FORWARDED);

        const original = await certified(world, (await judged(lastOrder())).message);
        const { chain, older } = await madeTwins(NOW);
        const twin = twinOf(original, older);
        expect(verifyTwin(twin, chain.issuers, NOW, nativeSignatures).original).to.deep.equal(original);
        for (const certificate of [original, twin]) {
          expect(new X509Certificate(certificate).publicKey.equals(createPublicKey(readFileSync(file(name))))).to.equal(
            true,
          );
          writeFileSync(file("leaf"), certificate);
          const { stdout } = await run("openssl", ["x509", "-in", file("leaf"), "-noout", "-ext", "keyUsage"]);
          expect(stdout.split("\n")[1]?.trim()).to.equal(usage);
        }
        expect(await send("simplereenroll", await csrOf(name, "-sha384"), shown(name, twin))).to.equal(FORWARDED);
        expect(await codeOf(judged({ ...lastOrder(), handshake: undefined })), "the same key").to.equal("done");
      });
    }

    it("a label selects the issuer, and only that puts the P-256 root among the authorities", async () => {
      const { chain } = await madeTwins(NOW);
      const authorities = [...chain.issuers.map(({ certificate }) => certificate.encoded), chain.root.encoded];
      const source = { authorities: () => authorities } as unknown as TwinSource;
      world.service.offerTwins({ source, isDefault: () => true });
      const signers = async (label: string): Promise<unknown> => {
        const place = { host: "127.0.0.1", port, path: `/.well-known/est/${label}cacerts`, agent: false };
        const [answer] = await once(request({ ...place, rejectUnauthorized: false }).end(), "response");
        if (answer.statusCode !== 200) return answer.resume().statusCode;
        const all = decodeCertsOnly(Uint8Array.from(Buffer.from(await text(answer), "base64")));
        return [all.length, all.some((one) => Buffer.from(one).equals(chain.root.encoded))];
      };
      const mesh = meshLabel(meshId);
      expect([await signers(""), await signers("ed25519/")]).to.deep.equal([
        [2, false],
        [2, false],
      ]);
      expect([await signers(`${mesh}-p256-lines/`), await signers("fleet/")]).to.deep.equal([
        [3, true],
        [5, true],
      ]);
      expect([await signers("lines-p256/"), await signers("p256-fleet/")]).to.deep.equal([404, 404]);
    });

    const CONNECTIONS: readonly (readonly [KeyName, ConnectionOptions])[] = [
      ["p256", {}],
      ["p256", { maxVersion: "TLSv1.2" }],
      ["p256", { ciphers: "TLS_AES_256_GCM_SHA384", minVersion: "TLSv1.3" }],
      // The server lacks the first group, and asks for a second hello.
      ["p384", { ciphers: "TLS_CHACHA20_POLY1305_SHA256", minVersion: "TLSv1.3", ecdhCurve: "ffdhe8192:X25519" }],
      ["ed25519", { servername: "validator.example" }],
      ["rsa", {}],
      ["rsa", { maxVersion: "TLSv1.2", sigalgs: "ECDSA+SHA256:RSA+SHA384" }],
    ];
    for (const [name, options] of CONNECTIONS) {
      it(`a handshake by ${name} with ${JSON.stringify(options)} proves a renewal with a new key`, async () => {
        const [certificate, csr] = [await certificateOf(name), await csrOf("next")];
        expect(await send("simplereenroll", csr, { ...shown(name, certificate), ...options })).to.equal(FORWARDED);
        const { message } = await judged(lastOrder());
        const types = readHandshakeMessages(lastOrder().handshake as Uint8Array).map(({ type }) => type);
        expect(types.lastIndexOf(HANDSHAKE.clientHello)).to.equal(options.ecdhCurve === undefined ? 0 : 2);
        const { key, index } = decodeDeviceCertificate(signedBySwarm(message, new Uint8Array(64)));
        expect({ key, index }).to.deep.equal({ key: decodeCertificateRequest(csr).key, index: BASE });
      });
    }

    it("simpleenroll renews for a new RSA key with the current certificate, and refuses CA:TRUE", async () => {
      const own = shown("p256", await certificateOf("p256"));
      const enrol = async (role: string) =>
        send("simpleenroll", await csrOf("rsa", "-addext", `basicConstraints=critical,${role}`), own);
      expect([await enrol("CA:TRUE,pathlen:0"), world.asked]).to.deep.equal(["wrong-kind", 0]);
      expect(await enrol("CA:FALSE")).to.equal(FORWARDED);
    });

    it("a renewal of the same key that is due is forwarded without its handshake", async () => {
      world.now = NOW + 450;
      expect(await send("simplereenroll", await csrOf("p256"), shown("p256", await certificateOf("p256")))).to.equal(
        FORWARDED,
      );
      expect(lastOrder().handshake).to.equal(undefined);
    });

    it("a device with two keys renews by its handshake, and still enrols a new key by its code", async () => {
      const own = shown("p256", await certificateOf("p256"));
      await send("simplereenroll", await csrOf("next"), own);
      await (await judged(lastOrder())).claim?.();
      world.now = NOW + 450;
      expect(await send("simplereenroll", await csrOf("p256"), own)).to.equal(FORWARDED);
      expect(lastOrder().handshake).not.to.equal(undefined);
      const csr = await csrOf("ed25519");
      await world.service.codes.take(codesMessage([[BASE, "code", decodeCertificateRequest(csr).key]]));
      expect(await send("simpleenroll", csr, { ...own, auth: `${BASE}:code` })).to.equal(FORWARDED);
      expect(lastOrder().code?.characters).to.equal("code");
    });

    it("a member gets no key certified without a handshake of that device with itself, and only one with it", async () => {
      const [certificate, other] = [await certificateOf("p256"), await certificateOf("p384")];
      await send("simplereenroll", await csrOf("next"), shown("p256", certificate));
      const order = lastOrder();
      const handshake = order.handshake as Uint8Array;
      const stranger = await tlsIdentity(await generateTlsKey());
      expect(await codeOf(judged(order, stranger.spki)), "another member").to.equal("wrong-key");
      expect(await codeOf(judged({ ...order, handshake: undefined }))).to.equal("wrong-key");
      expect(await codeOf(judged({ ...order, certificate: other })), "another device's key").to.equal("wrong-key");
      // A byte of the client's random value.
      const changed = handshake.with(10, (handshake[10] as number) ^ 1);
      expect(await codeOf(judged({ ...order, handshake: changed }))).to.equal("wrong-key");
      expect(await codeOf(judged({ ...order, handshake: handshake.subarray(0, -1) }))).to.equal("malformed");
      await (await judged(order)).claim?.();
      expect(await codeOf(judged({ ...order, k: 1, csr: await csrOf("rsa") }))).to.equal("handshake-used");
    });

    it("a handshake counts only if the server has shown the swarm's certificate of a member, or its twin", async () => {
      const [own, csr] = [shown("p256", await certificateOf("p256")), await csrOf("next")];
      const others = {
        "self-issued": world.identity.certificate,
        forged: signedBySwarm(serverToSign("member"), new Uint8Array(64)),
        "of a device": await certified(world, serverToSign("device")),
      };
      for (const [name, certificate] of Object.entries(others)) {
        present(certificate);
        expect(await send("simplereenroll", csr, own), name).to.equal("wrong-key");
      }
      present(twinOf(await certified(world, serverToSign("member")), (await madeTwins(NOW)).older));
      expect(await send("simplereenroll", csr, own)).to.equal(FORWARDED);
    });

    it("a handshake of the own protocol and a forwarded certificate are no proof for a new key", async () => {
      const [certificate, csr] = [await certificateOf("p256"), await csrOf("next")];
      const own = shown("p256", certificate);
      const headers = { "client-cert": `:${Buffer.from(certificate).toString("base64")}:` };
      expect(await send("simplereenroll", csr, { ...own, ...TLS_PROFILE })).to.equal("wrong-key");
      expect(await send("simplereenroll", csr, { headers })).to.equal("wrong-key");
      expect(await send("simpleenroll", csr, { ...own, ...TLS_PROFILE })).to.equal("wrong-key");
      const [fleet] = world.signingStatus.projection.fleets.values();
      Object.assign(fleet?.policy ?? {}, { joinMethods: 1n });
      expect(await send("simplereenroll", csr, own)).to.equal("join-method");
      expect(world.asked).to.equal(0);
    });
  });
});
