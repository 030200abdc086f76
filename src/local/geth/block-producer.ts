/**
 * Takes the place of a consensus client: has geth build blocks, and makes them the tip of its chain by the Engine API
 * (ethereum/execution-apis, `engine` and `testing`). A block is final once the next one exists.
 */
import { randomBytes } from "node:crypto";

import { ZeroAddress, ZeroHash, sha256, toQuantity } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { LedgerError } from "../../ledger/errors.js";
import { type Clock, pause, seconds, systemClock } from "../../base/runtime/clock.js";
import { type GethSocket, BLOBS_BUNDLE, FORK_CHOICE, PAYLOAD_STATUS, askGeth } from "../../chain/geth/geth-socket.js";
import { type Block, type RecentBlocks, PAYLOAD } from "./recent-blocks.js";

/** There is no beacon chain. */
const BEACON_ROOT = ZeroHash;

interface Head {
  readonly number: number;
  readonly hash: string;
  readonly parentHash: string;
  readonly timestamp: number;
}

type Status = v.InferOutput<typeof PAYLOAD_STATUS>;

const ENVELOPE = v.object({ executionPayload: PAYLOAD, executionRequests: v.strings, blobsBundle: BLOBS_BUNDLE });
const HEADER = v.object(v.each(["number", "hash", "parentHash", "timestamp"], v.string()));

export class BlockProducer {
  readonly #geth: GethSocket;
  readonly #recent: RecentBlocks;
  readonly #clock: Clock;
  #head: Head;

  private constructor(geth: GethSocket, recent: RecentBlocks, clock: Clock, head: Head) {
    this.#geth = geth;
    this.#recent = recent;
    this.#clock = clock;
    this.#head = head;
  }

  /** Gives geth the blocks that it has lost. @throws LedgerError `node-ended` if it has lost more than are kept */
  static async resume(geth: GethSocket, recent: RecentBlocks, clock = systemClock): Promise<BlockProducer> {
    const found = await askGeth(geth, HEADER, "eth_getBlockByNumber", "latest", false);
    const head = { ...found, number: Number(found.number), timestamp: Number(found.timestamp) };
    const producer = new BlockProducer(geth, recent, clock, head);
    // Send a fork choice update first. Until it has had one, geth ignores blocks whose state it has lost.
    await producer.#choose(head);
    for await (const block of recent.replay()) {
      const next = headOf(block);
      if (next.number <= producer.#head.number) continue;
      if (next.parentHash !== producer.#head.hash) throw gap(producer.#head.number, next.number);
      await producer.#execute(block);
      await producer.#choose(next);
    }
    return producer;
  }

  get head(): Pick<Head, "number" | "hash"> {
    return this.#head;
  }

  /** Produces a block each second until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      // Timestamps have to increase. If the clock was set back, the chain goes on at the same pace.
      const due = 1000 * (this.#head.timestamp + 1) - this.#clock.now();
      await pause(Math.min(1000, Math.max(0, due)), signal, this.#clock);
      if (signal.aborted) return;
      await this.produce();
    }
  }

  /** Adds a block with the pending transactions. */
  async produce(): Promise<void> {
    const attributes = {
      timestamp: toQuantity(Math.max(seconds(this.#clock), this.#head.timestamp + 1)),
      prevRandao: toHex0x(randomBytes(32)),
      suggestedFeeRecipient: ZeroAddress,
      withdrawals: [],
      parentBeaconBlockRoot: BEACON_ROOT,
    };
    // Unlike `engine_getPayload`, which returns an empty block if geth is not ready, this waits for the full one.
    const built = await askGeth(this.#geth, ENVELOPE, "testing_buildBlockV1", this.#head.hash, attributes, null, null);
    const { executionPayload, executionRequests, blobsBundle } = built;
    // EIP-4844, `kzg_to_versioned_hash`.
    const blobHashes = blobsBundle.commitments.map((commitment) => `0x01${sha256(commitment).slice(4)}`);
    const block = { executionPayload, blobHashes, executionRequests };
    // Execute before storing, so that only valid blocks are stored. Clients do not see the block yet.
    await this.#execute(block);
    await this.#recent.add(block);
    await this.#choose(headOf(block));
  }

  async #execute({ executionPayload, blobHashes, executionRequests }: Block): Promise<void> {
    const words = [executionPayload, blobHashes, BEACON_ROOT, executionRequests];
    expectValid(
      await askGeth(this.#geth, PAYLOAD_STATUS, "engine_newPayloadV4", ...words),
      Number(executionPayload.blockNumber),
    );
  }

  async #choose(head: Head): Promise<void> {
    const final = head.number === 0 ? head.hash : head.parentHash;
    const choice = { headBlockHash: head.hash, safeBlockHash: final, finalizedBlockHash: final };
    const answer = await askGeth(this.#geth, FORK_CHOICE, "engine_forkchoiceUpdatedV3", choice, null);
    expectValid(answer.payloadStatus, head.number);
    this.#head = head;
  }
}

function headOf({ executionPayload: { blockNumber, blockHash, parentHash, timestamp } }: Block): Head {
  return { number: Number(blockNumber), hash: blockHash, parentHash, timestamp: Number(timestamp) };
}

function expectValid({ status, validationError }: Status, block: number): void {
  if (status === "VALID") return;
  const message = `the local geth node did not accept block ${block}: ${validationError ?? status}`;
  throw new LedgerError("node-ended", message, { block });
}

function gap(head: number, next: number): LedgerError {
  return new LedgerError(
    "node-ended",
    `geth's database ends with block ${head}, and the next one that was kept, ${next}, does not follow it`,
    { head, next },
    undefined,
    "Restore the whole folder `geth` from one backup, or create a new mesh with --fresh.",
  );
}
