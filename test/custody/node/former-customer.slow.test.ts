/** What is left to a client after approvers have replaced it: nothing, whatever it has prepared. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { STEP, signMessage } from "../../../src/custody/core/message.js";
import { type KeyPlan, custodianNonce, customerNonce, encodePlan, planId } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeCommitRequest, encodeSession } from "../../../src/custody/core/requests.js";
import type { HeldKey } from "../../../src/custody/core/run.js";
import { type CompleteRecord, mandatedPlan } from "../../../src/custody/core/succession.js";
import { type Rotation, approveRotation, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { messageSigner } from "../../../src/custody/node/custodian.js";
import type { KeptKey } from "../../../src/custody/node/kept-key.js";
import type { ShareOperations } from "../../../src/custody/node/share-operations.js";
import { permit } from "../client/approving.js";
import { codeOf, newKey, revokedPins } from "../client/custodian-servers.js";
import { HOUR, MESSAGE, type World, announce, invented, openWorld, refreshOf, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const LAST_NONCE = customerNonce(2 ** 48 - 1, randomBytes);

describe("a client that approvers replace as the customer of a key", () => {
  withoutDiskSynchronisation();
  let world: World;
  before(async () => void (world = await openWorld(6)));
  after(() => world.close());

  /** Expects the new customer alone to have the key, also after the former one has sent its receipts. */
  async function expectLost(withheld: CompleteRecord, current: KeyRecord): Promise<void> {
    const { owner, other } = world;
    expect(await codeOf(owner.custodians.sign(withheld.record, MESSAGE))).to.equal("custody-version");
    for (const target of current.plan.custodians) {
      expect(await codeOf(announce(owner.custodians, withheld, [target]))).to.equal("custody-version");
      expect((await other.custodians.status(target, current.plan.keyId)).records).to.deep.equal([
        recordDigest(current),
      ]);
    }
    expect(await codeOf(other.custodians.sign(current, MESSAGE))).to.equal("it worked");
  }

  it("cannot make a version that passes for one of custodians", async () => {
    const { owner } = world;
    const first = await createKey(owner, "unmarked", world.key());
    const plan = refreshOf(first, custodianNonce(randomBytes));
    const join = () => codeOf(owner.custodians.coordination(plan, first).ask(0, 0, []));
    expect(await join()).to.equal("custody-plan");
    await world.approveHandover("unmarked");
    expect(await join()).to.equal("custody-handover");
  });

  it("loses the versions that it has withheld, whatever their numbers and nonces", async () => {
    const { owner, other } = world;
    const first = await createKey(owner, "withheld", world.key());
    const second = await withhold(owner.custodians, refreshOf(first, customerNonce(2 ** 48 - 1, randomBytes)), first);
    const third = await withhold(owner.custodians, refreshOf(second.record), second.record);
    const handover = await world.approveHandover("withheld");
    const current = await rotateKey(other, "withheld", handover);
    await expectLost(third, current);
  });

  it("cannot store the shares of a run that it has taken up to the last step", async () => {
    const { owner, other } = world;
    const first = await createKey(owner, "open", world.key());
    const { record } = await withhold(owner.custodians, refreshOf(first), first);
    const plan = refreshOf(record);
    const coordination = owner.custodians.coordination(plan, record);
    const agreed = await dealKey({ plan, previous: record }, coordination);
    await rotateKey(other, "open", await world.approveHandover("open"));
    expect(await codeOf(storeKey(agreed, coordination))).to.equal("custody-silent");
    expect(await world.foldersWith(0, first)).to.deep.equal(["keys"]);
  });

  for (const [by, refusal] of [
    ["handover", "does not know the run"],
    ["change", "has a key under that id"],
  ] as const) {
    it(`cannot erase the shares of a custodian that joins by a ${by}, with an open run from an invented record`, async () => {
      const { owner, other, target } = world;
      const first = await createKey(owner, by, world.key());
      const id = bytesToHex(first.plan.keyId);
      const custodiansAt = (...numbers: number[]) => numbers.map((i) => ({ ...target(i), shares: 1 }));
      const plan = { ...refreshOf(first), version: 999, custodians: custodiansAt(4, 5, 2) };
      const record = { ...first, plan };
      const next = { ...refreshOf(record), custodians: custodiansAt(4, 5, 3) };
      const changes = [{ plan: encodePlan(next), users: plan.policy.approvers ?? [], due: 1 }];
      // Machines 4 and 5 are the thief's. Copied shares stand for dealings that are computed from the public keys, which a
      // newcomer cannot tell from real ones.
      for (const i of [0, 1]) {
        const { shares } = ((await world.withFiles(i, (vault) => vault.key(id))) as KeptKey).versions[0] as HeldKey;
        await world.withFiles(4 + i, (vault) =>
          vault.keep(id, { deletion: 0, changes, versions: [{ record, shares }] }),
        );
      }
      const coordination = owner.custodians.coordination(next, record);
      const agreed = await dealKey({ plan: next, previous: record }, coordination);

      const joining = { without: [target(2).pin], custodians: custodiansAt(3) };
      const client = by === "handover" ? other : owner;
      if (by === "change") await permit(owner, by, joining, world.clock);
      const current = await rotateKey(client, by, by === "change" ? joining : await world.approveHandover(by, joining));
      const erase = async () => {
        const receipts = await storeKey(agreed, coordination);
        await announce(owner.custodians, { record: agreed.record, receipts }, [target(3)]);
      };
      expect(await erase().then(() => "it worked", String)).to.include(refusal);
      const { records } = await client.custodians.status(target(3), first.plan.keyId);
      expect(records).to.deep.equal([recordDigest(current)]);
    });
  }

  describe("at a custodian that joins by the handover", () => {
    const joining = (): Rotation => ({
      without: [world.target(2).pin],
      custodians: [{ ...world.target(3), shares: 1 }],
    });

    /** Has the handover stored, lets the former client act, and expects the newcomer to complete the handover. */
    async function expectJoined(name: string, first: KeyRecord, attack: () => Promise<unknown>): Promise<void> {
      const { other, target } = world;
      const plan = await approveRotation(other, first, await world.approveHandover(name, joining()));
      const handover = await withhold(other.custodians, plan, first);
      await codeOf(attack());
      await announce(other.custodians, handover);
      const { records } = await other.custodians.status(target(3), plan.keyId);
      expect(records).to.deep.equal([recordDigest(handover.record)]);
    }

    /** Returns the plan of an approved change of the former client that names the same newcomer. */
    async function approvedChange(name: string, first: KeyRecord): Promise<KeyPlan> {
      await permit(world.owner, name, joining(), world.clock);
      return { ...(await approveRotation(world.owner, first, joining())), nonce: LAST_NONCE };
    }

    it("cannot pass a withheld refresh off as a handover to itself", async () => {
      const { owner, target } = world;
      const first = await createKey(owner, "reversed", world.key());
      const withheld = await withhold(owner.custodians, refreshOf(first, LAST_NONCE), first);
      await expectJoined("reversed", first, () => announce(owner.custodians, withheld, [target(3)]));
    });

    it("cannot finish a change that it has had stored there earlier", async () => {
      const { owner, target } = world;
      const first = await createKey(owner, "earlier", world.key());
      const withheld = await withhold(owner.custodians, await approvedChange("earlier", first), first);
      await expectJoined("earlier", first, () => announce(owner.custodians, withheld, [target(3)]));
    });

    it("cannot cancel the handover's run there", async () => {
      const { owner, other, target } = world;
      const first = await createKey(owner, "cancelled", world.key());
      await withhold(owner.custodians, await approvedChange("cancelled", first), first);
      const plan = await approveRotation(other, first, await world.approveHandover("cancelled", joining()));
      const coordination = other.custodians.coordination(plan, first);
      const agreed = await dealKey({ plan, previous: first }, coordination);
      await owner.custodians.change(target(3), plan.keyId, undefined);
      expect(await codeOf(storeKey(agreed, coordination))).to.equal("it worked");
    });

    it("cannot store a change there afterwards that the others have stored", async () => {
      const { owner, target } = world;
      const first = await createKey(owner, "afterwards", world.key());
      const plan = await approvedChange("afterwards", first);
      const coordination = owner.custodians.coordination(plan, first);
      const agreed = await dealKey({ plan, previous: first }, coordination);
      const store = (place: number): Promise<Uint8Array> => coordination.ask(place, STEP.store, agreed.verdicts);
      const receipts = [await store(0), await store(1)];
      await expectJoined("afterwards", first, async () =>
        announce(owner.custodians, { record: agreed.record, receipts: [...receipts, await store(2)] }, [target(3)]),
      );
    });
  });

  it("cannot evict a custodian with receipts that others gave for an invented record before they joined", async () => {
    const { owner, target } = world;
    const first = await createKey(owner, "receipts", newKey(world.servers.slice(0, 4), 2, owner.folder.identity.pin));
    // With a threshold of three, the thief can deal two newcomers shares of any public key. Machines 4 and 5 are its own.
    const finish = async (threshold: number) => {
      const custodians = [1, 2, 4, 5].map((i) => ({ ...target(i), shares: 1 }));
      const plan = { ...refreshOf(first), version: 1_000, previous: new Uint8Array(32), custodians, threshold };
      const record = { ...first, plan };
      const content = {
        plan: planId(plan),
        step: STEP.store,
        transcript: new Uint8Array(32),
        body: recordDigest(record),
      };
      const receipts = [1, 2, 4, 5].map((i) => signMessage(content, messageSigner(world.server(i).identity)));
      return codeOf(announce(owner.custodians, { record, receipts }, [target(0)]));
    };
    expect([await finish(3), await world.foldersWith(0, first)]).to.deep.equal(["custody-version", ["keys"]]);
    expect([await finish(2), await world.foldersWith(0, first)], "a real later version").to.deep.equal([
      "it worked",
      [],
    ]);
  });

  it("is not replaced by an approver's thief with such receipts, who would have the other custodians erase the key", async () => {
    const { owner, other, target } = world;
    const customer = other.folder.identity.pin;
    const approvers = [customer, randomBytes(32)];
    const first = await createKey(
      owner,
      "approver",
      newKey(world.servers.slice(0, 4), 2, owner.folder.identity.pin, { approvers }),
    );
    const custodians = [1, 2, 4, 5].map((i) => ({ ...target(i), shares: 1 }));
    const terms = {
      ...refreshOf(first),
      customer,
      custodians,
      threshold: 3,
      policy: { ...first.plan.policy, users: [customer], approvers: [randomBytes(32), randomBytes(32)] },
    };
    await other.custodians.change(target(0), terms.keyId, terms);
    const record = { ...first, plan: { ...terms, version: 1_000, previous: new Uint8Array(32) } };
    const content = {
      plan: planId(record.plan),
      step: STEP.store,
      transcript: new Uint8Array(32),
      body: recordDigest(record),
    };
    const receipts = [1, 2, 4, 5].map((i) => signMessage(content, messageSigner(world.server(i).identity)));
    const code = await codeOf(announce(other.custodians, { record, receipts }, [target(0)]));
    expect([code, await world.foldersWith(0, first)]).to.deep.equal(["custody-version", ["keys"]]);
  });

  it("cannot end an operation that it has begun", async () => {
    const { owner, other } = world;
    const first = await createKey(owner, "begun", { ...world.key(), kind: "bls" });
    const handover = await world.approveHandover("begun");
    const operations = world.server(0).custodian?.operations as ShareOperations;
    const request = { keyId: first.plan.keyId, record: recordDigest(first), seat: 1, message: MESSAGE };
    const session = await operations.beginBls(encodeCommitRequest(request), first.plan.customer);
    await rotateKey(other, "begun", handover);
    expect(await codeOf(operations.signBls(encodeSession(session), first.plan.customer))).to.equal("custody-version");
  });

  it("cannot have a custodian complete a refresh once the new customer's version is stored", async () => {
    const { owner, other, clock } = world;
    const mandate = { standby: [], silence: 86_400, refresh: 3_600 };
    const first = await createKey(owner, "raced", { ...world.key(), mandate });
    await clock.advance(HOUR);
    const refresh = await withhold(world.as(0), mandatedPlan(first, new Map(), custodianNonce(randomBytes)), first);
    await world.approveHandover("raced");
    const { pin } = other.folder.identity;
    const plan = { ...refreshOf(first), customer: pin, policy: { ...first.plan.policy, users: [pin] } };
    const handover = await withhold(other.custodians, plan, first);
    expect(await codeOf(announce(world.as(0), refresh, [world.target(1)]))).to.equal("custody-handover");
    await announce(other.custodians, handover);
    await expectLost(refresh, handover.record);
  });

  it("loses a version that Swarmkeep 0.2.0 has kept beside the new customer's", async () => {
    const { owner, other } = world;
    const first = await createKey(owner, "stored", world.key());
    const id = bytesToHex(first.plan.keyId);
    const second = await withhold(owner.custodians, refreshOf(first), first);
    const third = await withhold(owner.custodians, refreshOf(second.record), second.record);
    const shares: HeldKey[] = [];
    for (const i of [0, 1, 2]) {
      shares.push((await world.withFiles(i, (vault) => vault.key(id)))?.versions.at(-1) as HeldKey);
    }
    const current = await rotateKey(other, "stored", await world.approveHandover("stored"));
    for (const [i, held] of shares.entries()) {
      await world.withFiles(i, async (vault) => {
        const kept = (await vault.key(id)) as KeptKey;
        await vault.keep(id, { ...kept, versions: [held, ...kept.versions] });
      });
    }
    await expectLost(third, current);
  });

  it("loses a version with the nonce of a custodian, which Swarmkeep 0.2.0 has accepted from it", async () => {
    const { owner, other } = world;
    const first = await createKey(owner, "accepted", world.key());
    const id = bytesToHex(first.plan.keyId);
    const second = await withhold(owner.custodians, refreshOf(first), first);
    const { record } = await withhold(owner.custodians, refreshOf(second.record), second.record);
    const unmarked = { ...record, plan: { ...record.plan, nonce: custodianNonce(randomBytes) } };
    await world.withFiles(0, async (vault) => {
      const kept = (await vault.key(id)) as KeptKey;
      const last = { ...(kept.versions.at(-1) as HeldKey), record: unmarked };
      await vault.keep(id, { ...kept, versions: [...kept.versions.slice(0, -1), last] });
    });
    const held = async () => (await other.custodians.status(world.target(0), first.plan.keyId)).records;
    const handover = await world.approveHandover("accepted");
    expect(await held()).to.deep.include(recordDigest(unmarked));
    const current = await rotateKey(other, "accepted", handover);
    expect(await held()).to.deep.equal([recordDigest(current)]);
  });

  it("is replaced together with a lost custodian, by one on standby, and the others stay on standby", async () => {
    const { owner, other, target } = world;
    const mandate = { standby: [target(3), target(4)], silence: 30 * 86_400, refresh: 0 };
    const first = await createKey(owner, "lost", { ...world.key(), mandate });
    const replacing = { without: [target(2).pin], custodians: [{ ...target(3), shares: 1 }] };
    const second = await rotateKey(other, "lost", await world.approveHandover("lost", replacing));
    expect(await codeOf(other.custodians.sign(second, MESSAGE))).to.equal("it worked");
    expect(await world.foldersWith(3, first)).to.deep.equal(["keys"]);
    expect((await other.custodians.newest(target(4), first.plan.keyId))?.record).to.deep.equal(second);
  });

  it("has no share left at a custodian that the handover leaves out", async () => {
    const { owner, other, target } = world;
    const first = await createKey(owner, "left-out", world.key());
    const replacing = { without: [target(2).pin], custodians: [{ ...target(3), shares: 1 }] };
    await rotateKey(other, "left-out", await world.approveHandover("left-out", replacing));
    expect(await world.foldersWith(2, first)).to.deep.equal([]);
  });

  it("keeps it at one that has not seen the approvals, since a threshold of liars could sign the same record", async () => {
    const { owner, other, target, server } = world;
    const first = await createKey(owner, "unseen", world.key());
    const replacing = { without: [target(2).pin], custodians: [{ ...target(3), shares: 1 }] };
    await server(2).stop();
    const handover = await world.approveHandover("unseen", replacing).finally(() => server(2).start());
    await rotateKey(other, "unseen", handover);
    expect(await world.foldersWith(2, first)).to.include("keys");
  });

  it("has no share left at a custodian from standby, for which a repair was withheld", async () => {
    const { owner, other, target } = world;
    const mandate = { standby: [target(3)], silence: 30 * 86_400, refresh: 0 };
    const first = await createKey(owner, "repair", { ...world.key(), mandate });
    revokedPins.add(bytesToHex(target(2).pin));
    const plan = mandatedPlan(first, new Map([[2, target(3)]]), custodianNonce(randomBytes));
    await withhold(world.as(0), plan, first).finally(() => revokedPins.clear());
    expect(await world.foldersWith(3, first)).to.include("keys");
    await rotateKey(other, "repair", await world.approveHandover("repair"));
    expect(await world.foldersWith(3, first)).to.deep.equal(["standby", "steps"]);
  });

  it("does not stay an approver if the policy has named it as one", async () => {
    const { owner, other } = world;
    const [former, approvers] = [owner.folder.identity.pin, [4, 5].map((i) => world.target(i).pin)];
    const key = newKey(world.servers.slice(0, 3), 2, former, { approvers: [former, ...approvers] });
    const first = await createKey(owner, "named", key);
    const handover = { without: [], customer: other.folder.identity.pin };
    for (const i of [4, 5]) await approveRotation({ ...other, custodians: world.as(i) }, first, handover);
    expect(await codeOf(owner.custodians.change(world.target(0), first.plan.keyId, undefined))).to.equal(
      "custody-own-removal",
    );
  });

  it("cannot keep the custodian on standby out of the handover by invented records", async () => {
    const { owner, other, target } = world;
    const mandate = { standby: [target(3)], silence: 30 * 86_400, refresh: 0 };
    const first = await createKey(owner, "invented", { ...world.key(), mandate });
    const send = async (keys?: KeyRecord["keys"]) =>
      codeOf(announce(owner.custodians, await invented(first.plan, [target(3)], keys), [target(3)]));
    expect(await send(), "with other public keys").to.equal("custody-stranger");
    await send(first.keys);
    await codeOf(announce(owner.custodians, await invented(first.plan, [target(2)], first.keys), [target(2)]));
    const replacing = { without: [target(2).pin], custodians: [{ ...target(3), shares: 1 }] };
    const second = await rotateKey(other, "invented", await world.approveHandover("invented", replacing));
    expect(await codeOf(other.custodians.sign(second, MESSAGE))).to.equal("it worked");
    expect(await world.foldersWith(2, first), "at the one that is left out").not.to.include("keys");
  });
});
