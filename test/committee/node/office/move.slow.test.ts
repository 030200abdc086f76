/** A validator's part in a move to other contracts, with the contracts in this process. */
import { expect } from "chai";
import { type Filter, getBytes, hexlify, parseEther } from "ethers";

import type { CeremonyKind } from "../../../../src/base/crypto/transcript.js";
import type { Endpoint } from "../../../../src/ledger/endpoint.js";
import { LateRecords } from "../../../../src/ledger/late-records.js";
import { MeshHistory } from "../../../../src/ledger/mesh-history.js";
import { MeshReader } from "../../../../src/ledger/mesh-reader.js";
import { Places, placesOf } from "../../../../src/ledger/places.js";
import { Projection, type SavedProjection } from "../../../../src/ledger/projection.js";
import { TransactionSender } from "../../../../src/ledger/sender.js";
import { decodeLedgerState, ledgerStatePieces } from "../../../../src/ledger/state-codec.js";
import { LedgerSource } from "../../../../src/ledger/source.js";
import { Allowance } from "../../../../src/ledger/spending/allowance.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { systemClock } from "../../../../src/base/runtime/clock.js";
import { type Logger, silentLogger } from "../../../../src/base/runtime/log.js";
import type { RepeatedCall, RepeatedSender } from "../../../../src/committee/node/chain/repeated-sender.js";
import type { Replayed } from "../../../../src/committee/node/office/ceremony-archive.js";
import { type CeremonyOptions, CeremonyRunner } from "../../../../src/committee/node/office/ceremony.js";
import { COPY_STAGGER_SECONDS, LateCopying } from "../../../../src/committee/node/office/late-copying.js";
import { EntryWatch, ensureRegistered } from "../../../../src/committee/node/office/membership.js";
import { PAUSE_SECONDS } from "../../../../src/committee/node/office/move-pause.js";
import { MoveWatch, type MoveWatchOptions } from "../../../../src/committee/node/office/move-watch.js";
import { RELEASES } from "../../../../src/ledger/release.js";
import { RotationRunner } from "../../../../src/committee/node/office/rotation.js";
import { stakeLimit } from "../../../../src/committee/node/office/stake-limit.js";
import { type MeshContext, meshContext } from "../../../../src/committee/node/mesh-context.js";
import { type FinalisedBlock, SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { impostorOf } from "../../../contracts/false-successors.js";
import { DAY, type Mesh, officeOf, secretOf, word } from "../../../contracts/mesh.js";
import {
  FIRST_BATCH,
  adoptAll,
  deploySuccessor,
  install,
  nameSuccessor,
  register,
  reportTwoHeads,
  revoke,
} from "../../../contracts/move-fixture.js";
import { type Deployer, release1, release2, release3, release4 } from "../../../contracts/releases.js";
import { HOLDERS, mapOf } from "../../../contracts/shard-map-fixture.js";
import { endpointOf } from "../../../ledger/support/chain.js";
import { type MovingMesh, movingMesh, walletOf } from "../../../ledger/support/moving-mesh.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { ShardMapState } from "../../../../src/shards/ledger/shard-map-state.js";
import { proveShardMaps } from "../../../../src/shards/ledger/map-proof.js";

/** The members with the first and the second turn in epoch 1, and the one with the first in epoch 2. */
const [FIRST, SECOND, FIRST_AFTER] = [1, 2, 2];

let moving: MovingMesh;
let from: Mesh;
let next: Mesh;
let endpoint: Endpoint;
let source: LedgerSource;
let history: MeshHistory;
let context: MeshContext;
let projection: Projection;
let read: number;
let senders: TransactionSender[];
let warnings: unknown[];

/** Gives each test of the suite the mesh with all records copied, and a reader that has seen no block yet. */
function withMove(former: Deployer, successor?: Deployer, parameters?: { minimumStake: bigint }): void {
  before(async () => {
    moving = await movingMesh(former, successor, parameters);
    ({ from, next } = moving);
  });
  after(() => moving.close());
  after(removeScratchFolders);
  beforeEach(async () => {
    await moving.reset();
    await adoptAll(from, next);
    const { file } = moving;
    endpoint = endpointOf(file.rpc[0] as string);
    source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
    const places = Places.of((await placesOf(file.anchor, endpoint.provider)).first.addresses);
    history = new MeshHistory({ source, places, mesh: { meshId: file.meshId, chainId: file.chainId } });
    context = meshContext(getBytes(from.meshId), from.chainId, places.first.addresses, places);
    [projection, read, senders, warnings] = [new Projection().register(ShardMapState), 0, [], []];
  });
  afterEach(() => {
    for (const sender of senders) sender.close();
    source.close();
  });
}

/** Applies the events up to the newest block, which is final. */
async function follow(): Promise<FinalisedBlock> {
  const block = await source.finalised();
  if (block.number > read)
    for (const log of await history.logs(read + 1, block.number)) projection.apply(history.decode(log));
  read = block.number;
  return block;
}

async function optionsOf(i: number, ether?: string): Promise<MoveWatchOptions> {
  const { provider } = endpoint;
  const settings = {
    endpoint: "validator.example:8443",
    scope: "geo:u33dc",
    ...(ether && { stakeWei: String(parseEther(ether)) }),
  };
  const stake = () => stakeLimit({ settings, places: context.places, projection, provider });
  const allowance = new Allowance({ daemon: "validator run", folder: await scratchFolder(), stake });
  const sender = new TransactionSender({ endpoint, wallet: walletOf(i), pollMs: 20, allowance });
  senders.push(sender);
  const keys = { blsSecret: secretOf(200n + BigInt(i)), tls: await tlsIdentity(await generateTlsKey()) };
  const log = { info: () => undefined, warn: (text: unknown) => warnings.push(text) } as unknown as Logger;
  return {
    context,
    projection,
    provider,
    sender,
    keys,
    settings,
    bls: blstBls,
    log,
    Shards: ShardMapState,
  } as unknown as MoveWatchOptions;
}

const watchOf = async (i: number): Promise<MoveWatch> => new MoveWatch(await optionsOf(i));
const hold = (bit: bigint) => from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << bit]);
const stateOf = async (i: number): Promise<bigint> => (await next.registry.validator(walletOf(i))).state;

