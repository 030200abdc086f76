/** One customer of a custodian, or one custodian of a key, cannot harm the keys of others. */
import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join as joinPath } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { STEP } from "../../../src/custody/core/message.js";
import { type KeyPlan, custodianNonce, encodePlan } from "../../../src/custody/core/plan.js";
import { encodeRecord } from "../../../src/custody/core/record.js";
import { encodeFinishRequest, encodeRunRequest } from "../../../src/custody/core/requests.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import { createKey, firstPlan, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { Custodian } from "../../../src/custody/node/custodian.js";
import { Mandates } from "../../../src/custody/node/mandates.js";
import { OPEN_RUNS } from "../../../src/custody/node/run-files.js";
import { codeOf, revokedPins } from "../client/custodian-servers.js";
import { HOUR, type World, announce, invented, openWorld, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("customers of the same custodians", () => {
  withoutDiskSynchronisation();
  let world: World;
  beforeEach(async () => void (world = await openWorld(4)));
  afterEach(() => world.close());

  const join = (custodian: Custodian | undefined, plan: KeyPlan, by = plan.customer): Promise<unknown> =>
    codeOf(
      (async () => custodian?.run(encodeRunRequest({ plan: encodePlan(plan), step: STEP.join, messages: [] }), by))(),
    );
  const another = (plan: KeyPlan): KeyPlan => ({ ...plan, keyId: new Uint8Array(randomBytes(16)) });

  it("cannot freeze a key by a record on standby with its id, also one that Swarmkeep 0.2.0 has stored", async () => {
    const { owner, other } = world;
    const first = await createKey(owner, "frozen", world.key());
    const targets = [0, 1, 2].map(world.target);
    const record = await invented({ ...first.plan, customer: other.folder.identity.pin }, targets);
    expect(await codeOf(announce(other.custodians, record, targets))).to.equal("custody-key-exists");
    expect(await world.foldersWith(0, first)).to.deep.equal(["keys"]);

    await world.withFiles(0, (_, files) => files.keepStandby(bytesToHex(first.plan.keyId), record));
    expect(await world.foldersWith(0, first)).to.deep.equal(["keys"]);
    expect((await rotateKey(owner, "frozen", { without: [] })).plan.version).to.equal(2);
  });

  it("cannot have a custodian replaced by naming a wrong address for it", async () => {
    const { owner, other, target, server, clock } = world;
    const mandate = { standby: [], silence: 3_600, refresh: 0 };
    const custodians = world.key().custodians.with(2, { ...target(2), endpoint: target(3).endpoint, shares: 1 });
    const { plan } = await firstPlan(other, "wrong", { ...world.key(other), custodians, mandate });
    // The client passes on the messages, so that the addresses in its plan need not be right.
    const real = other.custodians.coordination({ ...plan, custodians: world.key().custodians });
    const ask: typeof real.ask = async (i, step, messages) =>
      (server(i).custodian as Custodian).run(
        encodeRunRequest({ plan: encodePlan(plan), step, messages }),
        plan.customer,
      );
    const agreed = await dealKey({ plan, previous: undefined }, { ...real, ask });
    const receipts = await storeKey(agreed, { ...real, ask });
    await announce(other.custodians, { record: agreed.record, receipts }, [0, 1, 2].map(target));

    const first = await createKey(owner, "victim", { ...world.key(), mandate: { ...mandate, standby: [target(3)] } });
    for (let look = 0; look < 6; look++) {
      await world.look(0, 1, 2);
      await clock.advance(HOUR / 2);
    }
    expect(await owner.custodians.successor(first)).to.equal(undefined);
  });

  it("do not lose their runs to a dishonest custodian, which cannot prevent its own replacement by them", async () => {
    const { owner, other, target, server, clock } = world;
    await createKey(other, "unrelated", world.key(other));
    const mandate = { standby: [target(3)], silence: 86_400, refresh: 3_600 };
    const first = await createKey(owner, "mandated", { ...world.key(), mandate });
    await clock.advance(HOUR);
    const refresh = (): KeyPlan => mandatedPlan(first, new Map(), custodianNonce(randomBytes));
    for (let i = 0; i < 70; i++)
      expect(await join(server(1).custodian, refresh(), target(2).pin)).to.equal("it worked");
    const runs = await readdir(joinPath(server(1).folder, "custody", "runs"));
    expect(runs).to.have.length(OPEN_RUNS.ofKey);
    expect((await rotateKey(other, "unrelated", { without: [] })).plan.version).to.equal(2);

    for (let i = 0; i < 3; i++) await withhold(world.as(2), refresh(), first);
    revokedPins.add(bytesToHex(target(2).pin));
    await world.look(0);
    const repaired = await owner.custodians.successor(first);
    expect(repaired?.record.plan.custodians.map(({ pin }) => pin)).to.deep.equal([0, 1, 3].map((i) => target(i).pin));
  });

  it("have their own places for runs, also after a restart, and get them back after an hour", async () => {
    const { owner, other, server, clock } = world;
    const { plan } = await firstPlan(other, "many", world.key(other));
    for (let i = 0; i < OPEN_RUNS.ofCustomer; i++) await join(server(0).custodian, another(plan));
    await world.withFiles(0, async () => undefined);
    expect(await join(server(0).custodian, another(plan))).to.equal("custody-full");
    expect(await codeOf(createKey(owner, "own", world.key()))).to.equal("it worked");
    await clock.advance(HOUR + 1_000);
    await server(0).custodian?.deleteDue();
    expect(await readdir(joinPath(server(0).folder, "custody", "runs"))).to.deep.equal([]);
    expect(await join(server(0).custodian, another(plan))).to.equal("it worked");
  });

  it("have their own places for keys, which records on standby and unfinished keys take too", async () => {
    const { owner, other, target, server, clock } = world;
    const { plan } = await firstPlan(other, "many", world.key(other));
    await withhold(other.custodians, plan);
    await announce(other.custodians, await invented(another(plan), [target(0)]), [target(0)]);
    await world.withFiles(0, async (vault, files) => {
      const signatures = nativeSignatures;
      const custodian = await Custodian.open({
        vault,
        mandates: new Mandates({ files, signatures, nowSeconds: () => clock.now() / 1_000 }),
        identity: server(0).identity,
        customers: [owner.pin, other.pin],
        maximumKeys: 2,
        signatures,
        nowMilliseconds: () => clock.now(),
      });
      expect(await join(custodian, another(plan))).to.equal("custody-full");
      const { record, receipts } = await invented(another(plan), [target(0)]);
      const finish = encodeFinishRequest({ record: encodeRecord(record), receipts });
      expect(await codeOf(custodian.finish(finish, plan.customer))).to.equal("custody-full");
      expect(await join(custodian, (await firstPlan(owner, "own", world.key())).plan)).to.equal("it worked");
    });
  });
});
