import { cp, rename, rm, writeFile } from "node:fs/promises";

import { expect } from "chai";
import { Wallet, getBytes } from "ethers";

import type { ClientRequest } from "../../../src/base/net/client.js";
import { RemoteError } from "../../../src/base/net/error-body.js";
import { FleetMetrics } from "../../../src/fleet/answers/fleet-metrics.js";
import { channelKeysPath } from "../../../src/fleet/batch-folder.js";
import { release, withhold } from "../../../src/fleet/channel-keys/keyed-batch.js";
import type { KeyMember } from "../../../src/fleet/channel-keys/members.js";
import { shortagesOf } from "../../../src/fleet/channel-keys/report.js";
import { BATCHES_IN_A_ROUND } from "../../../src/fleet/channel-keys/round.js";
import { missingOf, surveyKeys } from "../../../src/fleet/channel-keys/survey.js";
import { MAXIMUM_DELIVERIES } from "../../../src/fleet/factory.js";
import { decodePreSharedKeys, encodeKeyCounts, encodePreSharedKeys } from "../../../src/ca/core/messages.js";
import { transferFleet } from "../../ledger/support/events.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { NOW } from "../../ca/core/fixtures.js";
import { type KeyWorld, type StoringMember, keyWorld } from "./key-world.js";

const account = (number: number): string => `0x${`a${number}`.repeat(20)}`;
const postsTo = ({ requests }: StoringMember): ClientRequest[] => requests.filter(({ method }) => method === "POST");
const answering = (member: KeyMember, method: string, answer: () => Uint8Array): KeyMember => ({
  ...member,
  request: async (request) => (request.method === method ? { body: answer() } : member.request(request)),
});
const lost = (): never => {
  throw new Error("connection lost");
};

