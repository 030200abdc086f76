/** Ownership of ACME accounts, beside a dishonest validator that has another tenant's credentials, seen requests and replaced keys. */
import { X509Certificate } from "node:crypto";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { Wallet } from "ethers";

import { encodeAcmeAccount, encodeAcmeOrder } from "../../../src/acme/core/acme.js";
import {
  RECORD_KIND,
  encodeAccountRecord,
  encodeHandoverPage,
  encodeRecordExchange,
  encodeRecordList,
} from "../../../src/acme/core/records.js";
import { decodeEnrolmentCodes, encodeEnrolmentCodes } from "../../../src/ca/core/enrolment-codes.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { accountIn, jwsIn } from "../../../src/acme/node/jws.js";
import { readHistory } from "../../../src/acme/node/records/account-history.js";
import { digestOf } from "../../../src/acme/node/records/record-store.js";
import { expectServerRevocation } from "../../../src/acme/node/server-revocation.js";
import { expectSubscriber } from "../../../src/acme/node/subscriber.js";
import { registerFleet, transferFleet } from "../../ledger/support/events.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { NOW, checks, p256Holder, trust } from "../../ca/core/fixtures.js";
import { BASE } from "../../est/node/est-world.js";
import { AcmeClient } from "./acme-client.js";
import { AcmeMesh, DOMAIN, binding } from "./acme-mesh.js";
import { AcmeUser, type Binding, send } from "./acme-user.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const NAME = `shop.${DOMAIN}`;
const [NAMES, MEMBERS, DAY] = [[NAME], [1, 2, 3, 4], 86_400];
const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");
const tenant = Wallet.createRandom();
const ofTenant = () => binding({ by: tenant, fleetId: 2, index: 1_024, scope: "grp:a" });
const ofDevice = (offset: number) => binding({ index: BASE + offset, expiry: NOW + 365 * DAY });

