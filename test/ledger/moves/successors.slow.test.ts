/** True and false successors, as operators, commands and validators see them. */
import { join } from "node:path";

import { expect } from "chai";
import { type Addressable, JsonRpcProvider, concat, getBytes, toBeHex } from "ethers";

import { expectNoFalseSuccessor } from "../../../src/committee/client/older-contracts.js";
import { MeshHistory } from "../../../src/ledger/mesh-history.js";
import { Projection } from "../../../src/ledger/projection.js";
import { encodeSnapshot, writeSnapshotFile } from "../../../src/ledger/snapshot.js";
import { ledgerStatePieces } from "../../../src/ledger/state-codec.js";
import { OFFICE_SLOTS } from "../../../src/ledger/storage-layout.js";
import { type MoveEvidence, Places, addressesOf, placesOf } from "../../../src/ledger/places.js";
import { provenPlaces } from "../../../src/ledger/proven-places.js";
import { addressesAt } from "../../../src/ledger/contracts.js";
import { LedgerSource } from "../../../src/ledger/source.js";
import type { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { formatMeshFile, parseMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { abandonedLedger, assertNotMoving, withLedger } from "../../../src/committee/client/ledger.js";
import { prepareMoveTarget } from "../../../src/operator/mesh/move-target.js";
import type { OperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { NO_SUCCESSOR, SUCCESSOR } from "../../../src/operator/proposals/kinds/successor.js";
import { openMeshSource } from "../../../src/committee/node/chain/mesh-source.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { isPausedByMove, type PauseOptions } from "../../../src/committee/node/office/move-pause.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { claimMove, impostorOf, lookAlikeOf, store, withForgedList } from "../../contracts/false-successors.js";
import { DAY, FAR, type Mesh, SCOPES, officeOf, secretOf, word } from "../../contracts/mesh.js";
import {
  adoptAll,
  begin,
  deploySuccessor,
  move,
  nameSuccessor,
  register,
  renewNaming,
} from "../../contracts/move-fixture.js";
import { type Deployer, newest, release1, release2, release3, release4 } from "../../contracts/releases.js";
import { POLICY } from "../../contracts/shard-map-fixture.js";
import { endpointOf } from "../support/chain.js";
import { type MovingMesh, movingMesh } from "../support/moving-mesh.js";
import { Proxy } from "../support/proxy.js";

let moving: MovingMesh;
let from: Mesh;
let next: Mesh;
let proxy: Proxy;

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => "none",
    (error: SwarmkeepError) => error.code,
  );
const fileWith = (more: object) => parseMeshFile(formatMeshFile({ ...moving.file, ...more }), "mesh.json");
const registrarsGet = (more = {}) => codeOf(withLedger(fileWith(more), async (ledger) => assertNotMoving(ledger)));
const replaceKeys = () => from.ceremony.install(officeOf(from, 2n, 2n, secretOf(8n)));
const dropLogs = () => (proxy.lie = ({ method }, result) => (method === "eth_getLogs" ? [] : result));

/** Returns the places that a validator finds at its start, which have to be those of a command. */
async function places(more: MoveEvidence = {}, others: readonly string[] = []) {
  const endpoint = endpointOf(proxy.url);
  const endpoints = [endpoint, ...others.map((url) => endpointOf(url))];
  const source = new LedgerSource({ endpoints, ownNode: true, finalityBlocks: 0 });
  try {
    const first = { addresses: await addressesAt(moving.file.anchor, endpoint.provider), move: undefined };
    const proven = await provenPlaces([first], { ...from, ...more }, source, await source.finalised());
    const read = await placesOf(moving.file.anchor, (endpoints.at(-1) ?? endpoint).provider, more);
    expect([read.all, read.next]).to.deep.equal([proven.all, proven.next]);
    return proven;
  } finally {
    source.close();
  }
}

/** Returns what `validator approve --mesh` shows, or its error. */
async function shown({ anchor: named }: { anchor: Addressable }, change = {}, file = {}): Promise<string> {
  const { meshId, chainId } = from;
  const terms = { nextChainId: chainId, nextAnchor: await named.getAddress(), nextMeshId: meshId, expiry: FAR };
  const proposal = { meshId, chainId, anchor: moving.file.anchor, ...terms, ...change };
  return SUCCESSOR.changes(proposal, fileWith(file)).then(
    String,
    ({ code, message }: SwarmkeepError) => `${code}: ${message}`,
  );
}

async function expectRefused(named: { anchor: Addressable }, reason: string, evidence = {}): Promise<void> {
  expect(await shown(named, {}, evidence))
    .to.match(/^wrong-successor/)
    .and.contain(reason);
  const found = await places(evidence);
  expect([found.all.length, found.next?.addresses]).to.deep.equal([1, undefined]);
  expect(found.next?.obstacle?.reason).to.contain(reason);
  expect(await registrarsGet(evidence)).to.equal("none");
}

async function complete(to = next): Promise<void> {
  await adoptAll(from, to);
  for (const i of [0, 1, 2]) await register(to, i);
  await to.groupKeys.takeOver();
}

/** Returns the number of places with which a member starts. */
async function startedAt(rpc: readonly string[], snapshotPath?: string): Promise<number> {
  for (let i = (await from.anchor.parameters()).finalityBlocks; i > 0n; i--) await from.on.networkHelpers.mine();
  const endpoints = rpc.map((url) => endpointOf(url));
  try {
    return (await openMeshSource(fileWith({ rpc }), endpoints, snapshotPath)).places.all.length;
  } finally {
    for (const endpoint of endpoints) endpoint.close();
  }
}

/** Reads the history from block `first` on, as a running member that knows only the first place and the naming. */
async function projected(first = 0, evidence: MoveEvidence = {}): Promise<Projection> {
  const source = new LedgerSource({ endpoints: [endpointOf(proxy.url)], ownNode: true, finalityBlocks: 0 });
  const known = Places.of(await addressesAt(moving.file.anchor, from.on.ethers.provider));
  known.next = { anchor: next.anchor.target as string, addresses: undefined };
  const history = new MeshHistory({ source, places: known, mesh: fileWith(evidence) });
  const logs = await history.logs(first, (await source.finalised()).number).finally(() => source.close());
  const projection = new Projection().register(ShardMapState);
  for (const log of logs) projection.apply(history.decode(log));
  return projection;
}

/** Returns the path of a snapshot with the present state. */
async function storedSnapshot(): Promise<string> {
  const path = join(await scratchFolder(), "snapshot.cbor");
  const { chainId, meshId } = from;
  const snapshot = encodeSnapshot({
    scope: { chainId, meshId, anchor: moving.file.anchor.toLowerCase(), attestationLog: undefined },
    block: { number: 1, hash: word(1) },
    state: Buffer.concat([...ledgerStatePieces((await projected()).save())]),
    times: new Map(),
    dealings: new Map(),
  });
  await writeSnapshotFile(path, snapshot);
  return path;
}

/** Defines a suite for a mesh that has named a genuine successor, with the tests that hold for all releases. */
function describeMove(releases: string, former: Deployer, successor: Deployer, more: () => void): void {
  describe(`a successor, with releases ${releases},`, () => {
    before(async () => {
      moving = await movingMesh(former, successor);
      ({ from, next } = moving);
      proxy = await new Proxy(moving.file.rpc[0] as string).start();
    });
    beforeEach(async () => {
      await moving.reset();
      proxy.lie = (_, result) => result;
    });
    after(async () => {
      await proxy.stop();
      await moving.close();
      await removeScratchFolders();
    });

    if (successor === newest) {
      it("is approved if it is genuine", async () => {
        expect(await shown(next))
          .to.contain(`of release ${releases}`)
          .and.contain("parameters   unchanged");
      });
    } else {
      it("is not approved, since it is not of the newest release, but members keep its copies current", async () => {
        const reason = "moves a mesh only to release 5";
        expect(await shown(next))
          .to.match(/^wrong-successor/)
          .and.contain(reason);
        expect((await places()).next?.addresses?.anchor).to.equal(next.anchor.target);
        expect(await codeOf(withLedger(moving.file, expectNoFalseSuccessor))).to.equal("none");
      });
    }

    it("stops blocking registrars if nobody completes the move", async () => {
      expect(await registrarsGet()).to.equal("mesh-moving");
      await from.on.networkHelpers.time.increase(31n * DAY);
      expect(await registrarsGet()).to.equal("none");
    });

    it("is followed for good once it has taken over, also by a member without a snapshot", async () => {
      await complete();
      await replaceKeys();
      await from.on.networkHelpers.time.increase(365n * DAY);
      expect((await places()).current.addresses.anchor).to.equal(next.anchor.target);
      expect(await startedAt(moving.file.rpc)).to.equal(2);
    });

    more();
  });
}

function refusesLookAlikes(deployer: Deployer): void {
  it("is refused if it is a stranger's contract that is filled a year after the keys were replaced", async () => {
    const impostor = await impostorOf(from);
    await nameSuccessor(from, impostor);
    await replaceKeys();
    await from.on.networkHelpers.time.increase(365n * DAY);
    await impostor.fill();
    await claimMove(from, impostor.anchor);
    await expectRefused(impostor, "neither the code of a trust anchor nor the root CA's signature");
    expect(await codeOf(withLedger(moving.file, expectNoFalseSuccessor))).to.equal("false-successor");
  });

  it("is refused with genuine code and forged storage", async () => {
    const copy = await lookAlikeOf(from, next, deployer);
    await nameSuccessor(from, copy);
    await claimMove(from, copy.groupKeys);
    // Releases from 4 on store the signature, so that its absence can be proven.
    const isProvable = deployer === newest;
    expect(await codeOf(places())).to.equal(isProvable ? "none" : "move-unproven");
    await expectRefused(copy, "the root CA has not signed", isProvable ? {} : { unmovedAnchor: moving.file.anchor });
  });

  it("is refused with other parameters than the root CA has signed", async () => {
    await store(from, next.anchor, 9n, 1n);
    await expectRefused(next, "the root CA has not signed");
  });
}

describeMove("1 -> 2", release1, release2, () => {
  it("does not keep a reader whose mesh file confirms only the first of two moves", async () => {
    await complete();
    await move(next, { deploy: release3(from.on) });
    dropLogs();
    expect(await codeOf(places({ confirmedAnchors: [next.anchor.target as string] }))).to.equal("move-unproven");
  });

  it("needs no history once the mesh has moved on to contracts that keep the root CA's signature", async () => {
    await complete();
    const fourth = await move(await move(next, { deploy: release3(from.on) }), { deploy: release4(from.on) });
    dropLogs();
    expect(await startedAt([proxy.url])).to.equal(4);
    await move(fourth);
    expect((await places()).all).to.have.length(5);
  });
});

describeMove("2 -> 3", release2, release3, () => {
  refusesLookAlikes(release3);

  it("is not ignored because a stranger relays a head to the former contracts", async () => {
    await complete();
    await from.on.networkHelpers.time.increase(3_600);
    const blockNumber = BigInt(await from.on.ethers.provider.getBlockNumber());
    const head = { number: 4n, root: getBytes(word(4)), words: 1n, issued: 1n, expires: 2n, blockNumber };
    await from.revocations
      .connect(from.stranger)
      .postHead(head, await next.swarmSign(next.revocations, "DrlHead", head));
    dropLogs();
    expect(await codeOf(places())).to.equal("move-unproven");
  });

  it("is refused if it claims a move in a future block", async () => {
    const copy = await lookAlikeOf(from, next, release3);
    await nameSuccessor(from, copy);
    await from.on.networkHelpers.mine(257_000);
    await store(from, copy.groupKeys, OFFICE_SLOTS.move, 2n ** 50n);
    const endpoint = endpointOf(proxy.url);
    const found = await placesOf(moving.file.anchor, endpoint.provider).finally(() => endpoint.close());
    expect(found.next?.obstacle?.kind).to.equal("false");
  });

  it("stays false for a running member when the chain reaches the claimed block", async () => {
    const copy = await lookAlikeOf(from, next, release3);
    await nameSuccessor(from, copy);
    const block = await from.on.ethers.provider.getBlockNumber();
    await store(from, copy.groupKeys, OFFICE_SLOTS.move, BigInt(block + 70));
    const source = new LedgerSource({ endpoints: [endpointOf(proxy.url)], ownNode: true, finalityBlocks: 0 });
    const history = new MeshHistory({ source, places: await places(), mesh: moving.file });
    for (let i = 0; i < 70; i++) await from.on.networkHelpers.mine();
    await history.logs(block + 2, block + 71).finally(() => source.close());
    expect(history.places.next?.obstacle?.kind).to.equal("false");
  });

  it("costs one search request in all if the mesh file denies the move", async () => {
    await nameSuccessor(from, await lookAlikeOf(from, next, release3));
    await from.on.networkHelpers.mine(10_000);
    let searches = 0;
    proxy.lie = ({ method }, result) => {
      if (method === "eth_getLogs") searches++;
      return result;
    };
    const endpoint = endpointOf(proxy.url);
    const read = () => placesOf(moving.file.anchor, endpoint.provider, { unmovedAnchor: moving.file.anchor });
    const now = performance.now.bind(performance);
    try {
      await read();
      performance.now = () => now() + 61_000;
      await read();
    } finally {
      performance.now = now;
      endpoint.close();
    }
    expect(searches).to.equal(1);
  });

  for (const [decoys, outcome, result] of [
    [1, "is followed", 2],
    [16, "stops readers", "move-unproven"],
  ] as const) {
    it(`${outcome} if a stranger has submitted its genesis behind ${decoys} false calls`, async () => {
      const { networkHelpers } = from.on;
      const other = await deploySuccessor(from, { deploy: release3(from.on) });
      const earlier = await networkHelpers.takeSnapshot();
      const { data } = await begin(other);
      await earlier.restore();
      const prefix = concat(Array.from({ length: decoys }, () => data.slice(0, 10)));
      const to = toBeHex(0xabcde, 20);
      // Calls the anchor with its input after the prefix.
      const skip = concat(["0x60", toBeHex(4 * decoys)]);
      const code = ["0x365f5f375f5f", skip, "0x3603", skip, "0x5f73", other.anchor.target as string, "0x5af100"];
      await networkHelpers.setCode(to, concat(code));
      await from.stranger.sendTransaction({ to, data: concat([prefix, data]), gasLimit: 5_000_000 });
      await nameSuccessor(from, other);
      await complete(other);
      expect(await startedAt(moving.file.rpc).catch(({ code: failure }: SwarmkeepError) => failure)).to.equal(result);
    });
  }

  it("is followed by members and commands if one of their nodes has the signature", async () => {
    await complete();
    dropLogs();
    const rpc = [proxy.url, ...moving.file.rpc];
    expect(await startedAt(rpc)).to.equal(2);
    expect(await withLedger({ ...moving.file, rpc, ownNode: false }, (ledger) => ledger.release())).to.equal(3);
  });

  it("is followed without history by a member whose folder has followed it", async () => {
    const earlier = await storedSnapshot();
    await complete();
    const later = await storedSnapshot();
    dropLogs();
    expect(await codeOf(startedAt([proxy.url], earlier))).to.equal("move-unproven");
    expect(await startedAt([proxy.url], later)).to.equal(2);
  });

  it("can be confirmed to a provider of ethers that refuses old logs", async () => {
    await complete();
    const provider = new JsonRpcProvider(proxy.url);
    provider.getLogs = () => Promise.reject(new Error("pruned history unavailable"));
    const confirmedAnchors = [next.anchor.target as string];
    const code = await codeOf(addressesOf(moving.file.anchor, provider));
    const found = await addressesOf(moving.file.anchor, provider, { confirmedAnchors }).finally(() =>
      provider.destroy(),
    );
    expect([code, found.anchor]).to.deep.equal(["move-unproven", next.anchor.target]);
  });

  it("stops a running member that cannot prove the move, or has read past it", async () => {
    await complete();
    await from.on.networkHelpers.mine();
    expect(await codeOf(projected(await from.on.ethers.provider.getBlockNumber()))).to.equal("history-missing");
    const genesis = next.anchor.interface.getEvent("GenesisAccepted").topicHash;
    proxy.lie = (request, result) => (JSON.stringify(request).includes(genesis) ? [] : result);
    expect(await codeOf(projected())).to.equal("move-unproven");
    expect(await codeOf(projected(0, { unmovedAnchor: moving.file.anchor }))).to.equal("none");
  });

  it("blocks registrars after its time only while it can take over without their devices", async () => {
    await adoptAll(from, next);
    for (const i of [0, 1]) await register(next, i);
    await from.on.networkHelpers.time.increase(31n * DAY);
    expect(await registrarsGet()).to.equal("none");
    await register(next, 3);
    expect(await registrarsGet()).to.equal("mesh-moving");
  });

  it("needs the ledger for its approval under any mesh id on this chain", () => {
    const { meshId, chainId } = from;
    const proposal = {
      meshId,
      chainId,
      anchor: moving.file.anchor,
      ...NO_SUCCESSOR,
      nextChainId: chainId,
      expiry: FAR,
    };
    const variants = [proposal, { ...proposal, nextMeshId: word(5) }, { ...proposal, nextChainId: 2n }];
    expect(variants.map((one) => SUCCESSOR.needsLedger(one))).to.deep.equal([true, true, false]);
  });

  it("stops a reader whose nodes all lack the signature, unless its mesh file decides", async () => {
    await complete();
    dropLogs();
    expect(await codeOf(places())).to.equal("move-unproven");
    expect((await places({}, moving.file.rpc)).all).to.have.length(2);
    expect((await places({ unmovedAnchor: moving.file.anchor })).all).to.have.length(1);
    const text = formatMeshFile({ ...moving.file, rpc: [proxy.url], confirmedAnchors: [next.anchor.target as string] });
    expect(await withLedger(parseMeshFile(text, "mesh.json"), async (ledger) => ledger.release())).to.equal(3);
  });
});

describeMove("3 -> 4", release3, release4, () => undefined);

describeMove("1 -> 4", release1, release4, () => {
  it("makes `mesh migrate` fail before it deploys once it has lapsed, since no other successor can be named", async () => {
    await from.on.networkHelpers.time.increase(31n * DAY);
    const preparing = withLedger(moving.file, (ledger) =>
      prepareMoveTarget({} as OperatorFolder, ledger, { say: () => undefined }),
    );
    expect(await codeOf(preparing)).to.equal("successor-final");
  });
});

describeMove("1 -> 5", release1, newest, () => {
  it("cannot be left as abandoned, since no other can follow", async () => {
    await from.on.networkHelpers.time.increase(31n * DAY);
    const abandoned = withLedger(moving.file, (ledger) => abandonedLedger(ledger, next.anchor.target as string));
    expect(await codeOf(abandoned)).to.equal("not-abandoned");
  });

  it("is shown for a renewal with the devices that it revokes, and only by a node that has its events", async () => {
    await adoptAll(from, next);
    await from.on.networkHelpers.time.increase(31n * DAY);
    expect(await shown(next)).not.to.contain("revokes");
    await from.fleets.connect(from.registrar).appendBatch(1, word(77), 1024, 1);
    expect(await shown(next)).to.contain(`revokes the devices ${await next.fleets.nextIndex()} to 1024,`);
    dropLogs();
    expect(await shown(next, {}, { rpc: [proxy.url] })).to.match(/^history-missing/);
  });

  it("pauses handovers again for a week after a renewal", async () => {
    const { time } = from.on.networkHelpers;
    const projection = await projected();
    projection.times.set(projection.successorNamedIn ?? 0, await time.latest());
    const isPaused = async () =>
      isPausedByMove({ context: { places: await places() }, signingStatus: { projection } } as PauseOptions, {
        timestamp: await time.latest(),
      });
    await time.increase(31n * DAY);
    await renewNaming(from, next);
    expect(await isPaused()).to.equal(true);
    await time.increase(8n * DAY);
    expect(await isPaused()).to.equal(false);
  });

  it("continues after a re-key only by a statement of the new keys", async () => {
    await replaceKeys();
    expect((await places()).next?.obstacle?.kind).to.equal("ended");
    await expect(renewNaming(from, next)).to.be.revertedWithCustomError(next.anchor, "InvalidSwarmSignature");
    expect(await shown(next)).to.contain("of release 1 -> 5");
    await renewNaming(from, next, undefined, secretOf(8n));
    await expect(renewNaming(from, next, undefined, secretOf(8n))).to.be.revertedWithCustomError(
      next.anchor,
      "StatementUsed",
    );
    expect((await places()).next?.isUnderWay).to.equal(true);
    await complete();
  });
});

describeMove("3 -> 5", release3, newest, () => {
  refusesLookAlikes(newest);

  it("is refused if the root CA has signed a false contract beside a genuine anchor", async () => {
    const other = await deploySuccessor(from, { isGenuine: false });
    await begin(other);
    await nameSuccessor(from, other);
    await expectRefused(other, "its contract ceremony");
  });

  it("is refused if it is a proxy of genuine contracts", async () => {
    const impostor = await impostorOf(from);
    await impostor.fill();
    // ERC-1167.
    const code = concat(["0x363d3d373d3d3d363d73", next.anchor.target as string, "0x5af43d82803e903d91602b57fd5bf3"]);
    await from.on.networkHelpers.setCode(impostor.anchor.target as string, code);
    await nameSuccessor(from, impostor);
    await expectRefused(impostor, "neither the code");
  });

  it("is not approved with another constructor, another predecessor, or an older release", async () => {
    for (const [former, deployer, reason] of [
      [from, withForgedList, "was not created by the constructor"],
      [next, newest, "was not deployed to follow"],
      [from, release2, "is older than"],
    ] as const) {
      const other = await deploySuccessor(former, { deploy: deployer(from.on) });
      await begin(other);
      expect(await shown(other))
        .to.match(/^wrong-successor/)
        .and.contain(reason);
    }
  });

  it("is shown with its differences from the values in force", async () => {
    const other = await deploySuccessor(from);
    await begin(other, { minimumStake: 5n });
    const resize = { seats: 5n, decision: 1n, expiry: FAR };
    await from.rotation.resize(5, FAR, await from.swarmSign(from.rotation, "CommitteeResize", resize));
    expect(await shown(other))
      .to.contain("committeeSize 5 -> 4")
      .and.contain(`minimumStake ${10n ** 18n} -> 5`);
  });

  it("ends with the generation that named it", async () => {
    await replaceKeys();
    await expectRefused(next, "group keys that are not in office");
  });

  it("stops a program that does not know its code, once it has taken over", async () => {
    const address = next.anchor.target as string;
    await from.on.networkHelpers.setCode(address, `${await from.on.ethers.provider.getCode(address)}00`);
    await from.on.networkHelpers.mine();
    expect(await shown(next)).to.match(/^unknown-release/);
    expect((await places()).next).to.include({ addresses: undefined, isUnderWay: true });
    await complete();
    expect(await codeOf(places())).to.equal("unknown-release");
  });

  it("is checked again after an answer that cannot be read", async () => {
    const release = word(3);
    proxy.lie = ({ method }, result) => (method === "eth_call" && result === release ? "0x" : result);
    expect(await codeOf(places())).to.equal("rpc");
  });

  it("is not decided by one of two endpoints", async () => {
    proxy.lie = ({ method }, result) => (method === "eth_getCode" ? "0x00" : result);
    expect(await codeOf(places({}, moving.file.rpc))).to.equal("endpoints-disagree");
  });

  it("can be withdrawn, which frees fleets and stakes, and is not approved again with its copies", async () => {
    await adoptAll(from, next);
    await register(next, 0);
    const abandoned = () =>
      codeOf(withLedger(moving.file, (ledger) => abandonedLedger(ledger, next.anchor.target as string)));
    expect(await abandoned()).to.equal("not-abandoned");
    expect(await shown(next, NO_SUCCESSOR)).to.contain("-> none");
    const nobody = { anchor: from.anchor.attach(NO_SUCCESSOR.nextAnchor) };
    await nameSuccessor({ ...from, meshId: NO_SUCCESSOR.nextMeshId }, nobody);

    expect([await registrarsGet(), await abandoned()]).to.deep.equal(["none", "none"]);
    await from.fleets.connect(from.registrar).takeFleet(1, 1, SCOPES, POLICY);
    expect(await shown(next)).to.contain("copies of a move that was given up");
    await next.registry.exit();
    await from.on.networkHelpers.time.increase(2n * DAY);
    await expect(next.registry.withdraw()).to.changeEtherBalance(from.on.ethers, next.registry, -(10n ** 18n));
  });
});
