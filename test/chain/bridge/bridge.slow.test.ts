/** The bridge with a real geth. The test takes the place of CometBFT, and of dishonest proposers. */
import { join } from "node:path";

import { expect } from "chai";

import type { NodeProcess } from "../../../src/ledger/node-process.js";
import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import type { BlockRequest } from "../../../src/chain/bridge/abci.js";
import { type Bridge, createBridge } from "../../../src/chain/bridge/bridge.js";
import { Engine } from "../../../src/chain/bridge/engine.js";
import { MAXIMUM_PROPOSAL_BYTES, decodeProposal, encodeProposal } from "../../../src/chain/bridge/proposal.js";
import { type ChangeRequest, requestedRoster } from "../../../src/chain/change-request.js";
import { startGeth } from "../../../src/chain/node/geth.js";
import { type Change, type Roster, nextRoster, rosterDigest } from "../../../src/chain/roster.js";
import { type GethSocket, openGethSocket } from "../../../src/chain/geth/geth-socket.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { type Consortium, FOUNDER, approved, changeBy, consortium, skipWithout } from "../sites.js";

describe("the bridge between CometBFT and geth", function () {
  this.timeout(120_000);
  let world: Consortium, geth: NodeProcess, socket: GethSocket, engine: Engine, bridge: Bridge, time: number;
  let inForce: Roster;
  let wanted: Change | undefined;

  async function start(roster = world.chain.roster): Promise<void> {
    const sockets = await scratchFolder();
    geth = await startGeth(world.sites[0].folder, { ...world.chain, roster }, sockets, new AbortController().signal);
    socket = await openGethSocket(join(sockets, "geth"));
    engine = new Engine(socket);
    bridge = await bridgeOn(engine);
  }

  function bridgeOn(used: Engine): Promise<Bridge> {
    return createBridge({
      engine: used,
      retainedBlocks: 10,
      log: silentLogger,
      admits: (id) => id === "known",
      wantedChange: () => wanted,
      onRestored: async () => undefined,
      onRoster: async (roster) => void (inForce = roster),
    });
  }

  before(async function () {
    skipWithout(this, "geth");
    world = await consortium();
    [time, inForce] = [world.chain.genesis.time, world.chain.roster];
    await makeFolder(world.sites[0].folder.file("data"));
    await start();
  });
  beforeEach(() => void (time += 1_000));
  after(async () => {
    socket?.close();
    await geth?.stop();
    await removeScratchFolders();
  });

  const request = async (...txs: Buffer[]) => ({ txs, height: (await engine.head()).number + 1, time });
  const accepts = async (...proposals: Buffer[]) =>
    (await bridge.processProposal(await request(...proposals))).status === "accept";

  async function decide(proposal: Buffer): Promise<void> {
    await bridge.finalizeBlock(await request(proposal));
    await bridge.commit();
  }

  /** Builds a block that is valid for geth, with other attributes than an honest proposer's. */
  async function built(attributes: object, change?: Change): Promise<Buffer> {
    const builder = new Engine({
      ...socket,
      send: (method, ...params) =>
        method.includes("buildBlock")
          ? socket.send(method, ...params.with(1, { ...(params[1] as object), ...attributes }))
          : socket.send(method, ...params),
    });
    const head = await engine.head();
    const roster = change === undefined ? head.roster : rosterDigest(nextRoster(change.from, change));
    return encodeProposal({ ...(await builder.build(head, { number: head.number + 1, time, roster })), change });
  }

  it("refuses a proposer that mints, takes tips, sets the time or changes the roster", async () => {
    expect(await accepts(await built({}))).to.equal(true);
    for (const attributes of [
      { withdrawals: [{ index: "0x0", validatorIndex: "0x0", address: FOUNDER.address, amount: "0xffff" }] },
      { suggestedFeeRecipient: FOUNDER.address },
      { timestamp: `0x${(time + 1).toString(16)}` },
      { parentBeaconBlockRoot: `0x${"11".repeat(32)}` },
    ]) {
      expect(await accepts(await built(attributes)), Object.keys(attributes)[0]).to.equal(false);
    }
  });

  it("refuses anything but one canonical proposal within the limit", async () => {
    const good = await built({});
    for (const proposals of [
      [],
      [good, good],
      [Buffer.from("null")],
      [good.subarray(1)],
      [Buffer.from(`${good.toString()} `)],
    ]) {
      expect(await accepts(...proposals)).to.equal(false);
    }
    const large = encodeProposal({ ...decodeProposal([good]), transactions: ["0".repeat(MAXIMUM_PROPOSAL_BYTES)] });
    expect(() => decodeProposal([large])).to.throw("exceeds");
  });

  it("refuses a payload that geth cannot decode", async () => {
    const good = decodeProposal([await built({})]);
    for (const fields of [
      { transactions: ["\u2028\n\ud800"] },
      { transactions: [""] },
      { transactions: ["0x02c0"] },
      { blobs: ["0x00"] },
      { blobs: [good.blockHash] },
      { extraData: "0x0" },
      { gasUsed: "0x00" },
      { blobGasUsed: `0x${"f".repeat(17)}` },
      { baseFeePerGas: `0x${"f".repeat(64)}` },
    ]) {
      expect(await accepts(encodeProposal({ ...good, ...fields })), JSON.stringify(fields)).to.equal(false);
    }
    expect(await accepts(encodeProposal(good))).to.equal(true);
  });

  it("gives no answer about a block when the trouble is its own", async () => {
    const good = await request(await built({}));
    const troubles: Record<string, () => Promise<unknown>> = {
      "the roster has changed": () => Promise.reject(new Error("the roster has changed")),
      "does not exist": () => socket.send("engine_newPayloadV0"),
      SYNCING: async () => ({ status: "SYNCING" }),
      ACCEPTED: async () => ({ status: "ACCEPTED" }),
      "is stopped": async () => ({ status: "INVALID", validationError: "blockchain is stopped" }),
    };
    for (const [message, trouble] of Object.entries(troubles)) {
      const send: GethSocket["send"] = (method, ...params) =>
        method.includes("newPayload") ? trouble() : socket.send(method, ...params);
      const troubled = await bridgeOn(new Engine({ ...socket, send }));
      const outcome = await Promise.resolve(troubled.processProposal(good)).then(({ status }) => status, String);
      expect(outcome).to.contain(message);
    }
  });

  it("replaces a node once, and only with current approvals of three others for that replacement", async () => {
    const good = changeBy(world, [0, 1, 2], time + 9);
    const wrong = {
      two: changeBy(world, [0, 1], time),
      repeated: changeBy(world, [0, 1, 1], time),
      leaving: changeBy(world, [0, 1, 3], time),
      expired: changeBy(world, [0, 1, 2], time - 1),
      otherRoster: changeBy(world, [0, 1, 2], time, { ...world.chain.roster, chainId: 1 }),
      otherNode: { ...good, node: { ...world.sites[4].node, voteKey: "11".repeat(32) } },
    };
    for (const [name, change] of Object.entries(wrong))
      expect(await accepts(await built({}, change)), name).to.equal(false);
    await decide(await built({}, good));
    expect((await engine.head()).roster).to.equal(rosterDigest(nextRoster(good.from, good)));
    time++;
    expect(await accepts(await built({}, good))).to.equal(false);
  });

  const changeFor = (asked: ChangeRequest, seats = [0, 1, 2]) =>
    approved(world, inForce, { next: requestedRoster(inForce, asked) as Roster }, seats, time + 99);

  /** Decides the block of an honest proposer that wants a change, and returns the updates for CometBFT. */
  async function propose(change?: Change): Promise<string[]> {
    [wanted, time] = [change, time + 1];
    const block = await request(...(await bridge.prepareProposal(await request())).txs.map((tx) => Buffer.from(tx)));
    wanted = undefined;
    expect((await bridge.processProposal(block)).status).to.equal("accept");
    const { validatorUpdates } = await bridge.finalizeBlock(block);
    await bridge.commit();
    return validatorUpdates.map(({ ed25519, power }) => `${Buffer.from(ed25519).toString("hex")} ${power}`);
  }

  it("gives votes to an added node and takes them from a removed one, but gives none to a reader", async () => {
    const { node } = world.sites[3];
    expect(await propose(changeFor({ readers: [node] }))).to.deep.equal([]);
    expect(inForce.readers).to.deep.equal([node]);
    expect(await propose(changeFor({ add: [node] }))).to.deep.equal([`${node.voteKey} 10`]);
    expect(await propose(changeFor({ remove: ["d"] }, [0, 1, 2, 4]))).to.deep.equal([]);
    expect(await propose(changeFor({ remove: ["d"] }, [0, 1, 2, 3]))).to.deep.equal([`${node.voteKey} 0`]);
    expect((await engine.head()).roster).to.equal(rosterDigest(inForce));
  });

  it("creates exactly the approved coin, once", async () => {
    const account = `0x${"ab".repeat(20)}`;
    const balance = async () => BigInt(String(await engine.send("eth_getBalance", account, "latest")));
    const change = changeFor({ coin: [{ account, wei: 10n ** 24n }] });
    const index = `0x${(32 * (await request()).height).toString(16)}`;
    const paying = (gwei: number) => ({
      withdrawals: [{ index, validatorIndex: "0x0", address: account, amount: `0x${gwei.toString(16)}` }],
    });
    expect(await accepts(await built(paying(1e15), change))).to.equal(true);
    expect(await accepts(await built(paying(1e15 + 1), change))).to.equal(false);
    expect(await accepts(await built({ withdrawals: [] }, change))).to.equal(false);
    await propose(change);
    expect(await balance()).to.equal(10n ** 24n);
    await propose(change);
    await propose(approved(world, inForce, { seat: 3, node: world.sites[3].node }, [0, 1, 2], time + 9));
    expect(inForce.nodes[3]?.name).to.equal("d");
    time++;
    expect(await accepts(await built(paying(1e15), change))).to.equal(false);
    expect(await balance()).to.equal(10n ** 24n);
  });

  it("builds and executes blocks across each fork whose time was approved", async () => {
    const rules = async () =>
      ((await engine.send("eth_config")) as { current: { activationTime: number; blobSchedule: { max: number } } })
        .current;
    expect(await accepts(await built({}, changeFor({ forks: { bpo1: time + 3_599 } })))).to.equal(false);
    const forks = { bpo1: time + 4_000, bpo2: time + 5_000 };
    await propose(changeFor({ forks }));
    const before = await engine.head();
    socket.close();
    await geth.stop();
    await start(inForce);
    expect(await engine.head()).to.deep.equal(before);
    expect((await rules()).blobSchedule.max).to.equal(9);
    for (const [activationTime, max] of [
      [forks.bpo1, 15],
      [forks.bpo2, 21],
    ] as const) {
      time = activationTime - 1;
      await propose();
      expect(await rules()).to.nested.include({ activationTime, "blobSchedule.max": max });
    }
    time++;
    expect(await accepts(await built({}, changeFor({ forks: { bpo2: null } })))).to.equal(false);
  });

  it("suggests the lowest tip even after blocks with high ones", async () => {
    const transfer = { chainId: world.chain.roster.chainId, to: FOUNDER.address, gasLimit: 21_000, gasPrice: 500e9 };
    for (let nonce = 0; nonce < 30; time++) {
      for (let i = 0; i < 3; i++) {
        await engine.send("eth_sendRawTransaction", await FOUNDER.signTransaction({ ...transfer, nonce: nonce++ }));
      }
      await decide(await built({}));
    }
    expect(Number(await engine.send("eth_maxPriorityFeePerGas"))).to.equal(1_000_000);
  });

  it("moves geth's head in a replay only once in 32 blocks, for a missing state, and at the end", async () => {
    const first = (await engine.head()).number;
    const blocks: BlockRequest[] = [];
    for (; blocks.length < 40; time++) {
      const proposal = await built({});
      blocks.push(await request(proposal));
      await decide(proposal);
    }
    const last = await engine.head();
    await engine.send("debug_setHead", `0x${first.toString(16)}`);
    let payloads = 0;
    // geth answers so if it has the parent block without its state, as after a crash.
    const send: GethSocket["send"] = async (method, ...params) =>
      method.includes("newPayload") && ++payloads === 4 ? { status: "ACCEPTED" } : socket.send(method, ...params);
    bridge = await bridgeOn(new Engine({ ...socket, send }));
    const heads = new Set<number>();
    await bridge.replay(async () => {
      for (const block of blocks) {
        await bridge.finalizeBlock(block);
        await bridge.commit();
        heads.add((await engine.head()).number - first);
      }
    });
    expect([...heads]).to.deep.equal([0, 3, 35]);
    expect(await engine.head()).to.deep.equal(last);
    await decide(await built({}));
    expect((await engine.head()).number).to.equal(last.number + 1);
  });

  it("admits only known peers to CometBFT", async () => {
    const code = async (id: string) => (await bridge.query({ path: `/p2p/filter/id/${id}` })).code;
    expect([await code("known"), await code("other")]).to.deep.equal([0, 1]);
  });

  it("admits only known peers to geth", async () => {
    const {
      sites: [own, member, , , stranger],
      chain,
    } = world;
    const others: NodeProcess[] = [];
    const peers = async () =>
      ((await engine.send("admin_peers")) as { enode: string }[]).map(({ enode }) => enode).join();
    try {
      for (const { folder } of [stranger, member]) {
        await makeFolder(folder.file("data"));
        // geth also refuses a peer with other times of forks (EIP-2124).
        const roster = { ...inForce, nodes: [own.node] };
        others.push(await startGeth(folder, { ...chain, roster }, await scratchFolder(), new AbortController().signal));
      }
      await eventually(
        "the member's connection",
        async () => (await peers()).includes(member.node.gethId) || undefined,
      );
      expect(await peers()).not.to.contain(stranger.node.gethId);
    } finally {
      await Promise.all(others.map((other) => other.stop()));
    }
  });
});
