/** Votes and cancellations when one custodian gives false reports. */
import { join } from "node:path";

import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { createKey, inspectKey, storedRecord } from "../../../../src/custody/client/custody-keys.js";
import { addVersion } from "../../../../src/custody/client/whole-key/adding.js";
import { WholeKey } from "../../../../src/custody/client/whole-key/whole-key.js";
import { approversOf } from "../../../../src/custody/core/approval.js";
import { encodePlan } from "../../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../../src/custody/core/record.js";
import type { Custodian } from "../../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "../custodian-servers.js";

describe("a custodian that gives false reports", () => {
  const change = { without: [], policy: { dailyLimit: 7 } };
  let owner: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let liar: Custodian;
  let record: KeyRecord;
  let key: WholeKey;

  before(async () => {
    const path = await scratchFolder();
    owner = await keysClient(join(path, "owner"));
    servers = await startCustodians(path, 3, [owner.pin], new FakeClock());
    record = await createKey(owner, "orders", { ...newKey(servers, 2, owner.folder.identity.pin), kind: "prf" });
    await addVersion(owner, "orders");
    key = new WholeKey(owner, "orders");

    // It reports its own handover as approved by all, and also every real change. Each appears twice.
    const [first] = servers as [CustodianServer];
    liar = first.custodian as Custodian;
    const status = liar.status.bind(liar);
    const customer = first.identity.pin;
    const invented = encodePlan({ ...record.plan, customer, policy: { ...record.plan.policy, users: [customer] } });
    liar.status = async (...request) => {
      const real = await status(...request);
      const plans = [invented, ...real.changes.map(({ plan }) => plan)];
      const changes = plans.map((plan) => ({ plan, users: approversOf(record.plan), due: 0 }));
      return { ...real, changes: [...changes, ...changes] };
    };
  });
  after(async () => {
    owner.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("gets no vote on a subkey for a change that it has invented", async () => {
    expect(await codeOf(key.rotate(change))).to.equal("custody-approval");
    const [, honest] = await inspectKey(owner, await storedRecord(owner.folder, "orders@2"));
    const voted = honest?.changes.map(({ plan }) => [plan.customer, plan.policy.dailyLimit]);
    expect(voted).to.deep.equal([[record.plan.customer, 7]]);
  });

  it("has no invented change or vote listed for approval", async () => {
    await codeOf(key.rotate(change));
    const listed = (await key.changes()).map(({ plan, approvers, missing }) => [plan.customer, approvers, missing]);
    expect(listed).to.deep.equal([[record.plan.customer, [record.plan.customer], 1]]);
  });

  it("has no invented deletion listed for approval", async () => {
    const digest = recordDigest(record);
    const request = { record: digest, user: record.plan.customer, asked: 0, approvals: [], spent: [] };
    liar.approve = async () =>
      [digest, digest, new Uint8Array(32)].map((one) => ({ ...request, action: "delete", digest: one }));
    expect(await key.requests()).to.deep.equal([]);
    expect(await codeOf(key.delete(false))).to.equal("custody-unapproved");
    expect((await key.requests()).map((one) => one.digest)).to.deep.equal([digest]);
  });

  it("cannot confirm a cancellation alone, and custodians that have not confirmed are named", async () => {
    const [, second, third] = servers as [CustodianServer, CustodianServer, CustodianServer];
    await third.stop();
    await key.cancel();
    expect(key.warnings.join()).to.contain(`${third.endpoint} did not confirm`);
    await second.stop();
    expect(await codeOf(key.cancel())).to.equal("custody-silent");
  });
});