async function takeOver(): Promise<void> {
  for (const i of [0, 1, 2]) if ((await stateOf(i)) === 1n) await register(next, i);
  await next.groupKeys.takeOver();
}

describe("a validator whose next contracts require a stake of 9,000 ether instead of 1", () => {
  const minimumStake = parseEther("9000");
  withMove(release2, undefined, { minimumStake });
  const step = async (i: number, ether?: string) => new MoveWatch(await optionsOf(i, ether)).step(await follow());
  const paid = () => from.on.ethers.provider.getBalance(next.registry);

  it("pays nothing, with or without a seat, unless its operator has set as much", async () => {
    for (const i of [0, 5])
      for (const ether of [undefined, "8999"]) expect(await codeOf(step(i, ether))).to.equal("spending-limit");
    expect(await paid()).to.equal(0n);
    await step(0, "9001");
    expect(await paid()).to.equal(parseEther("9001"));
  });

  it("pays nothing after the move either", async () => {
    for (const i of [0, 1, 2]) await step(i, "9000");
    await takeOver();
    await follow();
    const late = { ...(await optionsOf(5)), registry: next.registry };
    expect(await codeOf(ensureRegistered(late))).to.equal("spending-limit");
    expect(await paid()).to.equal(3n * minimumStake);
    expect(await stakeLimit({ ...late, places: context.places })).to.equal(parseEther("1"));
  });
});

