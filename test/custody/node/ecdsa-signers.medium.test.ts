/** Custodians of an ECDSA key against a hostile client, which is a user of the key and relays all messages. */
import { randomBytes } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { CURVES, sumOfCommitments } from "../../../src/base/crypto/ecdsa/curve.js";
import { dealingDigest } from "../../../src/base/crypto/ecdsa/dealing.js";
import {
  type Answer,
  type Dealing,
  type NonceRequest,
  type Request,
  type Step,
  decodeEcdsaAnswer,
  encodeEcdsaRequest,
} from "../../../src/base/crypto/ecdsa/messages.js";
import { nonceOrderDigest } from "../../../src/base/crypto/ecdsa/signing.js";
import { Keyring, verifyTermKey } from "../../../src/base/crypto/ecdsa/term-keys.js";
import { keyIdOf } from "../../../src/base/crypto/ecdsa/term.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { loadEcdsaEngine, publicEcdsaEngine as engine } from "../../../src/base/runtime/ecdsa-engine.js";
import { ecdsaKey, encodeEcdsaInput, encodeShareStep, signTermKey } from "../../../src/custody/core/ecdsa-requests.js";
import { encodeApproveRequest } from "../../../src/custody/core/operation-approval.js";
import { type KeyPolicy, OPERATION } from "../../../src/custody/core/policy.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { type PartProof, culpritOfPart, decodePartProof } from "../../../src/custody/core/signed-part.js";
import { sshSignatureMessage } from "../../../src/custody/core/ssh-format.js";
import { type Custodian, messageSigner } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, newKey, startCustodians } from "../client/custodian-servers.js";
import { recordKeys } from "../core/custodians.js";
import { sharedEcdsaKey, sharedKeys } from "../core/shared-key-fixture.js";

const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));
const [USER, OTHER, STRANGER] = [1, 2, 3].map((byte) => new Uint8Array(32).fill(byte)) as [
  Uint8Array,
  Uint8Array,
  Uint8Array,
];
const [DIGEST, ANOTHER] = [sha256(Uint8Array.of(1)), sha256(Uint8Array.of(2))];
const SEATS = [1, 2, 3];
const CURVE = CURVES.p256;

