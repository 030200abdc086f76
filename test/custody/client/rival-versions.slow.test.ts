/** Competing versions of a key, which a thief of the client or a dishonest custodian has had stored. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { dealKey } from "../../../src/custody/core/ceremony.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { STEP } from "../../../src/custody/core/message.js";
import {
  type Custodian,
  type KeyPlan,
  custodianNonce,
  customerNonce,
  encodePlan,
} from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeRunRequest } from "../../../src/custody/core/requests.js";
import { type CompleteRecord, mandatedPlan } from "../../../src/custody/core/succession.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import {
  type Rotation,
  approveRotation,
  createKey,
  rotateKey,
  storedRecord,
} from "../../../src/custody/client/custody-keys.js";
import { storeSuccessor } from "../../../src/custody/client/following.js";
import { completePending } from "../../../src/custody/client/pending-versions.js";
import { keepUp } from "../../../src/custody/client/keeping-up.js";
import { WholeKey } from "../../../src/custody/client/whole-key/whole-key.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { announce, refreshOf, withhold } from "../node/custody-world.js";
import { permit } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, revokedPins, startCustodians } from "./custodian-servers.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const MESSAGE = new TextEncoder().encode("a message");
const REFRESH = 7_200;
const LAST_NONCE = customerNonce(2 ** 48 - 1, randomBytes);
const WITHOUT_OTHER = { without: [], policy: { users: [] } };

describe("rival versions of a key", () => {
  withoutDiskSynchronisation();
  const clock = new FakeClock();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let other: typeof client;
  let liar: CustodianClient;
  let servers: CustodianServer[] = [];
  let spare: CustodianServer[] = [];

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    other = await keysClient(join(path, "other"));
    servers = await startCustodians(path, 3, [client.pin], clock);
    spare = await startCustodians(join(path, "spare"), 3, [client.pin], clock);
    liar = new CustodianClient((servers[0] as CustodianServer).identity);
  });
  afterEach(() => revokedPins.clear());
  after(async () => {
    for (const one of [client, other, liar]) one?.close();
    for (const one of [...servers, ...spare]) await one.stop();
    await removeScratchFolders();
  });

  it("do not let a thief of the client destroy the key by leaving each custodian with another one", async () => {
    const first = await createKey(client, "split", newKey(servers, 2, client.folder.identity.pin));
    const rivals: CompleteRecord[] = [];
    for (const time of [2, 3, 1]) {
      const plan = {
        ...first.plan,
        version: 2,
        previous: recordDigest(first),
        nonce: customerNonce(time, randomBytes),
      };
      rivals.push(await withhold(client.custodians, plan, first));
    }
    for (const [i, target] of first.plan.custodians.entries()) {
      const { record, receipts } = rivals[i] as CompleteRecord;
      await client.custodians.finish(target, record, receipts);
    }
    const returning = new CustodianClient(client.folder.identity);
    expect(await codeOf(returning.sign(first, MESSAGE).finally(() => returning.close()))).to.equal("it worked");
  });

  it("do not let a custodian keep a former policy in force by a refresh that it has withheld", async () => {
    const users = [client, other].map(({ folder }) => folder.identity.pin);
    const key = newKey(servers, 2, client.folder.identity.pin, { users });
    const first = await createKey(client, "kept", {
      ...key,
      mandate: { standby: [], silence: 86_400, refresh: REFRESH },
    });
    await clock.advance(1_000 * REFRESH);
    const refresh = mandatedPlan(first, new Map(), new Uint8Array(16).fill(0x7f));
    const withheld = await withhold(liar, refresh, first);

    await permit(client, "kept", WITHOUT_OTHER, clock);
    const second = await rotateKey(client, "kept", WITHOUT_OTHER);
    expect(second.plan.version).to.equal(withheld.record.plan.version);
    expect(await codeOf(other.custodians.sign(withheld.record, MESSAGE))).to.equal("custody-version");
    // A client that has followed the refresh finds the customer's version.
    expect(await codeOf(client.custodians.sign(withheld.record, MESSAGE))).to.equal("it worked");

    await clock.advance(1_000 * REFRESH);
    const asCustomer = mandatedPlan(second, new Map(), customerNonce(Date.now(), randomBytes));
    const body = encodeRunRequest({ plan: encodePlan(asCustomer), step: 0, messages: [] });
    const [one, two] = servers as [CustodianServer, CustodianServer];
    expect(await codeOf(two.custodian?.run(body, one.identity.pin) as Promise<unknown>)).to.equal("custody-mandate");
  });

  /** Creates a key with a second user, whose removal is approved and due. */
  async function keyToChange(name: string): Promise<KeyRecord> {
    const users = [client, other].map(({ folder }) => folder.identity.pin);
    const key = newKey(servers, 2, client.folder.identity.pin, { users });
    const first = await createKey(client, name, {
      ...key,
      mandate: { standby: [], silence: 86_400, refresh: REFRESH },
    });
    await permit(client, name, WITHOUT_OTHER, clock);
    return first;
  }

  /** Runs the change, and calls `meanwhile` after all custodians have stored it and before the client has every receipt. */
  async function changeDelayed(
    name: string,
    meanwhile: (plan: KeyPlan) => Promise<unknown>,
    rotation: Rotation = WITHOUT_OTHER,
  ): Promise<unknown> {
    const { custodians } = client;
    const coordination = custodians.coordination.bind(custodians);
    let stored = 0;
    custodians.coordination = (...given) => {
      const real = coordination(...given);
      return {
        ...real,
        async ask(position, step, messages) {
          const answer = await real.ask(position, step, messages);
          if (step === STEP.store && ++stored === given[0].custodians.length) await meanwhile(given[0]);
          return answer;
        },
      };
    };
    return codeOf(rotateKey(client, name, rotation)).finally(() => (custodians.coordination = coordination));
  }

  async function expectChanged(name: string, withheld: CompleteRecord): Promise<void> {
    expect(await codeOf(other.custodians.sign(withheld.record, MESSAGE))).not.to.equal("it worked");
    expect(await codeOf(announce(client.custodians, withheld))).to.equal("custody-version");
    const current = await storedRecord(client.folder, name);
    expect(current.plan.policy.users).to.have.length(1);
    expect(await codeOf(client.custodians.sign(current, MESSAGE))).to.equal("it worked");
  }

  /** Has a chain of refreshes stored, and returns the last one. */
  async function withheldUpTo(version: number, first: KeyRecord): Promise<CompleteRecord> {
    const next = await withhold(client.custodians, refreshOf(first, LAST_NONCE), first);
    return next.record.plan.version === version ? next : withheldUpTo(version, next.record);
  }

  for (const [by, version] of [
    ["nonce", 2],
    ["number", 4],
  ] as const) {
    it(`do not let a thief outlast an approved change by a withheld refresh with a higher ${by}`, async () => {
      const withheld = await withheldUpTo(version, await keyToChange(by));
      expect((await rotateKey(client, by, WITHOUT_OTHER)).plan.version).to.equal(version + 1);
      await expectChanged(by, withheld);
    });
  }

  it("do not let a thief outlast an approved change by a refresh with its nonce", async () => {
    const first = await keyToChange("twin");
    let twin: CompleteRecord | undefined;
    const outcome = await changeDelayed("twin", async ({ nonce }) => {
      twin = await withhold(client.custodians, refreshOf(first, nonce), first);
    });
    expect(outcome).to.equal("it worked");
    await expectChanged("twin", twin as CompleteRecord);
  });

  it("make a change fail if a thief has finished such a refresh in the middle of it", async () => {
    const withheld = await withheldUpTo(2, await keyToChange("raced"));
    expect(await changeDelayed("raced", () => announce(client.custodians, withheld))).to.equal("custody-undone");
    expect(await codeOf(client.custodians.sign(withheld.record, MESSAGE))).to.equal("it worked");
  });

  it("do not let a custodian undo an approved change by two refreshes", async () => {
    const first = await keyToChange("twice");
    const refresh = (record: KeyRecord): Promise<CompleteRecord> =>
      withhold(liar, mandatedPlan(record, new Map(), custodianNonce(randomBytes)), record);
    await clock.advance(1_000 * REFRESH);
    const second = await refresh(first);
    await clock.advance(1_000 * REFRESH);
    const outcome = await changeDelayed("twice", async () => {
      await announce(liar, second);
      await refresh(second.record).then(
        (third) => announce(liar, third),
        () => undefined,
      );
    });
    expect(outcome).to.equal("it worked");
    await expectChanged("twice", second);
  });

  it("do not let a thief destroy the key by a refresh whose custodians two repairs have replaced", async () => {
    const all = [...servers, ...spare];
    const standby = all.slice(4).map(({ identity, endpoint }) => ({ pin: identity.pin, endpoint }));
    let current = await createKey(client, "repaired", {
      ...newKey(all.slice(0, 4), 3, client.folder.identity.pin),
      mandate: { standby, silence: 86_400, refresh: 0 },
    });
    const withheld = await withheldUpTo(3, current);
    for (const [i, target] of standby.entries()) {
      revokedPins.add(bytesToHex((current.plan.custodians[2 + i] as Custodian).pin));
      const plan = mandatedPlan(current, new Map([[2 + i, target]]), custodianNonce(randomBytes));
      const repair = await withhold(liar, plan, current);
      await announce(liar, repair);
      current = repair.record;
    }
    for (const target of current.plan.custodians.slice(0, 2))
      await codeOf(announce(client.custodians, withheld, [target]));
    for (const target of current.plan.custodians) {
      const { records } = await client.custodians.status(target, current.plan.keyId);
      expect(records).to.deep.include(recordDigest(current));
    }
  });

  describe("at custodians that a change removes", () => {
    const targetsOf = (some: readonly CustodianServer[]) => newKey(some, 2, client.folder.identity.pin).custodians;
    const replacing = (place: number, count: number): Rotation => ({
      without: [servers, spare]
        .flat()
        .slice(place, place + count)
        .map(({ identity }) => identity.pin),
      custodians: targetsOf(spare.slice(1, 1 + count)),
    });
    const create = (name: string): Promise<KeyRecord> =>
      createKey(client, name, newKey([...servers, ...spare.slice(0, 1)], 2, client.folder.identity.pin));
    const heldAt = async ({ plan }: KeyRecord, place: number): Promise<number> =>
      (await client.custodians.status(plan.custodians[place] as Target, plan.keyId)).records.length;

    it("are erased, even if a thief has had them stored nowhere else", async () => {
      const first = await create("hidden");
      const plan = refreshOf(first, LAST_NONCE);
      const coordination = client.custodians.coordination(plan, first);
      const { record, verdicts } = await dealKey({ plan, previous: first }, coordination);
      for (const place of [2, 3]) await coordination.ask(place, STEP.store, verdicts);
      await permit(client, "hidden", replacing(2, 2), clock);
      await rotateKey(client, "hidden", replacing(2, 2));
      expect(await codeOf(client.custodians.sign(record, MESSAGE))).not.to.equal("it worked");
      expect([await heldAt(first, 2), await heldAt(first, 3)]).to.deep.equal([0, 0]);
    });

    it("are erased, even if a thief has finished one only there", async () => {
      const first = await create("finished");
      await permit(client, "finished", replacing(2, 2), clock);
      const withheld = await withheldUpTo(2, first);
      const removed = first.plan.custodians.slice(2);
      const outcome = await changeDelayed(
        "finished",
        () => announce(client.custodians, withheld, removed),
        replacing(2, 2),
      );
      expect([outcome, await heldAt(first, 2), await heldAt(first, 3)]).to.deep.equal(["it worked", 0, 0]);
    });

    it("do not let a thief destroy the key with two approved changes that remove different custodians", async () => {
      const first = await create("two");
      const changes: CompleteRecord[] = [];
      for (const [time, rotation] of [replacing(2, 2), { without: replacing(1, 1).without }].entries()) {
        await permit(client, "two", rotation, clock);
        const plan = await approveRotation(client, first, rotation);
        changes.push(await withhold(client.custodians, { ...plan, nonce: customerNonce(time, randomBytes) }, first));
      }
      const refresh = await withheldUpTo(2, first);
      const [ofTwo, ofOne] = changes as [CompleteRecord, CompleteRecord];
      for (const [place, version] of [refresh, ofOne, ofTwo, ofTwo].entries())
        await announce(client.custodians, version, first.plan.custodians.slice(place, place + 1)).catch(
          () => undefined,
        );
      expect(await codeOf(client.custodians.sign(refresh.record, MESSAGE))).to.equal("it worked");
    });

    for (const isListed of [false, true]) {
      it(`are erased at a removed custodian that returns after a refresh of ${isListed ? "a listed" : "an unlisted"} key`, async () => {
        const name = `refreshed-${isListed}`;
        const mandate = { standby: [], silence: 86_400, refresh: REFRESH, isListed };
        const key = newKey([...servers, ...spare.slice(0, 1)], 2, client.folder.identity.pin);
        const first = await createKey(client, name, { ...key, mandate });
        const removal = { without: replacing(3, 1).without };
        await permit(client, name, removal, clock);
        const [away] = spare as [CustodianServer];
        await away.stop();
        const second = await rotateKey(client, name, removal);
        await clock.advance(1_000 * REFRESH);
        const refresh = await withhold(liar, mandatedPlan(second, new Map(), custodianNonce(randomBytes)), second);
        await announce(liar, refresh);
        await storeSuccessor(client.folder, name, second, { ...refresh, steps: [] });
        await away.start();
        expect((await completePending(client, name)).unfinished).to.equal(undefined);
        expect(await heldAt(first, 3)).to.equal(0);
      });
    }

    it("are reported as long as a removed custodian has not confirmed the erasure", async () => {
      const first = await create("away");
      const key = new WholeKey(client, "away");
      const removal = { without: replacing(3, 1).without };
      await permit(client, "away", removal, clock);
      const [away] = spare as [CustodianServer];
      await away.stop();
      await key.rotate(removal);
      const warning = `${away.endpoint} may still hold older shares of away`;
      expect(key.warnings.join()).to.include(warning);
      await key.rotate({ without: [] });
      expect(key.warnings.join(), "after a refresh").to.include(warning);

      // Too few of the custodians that it knows remain to vouch for the newest version.
      for (const rotation of [
        { without: [], custodians: targetsOf(spare.slice(1)) },
        { without: replacing(0, 2).without },
      ]) {
        await permit(client, "away", rotation, clock);
        await key.rotate(rotation);
      }
      await away.start();
      await keepUp(client);
      expect(await heldAt(first, 3)).to.equal(0);
      expect((await client.folder.read("away")).unfinished).to.equal(undefined);
    });
  });
});
