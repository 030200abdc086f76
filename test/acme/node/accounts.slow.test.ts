/** Accounts of ACME at several validators: through restarts and rotations, and with a member that lies. */
import { generateKeyPairSync, sign } from "node:crypto";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { HttpError } from "../../../src/base/net/error-body.js";
import { encodeAcmeAccount, encodeAcmeChallenge } from "../../../src/acme/core/acme.js";
import {
  RECORD_KIND,
  encodeAccountRecord,
  encodeHandoverPage,
  encodeHandoverRequest,
  encodeRecordExchange,
} from "../../../src/acme/core/records.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { accountIn } from "../../../src/acme/node/jws.js";
import { readHistory } from "../../../src/acme/node/records/account-history.js";
import { applierTo, registerFleet, transferFleet } from "../../ledger/support/events.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { codeOf } from "../../errors.js";
import { NOW } from "../../ca/core/fixtures.js";
import { BASE, FLEET } from "../../est/node/est-world.js";
import { AcmeClient } from "./acme-client.js";
import { AcmeMesh, DOMAIN, binding } from "./acme-mesh.js";
import { AcmeUser, send } from "./acme-user.js";

const NAMES = [`shop.${DOMAIN}`];
const contact = ["mailto:ops@example.test"];
const ROOM = { fleet: { records: 5, bytes: 40_000 }, device: { records: 3, bytes: 12_000 } };