describe("custodians of an ECDSA key with a hostile client", () => {
  const clock = new FakeClock();
  const [shared, ecdsa] = [sharedKeys(3, "hostile", 2), sharedEcdsaKey("p256", 3, "hostile", 2)];
  let servers: CustodianServer[];
  let record: KeyRecord;

  const server = (seat: number): CustodianServer => servers[seat - 1] as CustodianServer;
  const custodian = (seat: number): Custodian => server(seat).custodian as Custodian;
  const key = () => ecdsaKey(record, nativeSignatures);

  /** Gives the custodians a key with another id and policy. */
  async function give(policy: Partial<KeyPolicy> = {}): Promise<void> {
    const fresh = { keyId: random(16), version: 1, nonce: random(16), previous: null, customer: USER };
    const { custodians, policy: rules } = newKey(servers, 2, USER, { users: [USER, OTHER], ...policy });
    const plan = { kind: "p256", threshold: 2, custodians, policy: rules, ...fresh } as const;
    record = { plan, keys: { ...recordKeys(shared), ecdsa: ecdsa.commitments } };
    for (const seat of SEATS) {
      const [g1, ed25519, share] = [shared.blsShares, shared.edShares, ecdsa.shares].map((all) => all.get(seat));
      await server(seat).keep({ record, shares: new Map([[seat, { g1, ed25519, ecdsa: share } as never]]) });
    }
  }

  function send<S extends Step>(seat: number, step: S, value: Request<S>, user = USER, coordinator?: Uint8Array) {
    const request = encodeEcdsaRequest(step, value);
    const body = encodeShareStep({ keyId: record.plan.keyId, record: recordDigest(record), seat, request });
    return custodian(seat).operations.ecdsa(body, user, coordinator);
  }
  const ask = async <S extends Step>(...values: Parameters<typeof send<S>>): Promise<Answer<S>> =>
    decodeEcdsaAnswer((await send(...values)).answer, values[1]);

  async function orderOf(digest = DIGEST, subject = encodeEcdsaInput({ digest })): Promise<NonceRequest> {
    const signers = await Promise.all(SEATS.map((seat) => ask(seat, "termKey", {})));
    return { key: keyIdOf(key()), digest, subject, signers };
  }
  const deal = (order: NonceRequest): Promise<Dealing[]> =>
    Promise.all(SEATS.map(async (seat) => (await ask(seat, "dealNonce", order)).value as Dealing));

  /** The request of round two that an honest client would make of these dealings. */
  function second(order: NonceRequest, dealings: readonly Dealing[], seat: number): Request<"sign"> {
    const { term } = key();
    const digest = nonceOrderDigest(engine, term, order);
    const all = dealings.map(({ commitments }) => CURVE.points(commitments, 2, "commitments"));
    return {
      session: (dealings[seat - 1] as Dealing).salt,
      commitments: CURVE.encode(...sumOfCommitments(all)),
      dealings: dealings.map((dealing, i) => ({
        salt: dealing.salt,
        digest: dealingDigest(engine, digest, verifyTermKey(engine, term, order.signers[i] as Uint8Array), dealing),
        sealed: dealing.sealed[seat - 1] as Uint8Array,
      })),
    };
  }
  async function begun(digest = DIGEST) {
    const order = await orderOf(digest);
    const dealings = await deal(order);
    return { order, dealings, request: second(order, dealings, 1) };
  }
  /** The kind of the first custodian's answer, or the code of its refusal. */
  const outcome = (request: Request<"sign">, user = USER, coordinator?: Uint8Array): Promise<unknown> =>
    ask(1, "sign", request, user, coordinator).then(
      ({ kind }) => kind,
      (error: { code: unknown }) => error.code,
    );

  before(async () => void (servers = await startCustodians(await scratchFolder(), 3, [], clock)));
  beforeEach(() => give());
  after(async () => {
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("answer once with a nonce, also to two requests at the same time, and after a refused one", async () => {
    await give({ dailyLimit: 100 });
    const { request } = await begun();
    expect(await Promise.all([outcome(request), outcome(request)])).to.have.members(["part", "custody-session"]);
    const next = await begun();
    expect(await outcome({ ...next.request, dealings: next.request.dealings.slice(1) })).to.equal("ecdsa-bad-request");
    expect(await outcome(next.request)).to.equal("custody-session");
  });

  it("do not take the dealings of a signature into a repeated order, or into that of another digest", async () => {
    const { order, dealings, request } = await begun();
    expect(await outcome(request)).to.equal("part");
    const again = second(order, await deal(order), 1);
    expect(await outcome({ ...request, session: again.session })).to.equal("ecdsa-bad-request");
    const other = await begun(ANOTHER);
    const mixed = [other.dealings[0] as Dealing, ...dealings.slice(1)];
    expect(await outcome(second(other.order, mixed, 1))).to.equal("spoilt");
  });

  it("deal a nonce only for the digest that the policy has judged, and never for zero", async () => {
    const swapped = await orderOf(ANOTHER, encodeEcdsaInput({ digest: DIGEST }));
    expect(await codeOf(deal(swapped))).to.equal("ecdsa-bad-request");
    expect(await codeOf(begun(new Uint8Array(32)))).to.equal("ecdsa-bad-request");
    expect(await codeOf(deal(await orderOf(DIGEST, Uint8Array.of(0, 1))))).to.equal("malformed");

    await give({ operations: [OPERATION.sshSignature] });
    const message = sshSignatureMessage("file", new Uint8Array(64));
    expect(await codeOf(deal(await orderOf(sha256(message), encodeEcdsaInput({ message }))))).to.equal("it worked");
    expect(await codeOf(deal(await orderOf(DIGEST, encodeEcdsaInput({ message }))))).to.equal("ecdsa-bad-request");
    expect(await codeOf(begun(sha256(message))), "a digest shows no message").to.equal("custody-operation");
  });

  it("give no part for a point R that the client has chosen", async () => {
    const { request } = await begun();
    const commitments = concatBytes(CURVE.encode(CURVE.Point.BASE), request.commitments.subarray(65));
    expect(await outcome({ ...request, commitments })).to.equal("spoilt");
    expect(await outcome(request)).to.equal("custody-session");
  });

  it("seal no share to a term key of the client, or to one of another key", async () => {
    const foreign = (await orderOf()).signers[2] as Uint8Array;
    await give();
    const order = await orderOf();
    const signer = messageSigner(await tlsIdentity(await generateTlsKey()));
    const signAsSeat = (digest: Uint8Array): Uint8Array => signTermKey(signer, digest);
    const { own } = new Keyring({ engine: await loadEcdsaEngine(), random, term: key().term, seat: 3, signAsSeat });
    for (const forged of [own.encoded, foreign]) {
      const signers = order.signers.with(2, forged);
      expect(await ask(1, "dealNonce", { ...order, signers })).to.deep.equal({ kind: "stale", value: 3 });
    }
    expect(await codeOf(ask(1, "dealNonce", { ...order, signers: order.signers.slice(0, 2) }))).to.equal(
      "ecdsa-bad-request",
    );
  });

  it("do not hand their shares over by the steps of the issuer's protocol", async () => {
    const { signers: receivers, key: previous } = await orderOf();
    const handover = { previous, subject: new Uint8Array(), receivers };
    expect(await codeOf(ask(1, "dealKey", handover))).to.equal("ecdsa-bad-request");
  });

  it("lose all nonces at a restart, and cannot open earlier dealings", async () => {
    const { order, dealings, request } = await begun();
    await server(1).stop();
    await server(1).start();
    expect(await outcome(request)).to.equal("custody-session");
    expect(await ask(1, "dealNonce", order)).to.deep.equal({ kind: "stale", value: 1 });
    expect(await outcome(request)).to.equal("custody-session");
    const next = await begun();
    expect(await outcome(second(next.order, [next.dealings[0] as Dealing, ...dealings.slice(1)], 1))).to.equal(
      "spoilt",
    );
  });

  it("keep a nonce for its user and coordinator, for 30 s, and while its version is in force", async () => {
    expect(await codeOf(ask(1, "termKey", {}, STRANGER))).to.equal("custody-user");
    expect(await codeOf(ask(1, "dealNonce", await orderOf(), STRANGER))).to.equal("custody-user");
    const { request } = await begun();
    expect(await outcome(request, OTHER)).to.equal("custody-session");
    expect(await outcome(request, USER, server(2).identity.pin)).to.equal("custody-session");
    expect(await outcome(request)).to.equal("part");
    const late = await begun();
    await clock.advance(30_000);
    expect(await outcome(late.request)).to.equal("custody-session");
    const withdrawn = await begun();
    custodian(1).operations.withdraw(record);
    expect(await outcome(withdrawn.request)).to.equal("custody-version");
  });

  it("count the daily limit and spend an approval in round two, whatever was begun before", async () => {
    await give({ dailyLimit: 1 });
    const [one, two] = [await begun(), await begun()];
    expect([await outcome(one.request), await outcome(two.request)]).to.deep.equal(["part", "custody-quota"]);

    await give({ approvals: 1 });
    expect(await codeOf(begun())).to.equal("custody-unapproved");
    const subject = { record: recordDigest(record), action: "sign", user: USER, digest: DIGEST } as const;
    const approval = encodeApproveRequest({ keyId: record.plan.keyId, record: subject.record, subject });
    for (const seat of SEATS) await custodian(seat).approve(approval, OTHER);
    expect(await codeOf(begun(ANOTHER))).to.equal("custody-unapproved");
    const [three, four] = [await begun(), await begun()];
    expect([await outcome(three.request), await outcome(four.request)]).to.deep.equal(["part", "custody-unapproved"]);
  });

  it("sign accounts that convict a wrong share, and no honest custodian, also in a split view", async () => {
    server(2).lie();
    const { order, dealings } = await begun();
    for (const seat of SEATS) {
      const request = second(order, dealings, seat);
      // The third one sees other commitments, which agree with its own share.
      const [first, slope] = CURVE.points(request.commitments, 2, "commitments");
      const { BASE } = CURVE.Point;
      const shifted = CURVE.encode(first!.subtract(BASE.multiply(3n)), slope!.add(BASE));
      expect((await ask(seat, "sign", seat === 3 ? { ...request, commitments: shifted } : request)).kind).to.equal(
        "part",
      );
    }
    const testified = await Promise.all(
      dealings.map(async (dealing, i) => ({
        dealing,
        testimony: await ask(i + 1, "testify", { session: dealing.salt }),
      })),
    );
    const proofs: PartProof[] = [];
    for (const [i, { salt }] of dealings.entries()) {
      const { proof } = await send(i + 1, "account", { session: salt, dealings: testified });
      proofs.push(decodePartProof(proof as Uint8Array));
    }
    const culpritOf = (proof: PartProof): number | undefined =>
      culpritOfPart(record, proof, { signatures: nativeSignatures, bls: blstBls, ecdsa: engine });
    expect(proofs.map(culpritOf)).to.deep.equal([undefined, 1, undefined]);
    const [honest, liar] = proofs as [PartProof, PartProof];
    expect(culpritOf({ ...honest, part: liar.part }), "a part that it has not signed").to.equal(undefined);
    await server(2).stop();
    await server(2).start();
  });
});