describe("a round of channel keys", () => {
  let world: KeyWorld;
  let members: StoringMember[];
  let first: StoringMember;
  const refused = (some: readonly StoringMember[] = members): number[] => some.map(world.refusedBy);

  beforeEach(async () => {
    world = await keyWorld();
    members = await Promise.all([1, 2, 3, 4].map((number) => world.member(account(number))));
    first = members[0]!;
  });
  after(removeScratchFolders);

  it("supplies members that the factory did not know, and then only asks, without opening a secret", async () => {
    await world.addBatch({ count: 257, accounts: [first.account] });
    await world.round(members);
    await world.addBatch();
    await world.round(members);
    expect(refused()).to.deep.equal([0, 0, 0, 0]);
    expect(postsTo(first)).to.have.length(2);
    const restarted = await world.member(first.account);
    expect((await world.round([restarted], { sealer: undefined as never })).map(missingOf)).to.deep.equal([0, 0]);
    expect(restarted.requests).to.have.length(1);
  });

  it("sends a member what a restore or the loss of its folder took", async () => {
    const [backup, attempts] = [await scratchFolder(), new Map()];
    await world.addBatch();
    await world.round([first]);
    await cp(first.folder, backup, { recursive: true });
    await world.addBatch();
    for (const [folder, messages] of [
      [first.folder, 1],
      [backup, 1],
      [await scratchFolder(), 2],
    ] as const) {
      const again = await world.member(first.account, { folder });
      for (let i = 0; i < 2; i++) await world.round([again], { attempts });
      expect([world.refusedBy(again), postsTo(again).length]).to.deep.equal([0, messages]);
    }
  });

  it("reports lost requests and invalid answers as missing keys, until a later round succeeds", async () => {
    await world.addBatch();
    const faulty = [
      answering(first, "POST", lost),
      answering(members[1]!, "GET", lost),
      answering(members[2]!, "GET", () => Uint8Array.of(0xff)),
      members[3]!,
    ];
    const [shortage] = shortagesOf(await world.round(faulty), 3);
    expect(shortage).to.deep.include({ members: [1, 2, 3].map(account), keys: 6, blocksEnrolment: false });
    expect(shortage?.message).to.contain(`${first.account} lacks 2 (connection lost)`);
    const gauges = new FleetMetrics();
    const measure = async (): Promise<string[] | null> => {
      const holdings = await surveyKeys({ registrar: world.wallet.address, batches: world.batches, members });
      gauges.readKeys({ holdings, shortages: shortagesOf(holdings, 3), unread: [] });
      return (await gauges.metrics.text()).match(/(keys|batches)_count\{.*/g);
    };
    expect(await measure()).to.deep.equal(['keys_count{fleet="1"} 6', 'batches_count{fleet="1"} 1']);
    await world.round(members);
    expect(await measure()).to.deep.equal(['keys_count{fleet="1"} 0', 'batches_count{fleet="1"} 0']);
  });

  it("limits the work for a member that always claims to have nothing, and leaves out no batch", async () => {
    for (let i = 0; i <= BATCHES_IN_A_ROUND; i++) await world.addBatch({ count: 1 });
    const [liar, attempts] = [answering(first, "GET", () => encodeKeyCounts([])), new Map()];
    await world.round([liar], { attempts });
    expect(postsTo(first)).to.have.length(BATCHES_IN_A_ROUND);
    await world.round([liar], { attempts });
    expect(world.refusedBy(first)).to.equal(0);
    for (let i = 0; i < 18; i++) await world.round([liar], { attempts });
    expect(postsTo(first)).to.have.length(6 * world.batches.length);
  });

  it("lets no member pass its message on to another", async () => {
    await world.addBatch();
    await world.round([first]);
    const [post, other] = [postsTo(first)[0]!, members[1]!];
    expect(await codeOf(other.request(post))).to.equal("wrong-member");
    const body = encodePreSharedKeys({
      ...decodePreSharedKeys(post.body as Uint8Array),
      recipient: getBytes(other.account),
    });
    expect(await codeOf(other.request({ ...post, body }))).to.equal("not-registrar");
  });

  it("a member refuses channel keys without a recipient, which one that poses as old could pass on", async () => {
    await world.addBatch();
    const [body = new Uint8Array()] = await world.unaddressed(account(6));
    expect(await codeOf(first.request({ method: "POST", path: "/v1/psk", body }))).to.equal("wrong-member");
  });

  it("keeps or restores a member's own keys against a later stored message without a recipient", async () => {
    await world.addBatch();
    await world.round([first]);
    const others = await Promise.all(members.slice(0, 2).map((one) => world.withUnaddressed(one, account(6))));
    expect(refused(others)).to.deep.equal([0, 2]);
    await world.round(others);
    expect(refused([...others, await world.member(account(2))])).to.deep.equal([0, 0, 0]);
  });

  it("sends a former registrar's keys only once the new one has released them, whatever f members say", async () => {
    const { batch, fleetId } = await world.addBatch();
    await world.round(members);
    const wallet = Wallet.createRandom();
    transferFleet(world.projection, fleetId, wallet.address);
    const liar = answering(first, "GET", () => encodeKeyCounts([{ base: batch.facts.base, all: 2, addressed: 2 }]));
    const [shortage] = shortagesOf(await world.round(members.with(0, liar as StoringMember), { wallet }), 3);
    expect(shortage?.remedy).to.contain("--withhold");
    expect(refused()).to.deep.equal([2, 2, 2, 2]);
    await release(batch, wallet.address);
    await world.round(members, { wallet });
    expect(refused()).to.deep.equal([0, 0, 0, 0]);
  });

  it("continues with a batch that an earlier version has sent to more than f members", async () => {
    const { batch } = await world.addBatch();
    for (const i of [0, 1]) members[i] = await world.withUnaddressed(members[i]!);
    await rm(batch.file("psk", `released-by-${world.wallet.address.toLowerCase()}`));
    await world.round(members);
    expect(refused([await world.member(first.account), ...members.slice(1)])).to.deep.equal([0, 0, 0, 0]);
  });

  it("needs the deliveries' own passphrase once for each new member", async () => {
    await world.addBatch({ devicePassphrase: "of the devices", accounts: [1, 2, 3].map(account) });
    expect(shortagesOf(await world.round(members), 3)[0]?.remedy).to.contain("--device-passphrase-file");
    expect(refused()).to.deep.equal([0, 0, 0, 2]);
    await world.round(members, { passphrases: ["another", "of the devices"] });
    const emptied = await world.member(account(4), { folder: await scratchFolder() });
    await world.round([emptied]);
    expect(refused([members[3]!, emptied])).to.deep.equal([0, 0]);
  });

  it("sends the rest once if a delivery was erased, and its key when it is back", async () => {
    const { batch } = await world.addBatch({ count: 3 });
    await writeFile(batch.file(...channelKeysPath(account(2))), "damaged");
    await rename(batch.file("devices", "0"), batch.file("away"));
    await world.round(members);
    expect(shortagesOf(await world.round(members), 3)[0]?.remedy).to.contain("Restore the deliveries");
    expect([refused(), postsTo(first).length]).to.deep.equal([[1, 1, 1, 1], 1]);
    await rename(batch.file("away"), batch.file("devices", "0"));
    await world.round(members);
    expect(refused()).to.deep.equal([0, 0, 0, 0]);
  });

  it("sends no keys to a member that poses as a version without key counts", async () => {
    await world.addBatch();
    const posing = answering(first, "GET", () => {
      throw new RemoteError("there is no such route", { status: 404, kind: "usage", code: "not-found", advice: "" });
    });
    const [shortage] = shortagesOf(await world.round([posing, ...members.slice(1)]), 3);
    expect(shortage?.message).to.contain(`${first.account} was not checked (there is no such route)`);
    expect(postsTo(first)).to.deep.equal([]);
    const recipients = members.flatMap(postsTo).map(({ body }) => decodePreSharedKeys(body as Uint8Array).recipient);
    expect(recipients).to.deep.equal([2, 3, 4].map((number) => getBytes(account(number))));
  });

  it("names damaged deliveries, sends the other keys, and does not call the batch blocked", async () => {
    const { batch } = await world.addBatch({ count: 5 });
    for (const position of ["1", "3"]) await writeFile(batch.file("devices", position, "psk.sealed"), "");
    const [shortage] = shortagesOf(await world.round(members), 3);
    expect(refused()).to.deep.equal([2, 2, 2, 2]);
    expect(shortage?.message).to.contain("devices/1, devices/3");
    expect(shortage?.blocksEnrolment).to.equal(false);
  });

  it("sends a partial list, and asks for the passphrase that the rest needs", async () => {
    const { batch } = await world.addBatch({ devicePassphrase: "of the devices" });
    await rename(batch.file("devices", "0"), batch.file("away"));
    await world.round([first], { passphrases: ["of the devices"] });
    await rename(batch.file("away"), batch.file("devices", "0"));
    const emptied = await world.member(first.account, { folder: await scratchFolder() });
    expect(shortagesOf(await world.round([emptied]), 1)[0]?.remedy).to.contain("--device-passphrase-file");
    expect(world.refusedBy(emptied)).to.equal(1);
  });

  it("reports stored keys without a recipient as unconfirmed, not as blocking", async () => {
    await world.addBatch();
    await world.withUnaddressed(first);
    const [shortage] = shortagesOf(await world.round([answering(await world.member(first.account), "POST", lost)]), 1);
    expect(shortage?.blocksEnrolment).to.equal(false);
    expect(shortage?.message).to.contain("has 2 unconfirmed");
  });

  it("sends no withheld keys, although most members have them", async () => {
    const { batch } = await world.addBatch();
    await world.round(members.slice(1));
    await withhold(batch);
    await world.round(members);
    expect(postsTo(first)).to.deep.equal([]);
  });

  it("ends the turn of a slow member", async () => {
    for (let i = 0; i < 2; i++) await world.addBatch();
    await world.round([first], { nowSeconds: () => NOW + 19 * postsTo(first).length });
    expect(postsTo(first)).to.have.length(1);
  });

  it("has metrics for the other batches if one is unread, and keeps those of an unread fleet", async () => {
    await world.addBatch();
    const [gauges, unread] = [new FleetMetrics(), [new Error("damaged")]];
    const holdings = await world.round([answering(first, "POST", lost)]);
    gauges.readKeys({ holdings, shortages: shortagesOf(holdings, 1), unread });
    gauges.readKeys({ holdings: [], shortages: [], unread });
    expect(await gauges.metrics.text())
      .to.contain('keys_count{fleet="1"} 2')
      .and.to.contain("errors_count 1");
  });

  it("has room for the largest batch in one message", () => {
    const keys = Array.from({ length: MAXIMUM_DELIVERIES }, (_, i) => ({
      index: 2 ** 39 + i,
      key: new Uint8Array(32),
    }));
    const body = encodePreSharedKeys({
      fleetId: 1,
      expiry: 1,
      keys,
      signature: new Uint8Array(65),
      recipient: new Uint8Array(20),
    });
    expect(decodePreSharedKeys(body).keys).to.have.length(MAXIMUM_DELIVERIES);
  });
});
