/** Handovers whose approvals change while they are under way. The stolen client is `owner`. */
import { randomBytes } from "node:crypto";

import { expect } from "chai";

import { afterCancelling, isBound } from "../../../src/custody/core/approval.js";
import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { STEP } from "../../../src/custody/core/message.js";
import { type KeyPlan, customerNonce, encodePlan } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import type { CompleteRecord } from "../../../src/custody/core/succession.js";
import { cancelChange, requestChange } from "../../../src/custody/client/changes.js";
import type { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { type KeyAccess, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { asRecovery, recoveryFile } from "../client/approving.js";
import { codeOf, newKey } from "../client/custodian-servers.js";
import { inventedRecord } from "../core/directory-fixture.js";
import { HOUR, MESSAGE, type World, announce, openWorld, refreshOf, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("the votes for a handover", () => {
  withoutDiskSynchronisation();
  let world: World;
  before(async () => void (world = await openWorld(5)));
  after(() => world.close());

  const create = (name: string, threshold = 3): Promise<KeyRecord> =>
    createKey(world.owner, name, newKey(world.servers.slice(0, 4), threshold, world.owner.folder.identity.pin));
  const byFile = (name: string, number: number, work: (access: KeyAccess) => Promise<unknown>): Promise<unknown> =>
    asRecovery(world.owner, name, recoveryFile(world.owner, name, number), work);
  const highest = (before: KeyRecord): KeyPlan => refreshOf(before, customerNonce(2 ** 48 - 1, randomBytes));
  const withPolicy = (plan: KeyPlan, more: Partial<KeyPlan["policy"]>): KeyPlan => ({
    ...plan,
    policy: { ...plan.policy, ...more },
  });
  const handoverOf = (before: KeyRecord, customer = world.other.folder.identity.pin): KeyPlan =>
    withPolicy({ ...refreshOf(before), customer }, { users: [customer] });
  const vote = (plan: KeyPlan, target: Target): Promise<unknown> =>
    codeOf(world.owner.custodians.change(target, plan.keyId, plan));
  /** Requests another change, since an approver backs only one. */
  const withdraw = (before: KeyRecord, target: Target): Promise<unknown> =>
    vote(withPolicy(refreshOf(before), { dailyLimit: 77 }), target);

  /** By the client and the first recovery file. */
  async function approve(name: string, plan: KeyPlan, before: KeyRecord): Promise<void> {
    await requestChange(world.owner, plan, before);
    await byFile(name, 1, (access) => requestChange(access, plan, before));
    await world.clock.advance(HOUR);
  }

  /** The thief finishes its version at half of the custodians, and then the new customer finishes at all. */
  async function expectWon(
    thief: CustodianClient,
    withheld: CompleteRecord,
    next: CompleteRecord,
    by = world.other.custodians,
  ) {
    const { custodians, keyId } = next.record.plan;
    const codes: unknown[] = [];
    for (const target of custodians.slice(0, 2)) codes.push(await codeOf(announce(thief, withheld, [target])));
    for (const target of custodians) await codeOf(announce(by, next, [target]));
    expect(await codeOf(by.sign(next.record, MESSAGE)), "the new customer's signature").to.equal("it worked");
    expect(codes).to.deep.equal(["custody-handover", "custody-handover"]);
    for (const target of custodians) {
      expect((await by.status(target, keyId)).records).to.deep.equal([recordDigest(next.record)]);
    }
  }

  it("do not let a stolen client destroy the key by withdrawing its own in the middle", async () => {
    const { owner, other, target } = world;
    const first = await create("withdrawn");
    const withheld = await withhold(owner.custodians, highest(first), first);
    await approve("withdrawn", handoverOf(first), first);
    const next = await withhold(other.custodians, handoverOf(first), first);
    const codes = [await withdraw(first, target(0)), await withdraw(first, target(1))];
    await expectWon(owner.custodians, withheld, next);
    expect(codes).to.deep.equal(["custody-own-removal", "custody-own-removal"]);
  });

  it("bind the client from the quorum on, also if it names a withheld version with other approvers", async () => {
    const { owner, target } = world;
    const first = await create("bound");
    const replacing = withPolicy(refreshOf(first), { approvers: [randomBytes(32), randomBytes(32)] });
    await approve("bound", replacing, first);
    const { record } = await withhold(owner.custodians, replacing, first);
    await requestChange(owner, handoverOf(first), first);
    expect(await withdraw(first, target(0)), "before the quorum").to.equal("it worked");
    await approve("bound", handoverOf(first), first);
    expect(await withdraw(record, target(0))).to.equal("custody-own-removal");
    expect(await vote(handoverOf(first), target(0)), "the same vote again").to.equal("it worked");
  });

  it("count by the approvers of a version that the stolen client has finished at only some custodians", async () => {
    const { owner, other, target } = world;
    const first = await create("half");
    const approvers = [first.plan.policy.approvers?.[0] as Uint8Array, target(4).pin];
    const replacing = withPolicy(refreshOf(first), { approvers });
    await approve("half", replacing, first);
    const second = await withhold(owner.custodians, replacing, first);
    await announce(owner.custodians, second, [target(0)]);

    const plan = handoverOf(second.record);
    await byFile("half", 1, (access) => requestChange(access, plan, second.record));
    for (const one of plan.custodians) await world.as(4).change(one, plan.keyId, plan);
    await world.clock.advance(HOUR);
    expect(await codeOf(owner.custodians.change(target(1), plan.keyId, undefined))).to.equal("custody-own-removal");
    const refresh = owner.custodians.coordination(refreshOf(second.record), second.record);
    expect(await codeOf(refresh.ask(1, STEP.join, []))).to.equal("custody-handover");
    const next = await withhold(other.custodians, plan, second.record);
    await announce(other.custodians, next);
    expect(await codeOf(other.custodians.sign(next.record, MESSAGE))).to.equal("it worked");
  });

  it("outlast a cancellation by the stolen client as another user, for which it has a grant", async () => {
    const first = await create("granted");
    const [stolen, account] = [first.plan.customer, randomBytes(32)];
    const before = withPolicy(first.plan, { users: [stolen, account] });
    const next = withPolicy(handoverOf(first), { users: [world.other.folder.identity.pin, account] });
    const change = { plan: encodePlan(next), users: [], due: 1 };
    expect(afterCancelling(change, { user: account, aliases: [stolen] }, before)).to.equal(change);
    expect(afterCancelling(change, { user: account, aliases: [randomBytes(32)] }, before)).to.equal(undefined);

    const user = randomBytes(32);
    const wider = withPolicy(before, { users: [stolen, account, user], approvers: [account] });
    const removal = { ...change, plan: encodePlan(withPolicy(wider, { users: [stolen, account] })) };
    expect(afterCancelling(removal, { user: account, aliases: [user] }, wider), "of a user").to.equal(removal);
  });

  it("no longer matter once the new customer's version is stored", async () => {
    const { owner, other } = world;
    const first = await create("cancelled");
    const withheld = await withhold(owner.custodians, highest(first), first);
    // The client may cancel this handover, since it removes another approver too.
    const plan = withPolicy(handoverOf(first), {
      approvers: first.plan.policy.approvers?.with(1, randomBytes(32)) ?? [],
    });
    await approve("cancelled", plan, first);
    const next = await withhold(other.custodians, plan, first);
    await cancelChange(owner, first);
    await expectWon(owner.custodians, withheld, next);
  });

  it("can replace a new customer that withholds its version", async () => {
    const { owner, other, clock } = world;
    const first = await create("twice");
    await approve("twice", handoverOf(first), first);
    const withheld = await withhold(other.custodians, handoverOf(first), first);
    const [third, plan] = [world.as(0), handoverOf(first, world.target(0).pin)];
    for (const number of [1, 2]) await byFile("twice", number, (access) => requestChange(access, plan, first));
    await clock.advance(HOUR);
    await expectWon(other.custodians, withheld, await withhold(third, plan, first), third);
    expect(await codeOf(owner.custodians.sign(first, MESSAGE))).to.equal("custody-version");
  });

  it("cannot let two new customers finish, although both have a quorum", async () => {
    const { owner, other, clock } = world;
    const key = newKey(world.servers.slice(0, 4), 3, owner.folder.identity.pin);
    const approvers = [1, 2, 3].map((i) => world.target(i).pin);
    const first = await createKey(owner, "both", { ...key, policy: { ...key.policy, approvers } });
    const approveBy = async (plan: KeyPlan, ...voters: CustodianClient[]): Promise<void> => {
      for (const custodians of voters) await requestChange({ custodians }, plan, first);
      await clock.advance(HOUR);
    };
    await approveBy(handoverOf(first), owner.custodians, world.as(1));
    const withheld = await withhold(other.custodians, handoverOf(first), first);
    const late = { ...handoverOf(first), nonce: highest(first).nonce };
    const coordination = other.custodians.coordination(late, first);
    const agreed = await dealKey({ plan: late, previous: first }, coordination);
    const [third, plan] = [world.as(0), handoverOf(first, world.target(0).pin)];
    await approveBy(plan, world.as(2), world.as(3));
    const next = await withhold(third, plan, first);
    expect(await codeOf(storeKey(agreed, coordination)), "an open run").not.to.equal("it worked");
    await expectWon(other.custodians, withheld, next, third);
  });

  it("do not bind a key's only approver, whom nobody could release", () => {
    const { plan, keys } = inventedRecord([1, 1, 1], 2);
    const before = withPolicy(plan, { approvers: [] });
    const change = { plan: encodePlan(handoverOf({ plan: before, keys })), users: [plan.customer], due: 0 };
    expect(isBound(change, plan.customer, before)).to.equal(false);
  });

  it("can give the key back at custodians that have missed the end of the first handover", async () => {
    const { owner, other, clock } = world;
    const first = await create("back");
    await approve("back", handoverOf(first), first);
    const { record } = await withhold(other.custodians, handoverOf(first), first);
    const plan = handoverOf(record, first.plan.customer);
    for (const number of [1, 2]) await byFile("back", number, (access) => requestChange(access, plan, record));
    await clock.advance(HOUR);
    const third = await withhold(owner.custodians, plan, record);
    await announce(owner.custodians, third);
    expect(await codeOf(owner.custodians.sign(third.record, MESSAGE))).to.equal("it worked");
  });

  it("leave no shares at departing custodians, to which the stolen client denies its own", async () => {
    const { owner, other, clock } = world;
    const first = await create("departing", 2);
    const [staying, leaving] = [first.plan.custodians.slice(0, 2), first.plan.custodians.slice(2)];
    const added = { ...world.target(4), shares: 1 };
    const plan = { ...handoverOf(first), custodians: [...staying, added] };
    await byFile("departing", 1, (access) => requestChange(access, plan, first));
    for (const target of staying) await vote(plan, target);
    await clock.advance(HOUR);
    const next = await withhold(other.custodians, plan, first);
    for (const target of [...plan.custodians, ...leaving]) await codeOf(announce(other.custodians, next, [target]));
    expect(await codeOf(owner.custodians.sign(first, MESSAGE))).not.to.equal("it worked");
  });

  it("are reported as missing while the stolen client has voted at only some custodians", async () => {
    const { other, clock, target } = world;
    const first = await create("partial");
    const rotation = { without: [], customer: other.folder.identity.pin };
    const plan = handoverOf(first);
    const approveBy = (number: number): Promise<unknown> =>
      asRecovery(other, "partial", recoveryFile(world.owner, "partial", number), (access) =>
        requestChange(access, plan, first),
      );
    await approveBy(1);
    await vote(plan, target(0));
    await clock.advance(HOUR);
    expect(await rotateKey(other, "partial", rotation).catch(String)).to.contain("awaits 1 more approval");
    await approveBy(2);
    await clock.advance(HOUR);
    expect(await codeOf(rotateKey(other, "partial", rotation))).to.equal("it worked");
  });
});
