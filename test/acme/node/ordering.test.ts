/** Bursts of ACME orders at a validator whose fellow members are busy. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { decodeCertificateRequest } from "../../../src/ca/core/x509/pkcs10.js";
import { overloaded } from "../../../src/base/net/server-errors.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { refused } from "../../../src/base/statements/errors.js";
import { Ordering, type OrderingOptions } from "../../../src/acme/node/ordering.js";
import { type Authorization, type Order, Orders, statusOfOrder } from "../../../src/acme/node/orders.js";
import type { Subscriber } from "../../../src/acme/node/subscriber.js";
import { IssuanceQueue } from "../../../src/ca/node/issuing/queue.js";
import { p256Holder } from "../../ca/core/fixtures.js";
import { codeOf } from "../../errors.js";

const NAME = "shop.example";
const CERTIFICATE = Uint8Array.of(1);
const { signal } = new AbortController();

describe("ACME orders at a busy committee", () => {
  let clock: FakeClock;
  let ordering: Ordering;
  let answer: (seat: number) => Promise<void>;
  let collect: (request: Uint8Array) => Promise<Uint8Array>;

  beforeEach(async () => {
    clock = new FakeClock();
    const holder = p256Holder("server");
    const fields = { commonName: NAME, key: holder.key, names: [NAME] };
    const csr = decodeCertificateRequest(await makeCertificateRequest(fields, async (message) => holder.sign(message)));
    let serial = 0;
    const signing = { signer: { seat: 1 }, committee: { quorum: { t: 3 } } };
    const parts = {
      signingStatus: { inOffice: () => ({ projection: { batchOf: () => undefined }, finalised: { timestamp: 0 } }) },
      issued: { nextSerial: () => serial++ },
      queue: new IssuanceQueue({ fleetOf: () => 1n }),
      proofs: { prove: () => answer(1), requestOf: () => csr },
      office: () => ({ signing, peers: { seats: [2, 3, 4], post: (seat: number) => answer(seat) } }),
    } as unknown as OrderingOptions;
    const nowSeconds = (): number => Math.floor(clock.now() / 1000);
    ordering = new Ordering({
      ...parts,
      clock,
      nowSeconds,
      collect: (_signing, { slot, encode }) => collect(encode(slot)),
    });
  });

  const subscriber = { index: 1, owner: "t", account: Uint8Array.of(1) } as Subscriber;
  function newOrder(status: Authorization["status"]): { order: Order; authorization: Authorization } {
    const order = new Orders(() => 0).create(subscriber, { names: [NAME] });
    return {
      order,
      authorization: Object.assign(order.authorizations[0] as Authorization, { chosen: "dns-01", status }),
    };
  }
  const finalize = (order: Order): Promise<void> =>
    ordering.finalize(order, subscriber, Uint8Array.of(2), signal, () => undefined);
  async function pass(seconds: number): Promise<void> {
    await nextTurn();
    await clock.advance(1000 * seconds);
  }
  async function authorized(seconds: number): Promise<Authorization> {
    const { order, authorization } = newOrder("pending");
    void ordering.authorize(order, authorization, signal);
    await pass(seconds);
    return authorization;
  }

  it("validates a burst of ACME challenges eight at a time", async () => {
    let [open, most] = [0, 0];
    answer = async (seat) => {
      if (seat !== 2) return;
      most = Math.max(most, ++open);
      await nextTurn();
      open--;
    };
    const all = Array.from({ length: 100 }, () => newOrder("pending"));
    await Promise.all(all.map(({ order, authorization }) => ordering.authorize(order, authorization, signal)));
    expect([most, ...new Set(all.map(({ order }) => statusOfOrder(order)))]).to.deep.equal([8, "ready"]);
  });

  it("retries a challenge for a minute if members are busy, but briefly if the answer is wrong", async () => {
    const until = clock.now() + 40_000;
    answer = async (seat) => (seat > 2 && clock.now() < until ? Promise.reject(overloaded(2)) : undefined);
    expect((await authorized(41)).status).to.equal("valid");
    answer = async (seat) => (seat > 2 ? Promise.reject(overloaded(2)) : undefined);
    expect((await authorized(70)).error?.code).to.equal("overloaded");
    const wrong = refused("challenge-failed", "the answer is wrong", "Correct it.");
    answer = async (seat) => (seat > 1 ? Promise.reject(seat === 2 ? overloaded(2) : wrong) : undefined);
    expect((await authorized(7)).error?.code).to.equal("challenge-failed");
  });

  it("signs three ACME orders at a time while the others stay in 'processing'", async () => {
    let open = 0;
    collect = () => (open++, clock.sleep(1_000).then(() => CERTIFICATE));
    const orders = Array.from({ length: 10 }, () => newOrder("valid").order);
    await Promise.all(orders.map(finalize).slice(3));
    await nextTurn();
    expect([open, ...new Set(orders.map(statusOfOrder))]).to.deep.equal([3, "processing"]);
    await pass(4);
    expect([...new Set(orders.map(statusOfOrder))]).to.deep.equal(["valid"]);
  });

  it("retries an ACME order with the same signing request while members are busy", async () => {
    const requests: string[] = [];
    collect = async (request) => (requests.push(request.join()) < 9 ? Promise.reject(overloaded(2)) : CERTIFICATE);
    const { order } = newOrder("valid");
    await Promise.all([finalize(order), pass(13)]);
    expect(statusOfOrder(order)).to.equal("processing");
    await pass(4);
    expect([statusOfOrder(order), new Set(requests).size]).to.deep.equal(["valid", 1]);
  });

  it("returns an early signing error to the ACME client, and stores a late one in the order", async () => {
    const { order } = newOrder("valid");
    collect = () => Promise.reject(refused("revoked", "the device is revoked", "Use another one."));
    expect([await codeOf(finalize(order)), statusOfOrder(order)]).to.deep.equal(["revoked", "ready"]);
    collect = () => Promise.reject(overloaded(2));
    await Promise.all([finalize(order), pass(30)]);
    expect([statusOfOrder(order), order.error?.code]).to.deep.equal(["invalid", "overloaded"]);
  });
});