describe("a validator of a mesh that moves to contracts that ignore their predecessor", () => {
  withMove(release4);
  /** The members by their stagger in epoch 2. */
  const TURNS = [2, 3, 0, 1] as const;
  const step = async (i: number): Promise<void> => (await watchOf(i)).step(await follow());
  const barred = (...indexes: number[]) => Promise.all(indexes.map((index) => next.revocations.isRevoked(index)));

  it("confirms what changed just before the move, and nothing that was sent to the old contracts after it", async () => {
    const shards = from.shards.connect(from.registrar);
    const { validUntil } = (await shards.mapOf(1, 0, 3)).terms;
    await hold(5n);
    await shards.shorten(1, 0, 3, validUntil - 9n, 0);
    await takeOver();
    await hold(6n);
    await shards.invalidate(1, 0, 3);

    await step(TURNS[0]);
    const sent = await endpoint.provider.getTransactionCount(walletOf(TURNS[0]));
    await step(TURNS[0]);
    await step(TURNS[2]);
    await step(TURNS[3]);
    expect(await barred(5, 6)).to.deep.equal([false, false]);
    expect(await endpoint.provider.getTransactionCount(walletOf(TURNS[0]))).to.equal(sent);
    await step(TURNS[1]);
    expect(await barred(5, 6)).to.deep.equal([true, false]);
    const { terms, invalidated } = await next.shards.mapOf(1, 0, 3);
    expect([terms.validUntil, invalidated]).to.deep.equal([validUntil - 9n, false]);

    await follow();
    expect(projection.missingWords.words.size).to.equal(0);
    const versions = projection.stateOf(ShardMapState).versions(1n, 0n);
    await proveShardMaps(new MeshReader(source, history.places), versions, await source.finalised());
  });

  it("confirms a revocation that only a snapshot shows, in the place of a silent member", async () => {
    await revoke(from, [0], [1n << 4n]);
    await takeOver();
    await follow();
    const saved = decodeLedgerState(Buffer.concat([...ledgerStatePieces(projection.save())])) as SavedProjection;
    projection = new Projection().register(ShardMapState);
    projection.restore(saved);
    const { addresses: former } = context.places.first;
    // The events with the revocation's statement are out of reach.
    const options = { former, next: context.addresses, from: read + 1 };
    const [first, third, last] = await Promise.all(
      [TURNS[0], TURNS[2], TURNS[3]].map(async (i) => new LateCopying({ ...(await optionsOf(i)), ...options })),
    );
    const block = await follow();
    for (const copying of [first, third, last]) await copying?.step(block);
    expect(await barred(4)).to.deep.equal([false]);
    await last?.step({ ...block, timestamp: block.timestamp + COPY_STAGGER_SECONDS });
    expect(await barred(4)).to.deep.equal([true]);
  });

  it("does not get back a TLS key that it has replaced during the move, with or without a seat", async () => {
    const [seated, leaving] = [0, 5];
    for (const i of [seated, leaving]) await step(i);
    await (
      await optionsOf(leaving)
    ).sender.send({
      to: context.addresses.registry,
      data: from.registry.interface.encodeFunctionData("exit"),
      action: "exit",
    });
    const pins: string[] = [];
    for (const i of [seated, leaving]) {
      const [block, restarted] = [await follow(), await optionsOf(i)];
      await ensureRegistered({ ...restarted, registry: from.registry });
      await new MoveWatch(restarted).step(block);
      pins.push(hexlify(restarted.keys.tls.pin));
    }
    const accepted = async () => {
      await follow();
      return [seated, leaving].map((i) => projection.member(walletOf(i).address)?.contact?.tlsPin);
    };
    expect(await accepted()).to.deep.equal(pins);
    await takeOver();
    expect(await accepted(), "after the move").to.deep.equal(pins);
  });

  it("raises no alarm about its account key if it has changed its address during the move", async () => {
    const [block, before] = [await follow(), await optionsOf(FIRST)];
    await new MoveWatch(before).step(block);
    const settings = { ...before.settings, endpoint: "elsewhere.example:8443" };
    const restarted = { ...before, settings, registry: from.registry, log: silentLogger };
    await ensureRegistered(restarted);
    await new MoveWatch(restarted).step(await follow());
    const entry = new EntryWatch(restarted);
    entry.advance((await follow()).number);
    await takeOver();
    entry.advance((await follow()).number);
    expect(entry.accountWarning).to.equal(undefined);
  });

  it("repeats a revocation that reached the old list after the move", async () => {
    await takeOver();
    await revoke(from, [1], [1n]);
    await step(TURNS[0]);
    expect(await barred(256)).to.deep.equal([true]);
  });

  it("finds what the move has cut off, although retired keys fill the old list beyond a node's limit of events", async () => {
    await hold(5n);
    await takeOver();
    await install(next, officeOf(next, 3n, 2n, secretOf(8n)));
    for (const bit of [0n, 1n, 2n]) await revoke(from, [1], [1n << bit]);
    await follow();
    const { provider } = endpoint;
    const getLogs = provider.getLogs.bind(provider);
    provider.getLogs = async (filter: Filter) => {
      const logs = await getLogs(filter);
      if (logs.length > 2) throw new Error("query returned more than 2 results");
      return logs;
    };
    const places = { former: context.places.first.addresses, next: context.addresses, from: 0 };
    const late = new LateRecords({ ...places, provider, state: async () => projection, Shards: ShardMapState });
    const { calls, unconfirmed, lost } = await late.differences();
    expect([calls, lost]).to.deep.equal([[], []]);
    expect(unconfirmed.map(({ description }) => description)).to.deep.equal(["the hold of devices 5"]);
  });

  it("does not restore a hold that its registrar has released at the new contracts", async () => {
    await hold(5n);
    await takeOver();
    await next.revocations.connect(next.registrar).release(FIRST_BATCH, [0], [1n << 5n]);
    for (const i of TURNS.slice(0, 3)) await step(i);
    expect(await barred(5)).to.deep.equal([false]);
  });
});

