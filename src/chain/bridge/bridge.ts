/**
 * The bridge lets CometBFT order geth's blocks: CometBFT block n carries EVM block n, whose hash is the application
 * hash. The bridge stores nothing and reads no clock, so every decision depends only on the request and geth's head.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import type { Logger } from "../../base/runtime/log.js";
import { type Change, type Roster, isApproved, replaced, rosterDigest } from "../roster.js";
import type { Application, Fields, Message } from "./abci.js";
import type { Block, Engine } from "./engine.js";
import { decodeProposal, encodeProposal } from "./proposal.js";

/**
 * Each node's voting power. A block's time is the median of the voters' clocks, weighted by power. With a power of 1,
 * CometBFT would also accept the earliest of three clocks as their median.
 */
export const VOTING_POWER = 10;
/**
 * How far below the newest block a snapshot is offered. Here a "snapshot" is the starting point of CometBFT's state
 * sync. The light client that verifies it needs the two blocks after it.
 */
export const SNAPSHOT_DEPTH = 3;
/**
 * The number of blocks that CometBFT keeps, about two days' worth. It must exceed 128, because a killed geth loses that
 * many blocks, and CometBFT has to replay them.
 */
export const RETAINED_BLOCKS = 100_000;
const ACCEPT = { 1: 1 };
const REJECT_PROPOSAL = { 1: 2 };
const REJECT_SNAPSHOT = { 1: 3 };
const FILTER_BY_ID = "/p2p/filter/id/";
/** A snapshot has no content: geth fetches the blocks up to the hash that CometBFT's light client has verified. */
const PLACEHOLDER = Uint8Array.of(0);

export interface BridgeOptions {
  readonly engine: Engine;
  readonly retainedBlocks?: number | undefined;
  readonly log: Logger;
  admits(cometId: string): boolean;
  /** Returns the replacement of a roster node that this node's operator wants, with the approvals collected so far. */
  wantedChange(): Change | undefined;
  /** Receives each roster that is decided, also when old blocks are replayed. */
  onRoster(roster: Roster): Promise<void>;
  /** Receives the hash of a snapshot's block, once CometBFT has stored the next block. */
  onRestored(hash: string): Promise<void>;
}

export async function createBridge(options: BridgeOptions): Promise<Application> {
  const { engine, retainedBlocks = RETAINED_BLOCKS, log } = options;
  let head = await engine.head();
  // geth accepts no transactions from peers until it has received a fork choice update.
  await engine.makeFinal(head.hash);
  let decided = head;
  let offered = "";

  // The requests about a block have its transactions in field 1, its height in 5, and the median of the voters' clocks in 6.
  const timeOf = (request: Message): number => Math.max(head.time + 1, request.message(6).integer(1));
  const slotOf = (request: Message, change: Change | undefined): Omit<Block, "hash"> => ({
    number: request.integer(5),
    time: timeOf(request),
    roster: change === undefined ? head.roster : rosterDigest(replaced(change.from, change)),
  });

  async function execute(request: Message): Promise<{ block: Block; change: Change | undefined }> {
    const proposal = decodeProposal(request.list(1));
    const { change } = proposal;
    if (change !== undefined && !isApproved(change, head.roster, timeOf(request))) {
      throw new RangeError("no quorum of the roster has approved its replacement");
    }
    const slot = slotOf(request, change);
    await engine.execute(head, slot, proposal);
    return { block: { ...slot, hash: proposal.blockHash }, change };
  }

  return {
    echo: (request) => ({ 1: request.bytes(1) }),
    info: () => ({ 4: head.number, 5: fromHex0x(head.hash) }),
    initChain: () => ({ 3: fromHex0x(head.hash) }),

    query(request) {
      const path = request.bytes(2).toString();
      const isStranger = path.startsWith(FILTER_BY_ID) && !options.admits(path.slice(FILTER_BY_ID.length));
      return { 1: isStranger ? 1 : 0 };
    },

    async prepareProposal(request) {
      const wanted = options.wantedChange();
      const change = wanted && isApproved(wanted, head.roster, timeOf(request)) ? wanted : undefined;
      return { 1: encodeProposal({ ...(await engine.build(head, slotOf(request, change))), change }) };
    },

    async processProposal(request) {
      try {
        await execute(request);
        return ACCEPT;
      } catch (error) {
        log.warn({ height: request.integer(5), reason: String(error).slice(0, 300) }, "refused a proposed block");
        return REJECT_PROPOSAL;
      }
    },

    async finalizeBlock(request) {
      const { block, change } = await execute(request);
      decided = block;
      if (head.hash === offered) await options.onRestored(offered);
      if (change !== undefined) await options.onRoster(replaced(change.from, change));
      return { 2: [{}], 3: change === undefined ? [] : validatorUpdates(change), 5: fromHex0x(block.hash) };
    },

    async commit() {
      if (!(await engine.makeFinal(decided.hash))) throw new Error(`geth has lost block ${decided.number}`);
      head = decided;
      return { 3: Math.max(0, head.number - retainedBlocks) };
    },

    listSnapshots() {
      const height = head.number - SNAPSHOT_DEPTH;
      // The fields are height, format, number of chunks, and hash.
      return { 1: height > 0 ? [{ 1: height, 2: 1, 3: 1, 4: PLACEHOLDER }] : [] };
    },
    loadSnapshotChunk: () => ({ 1: PLACEHOLDER }),

    offerSnapshot(request) {
      const snapshot = request.message(1);
      if (snapshot.integer(1) < head.number || snapshot.integer(3) !== 1) return REJECT_SNAPSHOT;
      offered = toHex0x(request.bytes(2));
      return ACCEPT;
    },

    async applySnapshotChunk() {
      head = await engine.reach(offered);
      return ACCEPT;
    },
  };
}

function validatorUpdates({ from, seat, node }: Change): Fields[] {
  const update = (key: string, power: number): Fields => ({ 1: { 1: hexToBytes(key) }, 2: power });
  const previous = from.nodes[seat]?.voteKey ?? node.voteKey;
  return previous === node.voteKey ? [] : [update(previous, 0), update(node.voteKey, VOTING_POWER)];
}
