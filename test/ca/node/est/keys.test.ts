/** Keys of EST clients: the kinds that are certified, and renewals with a new one (RFC 7030, section 4.2.2). */
import { X509Certificate, createPublicKey } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { ConnectionOptions } from "node:tls";

import { p384 } from "@noble/curves/nist.js";
import { expect } from "chai";

import type { DeviceKey } from "../../../../src/base/encoding/cose-key.js";
import { derBitString, derSequence, readSequence } from "../../../../src/base/encoding/der.js";
import { pem } from "../../../../src/base/encoding/pem.js";
import { subjectPublicKeyInfo } from "../../../../src/base/encoding/public-key-info.js";
import { HANDSHAKE, readHandshakeMessages } from "../../../../src/base/encoding/tls-handshake.js";
import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { TLS_PROFILE } from "../../../../src/base/net/tls-profile.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { createMetrics } from "../../../../src/base/runtime/metrics.js";
import { type EstRequest, encodeEstRequest } from "../../../../src/ca/core/est/est-request.js";
import { meshLabel } from "../../../../src/base/encoding/x509/x509-names.js";
import { decodeCertsOnly } from "../../../../src/ca/core/x509/cms.js";
import type { TwinSource } from "../../../../src/ca/node/issuer/twins/twin-source.js";
import { verifyTwin } from "../../../../src/ca/core/issuer/twin.js";
import { decodeCertificateRequest, verifyCertificateRequest } from "../../../../src/ca/core/x509/pkcs10.js";
import { requestIdentity } from "../../../../src/ca/core/x509/request-identity.js";
import { meshAuthority, signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import {
  decodeDeviceCertificate,
  deviceCertificateToSign,
  memberCertificateToSign,
} from "../../../../src/ca/core/x509/x509-leaf.js";
import { readKeyToCertify, readPublicKeys } from "../../../../src/ca/client/registrar/public-keys.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import { UNHURRIED } from "../../../base/net/unhurried.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { errorOf, codeOf } from "../../../errors.js";
import { run, withTool } from "../../../tools.js";
import { NOW, certificateFields, expectRefusal, meshId, p256Holder } from "../../core/fixtures.js";
import { madeTwins, twinOf } from "../../core/issuer/made-twins.js";
import { certified } from "../four-members.js";
import { BASE, type EstWorld, SCOPE, codesMessage, estWorld } from "./est-world.js";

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

    async function certificateOf(name: KeyName): Promise<Uint8Array> {
      const { key } = decodeCertificateRequest(await csrOf(name));
      const fields = { ...certificateFields({ index: BASE, scope: SCOPE, notBefore: NOW, expires: NOW + 900 }), key };
      const { keys } = world.signingStatus.inOffice().committee;
      return certified(world, deviceCertificateToSign(fields, [], meshAuthority({ meshId, keys, crlUrl: undefined })));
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
      const headers = { "content-type": "application/pkcs10", ...options.headers };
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
      it(`${name} enrols with a code once members know it, and has its key usage and a twin`, async () => {
        const csr = await csrOf(name);
        const written = Buffer.from(pem("CERTIFICATE REQUEST", csr));
        expect((await errorOf(readPublicKeys(written, "manifest"))).message).to.contain("expected Ed25519 or P-256");
        const key = (await readKeyToCertify(written, "csr")) ?? "none";
        await world.service.codes.take(codesMessage([[BASE, "code", key]]));
        world.isOutdated = true;
        expect(await send("simpleenroll", csr, { auth: `${BASE}:code` })).to.equal("members-outdated");
        expect(world.issuing.issued.count).to.equal(0);
        // Beyond the time in which a used code may be repeated.
        [world.isOutdated, world.now] = [false, NOW + 40];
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
        expect(lastOrder().handshake, "the same key needs no handshake").to.equal(undefined);
      });
    }

    it("a label selects the issuer, and only that puts the P-256 root among the authorities", async () => {
      const { chain, older } = await madeTwins(NOW);
      const source = { expectIssuer: () => ({ chain, issuer: older }) } as unknown as TwinSource;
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

    it("a handshake of the own protocol, a forwarded certificate and simpleenroll are no proof for a new key", async () => {
      const [certificate, csr] = [await certificateOf("p256"), await csrOf("next")];
      const own = shown("p256", certificate);
      const headers = { "client-cert": `:${Buffer.from(certificate).toString("base64")}:` };
      expect(await send("simplereenroll", csr, { ...own, ...TLS_PROFILE })).to.equal("wrong-key");
      expect(await send("simplereenroll", csr, { headers })).to.equal("wrong-key");
      expect(await send("simpleenroll", csr, own)).to.equal("wrong-key");
      const [fleet] = world.signingStatus.projection.fleets.values();
      Object.assign(fleet?.policy ?? {}, { joinMethods: 1n });
      expect(await send("simplereenroll", csr, own)).to.equal("join-method");
      expect(world.asked).to.equal(0);
    });
  });
});