describe("the owner of an ACME account", () => {
  let mesh: AcmeMesh;
  let user: AcmeUser;
  const given = ofDevice(0);

  withoutDiskSynchronisation();
  beforeEach(async () => {
    mesh = await AcmeMesh.start();
    const fleet = { fleetId: 2, base: 1_024, count: 1, registrar: tenant.address, expiry: 1n << 40n };
    registerFleet(mesh.world.signingStatus.projection, fleet);
    user = new AcmeUser(mesh.at(1));
    await user.register(given);
    await mesh.spread(user);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const endTenant = () => transferFleet(mesh.world.signingStatus.projection, 2, `0x${"12".repeat(20)}`);
  const devices = (numbers = MEMBERS) => numbers.map((number) => (mesh.recordOf(user, number)?.index ?? 0) - BASE);
  const outcomes = (of: AcmeUser, numbers = MEMBERS): Promise<string[]> =>
    Promise.all(numbers.map(async (number) => (await of.at(mesh.at(number)).order(NAMES)).outcome));
  /** Returns a client's key under the URL of another credential. */
  const under = (credential: Uint8Array, { client, key } = user): AcmeUser =>
    new AcmeUser(
      mesh.at(1),
      client,
      `https://other/acme/account?id=${base64url(encodeAcmeAccount({ credential, key }))}`,
    );
  const recordOf = (of: AcmeUser, ...signed: Uint8Array[]): Uint8Array => {
    const requests = signed.map((request) => ({ position: 0, request, proof: null }));
    return encodeAccountRecord({ account: accountIn(of.kid), contact: [], requests });
  };
  const succession = (of: AcmeUser, next: AcmeClient) => of.sign(of.server.directory.keyChange, of.succession(next));

  function registration({ keyId, hmacKey }: Binding, header = {}, more = {}): Promise<Uint8Array> {
    const { newAccount } = user.server.directory;
    return user.sign(
      newAccount,
      { externalAccountBinding: user.client.binding(keyId, hmacKey, newAccount), ...more },
      header,
    );
  }

  async function offer(...records: Uint8Array[]): Promise<void> {
    const body = encodeRecordExchange({ kind: RECORD_KIND.account, epoch: 1, name: new Uint8Array(32), records });
    await Promise.all(MEMBERS.map((number) => mesh.call(4, number, CA_PATH.acmeRecord, body)));
  }

  const report = (...records: Uint8Array[]) => reportAs(4, records);

  /** Has a member answer with these records from now on. */
  function reportAs(number: number, records: Uint8Array[]): void {
    mesh.lies.set(number, async (path) =>
      path === CA_PATH.acmeRecord
        ? encodeRecordList(records)
        : encodeHandoverPage({ records, next: null, known: 1_000 }),
    );
  }

  async function changeKey(): Promise<AcmeUser> {
    const next = new AcmeClient();
    expect((await user.changeKey(next)).outcome).to.equal("200");
    if (mesh.away.size === 0) await mesh.spread(user);
    return user.at(mesh.at(1), next);
  }

  /** Returns a second account that begins with the user's first key, and has changed to a thief's. */
  async function rival(credential: Uint8Array): Promise<{ thief: AcmeUser; record: Uint8Array }> {
    const [second, next] = [under(credential), new AcmeClient()];
    return { thief: second.at(mesh.at(1), next), record: recordOf(second, await succession(second, next)) };
  }

  /** Returns how many members would certify the name for an account, without a further challenge. */
  async function signers(of: AcmeUser): Promise<number> {
    const holder = p256Holder("another server");
    const csr = await makeCertificateRequest({ commonName: NAME, key: holder.key, names: NAMES }, async (one) =>
      holder.sign(one),
    );
    const request = await of.sign("https://other/acme/finalize", { csr: base64url(csr) });
    const order = { period: Math.floor(NOW / 3_600), k: 1, notBefore: NOW, account: accountIn(of.kid), request };
    return (await mesh.judge(encodeAcmeOrder(order))).filter(({ status }) => status === "fulfilled").length;
  }

  /** Returns how many members would revoke the device of a certificate for an account. */
  async function revokers(of: AcmeUser, chain: string, numbers = MEMBERS): Promise<number> {
    const certificate = base64url(new X509Certificate(chain).raw);
    const body = await of.sign(of.server.directory.revokeCert, { certificate, reason: 1 });
    return numbers.filter((number) => {
      const signerOf = (account: Uint8Array) => expectSubscriber(account, mesh.at(number).records.checks);
      try {
        return expectServerRevocation(body, { ...trust, now: NOW, signerOf }, checks.device).endsDevice;
      } catch {
        return false;
      }
    }).length;
  }

  it("shares neither proofs nor certificates with a second account of a replaced key", async () => {
    const owner = await changeKey();
    const chain = await owner.certificate(NAMES);
    const codes = decodeEnrolmentCodes(given.credential);
    const signature = Uint8Array.from(codes.signature).with(64, (codes.signature[64] as number) - 27);
    const credentials = {
      "the same credential with another v": encodeEnrolmentCodes({ ...codes, signature }),
      "another tenant's": ofTenant().credential,
      "another one of the same device": ofDevice(0).credential,
    };
    for (const [name, credential] of Object.entries(credentials)) {
      const { thief, record } = await rival(credential);
      await offer(record);
      expect([await signers(thief), await revokers(thief, chain)], name).to.deep.equal([0, 0]);
    }
    expect([await signers(owner), await revokers(owner, chain)]).to.deep.equal([4, 4]);
  });

  it("shares neither orders, proofs nor certificates with another device's account of the same key", async () => {
    const [chain, other] = [await user.certificate(NAMES), under(ofDevice(1).credential)];
    const { status } = await other.post((await user.order(NAMES)).location);
    expect([status, await signers(other), await revokers(other, chain)]).to.deep.equal([404, 0, 0]);
    await user.register(ofDevice(2));
    expect(await revokers(user, chain), "after a move").to.equal(4);
  });

  it("keeps it at a handover if t members have the change of key", async () => {
    const owner = await changeKey();
    const { thief, record } = await rival(ofDevice(0).credential);
    report(record);
    await mesh.rotate([5, 6, 7, 8]);
    expect([await outcomes(owner, [5]), await outcomes(thief, [5])]).to.deep.equal([["201"], ["401 unauthorized"]]);
  });

  it("is not replaced by a thief at members that cannot tell the two apart", async () => {
    mesh.away.add(3);
    await changeKey();
    mesh.away.clear();
    const { thief, record } = await rival(ofDevice(0).credential);
    await offer(record);
    report(record);
    await mesh.rotate([3, 4, 5, 6]);
    await mesh.rotate([3, 4, 7, 8]);
    expect(await outcomes(thief, [7, 8])).to.deep.equal(["401 unauthorized", "401 unauthorized"]);
  });

  it("keeps a replaced key out when the thief has filled the record", async () => {
    const next = new AcmeClient();
    const padded = Array.from({ length: 8 }, () => registration(ofTenant(), {}, { padding: "x".repeat(6_500) }));
    await user.changeKey(next);
    report(recordOf(user, ...(await Promise.all(padded)), await succession(user, next)));
    mesh.away.add(3);
    await mesh.rotate([5, 6, 7, 8]);
    expect([await outcomes(user.at(mesh.at(5), next), [5]), await outcomes(user, [5])]).to.deep.equal([
      ["201"],
      ["400 malformed"],
    ]);
  });

  it("keeps a replaced key out when the fleet that the account had moved to changes hands", async () => {
    await user.order(NAMES);
    expect((await user.register(ofTenant())).outcome).to.equal("200");
    const owner = await changeKey();
    endTenant();
    await mesh.rotate([1, 5, 6, 7]);
    expect(devices([1, 5])).to.deep.equal([0, 0]);
    expect([await outcomes(owner, [5]), await outcomes(user, [5])]).to.deep.equal([["201"], ["400 malformed"]]);
  });

  it("keeps a moved account and its certificates when the fleet in its URL changes hands", async () => {
    user = new AcmeUser(mesh.at(1));
    await user.register(ofTenant());
    await user.update();
    expect((await user.register(given)).outcome).to.equal("200");
    const owner = await changeKey();
    const chain = await owner.certificate(NAMES);
    endTenant();
    await mesh.rotate([1, 5, 6, 7]);
    expect(await outcomes(owner, [1, 5])).to.deep.equal(["201", "201"]);
    const thief = under(given.credential);
    expect([await revokers(owner, chain, [5, 6]), await revokers(thief, chain, [5, 6])]).to.deep.equal([2, 0]);
    expect(mesh.recordOf(user, 5)?.fleetId).to.equal(1);
  });

  it("has no right to the device in a URL whose credential is not the registrar's", async () => {
    const [chain, forged] = [await user.certificate(NAMES), under(binding({ by: tenant }).credential)];
    const use = await forged.sign(forged.url);
    await offer(recordOf(forged, use));
    expect(mesh.recordOf(forged, 2)).to.equal(undefined);
    await offer(recordOf(forged, use, await registration(ofTenant())));
    expect([mesh.recordOf(forged, 2)?.fleetId, await revokers(forged, chain)]).to.deep.equal([2, 0]);
  });

  it("cannot move it to an expired credential whose signature is copied into a forged one", async () => {
    const [expired, valid] = [binding({ index: BASE + 1, expiry: NOW - DAY }), ofTenant()];
    const { signature } = decodeEnrolmentCodes(expired.credential);
    user = new AcmeUser(mesh.at(1));
    const forged = under(encodeEnrolmentCodes({ ...decodeEnrolmentCodes(given.credential), signature }));
    const requests: Uint8Array[] = [await forged.sign(forged.url)];
    for (const credential of [valid, expired]) {
      const nonce = Buffer.alloc(24, 7);
      nonce.writeBigUInt64BE(BigInt(NOW + requests.length) * 1_000_000n);
      requests.push(await registration(credential, { nonce: base64url(nonce) }));
      await offer(recordOf(forged, ...requests));
    }
    expect(MEMBERS.map((number) => mesh.recordOf(forged, number)?.fleetId)).to.deep.equal([2, 2, 2, 2]);
  });

  it("gets it back at a member that has stored a thief's account too, once t members name it", async () => {
    const owner = await changeKey();
    const { thief, record } = await rival(ofDevice(0).credential);
    report(record);
    mesh.away.add(3);
    await mesh.rotate([1, 2, 3, 5]);
    expect(await outcomes(owner, [5])).to.deep.equal(["401 unauthorized"]);
    mesh.away.clear();
    await eventually(
      "the thief's account is dropped",
      async () => !mesh.recordOf(thief, 5) || void mesh.skipWaits(600_000),
    );
    expect([await outcomes(owner, [5]), await outcomes(thief, [5])]).to.deep.equal([["201"], ["401 unauthorized"]]);
  });

  it("does not lose it to a look-up of the thief's key at members that have both accounts", async () => {
    await changeKey();
    const { thief, record } = await rival(ofDevice(0).credential);
    for (const number of MEMBERS) mesh.at(number).records.accounts.add(readHistory(record, undefined));
    const { sharing, accounts } = mesh.at(1).records;
    await sharing.share(accounts, digestOf(thief.key));
    expect([accounts.withKey(user.key).length, await outcomes(thief, [1])]).to.deep.equal([2, ["401 unauthorized"]]);
  });

  it("keeps a move at a new member that reads two honest members and a withheld binding", async () => {
    const nonce = Buffer.alloc(24);
    nonce.writeBigUInt64BE(BigInt(NOW + 30) * 1_000_000n);
    const withheld = await registration(given, { nonce: base64url(nonce) });
    await user.register(ofDevice(1));
    await mesh.spread(user);
    report(recordOf(user, withheld));
    mesh.away.add(3);
    await mesh.rotate([1, 2, 4, 5]);
    await outcomes(user, [1, 2]);
    expect(devices([1, 2, 5])).to.deep.equal([1, 1, 1]);
  });

  it("keeps its last contacts and move at a new member that reads them from one member only", async () => {
    await user.update();
    const repeated = ofDevice(2);
    for (const [i, credential] of [ofDevice(1), repeated, ofDevice(0), repeated].entries()) {
      for (const change of [
        () => user.update({ contact: [`mailto:c${i}@example.test`] }),
        () => user.register(credential),
      ])
        if ((await change()).outcome !== "200") expect((await change()).outcome).to.equal("200");
      if (i > 0) continue;
      await mesh.spread(user);
      mesh.away.add(3);
    }
    report(mesh.recordOf(user, 3)?.encoded as Uint8Array);
    mesh.away.add(2).delete(3);
    await mesh.rotate([5, 6, 7, 8]);
    expect([mesh.recordOf(user, 5)?.contact, devices([5])]).to.deep.equal([["mailto:c3@example.test"], [2]]);
  });

  it("does not fill its record with earlier contacts", async () => {
    const kept = async (padding: string): Promise<number> => {
      const requests = Array.from({ length: 11 }, () => user.sign(user.url, { contact: [], padding }));
      return readHistory(recordOf(user, ...(await Promise.all(requests))), undefined).changes.length;
    };
    expect([await kept(""), await kept("x".repeat(5_000))]).to.deep.equal([9, 4]);
  });

  for (const attack of ["successor", "account", "binding"] as const) {
    it(`keeps its record at a staying member when an ousted committee reports another ${attack} of a replaced key`, async () => {
      const owner = await changeKey();
      const { digest, changes = [] } = mesh.recordOf(user, 1) ?? {};
      const second = await rival(binding({ expiry: NOW + 999 * DAY }).credential);
      const thief = attack === "account" ? second.thief : user.at(mesh.at(1), new AcmeClient());
      const records = {
        successor: recordOf(user, await succession(user, thief.client)),
        account: second.record,
        binding: recordOf(user, await registration(ofDevice(2)), ...changes.map(({ request }) => request)),
      };
      for (const number of [2, 3, 4]) reportAs(number, [records[attack]]);
      mesh.world.now += 366 * DAY;
      mesh.world.signingStatus.projection.recoveries.add(2n);
      await mesh.rotate([1, 5, 6, 7]);
      expect((await owner.update()).outcome).to.equal("200");
      expect((await thief.at(mesh.at(5)).update()).status).to.be.oneOf([400, 401]);
      expect([mesh.recordOf(user, 1)?.digest, devices([5])]).to.deep.equal([digest, [0]]);
    });
  }

  it("keeps it after a recovery that replaces all members, also with an expired credential", async () => {
    const owner = await changeKey();
    mesh.world.now += 366 * DAY;
    mesh.world.signingStatus.projection.recoveries.add(2n);
    await mesh.rotate([5, 6, 7, 8]);
    expect((await owner.at(mesh.at(5)).update()).outcome).to.equal("200");
  });

  it("needs one repetition beside other clients at its address", async () => {
    const users = [user, new AcmeUser(mesh.at(1)), new AcmeUser(mesh.at(1))];
    for (const one of users) {
      await one.register(given);
      await one.update({ contact: ["mailto:first@example.test"] });
    }
    const elsewhere = users.map((one) => one.at(mesh.at(2)));
    const requests = await Promise.all(elsewhere.map((one) => one.sign(one.url, { contact: [] })));
    for (const [i, { url }] of elsewhere.entries())
      expect((await send(mesh.agent, "POST", url, requests[i])).outcome).to.equal("400 badNonce");
    for (const one of elsewhere) expect((await one.update({ contact: [] })).outcome).to.equal("200");
  });

  it("does not lose it to a tenant that has seen its registration", async () => {
    const planted = under(ofTenant().credential);
    await offer(recordOf(planted, await registration(given)));
    expect(mesh.recordOf(planted, 2)).to.equal(undefined);
    endTenant();
    expect(await outcomes(user)).to.deep.equal(["201", "201", "201", "201"]);
  });

  it("gets an account of its own if a tenant has bound its key first", async () => {
    const late = new AcmeUser(mesh.at(1));
    await offer(recordOf(under(ofTenant().credential, late)));
    expect((await late.register(given)).outcome).to.equal("201");
    expect((await late.find()).location).to.equal(late.url);
    endTenant();
    expect(await outcomes(late)).to.deep.equal(["201", "201", "201", "201"]);
  });

  it("gets a certificate for a server's key that a tenant has bound", async () => {
    const server = new AcmeUser(mesh.at(1));
    await offer(recordOf(under(ofTenant().credential, server)));
    const holder = { ...p256Holder(), ...server.client.holder };
    expect(await user.certificate(NAMES, {}, holder)).to.include("BEGIN CERTIFICATE");
  });

  it("keeps credential and contacts when withheld requests with a post-dated nonce are shown", async () => {
    const issued = (await send(mesh.agent, "HEAD", user.server.directory.newNonce)).headers["replay-nonce"];
    const withheld: Uint8Array[] = [];
    for (const bytes of [Buffer.alloc(24), Buffer.from(String(issued), "base64url")]) {
      bytes.writeBigUInt64BE(BigInt(NOW + DAY) * 1_000_000n);
      const header = { nonce: base64url(bytes) };
      withheld.push(await registration(given, header), await registration(ofDevice(2), header));
      withheld.push(await user.sign(user.url, { contact: [] }, header));
    }
    const contact = ["mailto:ops@example.test"];
    await user.register(ofDevice(1));
    await user.update({ contact });
    await mesh.spread(user);
    mesh.world.now += DAY;
    for (const request of withheld) await offer(recordOf(user, request));
    report(recordOf(user, ...withheld));
    await mesh.rotate([1, 2, 4, 5]);
    expect(devices([1, 2, 3, 5])).to.deep.equal([1, 1, 1, 1]);
    expect([1, 5].map((number) => mesh.recordOf(user, number)?.contact)).to.deep.equal([contact, contact]);
  });

  it("moves it back at another validator, with the nonce of the refusal or with a new one", async () => {
    await user.register(ofDevice(1));
    const [second, third] = [user.at(mesh.at(2)), user.at(mesh.at(3))];
    expect([(await second.register(given)).outcome, (await second.register(given)).outcome]).to.deep.equal([
      "400 badNonce",
      "200",
    ]);
    const { headers } = await third.register(ofDevice(2));
    user = third;
    const request = await registration(ofDevice(2), { nonce: headers["replay-nonce"] });
    expect((await send(mesh.agent, "POST", third.server.directory.newAccount, request)).outcome).to.equal("200");
    await mesh.spread(user);
    expect(devices()).to.deep.equal([2, 2, 2, 2]);
  });

  it("moves it repeatedly at a validator of Swarmkeep 0.3.0, whose nonces have no link", async () => {
    for (const offset of [1, 2]) {
      const nonce = Buffer.alloc(24, 7);
      nonce.writeBigUInt64BE(BigInt(NOW + offset) * 1_000_000n);
      await offer(recordOf(user, await registration(ofDevice(offset), { nonce: base64url(nonce) })));
    }
    expect(devices()).to.deep.equal([2, 2, 2, 2]);
  });

  it("keeps a move that a validator leaves out when it passes on a change of key", async () => {
    await user.register(ofDevice(1));
    await mesh.spread(user);
    await offer(recordOf(user, await succession(user, new AcmeClient())));
    expect([devices(), mesh.recordOf(user, 2)?.keys.length]).to.deep.equal([[1, 1, 1, 1], 2]);
  });

  it("may sign with either s, and has the same record for both", async () => {
    const request = await user.sign(user.url, { contact: [] });
    const { r, s } = p256.Signature.fromBytes(jwsIn(request).signature);
    const [one, other] = [s, p256.Point.Fn.neg(s)].map((value) => {
      const signature = base64url(new p256.Signature(r, value).toBytes());
      const sent = Buffer.from(JSON.stringify({ ...(JSON.parse(request.toString()) as object), signature }));
      return readHistory(recordOf(user, sent), mesh.at(1).records.checks).digest;
    });
    expect(one).to.equal(other);
  });
});