describe("ACME accounts", function () {
  let mesh: AcmeMesh;
  let user: AcmeUser;
  let given: ReturnType<typeof binding>;

  beforeEach(async () => {
    mesh = await AcmeMesh.start(ROOM);
    given = binding();
    user = new AcmeUser(mesh.at(1));
    expect((await user.register(given, { contact })).outcome).to.equal("201");
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const at = (number: number, client = user.client): AcmeUser => user.at(mesh.at(number), client);
  const recordAt = (number: number, of = user) => mesh.at(number).records.accounts.at(accountIn(of.kid));
  const everywhere = (has: (number: number) => boolean, numbers = [1, 2, 3, 4]): Promise<boolean> =>
    eventually("all members have the record", async () => numbers.every(has) || undefined);
  /** Returns an account whose URL no validator has given out. */
  function computed(credential: Uint8Array, client = new AcmeClient()): AcmeUser {
    const { key } = new AcmeUser(mesh.at(1), client);
    const id = Buffer.from(encodeAcmeAccount({ credential, key })).toString("base64url");
    return new AcmeUser(mesh.at(1), client, `https://elsewhere/acme/account?id=${id}`);
  }
  /** Has member 4 offer records to all others, and answer with them from now on. */
  async function lie(...records: Uint8Array[]): Promise<void> {
    mesh.lies.set(4, async (path) =>
      path === CA_PATH.acmeRecord ? encodeCbor(records) : encodeHandoverPage({ records, next: null, known: 1_000 }),
    );
    const epoch = mesh.at(1).signingStatus.committee?.epoch ?? 0;
    const body = encodeRecordExchange({ kind: RECORD_KIND.account, epoch, name: new Uint8Array(32), records });
    await Promise.allSettled([1, 2, 3].map((number) => mesh.call(4, number, CA_PATH.acmeRecord, body)));
  }
  const recordOf = (of: AcmeUser, ...requests: Uint8Array[]): Uint8Array =>
    encodeAccountRecord({
      account: accountIn(of.kid),
      contact: [],
      requests: requests.map((request) => ({ position: 0, request, proof: null })),
    });
  const succession = (next: AcmeClient, by = user): Promise<Uint8Array> =>
    by.sign(by.server.directory.keyChange, by.succession(next));

  it("takes no short RSA key that leading zeros have lengthened, but a padded key of 2,048 bits", async () => {
    const padded = (modulusLength: number): AcmeClient => {
      const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength });
      const { e, n = "" } = publicKey.export({ format: "jwk" });
      const modulus = Buffer.concat([Buffer.alloc(257 - modulusLength / 8), Buffer.from(n, "base64url")]);
      const jws = (header: object, payload: object): Buffer => {
        const [head, body] = [{ alg: "RS256", ...header }, payload].map((part) =>
          Buffer.from(JSON.stringify(part)).toString("base64url"),
        );
        const signature = sign("sha256", Buffer.from(`${head}.${body}`), privateKey).toString("base64url");
        return Buffer.from(JSON.stringify({ protected: head, payload: body, signature }));
      };
      return Object.assign(new AcmeClient(), { jwk: { e, kty: "RSA", n: modulus.toString("base64url") }, jws });
    };
    const short = padded(1_024);
    const id = Buffer.from(encodeAcmeAccount({ credential: given.credential, key: JSON.stringify(short.jwk) }));
    const unstored = new AcmeUser(mesh.at(1), short, `https://elsewhere/acme/account?id=${id.toString("base64url")}`);
    const replies = [await unstored.order(NAMES), await at(1, short).register(given), await user.changeKey(short)];
    expect(replies.map(({ outcome }) => outcome)).to.deep.equal(Array(3).fill("400 badPublicKey"));
    expect((await user.changeKey(padded(2_048))).outcome).to.equal("200");
  });

  it("are found by their key at every validator, after restarts and after all members were replaced", async () => {
    const expectFound = async (number: number): Promise<void> => {
      const { outcome, location, json } = await at(number).find();
      expect([outcome, location, json["contact"]], `at ${number}`).to.deep.equal(["200", at(number).url, contact]);
    };
    for (const number of [1, 2, 3, 4]) await expectFound(number);
    for (const number of [1, 2, 3, 4]) mesh.away.add(number);
    for (const number of [1, 2, 3, 4]) await mesh.restart(number);
    await expectFound(3);
    mesh.away.clear();
    await mesh.rotate([5, 6, 7, 8]);
    for (const number of [1, 2, 3, 4]) mesh.away.add(number);
    await expectFound(7);
    expect((await at(7).post(mesh.at(7).directory.newAccount, {})).outcome, "without a binding").to.equal("200");
    expect(await at(8).certificate(NAMES)).to.include("BEGIN CERTIFICATE");
    expect((await at(7, new AcmeClient()).find()).outcome).to.equal("400 accountDoesNotExist");
    // The URL leads to a validator that has left office.
    expect((await at(1).update({ contact: [] })).outcome).to.equal("200");
    expect((await at(6).find()).json["contact"]).to.deep.equal([]);
  });

  it("are not declared unknown without a quorum, and not changed", async () => {
    mesh.away.add(3).add(4);
    expect((await at(1, new AcmeClient()).find()).outcome).to.equal("503 serverInternal");
    expect((await user.update({ status: "deactivated" })).outcome).to.equal("503 serverInternal");
    mesh.away.clear();
    expect((await at(2).order(NAMES)).outcome).to.equal("201");
  });

  it("change their key, and keep URL, orders and proofs, also at a member that was away", async () => {
    const [order, next] = [await user.ready(NAMES), new AcmeClient()];
    mesh.away.add(4);
    expect((await at(2).changeKey(next)).outcome).to.equal("200");
    mesh.away.clear();
    expect((await at(4).order(NAMES)).outcome).to.equal("400 malformed");
    expect((await at(4, next).find()).location).to.equal(at(4).url);
    expect((await at(3).find()).outcome).to.equal("400 accountDoesNotExist");
    expect((await user.finalize(order)).outcome).to.equal("400 malformed");
    expect((await at(1, next).finalize(order)).json.status).to.equal("valid");
    expect(await at(3, next).certificate(NAMES)).to.include("BEGIN CERTIFICATE");
    expect((await at(1, next).changeKey(user.client)).outcome, "back to the old key").to.equal("409 malformed");
    expect((await computed(binding().credential, user.client).order(NAMES)).outcome).to.equal("401 unauthorized");
  });

  it("stay deactivated at new members, although one member missed it and one denies it", async () => {
    const before = recordAt(1)?.encoded as Uint8Array;
    mesh.away.add(3);
    expect((await user.update({ status: "deactivated" })).json.status).to.equal("deactivated");
    mesh.away.clear();
    await lie(before);
    const challenge = encodeAcmeChallenge({
      account: accountIn(user.kid),
      name: NAMES[0] ?? "",
      type: "dns-01",
      token: "t".repeat(22),
    });
    expect(await codeOf(mesh.call(4, 2, CA_PATH.acmeChallenge, challenge))).to.equal("account-closed");
    mesh.away.add(1);
    await mesh.rotate([4, 5, 6, 7]);
    for (const number of [5, 6, 7]) {
      expect(recordAt(number)?.status).to.equal("deactivated");
      expect((await at(number).order(NAMES)).outcome).to.equal("401 unauthorized");
    }
    expect((await at(5).register(binding())).outcome).to.equal("401 unauthorized");
  });

  it("are not served by a new member before it has read the previous committee", async () => {
    await user.update({ status: "deactivated" });
    mesh.away.add(1).add(2);
    await mesh.rotate([5, 6, 7, 8], []);
    expect(() => mesh.at(5).records.checks.accounts())
      .to.throw()
      .with.property("code", "accounts-pending");
    const request = { kind: RECORD_KIND.account, ceremony: 2, digests: new Uint8Array(4_096), after: null };
    const read = (from: number, ceremony: number) =>
      codeOf(mesh.call(from, 3, CA_PATH.acmeRecords, encodeHandoverRequest({ ...request, ceremony })));
    expect([await read(4, 2), await read(5, 3)]).to.deep.equal(["not-a-member", "statement-unknown"]);
    // That committee leaves office without the records.
    await mesh.rotate([9, 10, 11, 12], []);
    mesh.away.clear();
    await mesh.ready(9);
    expect(recordAt(9)?.status).to.equal("deactivated");
  });

  it("take no key, credential or contact from a member alone", async () => {
    const [thief, { digest } = { digest: "" }] = [new AcmeClient(), recordAt(1)];
    await everywhere((number) => recordAt(number)?.digest === digest);
    const other = new AcmeUser(mesh.at(1), thief, user.kid);
    const own = binding({ index: BASE + 1 });
    const { newAccount } = mesh.at(1).directory;
    await lie(
      recordOf(user, await succession(new AcmeClient(), other)),
      recordOf(user, await other.sign(user.url, { status: "deactivated" })),
      recordOf(
        user,
        await other.sign(newAccount, { externalAccountBinding: thief.binding(own.keyId, own.hmacKey, newAccount) }),
      ),
      recordOf(computed(own.credential, user.client)),
    );
    await mesh.rotate([1, 4, 5, 6]);
    for (const number of [1, 2, 5, 6]) {
      expect(
        mesh
          .at(number)
          .records.accounts.withKey(user.key)
          .map((one) => one.digest),
      ).to.deep.equal([digest]);
    }
  });

  it("keep their last contacts when an earlier request is shown again", async () => {
    await user.update({ contact: ["mailto:first@example.test"] });
    const earlier = recordAt(1)?.encoded as Uint8Array;
    const late = await user.sign(user.url, { contact: ["mailto:late@example.test"] });
    await user.update({ contact: ["mailto:second@example.test"] });
    expect((await send(mesh.agent, "POST", user.url, late)).outcome).to.equal("400 badNonce");
    const future = Buffer.alloc(24);
    future.writeBigUInt64BE(BigInt(NOW + 3_600) * 1_000_000n);
    await lie(
      earlier,
      recordOf(user, await user.sign(user.url, { contact: [] }, { nonce: future.toString("base64url") })),
    );
    expect((await at(2).update()).json["contact"]).to.deep.equal(["mailto:second@example.test"]);
    await lie(recordOf(user, await user.sign(user.url, { contact: [] }, { nonce: future.toString("base64url") })));
    expect((await at(2).update()).json["contact"]).to.deep.equal(["mailto:second@example.test"]);
  });

  it("lose no room to a member that pads their requests", async () => {
    const request = await user.sign(user.url, { contact: ["mailto:next@example.test"] });
    const padded = Buffer.concat([request, Buffer.alloc(8_000, " ")]);
    const { encoded, contact: read } = readHistory(recordOf(user, padded), undefined);
    expect([encoded, read]).to.deep.equal([
      readHistory(recordOf(user, request), undefined).encoded,
      ["mailto:next@example.test"],
    ]);
  });

  it("never go to the thief of an old key, even with the help of a member", async () => {
    const [next, stolen] = [new AcmeClient(), new AcmeClient()];
    mesh.away.add(3);
    expect((await user.changeKey(next)).outcome).to.equal("200");
    mesh.away.clear();
    await lie(recordOf(user, await succession(stolen)));
    expect([1, 2, 3].map((number) => recordAt(number)?.key === at(1, next).key)).to.deep.equal([true, true, false]);
    mesh.away.add(1);
    await mesh.rotate([2, 4, 5, 6]);
    expect([2, 5, 6].map((number) => recordAt(number)?.status)).to.deep.equal(["valid", "revoked", "revoked"]);
    expect((await at(5, stolen).order(NAMES)).outcome).to.equal("401 unauthorized");
  });

  it("follow the key that t members have, whatever the fourth reports", async () => {
    const next = new AcmeClient();
    await user.changeKey(next);
    await everywhere((number) => recordAt(number)?.keys.length === 2);
    await lie(recordOf(user, await succession(new AcmeClient())));
    await mesh.rotate([5, 6, 7, 8]);
    expect((await at(5, next).order(NAMES)).outcome).to.equal("201");
  });

  it("outlast their credential, which then admits no other", async () => {
    mesh.away.add(2);
    const missed = new AcmeUser(mesh.at(1));
    await missed.register(given);
    mesh.away.clear();
    mesh.world.now += 601;
    mesh.away.add(4);
    expect(await missed.certificate(NAMES), "with a member that has no record").to.include("BEGIN CERTIFICATE");
    mesh.away.clear();
    expect((await user.register(given)).outcome).to.equal("200");
    expect((await new AcmeUser(mesh.at(1)).register(given)).json.title).to.equal("credential-expired");
    const late = computed(given.credential);
    await lie(recordOf(late, await late.sign(late.url)));
    await mesh.rotate([4, 5, 6, 7]);
    expect((await late.at(mesh.at(5)).order(NAMES)).outcome).to.equal("400 accountDoesNotExist");
    expect((await at(5).order(NAMES)).outcome).to.equal("201");
  });

  const revoke = (index: number): void => {
    const entries = `0x${(index >> 8).toString(16).padStart(8, "0")}${(1n << BigInt(index & 255)).toString(16).padStart(64, "0")}`;
    applierTo(mesh.world.signingStatus.projection)("revocations", "Revoked", { entries });
  };

  it("move to the device of a new credential, under the same URL", async () => {
    revoke(BASE);
    expect((await user.order(NAMES)).json.title).to.equal("revoked");
    const wrong = { ...binding({ index: BASE + 2 }), hmacKey: given.hmacKey };
    expect([(await user.register(wrong)).outcome, recordAt(1)?.index]).to.deep.equal(["200", BASE]);
    const { outcome, location, json } = await at(2).register(binding({ index: BASE + 1 }), { contact: [] });
    expect([outcome, location, json["contact"]]).to.deep.equal(["200", at(2).url, contact]);
    expect(await at(3).certificate(NAMES)).to.include("BEGIN CERTIFICATE");
  });

  it("give way to a new account of their current key once they have ended and most members lack them", async () => {
    const next = new AcmeClient();
    await user.changeKey(next);
    expect((await at(1, next).register(given)).outcome).to.equal("200");
    revoke(BASE);
    mesh.world.now += 601;
    await mesh.rotate([1, 5, 6, 7]);
    const [owner, fresh] = [at(1, next), binding({ index: BASE + 1, expiry: NOW + 9_000 })];
    expect((await owner.register(fresh)).outcome).to.equal("201");
    expect([(await owner.find()).location, (await owner.register(fresh)).outcome]).to.deep.equal([owner.url, "200"]);
    expect((await owner.at(mesh.at(5)).order(NAMES)).outcome).to.equal("201");
    expect((await user.register(fresh)).outcome, "the replaced key").to.equal("401 unauthorized");
  });

  it("change keys, are deactivated and are handed over when ended moves exceed the limits", async () => {
    const [by, { projection }] = [Wallet.createRandom(), mesh.world.signingStatus];
    registerFleet(projection, { fleetId: 2, base: 1_024, count: 1, registrar: by.address, expiry: 1n << 40n });
    await user.update();
    await user.register(binding({ by, fleetId: 2, index: 1_024 }));
    await mesh.spread(user);
    const [first, second, third] = [new AcmeUser(mesh.at(1)), new AcmeUser(mesh.at(1)), new AcmeUser(mesh.at(1))];
    for (const one of [first, second, third]) await one.register(given);
    transferFleet(projection, 2, `0x${"12".repeat(20)}`);
    expect((await user.changeKey(new AcmeClient())).outcome).to.equal("200");
    expect((await first.update({ status: "deactivated", padding: "x".repeat(7_500) })).outcome).to.equal("200");
    expect((await second.changeKey(new AcmeClient())).outcome, "beyond the bytes").to.equal("200");
    expect((await new AcmeUser(mesh.at(1)).register(given)).outcome).to.equal("429 rateLimited");
    await mesh.rotate([1, 2, 3, 5]);
    expect([user, first, second, third].map((one) => recordAt(5, one)?.givenUp.length)).to.deep.equal([1, 1, 1, 0]);
  });

  it("end when their fleet gets another registrar", async () => {
    expect((await user.order(NAMES)).outcome).to.equal("201");
    transferFleet(mesh.world.signingStatus.projection, FLEET, `0x${"12".repeat(20)}`);
    for (const { outcome, text } of [await user.order(NAMES), await user.register(given)]) {
      expect([outcome, text.includes("former registrar")]).to.deep.equal(["401 unauthorized", true]);
    }
    expect((await computed(given.credential).order(NAMES)).status).to.be.oneOf([401, 403]);
  });

  it("accepts an older version's account by its URL, and finds it by key after its first order", async () => {
    const [old, reader] = [computed(given.credential), computed(given.credential)];
    expect([(await reader.update()).outcome, (await reader.find()).outcome]).to.deep.equal(["200", "200"]);
    expect((await old.order(NAMES)).outcome).to.equal("201");
    expect((await old.at(mesh.at(3)).find()).location).to.equal(old.at(mesh.at(3)).url);
  });

  it("are not acknowledged by members that pose as a version without records", async () => {
    const missing = new HttpError("no such route", { status: 404, kind: "usage", code: "not-found", advice: "Check." });
    for (const number of [3, 4]) {
      mesh.lies.set(number, (path, honest) => (path === CA_PATH.acmeRecord ? Promise.reject(missing) : honest()));
    }
    expect((await new AcmeUser(mesh.at(1)).register(given)).json.title).to.equal("too-few-validators");
  });

  it("have a limit for each device and fleet, which stops no deactivation and ends with a revocation", async () => {
    const create = async (index: number) => (await new AcmeUser(mesh.at(1)).register(binding({ index }))).outcome;
    const outcomes: string[] = [];
    for (const index of [0, 0, 0, 1, 1, 1]) outcomes.push(await create(BASE + index));
    expect(outcomes).to.deep.equal(["201", "201", "429 rateLimited", "201", "201", "429 rateLimited"]);
    const unstored = computed(given.credential);
    expect((await unstored.order(NAMES)).outcome).to.equal("201");
    await lie(recordOf(unstored));
    expect(await readdir(join(mesh.at(2).folder, "accounts"))).to.have.length(5);
    let [holder, title] = [user, "" as string | undefined];
    for (
      let next = new AcmeClient();
      (title = (await holder.changeKey(next)).json.title) === undefined;
      next = new AcmeClient()
    ) {
      holder = at(1, next);
    }
    expect([title, (await holder.update({ status: "deactivated", padding: "x".repeat(3_000) })).outcome]).to.deep.equal(
      ["too-many-accounts", "200"],
    );
    revoke(BASE + 1);
    expect(await create(BASE + 2)).to.equal("201");
    expect(await readdir(join(mesh.at(1).folder, "accounts"))).to.have.length(4);
  });

  it("cost the members a limited number of requests for strangers", async () => {
    const [before, started] = [mesh.counts.asked, performance.now()];
    for (let i = 0; i < 300; i++)
      await mesh.at(1).records.sharing.lookUp(mesh.at(1).records.accounts, "00".repeat(32), "stranger");
    expect(mesh.counts.asked - before).to.be.at.most(3 * (101 + (performance.now() - started) / 100));
    expect((await user.find()).outcome).to.equal("200");
  });

  it("name a damaged file", async () => {
    const path = join(mesh.at(2).folder, "accounts", `${"0".repeat(64)}.cbor`);
    await writeFile(path, "damaged");
    expect(await codeOf(mesh.at(2).records.accounts.load())).to.equal("record-damaged");
  });
});
