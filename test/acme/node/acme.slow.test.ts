/** ACME on one validator: requests of hostile clients, and what it signs for other members. */
import { createHash, generateKeyPairSync, randomBytes } from "node:crypto";
import { request } from "node:https";

import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import { getBytes } from "ethers";

import { derivedSecret } from "../../../src/acme/core/derived-credential.js";
import { PROFILES } from "../../../src/ca/core/profiles/profile.js";
import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { deviceName, meshLabel, scopeDomain } from "../../../src/base/encoding/x509/x509-names.js";
import type { RunningServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import {
  decodeAcmeAccount,
  encodeAcmeAccount,
  encodeAcmeChallenge,
  encodeAcmeOrder,
} from "../../../src/acme/core/acme.js";
import {
  CREDENTIAL_FORM,
  bind,
  capsuleIdentity,
  decodeAcmeKeyId,
  decodeAcmeOpening,
  encapsulate,
  encodeAcmeKeyId,
  encodeAcmeOpening,
  publicKeyOf,
} from "../../../src/acme/core/credential.js";
import { encodePartialAnswer } from "../../../src/committee/core/api.js";
import { encodeCodeList, encodeEnrolmentCodes, hashOfCode } from "../../../src/ca/core/enrolment-codes.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { accountIn } from "../../../src/acme/node/jws.js";
import { AcmeService } from "../../../src/acme/node/service.js";
import type { InOfficeParts } from "../../../src/committee/node/office/office.js";
import { certificateOf, refusalOf } from "../../../src/ca/record/entries.js";
import { FORM } from "../../../src/ca/node/issuing/issued-store.js";
import type { Caller } from "../../../src/committee/node/network/caller.js";
import { NOW, meshId, p256Holder, seed } from "../../ca/core/fixtures.js";
import { sharedKeys } from "../../custody/core/shared-key-fixture.js";
import { type NameServer, startNameServer } from "../../e2e/name-server.js";
import { codeOf } from "../../errors.js";
import { UNHURRIED } from "../../base/net/unhurried.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { BASE, type EstWorld, SCOPE, context, estWorld, registrar } from "../../est/node/est-world.js";
import { AcmeClient, signerOf } from "./acme-client.js";
import { loneRecords } from "./acme-mesh.js";
import { acmeRevocationJudge } from "../../../src/acme/node/server-revocation.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { expectNoSecret } from "../../secrets.js";

const holders = [p256Holder("acme 1"), p256Holder("acme 2")];
const DOMAIN = scopeDomain(meshLabel(meshId), SCOPE);
const NAME = `shop.${DOMAIN}`;
const TOKEN = "evaGxfADs6pSRb2LAv9IZf17Dt3juxGJ-PCt92wr-oA";

const swarm = sharedKeys(4, "est world");

/** By default as Swarmkeep 0.2.0 made them. */
function credential({
  by = registrar,
  expiry = NOW + 600,
  keyHash = new Uint8Array(32) as Uint8Array,
  index = BASE,
  scope = SCOPE,
  codeHash = hashOfCode("random"),
  deviceClass = CREDENTIAL_FORM.derived as number,
} = {}): Uint8Array {
  const codes = [{ index, codeHash, keyHash, deviceClass, scope }];
  const values = { fleetId: 1, codesHash: keccak_256(encodeCodeList(codes)), expiry };
  const digest = statementDigest(context.separators.fleets, "EnrolmentCodes", values);
  return encodeEnrolmentCodes({
    fleetId: 1,
    expiry,
    codes,
    signature: getBytes(by.signingKey.sign(digest).serialized),
  });
}

function boundCredential(groupKey = swarm.bls.groupKey): { readonly keyId: Uint8Array; readonly secret: Uint8Array } {
  const { secret, capsule } = encapsulate(groupKey, (length) => new Uint8Array(randomBytes(length)));
  const signed = credential({ codeHash: publicKeyOf(secret), deviceClass: CREDENTIAL_FORM.bound });
  return { keyId: encodeAcmeKeyId({ credential: signed, capsule, signature: bind(secret, { capsule }) }), secret };
}

const keyOf = ({ jwk: { crv, kty, x, y } }: AcmeClient): string => JSON.stringify({ crv, kty, x, y });

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");

describe("ACME", () => {
  let world: EstWorld;
  let names: NameServer;
  let service: AcmeService;
  let server: RunningServer;
  let client: AcmeClient;
  let nonce: string;
  /** What the other members do when they are asked to open a capsule, and how often they were. */
  let members: { asked: number; readonly lying: number[]; readonly away: number[] };

  const url = (path: string): string => `https://127.0.0.1:${server.port}/acme/${path}`;
  interface Reply {
    readonly status: number;
    readonly location: string;
    readonly json: Record<string, unknown>;
    /** Of a problem. */
    readonly type: string;
    readonly title: unknown;
  }

  /** Sends a body, and stores the nonce of the answer. */
  function send(path: string, body?: Uint8Array, type = "application/jose+json"): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const outgoing = request(
        url(path),
        {
          method: body === undefined ? "GET" : "POST",
          rejectUnauthorized: false,
          agent: false,
          headers: { "content-type": type },
        },
        (answer) => {
          nonce = String(answer.headers["replay-nonce"] ?? nonce);
          const parts: Buffer[] = [];
          answer.on("data", (part: Buffer) => parts.push(part));
          answer.on("end", () => {
            const text = Buffer.concat(parts).toString();
            const json = (text.startsWith("{") ? JSON.parse(text) : {}) as Record<string, unknown>;
            const [status = 0, location = ""] = [answer.statusCode, answer.headers.location];
            resolve({
              status,
              location,
              json,
              type: String(json["type"]).split(":").at(-1) ?? "",
              title: json["title"],
            });
          });
        },
      );
      outgoing.once("error", reject).end(body);
    });
  }

  const account = (given: Uint8Array, by = client, secret = derivedSecret(given)): Promise<Reply> => {
    const address = url("new-account");
    const externalAccountBinding = by.binding(base64url(given), base64url(secret), address);
    return send("new-account", by.jws({ jwk: by.jwk, nonce, url: address }, { externalAccountBinding }));
  };
  const ask = (kid: string, path: string, payload: object | string = "", by = client): Promise<Reply> =>
    send(path, by.jws({ kid, nonce, url: url(path) }, payload));
  const order = (kid: string, ...wanted: string[]): Promise<Reply> =>
    ask(kid, "new-order", { identifiers: wanted.map((value) => ({ type: "dns", value })) });

  before(async () => {
    names = await startNameServer();
  });
  beforeEach(async () => {
    world = await estWorld(holders);
    client = new AcmeClient();
    members = { asked: 0, lying: [], away: [] };
    const post = async (seat: number, _path: string, body: Uint8Array): Promise<Uint8Array> => {
      members.asked++;
      if (members.away.includes(seat)) throw new Error("there is no such route");
      const share = swarm.blsShares.get(members.lying.includes(seat) ? 1 : seat) as Uint8Array;
      const partial = blstBls.sign(share, capsuleIdentity(decodeAcmeOpening(body).capsule));
      return encodePartialAnswer({ seat, partial, evidence: new Uint8Array(64) });
    };
    const { signer, committee } = world.signingStatus;
    const signing = { signer, committee: { ...committee, blsKey: swarm.bls } };
    service = new AcmeService({
      naming: { expectUnlisted: () => undefined, serverProfileOf: () => PROFILES.peer },
      ...world.issuing,
      records: await loneRecords(world),
      revoking: {
        ...world.issuing,
        bls: blstBls,
        submitted: new Map(),
        judgeAcmeRevocation: acmeRevocationJudge(signerOf, nativeSignatures),
        revoked: { has: () => false, current: () => [], acknowledge: async () => undefined },
        sender: {
          send: async () => {
            throw new Error("no transaction is expected");
          },
        },
      },
      settings: { acmeResolvers: [names.endpoint] },
      office: () => ({ signing, peers: { seats: [2, 3, 4], post } }) as unknown as InOfficeParts,
      clock: systemClock,
      channel: { credentials: () => undefined, servers: {} } as never,
    });
    await world.service.listen({
      listen: "127.0.0.1:0",
      identity: await tlsIdentity(await generateTlsKey()),
      log: silentLogger,
      metrics: createMetrics(false),
      explain: () => undefined,
      limits: UNHURRIED,
      routes: service.routes(() => `https://127.0.0.1:${server.port}`),
    });
    server = world.service.server as RunningServer;
    await send("nonce");
  });
  afterEach(async () => {
    service.close();
    await world.close();
  });
  after(async () => {
    names.close();
    await removeScratchFolders();
  });

  it("the directory requires a binding, and an account with one can order names of its scope", async () => {
    const { json } = await send("directory");
    expect(json).to.deep.include({ newNonce: url("nonce"), meta: { externalAccountRequired: true } });
    const created = await account(credential());
    expect(created.status, JSON.stringify(created.json)).to.equal(201);
    const ordered = await order(created.location, NAME.toUpperCase(), `a.b.${DOMAIN}`);
    expect(ordered.status, JSON.stringify(ordered.json)).to.equal(201);
    expect(ordered.json).to.include({ status: "pending" });
    expect(ordered.json["identifiers"]).to.deep.equal([
      { type: "dns", value: `a.b.${DOMAIN}` },
      { type: "dns", value: NAME },
    ]);
  });

  it("the directory of a validator without an office and without members gets Retry-After", async () => {
    Object.assign(world.signingStatus, { signer: undefined, committee: undefined });
    const { status, title } = await send("directory");
    expect([status, title]).to.deep.equal([503, "acme-away"]);
  });

  it("accounts need a valid credential of the fleet's registrar, for their own key", async () => {
    const { Wallet } = await import("ethers");
    const refusals: [string, Uint8Array][] = [
      ["not-registrar", credential({ by: Wallet.createRandom() })],
      ["credential-expired", credential({ expiry: NOW })],
      // A one-time code for EST, whose message other parties may have.
      ["no-credential", credential({ keyHash: seed("a key") })],
      ["unknown-device", credential({ index: BASE + 5_000 })],
      ["malformed", credential().slice(1)],
    ];
    for (const [code, given] of refusals) expect((await account(given)).title, code).to.equal(code);
    const address = url("new-account");
    const header = (): object => ({ jwk: client.jwk, nonce, url: address });
    expect((await send("new-account", client.jws(header(), {}))).type).to.equal("externalAccountRequired");
    const [good, secret] = [credential(), base64url(derivedSecret(credential()))];
    const wrong = [
      client.binding(base64url(good), base64url(seed("guess")), address),
      client.binding(base64url(good), secret, `${address}x`),
      client.binding(base64url(good), secret, address, new AcmeClient().jwk),
    ];
    for (const externalAccountBinding of wrong) {
      const reply = await send("new-account", client.jws(header(), { externalAccountBinding }));
      expect([reply.status, reply.type]).to.deep.equal([403, "unauthorized"]);
    }
  });

  describe("with a credential that has a secret", () => {
    it("the HMAC key creates accounts, also while a member lies, and members are asked once", async () => {
      const { keyId, secret } = boundCredential();
      members.lying.push(2);
      const created = await account(keyId, client, secret);
      expect(created.status, JSON.stringify(created.json)).to.equal(201);
      expect((await order(created.location, NAME)).status).to.equal(201);
      expect((await account(keyId, client, secret)).location).to.equal(created.location);
      expect((await account(keyId, new AcmeClient(), secret)).status).to.equal(201);
      expect(members.asked).to.equal(3);
    });

    it("neither the key identifier nor the URL of an account creates another one", async () => {
      const { keyId, secret } = boundCredential();
      const logged = accountIn((await account(keyId, client, secret)).location);
      const { credential: seen, proof } = decodeAcmeAccount(logged);
      const { capsule, signature } = decodeAcmeKeyId(keyId);
      expectNoSecret(logged, [capsule, secret]);
      const stranger = new AcmeClient();
      const own = encapsulate(swarm.bls.groupKey, (length) => new Uint8Array(randomBytes(length)));
      const asked = members.asked;
      const attempts: [string, Uint8Array, Uint8Array][] = [
        ["the derived key of the identifier", keyId, derivedSecret(keyId)],
        ["the derived key of the credential", keyId, derivedSecret(seen)],
        ["the credential as an identifier", seen, derivedSecret(seen)],
        ["another capsule", encodeAcmeKeyId({ credential: seen, capsule: own.capsule, signature }), own.secret],
      ];
      for (const [what, given, key] of attempts) {
        expect((await account(given, stranger, key)).title, what).to.equal("no-credential");
      }
      expect(members.asked).to.equal(asked);

      // As a member could, which sees the account in each order.
      const key = keyOf(stranger);
      for (const given of [undefined, proof, bind(own.secret, { key })]) {
        const forged = encodeAcmeAccount({ credential: seen, key, ...(given && { proof: given }) });
        const identifiers = [{ type: "dns", value: NAME }];
        const reply = await ask(url(`account?id=${base64url(forged)}`), "new-order", { identifiers }, stranger);
        expect(reply.type).to.equal("accountDoesNotExist");
        const challenge = encodeAcmeChallenge({ account: forged, name: NAME, type: "dns-01", token: TOKEN });
        expect(await codeOf(service.proofs.prove(challenge))).to.equal("account-unknown");
      }
    });

    it("needs a quorum to create an account, except with a credential of an older version", async () => {
      const { keyId, secret } = boundCredential();
      members.away.push(2, 3);
      expect((await account(keyId, client, secret)).title).to.equal("too-few-validators");
      expect((await account(credential(), new AcmeClient())).status).to.equal(201);
      members.away.pop();
      expect((await account(keyId, client, secret)).status).to.equal(201);
    });

    it("its accounts outlast the group keys, but it creates no more", async () => {
      const { keyId, secret } = boundCredential(sharedKeys(4, "former").bls.groupKey);
      expect((await account(keyId, client, secret)).title).to.equal("credential-outdated");
      const [key, { credential: signed }] = [keyOf(client), decodeAcmeKeyId(keyId)];
      const earlier = encodeAcmeAccount({ credential: signed, key, proof: bind(secret, { key }) });
      expect((await order(url(`account?id=${base64url(earlier)}`), NAME)).status).to.equal(201);
    });

    it("a member opens it only for members", () => {
      const { capsule } = decodeAcmeKeyId(boundCredential().keyId);
      Object.assign(world.signingStatus.inOffice().committee, { accounts: new Map([[2, "0xa2"]]) });
      const open = (caller: object) => service.openCapsule(encodeAcmeOpening({ seat: 2, capsule }), caller as Caller);
      const { partial } = open({ kind: "validator", account: "0xa2" });
      expect(partial).to.deep.equal(blstBls.sign(swarm.blsShares.get(1) as Uint8Array, capsuleIdentity(capsule)));
      expect(() => open({ kind: "validator", account: "0xb7" }))
        .to.throw()
        .with.property("code", "not-a-member");
      expect(() => open({ kind: "device" }))
        .to.throw()
        .with.property("code", "not-a-validator");
    });
  });

  it("has no accounts with keys in another form than its own, or of unsupported sizes", async () => {
    const { crv, kty, x, y } = client.jwk;
    const { publicKey } = generateKeyPairSync("rsa", { modulusLength: 1_024 });
    const { e, n } = publicKey.export({ format: "jwk" });
    const refusals = [
      ["accountDoesNotExist", JSON.stringify({ kty, crv, x, y })],
      ["badPublicKey", JSON.stringify({ e, kty: "RSA", n })],
      ["malformed", "{"],
    ] as const;
    for (const [type, key] of refusals) {
      const encoded = base64url(encodeAcmeAccount({ credential: credential(), key }));
      expect((await order(`${url("account")}?id=${encoded}`, NAME)).type, key).to.equal(type);
    }
  });

  it("refuses requests that are changed, repeated, unsigned or for another address", async () => {
    const { location } = await account(credential());
    const stranger = new AcmeClient();
    const payload = { identifiers: [{ type: "dns", value: NAME }] };
    expect((await ask(location, "new-order", payload, stranger)).type).to.equal("malformed");
    const used = client.jws({ kid: location, nonce, url: url("new-order") }, payload);
    expect((await send("new-order", used)).status).to.equal(201);
    expect((await send("new-order", used)).type).to.equal("badNonce");
    expect((await send("new-order", client.jws({ kid: location, nonce, url: url("nonce") }, payload))).type).to.equal(
      "unauthorized",
    );
    const none = client.jws({ alg: "none", kid: location, nonce, url: url("new-order") }, payload);
    expect((await send("new-order", none)).type).to.equal("badSignatureAlgorithm");
    const critical = client.jws({ crit: ["exp"], kid: location, nonce, url: url("new-order") }, payload);
    for (const body of [critical, Buffer.from("{"), Buffer.from("[]"), Buffer.from('{"payload":1}')]) {
      expect((await send("new-order", body)).type).to.equal("malformed");
    }
    expect((await send("new-order", used, "application/json")).status).to.equal(415);
    expect((await send("new-order", Buffer.alloc(30_000))).status).to.equal(413);
  });

  it("an order names the certificate that it replaces", async () => {
    const { location } = await account(credential());
    const identifiers = [{ type: "dns", value: NAME }];
    const replaces = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE";
    const ordered = await ask(location, "new-order", { identifiers, replaces });
    expect(ordered.json).to.include({ replaces });
    expect((await ask(location, "new-order", { identifiers, replaces: "x" })).type).to.equal("malformed");
    const { title } = await send("renewal-info/aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE");
    expect(title).to.equal(undefined);
  });

  it("takes orders for names below the device of the account's credential, and below no other device", async () => {
    const { location } = await account(credential());
    const below = (index: number) => order(location, `broker.${deviceName(meshLabel(meshId), index)}`);
    expect([(await below(BASE)).status, (await below(BASE + 1)).type]).to.deep.equal([201, "rejectedIdentifier"]);
  });

  it("refuses names outside the scope, those of devices, and a stranger's order", async () => {
    const { location } = await account(credential());
    const others = [
      "example.com",
      DOMAIN,
      `7.${DOMAIN}`,
      `a.7.${DOMAIN}`,
      `*.${DOMAIN}`,
      `shop.${DOMAIN}.`,
      `-.${DOMAIN}`,
      "",
    ];
    for (const name of others) expect((await order(location, name)).type, name).to.equal("rejectedIdentifier");
    expect((await order(location)).type).to.equal("malformed");
    const many = Array.from({ length: 101 }, (_, i) => `s${i}x.${DOMAIN}`);
    expect((await order(location, ...many)).type).to.equal("rejectedIdentifier");
    expect((await ask(location, "new-order", { identifiers: [{ type: "ip", value: "10.0.0.1" }] })).type).to.equal(
      "rejectedIdentifier",
    );
    const { location: own } = await order(location, NAME);
    const path = own.slice(url("").length);
    expect((await ask(location, path)).status).to.equal(200);
    const stranger = new AcmeClient();
    const theirs = await account(credential(), stranger);
    expect((await ask(theirs.location, path, "", stranger)).status).to.equal(404);
    const finalized = await ask(location, path.replace("order", "finalize"), { csr: "" });
    expect(finalized.type).to.equal("orderNotReady");
  });

  it("a member signs only for names that it has verified itself, and for the key and the account in the client's request", async () => {
    const key = JSON.stringify({ crv: "P-256", kty: "EC", x: client.jwk.x, y: client.jwk.y });
    const encoded = encodeAcmeAccount({ credential: credential(), key });
    const csrOf = async (...wanted: string[]): Promise<Uint8Array> => {
      const holder = holders[0] as (typeof holders)[0];
      const fields = { commonName: "ignored", key: holder.key, names: wanted };
      return makeCertificateRequest(fields, async (message) => holder.sign(message));
    };
    let forwarded = encoded;
    const sign = async (by: AcmeClient, ...wanted: string[]) => {
      const body = by.jws({ kid: url(`account?id=${base64url(encoded)}`) }, { csr: base64url(await csrOf(...wanted)) });
      const terms = { period: Math.floor(NOW / 3_600), k: 0, notBefore: NOW };
      const given = encodeAcmeOrder({ ...terms, account: forwarded, request: Uint8Array.from(body) });
      return service.proofs.topic({
        kind: FROST_KIND.acme,
        number: 0,
        seat: 1,
        tlsKey: new Uint8Array(91),
        request: given,
      });
    };
    expect(await codeOf(sign(client, NAME))).to.equal("name-not-proven");

    const challenge = encodeAcmeChallenge({ account: encoded, name: NAME, type: "dns-01", token: TOKEN });
    expect(await codeOf(service.proofs.prove(challenge))).to.equal("challenge-dns");
    const thumbprint = createHash("sha256").update(key).digest("base64url");
    const value = createHash("sha256").update(`${TOKEN}.${thumbprint}`).digest("base64url");
    names.texts.set(`_acme-challenge.${NAME}`, value);
    await service.proofs.prove(challenge);

    expect(await codeOf(sign(new AcmeClient(), NAME))).to.equal("bad-jws");
    expect(await codeOf(sign(client, NAME, `other.${DOMAIN}`))).to.equal("name-not-proven");
    forwarded = encodeAcmeAccount({ credential: credential({ index: BASE + 1 }), key });
    expect(await codeOf(sign(client, NAME)), "with the credential of another device").to.equal("bad-jws");
    forwarded = encoded;
    const { message, claim, asker } = await sign(client, NAME);
    expect(asker).to.equal(`device ${BASE}`);
    expect(Buffer.from(message).includes(NAME)).to.equal(true);
    expect(Buffer.from(message).includes("spiffe")).to.equal(false);
    await claim?.();
    expect(world.issuing.issued.certificates.ofDevice(BASE).map(certificateOf)[0]).to.include({
      way: "acme",
      notBefore: NOW,
    });
    world.now += 31;
    expect(await codeOf(sign(client, NAME)), "a proof that was used").to.equal("name-not-proven");
  });

  it("an order that the fleet's policy does not permit is refused before its challenges", async () => {
    const scope = "grp:other";
    const { location } = await account(credential({ scope }));
    const reply = await order(location, `shop.${scopeDomain(meshLabel(meshId), scope)}`);
    expect([reply.status, reply.title]).to.deep.equal([403, "scope-not-allowed"]);
    const { store, refusals } = world.issuing.issued;
    await store.write(() => undefined);
    const noted = refusals.page({ from: BASE, to: BASE + 1 }, 0).entries.map(refusalOf);
    expect(noted[0]).to.include({ code: "scope-not-allowed", way: "acme", isProven: true });
  });

  it("an order of a revoked device is refused, and recorded for its registrar", async () => {
    const { location } = await account(credential());
    world.signingStatus.projection.bitmap.lists = () => true;
    const reply = await order(location, NAME);
    expect([reply.status, reply.title]).to.deep.equal([403, "revoked"]);
    const { store, refusals } = world.issuing.issued;
    await store.write(() => undefined);
    const noted = refusals.page({ from: BASE, to: BASE + 1 }, 0).entries.map(refusalOf);
    expect(noted[0]).to.include({ code: "revoked", way: "acme", isProven: true });
  });

  it("an order beyond the device's quota is refused before its challenges", async () => {
    const { location } = await account(credential());
    for (let k = 0; k < 8; k++) {
      const serial = { index: BASE, period: Math.floor(NOW / 3_600), k };
      await world.issuing.issued.claim(serial, seed(`certificate ${k}`), FORM.x509);
    }
    const reply = await order(location, NAME);
    expect([reply.status, reply.type]).to.deep.equal([429, "rateLimited"]);
  });
});
