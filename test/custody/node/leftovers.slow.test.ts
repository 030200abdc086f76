/** Files of keys that were deleted or never completed, and files that a read meets while they are written. */
import { randomBytes } from "node:crypto";
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { dealKey } from "../../../src/custody/core/ceremony.js";
import { STEP } from "../../../src/custody/core/message.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import type { CompleteRecord } from "../../../src/custody/core/succession.js";
import { createKey, firstPlan, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { Contacts } from "../../../src/custody/node/contacts.js";
import { readKey } from "../../../src/custody/node/share-vault.js";
import { deleteApproved, permit } from "../client/approving.js";
import { codeOf, newKey, revokedPins } from "../client/custodian-servers.js";
import { DAY, HOUR, MESSAGE, type World, announce, openWorld, refreshOf, withhold } from "./custody-world.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("what a custodian keeps of a key", () => {
  withoutDiskSynchronisation();
  let world: World;
  before(async () => void (world = await openWorld(5)));
  after(() => world.close());

  const everywhere = (record: KeyRecord): Promise<string[][]> =>
    Promise.all(world.servers.map((_, i) => world.foldersWith(i, record)));
  const nextDay = async (): Promise<void> => {
    await world.clock.advance(DAY);
    await world.look(0, 1, 2, 3, 4);
  };
  /** A key of the custodians 0, 1 and 3, which 2 has left, with 4 on standby. */
  const repaired = async (name: string): Promise<KeyRecord> => {
    const mandate = { standby: [3, 4].map(world.target), silence: 300 * 86_400, refresh: 0 };
    const first = await createKey(world.owner, name, { ...world.key(), mandate });
    revokedPins.add(bytesToHex(world.target(2).pin));
    await world.look(0);
    revokedPins.clear();
    return first;
  };
  const erase = async (name: string): Promise<void> => {
    await deleteApproved(world.owner, name);
    await world.clock.advance(HOUR);
    for (const { custodian } of world.servers) await custodian?.deleteDue();
  };

  it("stays while the key exists or its custodians are away, and is gone everywhere after its deletion", async () => {
    const first = await repaired("deleted");
    const living = [["keys", "steps"], ["keys", "steps"], ["steps"], ["keys", "steps"], ["standby"]];
    await nextDay();
    expect(await everywhere(first)).to.deep.equal(living);
    for (const i of [0, 1, 3]) await world.server(i).stop();
    await world.clock.advance(DAY);
    await world.look(2, 4);
    for (const i of [0, 1, 3]) await world.server(i).start();
    expect(await everywhere(first)).to.deep.equal(living);

    await erase("deleted");
    expect(await everywhere(first)).to.deep.equal([[], [], ["steps"], [], ["standby"]]);
    await nextDay();
    expect((await everywhere(first)).flat()).to.deep.equal([]);
  });

  it("is also gone if Swarmkeep 0.2.0 has deleted the key", async () => {
    const first = await repaired("earlier");
    const id = bytesToHex(first.plan.keyId);
    const steps: CompleteRecord[] = await world.withFiles(0, (_, files) => files.steps(id));
    await erase("earlier");
    const digest = new Uint8Array(32).fill(4);
    const signed = { part: digest, key: new Uint8Array(33).fill(2), signature: new Uint8Array(64).fill(5) };
    for (const i of [0, 1]) {
      await world.withFiles(i, async (_, files) => {
        await files.keepSteps(id, steps);
        await files.keepProofs(id, [{ record: digest, seat: 1, input: digest, request: digest, ...signed }]);
      });
    }
    for (let day = 0; day < 2; day++) await nextDay();
    expect((await everywhere(first)).flat()).to.deep.equal([]);
  });

  it("is deleted although a version is withheld, or its receipts have reached only one custodian", async () => {
    const { owner } = world;
    const first = await createKey(owner, "withheld", world.key());
    const second = await withhold(owner.custodians, refreshOf(first), first);
    await withhold(owner.custodians, refreshOf(second.record), second.record);
    await announce(owner.custodians, second, [world.target(0)]);
    await erase("withheld");
    expect((await everywhere(first)).flat()).to.deep.equal([]);
  });

  it("is gone from standby after the customer has taken the custodian off the list", async () => {
    const mandate = { standby: [world.target(4)], silence: 300 * 86_400, refresh: 0 };
    const first = await createKey(world.owner, "dismissed", { ...world.key(), mandate });
    const rotation = { without: [], mandate: { standby: [] } };
    await permit(world.owner, "dismissed", rotation, world.clock);
    await rotateKey(world.owner, "dismissed", rotation);
    await nextDay();
    expect(await world.foldersWith(4, first)).to.deep.equal([]);
  });

  it("is gone after a creation that too few have stored, but stays for a key whose receipts never arrived", async () => {
    const { owner, clock } = world;
    const { plan } = await firstPlan(owner, "begun", newKey(world.servers.slice(0, 3), 2, owner.folder.identity.pin));
    const coordination = owner.custodians.coordination(plan);
    const { record: givenUp, verdicts } = await dealKey({ plan, previous: undefined }, coordination);
    await coordination.ask(0, STEP.store, verdicts);
    const unannounced = await withhold(owner.custodians, { ...plan, keyId: new Uint8Array(randomBytes(16)) });
    await nextDay();
    expect(await world.foldersWith(0, givenUp)).to.deep.equal(["keys", "runs"]);
    await clock.advance(30 * DAY);
    for (const { custodian } of world.servers) await custodian?.deleteDue();
    await nextDay();
    expect((await everywhere(givenUp)).flat()).to.deep.equal([]);
    expect(await codeOf(owner.custodians.sign(unannounced.record, MESSAGE))).to.equal("it worked");
  });

  it("is deleted if the client begins an interrupted creation anew with plain recovery files", async () => {
    const key = { ...world.key(), recoveryTo: [await scratchFolder(), await scratchFolder()] };
    const { owner, clock } = world;
    const { coordination } = owner.custodians;
    owner.custodians.coordination = (...given) => {
      const real = coordination.apply(owner.custodians, given);
      const ask: typeof real.ask = (i, step, messages) =>
        step === STEP.store && i === 2 ? Promise.reject(new Error("away")) : real.ask(i, step, messages);
      return { ...real, ask };
    };
    expect(await codeOf(createKey(owner, "again", key))).to.equal("custody-silent");
    owner.custodians.coordination = coordination;
    const givenUp = (await owner.folder.read("again")).pending?.record as KeyRecord;
    const created = await createKey(owner, "again", key);
    await clock.advance(2 * HOUR);
    for (const { custodian } of world.servers) await custodian?.deleteDue();
    expect((await everywhere(givenUp)).flat()).to.deep.equal([]);
    expect(await codeOf(owner.custodians.sign(created, MESSAGE))).to.equal("it worked");
  });

  it("is not erased because a request for another key reads it while it is overwritten", async () => {
    const { owner, other } = world;
    const { plan } = await firstPlan(owner, "running", world.key());
    const coordination = owner.custodians.coordination(plan);
    await coordination.ask(0, STEP.join, []);
    const folder = join(world.server(0).folder, "custody", "runs");
    const file = join(
      folder,
      (await readdir(folder)).find((name) => name.startsWith(bytesToHex(plan.keyId))) as string,
    );
    const content = await readFile(file);
    // As a reader sees it that has opened the file before it was replaced.
    await writeFile(file, new Uint8Array(content.length));
    await createKey(other, "unrelated", world.key(other));
    await world.server(0).custodian?.deleteDue();
    expect(await readFile(file)).to.have.length(content.length);
    await world.withFiles(0, async () => undefined);
    expect(await codeOf(readFile(file)), "after a crash in its erasure").to.equal("ENOENT");
  });

  it("is read again if a write has overwritten it under the reader", async () => {
    const id = bytesToHex((await createKey(world.owner, "written", world.key())).plan.keyId);
    const file = join(world.server(0).folder, "custody", "keys", `${id}.sealed`);
    await world.withFiles(0, async (vault) => {
      const content = await readFile(file);
      await writeFile(file, new Uint8Array(content.length));
      const inTurn: typeof vault.inTurn = async (key, work) => {
        await writeFile(file, content);
        return vault.inTurn(key, work);
      };
      expect((await readKey({ key: (key) => vault.key(key), inTurn }, id))?.versions).to.have.length(1);
    });
  });
});

describe("a custodian that does not answer at an address", () => {
  it("counts as failing only if it has answered there, and answers at no other", () => {
    const contacts = new Contacts();
    const real = { pin: new Uint8Array(32), endpoint: "127.0.0.1:1" };
    const wrong = { ...real, endpoint: "127.0.0.1:2" };
    contacts.missed("b", wrong, 0);
    expect(contacts.hasFailed("b", wrong), "never answered").to.equal(false);
    contacts.answered("a", real, 1);
    contacts.answered("b", wrong, 1);
    contacts.missed("b", wrong, 2);
    expect(contacts.hasFailed("b", wrong), "a relay that was closed").to.equal(false);
    contacts.missed("a", real, 3);
    expect(contacts.hasFailed("a", real)).to.equal(true);
  });
});
