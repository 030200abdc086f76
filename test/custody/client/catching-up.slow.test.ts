/** Keys whose record in the folder, shares at custodians and entry on the ledger have parted. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { expect } from "chai";

import { type AgreedKey, dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { STEP, signMessage } from "../../../src/custody/core/message.js";
import { type KeyPlan, custodianNonce, customerNonce, planId } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { type CompleteRecord, encodeRecordRequest, mandatedPlan } from "../../../src/custody/core/succession.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import {
  type KeyAccess,
  createKey,
  rotateKey,
  completePending,
  storedRecord,
  usableRecord,
} from "../../../src/custody/client/custody-keys.js";
import { currentVersion } from "../../../src/custody/client/catching-up.js";
import { keepUp } from "../../../src/custody/client/keeping-up.js";
import type { DirectoryClient } from "../../../src/custody/client/directory-client.js";
import { storeSuccessors, custodiansToNotify } from "../../../src/custody/client/following.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { messageSigner } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type CustodianServer, codeOf, keysClient, newKey, revokedPins, startCustodians } from "./custodian-servers.js";
import { type ListedWorld, listedWorld } from "./listed-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const MESSAGE = new TextEncoder().encode("a message");
const REFRESH = 7_200;

describe("an owner whose key has parted from the ledger", () => {
  withoutDiskSynchronisation();
  const clock = new FakeClock(Date.now());
  let world: ListedWorld;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let access: KeyAccess & { readonly directory: DirectoryClient };
  let servers: CustodianServer[];
  /** Of the key of the running test. */
  let name: string;

  const server = (i: number): CustodianServer => servers[i] as CustodianServer;
  const targetOf = (i: number): Target => ({ pin: server(i).identity.pin, endpoint: server(i).endpoint });
  const revoke = (i: number): void => void revokedPins.add(Buffer.from(server(i).identity.pin).toString("hex"));
  const store = (record: KeyRecord): Promise<void> =>
    client.folder.write(name, { record, pending: undefined, unfinished: undefined });
  /** As a folder of Swarmkeep 0.2.0, or an old backup. */
  const forgetListedRecords = (): void => void (access = world.withMesh(client, randomBytes(8).toString("hex")));

  /** Custodians 0 to 2 with a threshold of 2, and the others on standby. */
  async function create(by: KeyAccess): Promise<KeyRecord> {
    const mandate = { standby: [3, 4, 5].map(targetOf), silence: 366 * 86_400, refresh: REFRESH };
    const record = await createKey(by, name, {
      ...newKey(servers.slice(0, 3), 2, client.folder.identity.pin),
      mandate,
    });
    await world.mine();
    await completePending(by, name);
    return record;
  }

  async function listLater(): Promise<KeyRecord> {
    await create(client);
    const listed = await rotateKey(access, name, { without: [] });
    await world.mine();
    await completePending(access, name);
    expect(await access.directory.reader.listingOf(listed)).to.equal("current");
    return listed;
  }

  async function run(by: CustodianClient, plan: KeyPlan, previous: KeyRecord): Promise<AgreedKey & CompleteRecord> {
    const coordination = by.coordination(plan, previous);
    const agreed = await dealKey({ plan, previous }, coordination);
    return { ...agreed, receipts: await storeKey(agreed, coordination) };
  }

  /** A refresh of the customer that all custodians have stored, and that is not finished. */
  function byCustomer(before: KeyRecord): Promise<AgreedKey & CompleteRecord> {
    const next = { version: before.plan.version + 1, previous: recordDigest(before) };
    return run(client.custodians, { ...before.plan, ...next, nonce: customerNonce(1, randomBytes) }, before);
  }

  /** A version that custodian 0 coordinates. @param replaced places, and the custodians that get them */
  async function byCustodian(before: KeyRecord, ...replaced: readonly [number, number][]): Promise<CompleteRecord> {
    if (replaced.length === 0) await clock.advance(1_000 * REFRESH);
    const places = new Map(replaced.map(([place, i]) => [place, targetOf(i)]));
    const coordinator = new CustodianClient(server(0).identity);
    const plan = mandatedPlan(before, places, custodianNonce(randomBytes));
    return run(coordinator, plan, before).finally(() => coordinator.close());
  }

  async function announced({ record, receipts }: CompleteRecord, before?: KeyRecord): Promise<KeyRecord> {
    const coordinator = new CustodianClient(server(0).identity);
    await Promise.allSettled(
      custodiansToNotify(record, before).map((target) => coordinator.finish(target, record, receipts)),
    );
    coordinator.close();
    return record;
  }

  const refreshed = async (before: KeyRecord): Promise<KeyRecord> => announced(await byCustodian(before));

  async function expectSigning(): Promise<void> {
    const record = await usableRecord(client.folder, name);
    const signature = await client.custodians.sign(record, MESSAGE);
    expect(nativeSignatures.verifyEd25519(record.keys.ed25519, MESSAGE, signature)).to.equal(true);
    // A successor is stored in the background.
    await client.folder.alone(async () => undefined);
  }

  /** Runs the command, and expects that its version signs and is the only one that is left. */
  async function expectBack(listing = "current"): Promise<void> {
    const record = await client.folder.alone(() => rotateKey(access, name, { without: [] }));
    expect(await access.directory.reader.listingOf(record)).to.equal(listing);
    await expectSigning();
    await world.mine();
    expect((await completePending(access, name)).pending).to.equal(undefined);
    for (const target of record.plan.custodians) {
      const { records } = await client.custodians.status(target, record.plan.keyId);
      expect(records).to.deep.equal([recordDigest(record)]);
    }
  }

  before(async () => {
    const path = await scratchFolder();
    world = await listedWorld();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 6, [client.pin], clock);
    access = world.withMesh(client);
  });
  beforeEach(() => {
    name = randomBytes(8).toString("hex");
    revokedPins.clear();
    world.isRekeyed = false;
  });
  after(async () => {
    revokedPins.clear();
    client.close();
    for (const one of servers) await one.stop();
    await world.close();
    await removeScratchFolders();
  });

  describe("because it was listed after its creation", () => {
    it("signs after a refresh, and its agent lists the refresh", async () => {
      const third = await refreshed(await listLater());
      await expectSigning();
      await keepUp(access);
      expect(await access.directory.reader.listingOf(third)).to.equal("current");
      await refreshed(third);
      await expectBack();
    });

    it("comes back with a folder that has lost the listed record and has a pending version with receipts", async () => {
      const third = await refreshed(await listLater());
      await client.folder.write(name, { record: third, pending: await byCustomer(third), unfinished: undefined });
      forgetListedRecords();
      await expectSigning();
      await expectBack();
    });

    it("comes back after custodians have erased that pending version and replaced most of the listed ones", async () => {
      const third = await refreshed(await listLater());
      await client.folder.write(name, { record: third, pending: await byCustomer(third), unfinished: undefined });
      revoke(1);
      const fourth = await announced(await byCustodian(third, [1, 3]), third);
      revoke(2);
      await announced(await byCustodian(fourth, [2, 4]), fourth);
      forgetListedRecords();
      await expectBack();
    });

    it("goes on without the ledger if members cannot verify the listed update any more", async () => {
      await store(await refreshed(await listLater()));
      forgetListedRecords();
      world.isRekeyed = true;
      await expectBack("other");
      await refreshed(await storedRecord(client.folder, name));
      await expectSigning();
      world.isRekeyed = false;
      await expectBack();
    });
  });

  describe("because of two rival repairs", () => {
    /** Both replace custodian 2. The ledger lists the first, in a block that is not final. */
    async function rivals(): Promise<{ readonly listed: KeyRecord; readonly other: KeyRecord }> {
      const first = await create(access);
      revoke(2);
      const [one, other] = [await byCustodian(first, [2, 3]), await byCustodian(first, [2, 4])];
      await announced(one, first);
      await keepUp(access);
      expect(await access.directory.reader.listingOf(one.record)).to.equal("current");
      return { listed: one.record, other: await announced(other, first) };
    }

    it("stays usable whichever of them custodians refresh", async () => {
      await rivals();
      await world.mine();
      await keepUp(access);
      await clock.advance(1_000 * REFRESH);
      await server(0).caretaker?.look();
      await keepUp(access);
      const record = await storedRecord(client.folder, name);
      expect([record.plan.version, await access.directory.reader.listingOf(record)]).to.deep.equal([3, "current"]);
      await expectBack();
    });

    it("comes back with a folder that has followed the other one and has a pending version with receipts", async () => {
      const { other } = await rivals();
      revoke(4);
      const third = await announced(await byCustodian(other, [2, 5]), other);
      await client.folder.write(name, { record: third, pending: await byCustomer(third), unfinished: undefined });
      forgetListedRecords();
      await expectSigning();
      await expectBack();
    });

    it("takes the listed one, although a custodian shows a rival that repairs further", async () => {
      const first = await create(access);
      revoke(2);
      const withheld = await byCustodian(first, [2, 3]);
      revokedPins.clear();
      const listed = await refreshed(first);
      await keepUp(access);
      const custodian = server(0).custodian as NonNullable<CustodianServer["custodian"]>;
      const newestRecord = custodian.newestRecord.bind(custodian);
      custodian.newestRecord = () => Promise.resolve(withheld);
      try {
        expect((await currentVersion(access, first))?.record).to.deep.equal(listed);

        const shown = await newestRecord(encodeRecordRequest({ keyId: first.plan.keyId }), first.plan.customer);
        custodian.newestRecord = () => Promise.resolve(shown);
        const own = await byCustomer(first);
        for (const i of [1, 2]) await client.custodians.finish(targetOf(i), own.record, own.receipts);
        expect((await currentVersion(access, listed))?.record, "but not one that is erased").to.deep.equal(own.record);
      } finally {
        custodian.newestRecord = newestRecord;
      }
    });

    it("follows the other one if no ledger decides, although too few custodians of its own are in it", async () => {
      const first = await create(client);
      const replacing = (place: number, by: number): Promise<CompleteRecord> => {
        revoke(place);
        return byCustodian(first, [place, by]).finally(() => revokedPins.clear());
      };
      const [one, other] = [await replacing(1, 3), await replacing(2, 4)];
      await store(await announced(one));
      await refreshed(await announced(other));
      await server(3).stop();
      try {
        await expectSigning();
      } finally {
        await server(3).start();
      }
      await expectBack();
    });
  });

  describe("because of another copy of its folder", () => {
    it("signs and comes back after that one has listed versions and finished none", async () => {
      const first = await create(access);
      const second = await byCustomer(first);
      const third = await byCustomer(second.record);
      for (const one of [second, third]) await access.directory.list(one);
      forgetListedRecords();
      await expectSigning();
      await expectBack();
    });

    it("signs and rotates after that one has finished versions and listed none", async () => {
      const first = await create(access);
      for (const _ of [2, 3]) await rotateKey(client, name, { without: [] });
      await store(first);
      await expectSigning();
      await expectBack();
    });
  });

  it("lists a limited number of versions at a time, and continues with the next call", async () => {
    const first = await create(access);
    revoke(1);
    const second = await byCustodian(first, [1, 3]);
    await announced(second, first);
    revoke(2);
    const third = await byCustodian(second.record, [2, 4]);
    const { directory } = world.withMesh(client, "", 1);
    const earlier = { previous: first, steps: [second] };
    expect(await codeOf(directory.list(third, earlier))).to.equal("directory-behind");
    expect(await directory.reader.listingOf(second.record)).to.equal("current");
    expect(await directory.list(third, earlier)).to.equal(true);
  });

  it("signs after a rotation was killed once it was listed, which its agent then completes", async () => {
    const first = await create(access);
    const pending = await byCustomer(first);
    await client.folder.write(name, { record: first, pending, unfinished: undefined });
    await access.directory.list(pending);
    await expectSigning();
    await world.mine();
    await keepUp(access);
    expect(await storedRecord(client.folder, name)).to.deep.equal(pending.record);
    expect(await client.folder.isStillHeld?.(first)).to.equal(false);
  });

  it("takes no later record with other terms from custodians, however many versions it skips", async () => {
    const first = await create(access);
    const forged = (change: Partial<KeyPlan>): CompleteRecord => {
      const later = { version: 3, previous: new Uint8Array(32), nonce: custodianNonce(randomBytes) };
      const record = { ...first, plan: { ...first.plan, ...later, ...change } };
      const content = { plan: planId(record.plan), step: STEP.store, transcript: new Uint8Array(32) };
      const signers = servers.slice(0, 3).map(({ identity }) => messageSigner(identity));
      return { record, receipts: signers.map((one) => signMessage({ ...content, body: recordDigest(record) }, one)) };
    };
    const policy = forged({ policy: { ...first.plan.policy, dailyLimit: 7 } });
    const stranger = { pin: new Uint8Array(32), endpoint: targetOf(3).endpoint, shares: 1 };
    const custodian = forged({ custodians: first.plan.custodians.with(2, stranger) });
    const outcome = ({ record }: CompleteRecord): Promise<unknown> =>
      codeOf(access.directory.reader.expectListed(record));
    expect(await outcome(forged({}))).to.equal("it worked");
    expect(await outcome(policy)).to.equal("record-outdated");
    expect(await outcome(custodian)).to.equal("record-outdated");

    await storeSuccessors(client.folder, first, { ...policy, steps: [] });
    expect(await storedRecord(client.folder, name)).to.deep.equal(first);
    const misled = new CustodianClient(client.folder.identity);
    misled.newest = async () => policy;
    const second = await rotateKey({ ...access, custodians: misled }, name, { without: [] }).finally(() =>
      misled.close(),
    );
    expect(second.plan.policy).to.deep.equal(first.plan.policy);

    forgetListedRecords();
    expect(await outcome(forged({})), "by the ledger's short form").to.equal("it worked");
    expect(await outcome(policy), "by the ledger's short form").to.equal("record-outdated");
  });
});
