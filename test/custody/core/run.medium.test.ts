/** Keys dealt by custodians: honest runs, and custodians that send false, repeated or no messages. */
import { expect } from "chai";

import { dealingLength } from "../../../src/base/crypto/dealing.js";
import { checkReceipts, dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { dealingsHash, encodeVerdict } from "../../../src/custody/core/dealings.js";
import { STEP, type Step, provesEquivocation, decodeMessage, signMessage } from "../../../src/custody/core/message.js";
import { type KeyPlan, checkSuccessor } from "../../../src/custody/core/plan.js";
import { type KeyRecord, decodeRecord, encodeRecord, recordDigest } from "../../../src/custody/core/record.js";
import { decodeRun, encodeHeld } from "../../../src/custody/core/run.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { flip, seeded } from "../../base/crypto/ceremony-fixture.js";
import { type TestCustodian, coordination, create, custodians, deal, hex, planOf, sign } from "./custodians.js";

const MESSAGE = new TextEncoder().encode("a message");

const isValid = ({ keys }: KeyRecord, signature: Uint8Array): boolean =>
  nativeSignatures.verifyEd25519(keys.ed25519, MESSAGE, signature);

async function failure(work: Promise<unknown>): Promise<{ code: string; details: Record<string, unknown> }> {
  const outcome: unknown = await work.then(
    () => "it worked",
    (error: unknown) => error,
  );
  expect(outcome).to.have.property("code");
  return outcome as { code: string; details: Record<string, unknown> };
}

describe("keys dealt by custodians", () => {
  const threeShares = [1, 1, 1];
  const three = (): { all: TestCustodian[]; plan: KeyPlan } => {
    const all = custodians(threeShares);
    return { all, plan: planOf(all, threeShares, 2) };
  };

  it("sign with any shares that reach the threshold, and not with fewer", async () => {
    const shares = [2, 1, 1, 1];
    const all = custodians(shares);
    const { record } = await create(all, planOf(all, shares, 3));
    expect(decodeRecord(encodeRecord(record))).to.deep.equal(record);
    for (const away of [[], [0], [1, 2], [3]]) {
      const signature = await sign(all, record, MESSAGE, { isAway: (custodian) => away.includes(custodian) });
      expect(isValid(record, signature), `without ${away.join()}`).to.equal(true);
    }
    const { code, details } = await failure(sign(all, record, MESSAGE, { isAway: (one) => one === 0 || one === 2 }));
    expect(code).to.equal("custody-too-few");
    expect(details["missing"]).to.include("127.0.0.1:4000").and.to.include("127.0.0.1:4002");
  });

  describe("after their shares were replaced", () => {
    let all: TestCustodian[];
    let first: KeyRecord;
    let second: KeyRecord;
    let receipts: readonly Uint8Array[];

    before(async () => {
      const shares = [2, 1, 1, 1];
      all = custodians(shares);
      ({ record: first } = await create(all, planOf(all, shares, 3)));
      // The third custodian is omitted, and gets no requests.
      const rest = all.filter((_, i) => i !== 2);
      const plan = {
        ...planOf(rest, [1, 1, 1], 2),
        version: 2,
        previous: recordDigest(first),
      };
      expect(() => checkSuccessor(plan, first.plan, recordDigest(first))).to.throw("threshold would fall");
      const four = { ...planOf(all, [1, 1, 1, 1], 3), version: 2, previous: recordDigest(first) };
      checkSuccessor(four, first.plan, recordDigest(first));
      ({ record: second, receipts } = await create(all, four, first));
    });

    it("keep the public key and sign", async () => {
      expect(hex(second.keys.ed25519)).to.equal(hex(first.keys.ed25519));
      expect(hex(second.keys.bls)).to.equal(hex(first.keys.bls));
      const signature = await sign(all, second, MESSAGE, { isAway: (custodian) => custodian === 0 });
      expect(isValid(first, signature)).to.equal(true);
    });

    it("do not combine with shares of the previous version", async () => {
      // Seat 3 belongs to the second custodian in version 1, and to the third one in version 2.
      const old = all[1]?.of(first).shares.get(3)?.ed25519;
      const mixed = sign(all, second, MESSAGE, {
        isAway: (custodian) => custodian === 3,
        shareOf: (seat) => (seat === 3 ? old : undefined),
      });
      expect((await failure(mixed)).code).to.equal("custody-too-few");
    });

    it("accept no receipt with a custodian's key and the signature of another key", () => {
      const [own, other] = all as [TestCustodian, TestCustodian];
      const forged = signMessage(decodeMessage(receipts[0] as Uint8Array), { ...other.signer, key: own.signer.key });
      expect(() => checkReceipts(second, receipts.with(0, forged), nativeSignatures))
        .to.throw()
        .with.property("code", "custody-message");
    });

    it("have a receipt of every custodian, valid only for this version", () => {
      checkReceipts(second, receipts, nativeSignatures);
      expect(() => checkReceipts(first, receipts, nativeSignatures))
        .to.throw()
        .with.property("code", "custody-message");
      const [own, ...others] = receipts;
      expect(() => checkReceipts(second, others, nativeSignatures))
        .to.throw()
        .with.property("code", "custody-message");
      expect(() => checkReceipts(second, [own, own, ...others.slice(1)] as Uint8Array[], nativeSignatures))
        .to.throw()
        .with.property("code", "custody-message");
    });
  });

  describe("identify a custodian that", () => {
    const LIAR = 1;
    const fails = async (lie: (liar: TestCustodian, plan: KeyPlan) => void, code: string): Promise<void> => {
      const { all, plan } = three();
      lie(all[LIAR] as TestCustodian, plan);
      const found = await failure(deal(all, plan));
      expect(found.code).to.equal(code);
      expect(found.details["custodian"]).to.equal(plan.custodians[LIAR]?.endpoint);
    };

    it("seals an invalid share", () =>
      fails((liar) => {
        liar.lies.set(STEP.commit, (_, state) => {
          const dealings = state.dealings.slice();
          // The last byte of the third custodian's share.
          const last = dealingLength("generation", 3, 2) - 1;
          dealings[last] = (dealings[last] as number) ^ 1;
          return { body: dealingsHash(liar.pin, dealings), state: { ...state, dealings } };
        });
      }, "custody-bad-share"));

    it("deals without a valid proof that it knows its secret", () =>
      fails((liar) => {
        liar.lies.set(STEP.commit, (_, state) => {
          // Byte 159 is the last byte of the proof's first response.
          const dealings = state.dealings.map((byte, i) => (i === 159 ? byte ^ 1 : byte));
          return { body: dealingsHash(liar.pin, dealings), state: { ...state, dealings } };
        });
      }, "custody-dealing"));

    it("complains about a valid share", () => fails((liar) => liar.complainFalsely(), "custody-bad-share"));

    it("changes its dealing after it has seen the others", () =>
      fails((liar) => {
        liar.lies.set(STEP.deal, (body) => ({ body: body.map((byte, i) => (i === 250 ? byte ^ 1 : byte)) }));
      }, "custody-dealing"));

    it("joins with an invalid key", () =>
      fails((liar) => liar.lies.set(STEP.join, () => ({ body: new Uint8Array(96) })), "custody-receiving-key"));

    it("confirms another record", () =>
      fails((liar) => {
        liar.lies.set(STEP.judge, () => ({ body: encodeVerdict({ kind: "good", record: new Uint8Array(32) }) }));
      }, "custody-disagreement"));

    it("does not respond", async () => {
      const { all, plan } = three();
      const honest = coordination(all, plan);
      const silent = {
        ...honest,
        ask: (at: number, step: Step, messages: readonly Uint8Array[]) =>
          at === LIAR && step === STEP.deal ? Promise.reject(new Error("no answer")) : honest.ask(at, step, messages),
      };
      const found = await failure(dealKey({ plan, previous: undefined }, silent));
      expect(found.code).to.equal("custody-silent");
      expect(found.details["custodians"]).to.deep.equal([plan.custodians[LIAR]?.endpoint]);
    });

    it("deals another share than its own", async () => {
      const { all, plan } = three();
      const { record } = await create(all, plan);
      const other = custodians(threeShares, "other");
      const { record: unrelated } = await create(other, planOf(other, threeShares, 2));
      // It has the correct record, with a share of another key.
      const liar = all[LIAR] as TestCustodian;
      const wrong = (other[LIAR] as TestCustodian).of(unrelated);
      liar.held.set(hex(recordDigest(record)), encodeHeld({ record, shares: wrong.shares }));
      const next = { ...plan, version: 2, previous: recordDigest(record) };
      const found = await failure(deal(all, next, record));
      expect(found.code).to.equal("custody-dealing");
      expect(found.details["custodian"]).to.equal(plan.custodians[LIAR]?.endpoint);
    });
  });

  it("repeat a response, and give no different one in the same step", async () => {
    const { all, plan } = three();
    const agreed = await deal(all, plan);
    const [first] = all as [TestCustodian];
    const inputs = [STEP.join, STEP.commit, STEP.deal].map((step) => all.map(({ sent }) => sent[step] as Uint8Array));
    expect(first.take(plan, STEP.deal, inputs[1] as Uint8Array[])).to.deep.equal(first.sent[STEP.deal]);
    // Another run of the same custodian, with another signed message.
    const [honest] = inputs[0] as [Uint8Array];
    const twin = custodians(threeShares)[0] as TestCustodian;
    twin.random(1);
    const second = twin.take(plan, STEP.join, []);
    expect(provesEquivocation(honest, second, nativeSignatures)).to.equal(true);
    expect(provesEquivocation(honest, honest, nativeSignatures)).to.equal(false);
    const swapped = [second, ...(inputs[0] as Uint8Array[]).slice(1)];
    expect(() => first.take(plan, STEP.commit, swapped))
      .to.throw()
      .with.property("code", "custody-step");

    const receipts = await storeKey(agreed, coordination(all, plan));
    expect(await storeKey(agreed, coordination(all, plan))).to.deep.equal(receipts);
    // The secrets that open the dealings were erased at the end of the run.
    const { secret, dealings, result, answers } = decodeRun(first.run as Uint8Array);
    expect([hex(secret), dealings.length, result]).to.deep.equal(["00".repeat(32), 0, undefined]);
    expect(answers.slice(0, -1).every((answer) => answer.length === 0)).to.equal(true);
    expect(() => first.take(plan, STEP.judge, inputs[2] as Uint8Array[]))
      .to.throw()
      .with.property("code", "custody-step");
  });

  it("are the same for all custodians or for none, if any message to one of them is changed, replaced or dropped", async () => {
    const random = seeded("alterations");
    const draw = (below: number): number => ((random(1)[0] as number) * 256 + (random(1)[0] as number)) % below;
    for (let i = 0; i < 8; i++) {
      const { all, plan } = three();
      const honest = coordination(all, plan);
      const [step, victim, of] = [(1 + (i % 4)) as Step, draw(3), draw(3)];
      const how = ["altered", "replaced", "dropped"][draw(3)] as string;
      const altered = {
        ...honest,
        ask(at: number, asked: Step, messages: readonly Uint8Array[]) {
          if (at !== victim || asked !== step) return honest.ask(at, asked, messages);
          const changed: Uint8Array[] = messages.map((message) => message.slice());
          const target = changed[of] as Uint8Array;
          if (how === "altered") flip(target, draw(target.length), 1 << draw(8));
          else if (how === "replaced") changed[of] = (changed[(of + 1) % 3] as Uint8Array).slice();
          else changed.splice(of, 1);
          return honest.ask(at, asked, changed);
        },
      };
      const work = dealKey({ plan, previous: undefined }, altered).then((agreed) => storeKey(agreed, altered));
      const found = await failure(work);
      expect(found.code, `${how} in step ${step}`).to.equal("custody-silent");
      expect(all[victim]?.held.size, `${how} in step ${step}`).to.equal(0);
    }
  });
});
