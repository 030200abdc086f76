/** Shards that a holder accepts from a fleet's registrar, limited so that there is space for other fleets. */
import { expect } from "chai";
import { type HDNodeWallet, Wallet, getBytes } from "ethers";

import type { Projection } from "../../../src/ledger/projection.js";
import { ShardMapState, type ShardEvent } from "../../../src/shards/ledger/shard-map-state.js";
import {
  contentHash,
  deliveryContent,
  encodeShardRequest,
  encodeSignedContent,
  type ShardDelivery,
} from "../../../src/shards/core/messages.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { openPackStore } from "../../../src/shards/store/pack-store.js";
import type { ShardStore } from "../../../src/shards/store/shard-store.js";
import { Holding } from "../../../src/shards/node/holding.js";
import { meshContext } from "../../../src/committee/node/mesh-context.js";
import { meshId } from "../../ca/core/fixtures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { addresses } from "../../committee/node/addresses.js";

const NOW = 1_900_000_000;
const QUOTA = 1 << 16;
const context = meshContext(meshId, 31337n, addresses);
/** Fleet 1 has devices 0 to 255, and fleet 2 those from 256 on. Each has a separate registrar. */
const registrars: Record<number, HDNodeWallet> = { 1: Wallet.createRandom(), 2: Wallet.createRandom() };
const SAFE_ID = new Uint8Array(32).fill(7);

describe("shards accepted by a holder", () => {
  let store: ShardStore;
  let holding: Holding;
  let book: ShardMapState;
  after(removeScratchFolders);
  beforeEach(async () => {
    store = await openPackStore({ folder: await scratchFolder(), quota: QUOTA });
    book = new ShardMapState();
    const fleets = new Map(Object.entries(registrars).map(([id, { address }]) => [BigInt(id), { registrar: address }]));
    const projection = {
      stateOf: () => book,
      fleets,
      grants: fleets,
      batchOf: (index: bigint) => ({ fleetId: index < 256n ? 1n : 2n }),
    } as unknown as Projection;
    holding = new Holding({
      context,
      ledger: { projection },
      store,
      quota: QUOTA,
      nowSeconds: () => NOW,
    });
  });
  afterEach(() => store.close());

  const row = (device: number, id = SAFE_ID, length = 48) => ({
    id,
    device,
    bytes: new Uint8Array(length).fill(device),
  });

  async function take(delivery: ShardDelivery): Promise<string> {
    const content = deliveryContent(delivery);
    const expiry = NOW + 60;
    const values = { fleetId: delivery.fleetId, contentHash: contentHash(content), expiry };
    const digest = statementDigest(context.separators.shards, "ShardDelivery", values);
    const signature = getBytes((registrars[delivery.fleetId] as HDNodeWallet).signingKey.sign(digest).serialized);
    return holding.take(encodeSignedContent({ content, expiry, signature })).then(
      () => "taken",
      (error: { code: string }) => error.code,
    );
  }

  function rotate(fleetId: number, version: number): void {
    const terms = { version, validFrom: NOW - 10, validUntil: NOW + 3_600, graceSeconds: 60 };
    const args = { fleetId: BigInt(fleetId), subject: 0n, terms, holders: "0x" };
    book.apply({ contract: "shards", name: "MapRotated", args } as unknown as ShardEvent);
  }

  it("accepts shards only for the next four versions, and only of the devices that they name", async () => {
    expect(await take({ fleetId: 1, subject: 0, version: 4, shards: [row(3)] })).to.equal("taken");
    expect(await take({ fleetId: 1, subject: 0, version: 5, shards: [row(3)] })).to.equal("version-ahead");
    rotate(1, 1);
    expect(await take({ fleetId: 1, subject: 0, version: 5, shards: [row(3)] })).to.equal("taken");
    expect(await take({ fleetId: 1, subject: 4, version: 1, shards: [row(3)] })).to.equal("taken");
    expect(await take({ fleetId: 1, subject: 9, version: 1, shards: [row(3)] })).to.equal("wrong-subject");
    expect(await take({ fleetId: 1, subject: 4, version: 2, shards: [row(3), row(4)] })).to.equal("wrong-subject");
  });

  it("keeps only a fleet's 64 newest shard versions that are not on the ledger", async () => {
    rotate(1, 1);
    await take({ fleetId: 1, subject: 0, version: 1, shards: [row(0)] });
    for (let device = 0; device < 70; device++) {
      expect(await take({ fleetId: 1, subject: device + 1, version: 1, shards: [row(device)] })).to.equal("taken");
    }
    const kept = store.usage().map(({ collection }) => collection);
    expect(kept).to.have.lengthOf(65).and.to.include("1-0-1").and.to.include("1-70-1").and.to.not.include("1-6-1");
  });

  it("keeps no shards of a version that was pruned from the ledger's state", async () => {
    await take({ fleetId: 1, subject: 0, version: 1, shards: [row(3)] });
    for (const version of [1, 2, 3]) rotate(1, version);
    book.prune({ time: NOW + 31 * 86_400, block: 0, officesFrom: 0 });
    expect(book.version(1n, 0n, 1)).to.equal(undefined);
    expect(await holding.deleteExpired()).to.deep.equal(["1-0-1"]);
    expect(await take({ fleetId: 1, subject: 0, version: 1, shards: [row(3)] })).not.to.equal("taken");
    expect(await take({ fleetId: 1, subject: 0, version: 7, shards: [row(3)] })).to.equal("taken");
  });

  it("keeps the two newest shard versions when the clock jumps a year ahead", async () => {
    let seen = NOW;
    const ledger = { projection: { stateOf: () => book } as unknown as Projection };
    const ahead = new Holding({ context, ledger, store, nowSeconds: () => NOW + 365 * 86_400, witnessed: () => seen });
    for (const version of [1, 2, 3]) {
      await take({ fleetId: 1, subject: 0, version, shards: [row(3)] });
      rotate(1, version);
      expect(await ahead.deleteExpired()).to.deep.equal(version === 3 ? ["1-0-1"] : []);
    }
    seen += 86_400;
    expect(await ahead.deleteExpired()).to.deep.equal(["1-0-2", "1-0-3"]);
  });

  it("refuses shards beyond the registrar's share of the storage", async () => {
    const large = Array.from({ length: 4 }, (_, i) => row(300, new Uint8Array(32).fill(i), 8_000));
    expect(await take({ fleetId: 2, subject: 0, version: 1, shards: large })).to.equal("taken");
    expect(await take({ fleetId: 2, subject: 0, version: 2, shards: large })).to.equal("share-full");
    expect(await take({ fleetId: 1, subject: 0, version: 1, shards: [row(3)] })).to.equal("taken");
  });

  it("keeps the shards of two fleets apart even if their ids collide", async () => {
    rotate(1, 1);
    rotate(2, 1);
    await take({ fleetId: 1, subject: 0, version: 1, shards: [row(3)] });
    await take({ fleetId: 2, subject: 0, version: 1, shards: [row(300)] });
    const give = (index: number) =>
      holding.give(encodeShardRequest([SAFE_ID]), { index, scope: "grp:a" } as Parameters<Holding["give"]>[1]);
    expect((await give(3)).shards).to.deep.equal([row(3).bytes]);
    expect((await give(300)).shards).to.deep.equal([row(300).bytes]);
    expect((await give(4)).shards).to.deep.equal([null]);
  });
});