describe("a validator of a mesh that moves to contracts of release 4", () => {
  withMove(release2, release4);

  it("copies what the move has cut off, also after a restart, so that the ledger's state matches its events", async () => {
    await revoke(from, [0], [1n << 4n]);
    await hold(5n);
    await from.shards.connect(from.registrar).invalidate(1, 0, 3);
    await reportTwoHeads(from, 5, 2n);
    await takeOver();
    await revoke(from, [1], [1n]);
    await (await watchOf(FIRST_AFTER)).step(await follow());

    await follow();
    expect([4, 5, 256].map((index) => projection.bitmap.isBarred(index))).to.deep.equal([true, true, true]);
    expect(projection.member(walletOf(5).address)?.jailedUntil).not.to.equal(0n);
    const versions = projection.stateOf(ShardMapState).versions(1n, 0n);
    expect(versions.at(-1)?.invalidated).to.equal(true);
    await proveShardMaps(new MeshReader(source, history.places), versions, await source.finalised());
  });

  it("copies when its turn has come, and nothing once no jail term from before the move can follow", async () => {
    const watch = await watchOf(SECOND);
    await hold(5n);
    const block = await follow();
    await watch.step(block);
    expect(await next.revocations.isRevoked(5)).to.equal(false);
    await watch.step({ ...block, timestamp: block.timestamp + COPY_STAGGER_SECONDS });
    expect(await next.revocations.isRevoked(5)).to.equal(true);

    await takeOver();
    await from.on.networkHelpers.time.increase(2n * DAY);
    await hold(6n);
    await watch.step(await follow());
    expect(await next.revocations.isRevoked(6)).to.equal(false);
  });

  it("spends a limited amount of gas on copies before the move, and again after it", async () => {
    await follow();
    const { addresses: former, places } = context;
    const options = { former, next: places.next?.addresses ?? former, from: 0, gasLimit: 1n };
    const copying = new LateCopying({ ...(await optionsOf(FIRST)), ...options });
    for (const bit of [5n, 6n]) {
      await hold(bit);
      await copying.step(await follow());
    }
    expect(await next.revocations.held(0)).to.equal(0b100100n);
    expect(warnings).to.have.length(1);
    await takeOver();
    await copying.step(await source.finalised());
    expect(await next.revocations.held(0)).to.equal(0b1100100n);
  });

  it("still copies holds after one large batch has used up the gas for devices that were registered too late", async () => {
    await follow();
    const { addresses: former, places } = context;
    const options = { former, next: places.next?.addresses ?? former, from: 0, gasLimit: 1n };
    const copying = new LateCopying({ ...(await optionsOf(FIRST)), ...options });
    await from.fleets.connect(from.registrar).appendBatch(1, word(13), 1_024, 600 * 256);
    await copying.step(await follow());
    expect((await next.revocations.uncopied()).next).to.equal(1_024 + 256 * 256);
    await hold(5n);
    await copying.step(await follow());
    expect(await next.revocations.isRevoked(5)).to.equal(true);
    expect(warnings).to.have.length(1);
  });

  it("registers in spite of its exit only if it has a seat, and exits there after the move", async () => {
    for (const i of [0, 4]) await from.registry.connect(from.members[i]).exit();
    const watches = await Promise.all([0, 1, 4].map(watchOf));
    const step = async (): Promise<bigint[]> => {
      for (const watch of watches) await watch.step(await follow());
      return Promise.all([0, 1, 4].map(stateOf));
    };
    const [admitted, active, exiting] = [1n, 2n, 3n];
    expect(await step()).to.deep.equal([active, active, admitted]);
    await takeOver();
    // Frees the former stake only.
    await from.registry.connect(from.members[1]).exit();
    expect(await step()).to.deep.equal([exiting, active, admitted]);
    expect(await step()).to.deep.equal([exiting, active, admitted]);
  });

  it("serves the next version of a shard map, although the move has cut off one with that number", async () => {
    const validFrom = BigInt(await from.on.networkHelpers.time.latest());
    const terms = mapOf({ version: 4n, validFrom, validUntil: validFrom + DAY });
    await from.shards.connect(from.registrar).rotate(1, terms, HOLDERS);
    await takeOver();
    await next.shards.connect(next.registrar).rotate(1, { ...terms, root: word(77) }, HOLDERS);
    await follow();
    expect(projection.stateOf(ShardMapState).version(1n, 0n, 4)?.map.root).to.equal(word(77));
    const versions = projection.stateOf(ShardMapState).versions(1n, 0n);
    await proveShardMaps(new MeshReader(source, history.places), versions, await source.finalised());
  });

  describe("pauses", () => {
    /** Returns whether a member sends its acceptance when the engine of a ceremony asks for it. */
    async function accepts(kind: CeremonyKind, block: FinalisedBlock): Promise<boolean> {
      const invited = Object.assign(new Projection().register(ShardMapState), {
        successorNamedIn: projection.successorNamedIn,
      });
      invited.ceremonies.set(9n, []);
      const runner = new CeremonyRunner({
        ...(await optionsOf(FIRST)),
        signingStatus: new SigningStatus(invited),
        source,
        clock: systemClock,
        log: silentLogger,
        isEligible: () => true,
      } as unknown as CeremonyOptions);
      const effects = [{ name: "accept", ceremony: 9n, attempt: 1, seat: 1, key: new Uint8Array(128) }];
      const member = {
        view: { kind, attempt: 1, deadline: block.timestamp + 60 },
        hasForeignKey: () => false,
        step: () => ({ effects }),
      };
      runner.archive.replayed = async (id) => ({ id, member }) as unknown as Replayed;
      const sent: RepeatedCall[] = [];
      runner.calls.send = (call) => void sent.push(call);
      await runner.advance(block);
      return sent.some(({ action }) => action === "accept the seat");
    }

    /** Returns what a member does this long after the naming, in an epoch that is over. */
    async function after(seconds: number): Promise<{ rotates: boolean; handover: boolean; newKeys: boolean }> {
      const named = await source.block(projection.successorNamedIn ?? 0);
      const block = { ...named, timestamp: named.timestamp + seconds };
      const options = { context, signingStatus: new SigningStatus(projection), source };
      const sent: RepeatedCall[] = [];
      const calls = { address: walletOf(FIRST).address, send: (call: RepeatedCall) => sent.push(call) };
      const rest = { voting: () => undefined, staggerSeconds: 3, log: silentLogger };
      await new RotationRunner({
        isEpochHeld: () => false,
        rules: async () => RELEASES[5],
        ...options,
        ...rest,
        calls: calls as unknown as RepeatedSender,
      }).advance(block);
      return {
        rotates: sent.length > 0,
        handover: await accepts("resharing", block),
        newKeys: await accepts("generation", block),
      };
    }

    it("handovers for a week, and never a ceremony for new keys", async () => {
      await follow();
      expect(await after(PAUSE_SECONDS - 1)).to.deep.equal({ rotates: false, handover: false, newKeys: true });
      expect(await after(PAUSE_SECONDS)).to.deep.equal({ rotates: true, handover: true, newKeys: true });
    });

    it("every ceremony once the move is in a block, although that is not final", async () => {
      await follow();
      await takeOver();
      expect(await after(PAUSE_SECONDS)).to.include({ handover: false, newKeys: false });
    });

    it("nothing for a successor without a genesis", async () => {
      await nameSuccessor(from, await deploySuccessor(from));
      await follow();
      expect(await after(Number(DAY))).to.deep.equal({ rotates: true, handover: true, newKeys: true });
    });
  });
});

describe("a validator of a mesh whose contracts do not check their successor", () => {
  withMove(release3, release3);

  it("sends nothing to a successor without the root CA's signature, whatever stake it asks for", async () => {
    const impostor = await impostorOf(from);
    await impostor.fill();
    const admitted = await from.stranger.call(await from.registry.validator.populateTransaction(walletOf(7)));
    await impostor.answer("validator(address)", admitted);
    await nameSuccessor(from, impostor);
    const sent = await endpoint.provider.getTransactionCount(walletOf(FIRST));
    for (const stake of ["1", "9000"]) {
      await impostor.answer("minimumStake()", word(parseEther(stake)));
      await (await watchOf(FIRST)).step(await follow());
    }
    expect(await endpoint.provider.getTransactionCount(walletOf(FIRST))).to.equal(sent);
  });

  for (const [when, end] of [
    ["the keys that named it were replaced", () => from.ceremony.install(officeOf(from, 2n, 2n, secretOf(8n)))],
    ["its time is over", () => from.on.networkHelpers.time.increase(31n * DAY)],
  ] as const) {
    it(`stakes nothing at a genuine successor once ${when}`, async () => {
      await (await watchOf(FIRST)).step(await follow());
      await end();
      await (await watchOf(SECOND)).step(await follow());
      expect([await stateOf(FIRST), await stateOf(SECOND)]).to.deep.equal([2n, 1n]);
    });
  }
});

describe("a validator of a mesh that moves to contracts of release 2", () => {
  withMove(release1, release2);

  it("keeps the copy current until any account takes over, and reports what is lost then", async () => {
    const watch = await watchOf(FIRST);
    await hold(5n);
    await from.shards.connect(from.registrar).invalidate(1, 0, 3);
    await watch.step(await follow());
    await hold(6n);
    for (const i of [0, 2]) await register(next, i);
    await next.groupKeys.connect(next.stranger).takeOver();
    expect([await next.revocations.held(0), (await next.shards.mapOf(1, 0, 3)).invalidated]).to.deep.equal([
      0b100100n,
      true,
    ]);

    await watch.step(await follow());
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.contain("`revoke --hold --device index:6`");
  });
});
