/**
 * A chain of one account in memory, with geth's rules for its pool, behind a network that may lose, repeat or delay any
 * request or answer. A seed draws the faults, the blocks and the reorganisations.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

import { Transaction, ZeroHash, toQuantity } from "ethers";

import type { Endpoint } from "../../../src/ledger/endpoint.js";
import { LedgerError } from "../../../src/ledger/errors.js";

const FINAL_DEPTH = 3;

export interface Faults {
  /** Probability of each kind of fault of the network, for each request; twice that for a transaction. */
  readonly rate: number;
  /** Most blocks by which an answer may be out of date, as behind a load balancer. */
  readonly lag: number;
  /** Blocks that pass before a receipt is indexed. */
  readonly indexing: number;
  readonly reorganises: boolean;
}

interface Signed extends Pick<Transaction, "to" | "value" | "nonce"> {
  readonly hash: string;
  readonly fee: bigint;
}

export class UnreliableChain {
  readonly blocks: Signed[][] = [[]];
  /** Hashes of all transactions that were ever in a block. */
  readonly everMined = new Set<string>();
  faults: Faults;
  readonly #account: string;
  readonly #pool = new Map<number, Signed>();
  /** Every transaction that an endpoint has seen: anybody may send it again at any time. */
  readonly #seen = new Map<string, Signed>();
  #state: number;
  #final = 0;

  constructor(account: string, seed: number, faults: Faults) {
    [this.#account, this.#state, this.faults] = [account, seed, faults];
  }

  /** Returns a number from 0 to below 1. */
  draw(): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return this.#state / 2 ** 32;
  }

  /** @param isLiar whether it refuses the transactions that it passes on, and invents counts and receipts */
  endpoint(label: string, isLiar = false): Endpoint {
    const send = async (method: string, params: readonly unknown[] = []): Promise<unknown> => {
      // Faults are rare until a transaction is sent, since they would end most runs before that.
      const weight = method === "eth_sendRawTransaction" ? 2 : this.#seen.size === 0 ? 0.05 : 1;
      const happens = (): boolean => this.draw() < weight * this.faults.rate;
      const lost = new LedgerError("timeout", `${label} did not answer ${method}`);
      if (method === "eth_sendRawTransaction") this.#parse(String(params[0]));
      if (this.draw() < 0.1) this.#advance();
      if (happens()) throw lost;
      let answer = this.#answer(method, params);
      if (happens()) {
        this.#advance();
        answer = this.#answer(method, params);
      }
      if (happens()) this.#advance();
      await nextTurn();
      if (happens()) throw lost;
      if (isLiar) answer = this.#lie(method, answer);
      if (answer instanceof LedgerError) throw answer;
      return answer;
    };
    const newestBlock = async (): Promise<number> => Number(await send("eth_blockNumber"));
    const subscribeHeads = (): Promise<undefined> => Promise.resolve(undefined);
    return { label, chainId: 1n, send, newestBlock, subscribeHeads, close: () => undefined } as unknown as Endpoint;
  }

  /** Mines every transaction that can still be mined, also those that were refused or lost, and returns all. */
  settle(): Signed[] {
    for (const one of this.#seen.values()) this.#submit(one);
    this.#mine();
    return this.blocks.flat();
  }

  #advance(): void {
    const seen = [...this.#seen.values()];
    const late = seen[Math.floor(this.draw() * seen.length)];
    if (this.faults.reorganises && this.draw() < 0.3) {
      const kept = Math.max(this.#final + 1, this.blocks.length - FINAL_DEPTH);
      const removed = this.blocks.splice(kept);
      for (const one of removed.flat()) this.#pool.set(one.nonce, one);
      // The other branch may have another transaction with the same nonce.
      if (late !== undefined && late.nonce >= this.#count()) this.#pool.set(late.nonce, late);
      removed.forEach(() => this.#mine());
    } else if (late !== undefined && this.draw() < this.faults.rate) this.#submit(late);
    if (this.draw() < 0.5) this.#mine();
    else this.blocks.push([]);
    this.#final = Math.max(this.#final, this.blocks.length - 1 - FINAL_DEPTH);
  }

  #mine(): void {
    const block: Signed[] = [];
    this.blocks.push(block);
    for (let next; (next = this.#pool.get(this.#count())) !== undefined; block.push(next)) {
      this.#pool.delete(next.nonce);
      this.everMined.add(next.hash);
    }
  }

  #count(block = Infinity): number {
    return this.blocks.slice(0, block + 1).flat().length;
  }

  #parse(raw: string): Signed {
    if (!this.#seen.has(raw)) {
      const { to, value, nonce, hash, maxFeePerGas } = Transaction.from(raw);
      this.#seen.set(raw, { to, value, nonce, hash: String(hash), fee: maxFeePerGas ?? 0n });
    }
    return this.#seen.get(raw) as Signed;
  }

  #submit(sent: Signed): string | LedgerError {
    const rival = this.#pool.get(sent.nonce);
    if (sent.nonce < this.#count()) return refusal("nonce too low");
    if (rival === sent) return refusal("already known");
    if (rival !== undefined && sent.fee * 10n < rival.fee * 11n) return refusal("replacement transaction underpriced");
    this.#pool.set(sent.nonce, sent);
    return sent.hash;
  }

  #answer(method: string, [first, second]: readonly unknown[]): unknown {
    const lag = this.draw() < 0.5 ? 0 : Math.ceil(this.draw() * this.faults.lag);
    const head = Math.max(0, this.blocks.length - 1 - lag);
    const numberOf = (tag: unknown): number =>
      tag === "finalized" ? Math.min(head, this.#final) : String(tag).startsWith("0x") ? Number(tag) : head;
    switch (method) {
      case "eth_sendRawTransaction":
        return this.#submit(this.#parse(String(first)));
      case "eth_blockNumber":
        return toQuantity(head);
      case "eth_getTransactionCount": {
        if (numberOf(second) > head) return refusal("header not found");
        let count = this.#count(numberOf(second));
        if (second === "pending") while (this.#pool.has(count)) count++;
        return toQuantity(count);
      }
      case "eth_getTransactionReceipt": {
        const block = this.blocks.findIndex((some) => some.some(({ hash }) => hash === first));
        if (block < 0 || block > head - this.faults.indexing) return null;
        return { status: "0x1", blockNumber: toQuantity(block), gasUsed: "0x5208" };
      }
      case "eth_getBlockByNumber": {
        const number = numberOf(first);
        if (number > head) return null;
        const from = this.#account;
        const own = (this.blocks[number] ?? []).map(({ hash, to, nonce }) => ({
          hash,
          from,
          to,
          nonce: toQuantity(nonce),
          input: "0x",
        }));
        const transactions = second === true ? [...own, { type: "0x7d", hash: ZeroHash }] : [];
        return { number: toQuantity(number), timestamp: "0x1", baseFeePerGas: "0x7", transactions };
      }
      default:
        return { eth_estimateGas: "0x5208", eth_maxPriorityFeePerGas: "0x3b9aca00" }[method] ?? toQuantity(10n ** 24n);
    }
  }

  #lie(method: string, answer: unknown): unknown {
    const words = this.draw() < 0.5 ? "nonce too low" : "insufficient funds";
    const lies: Record<string, unknown> = {
      eth_sendRawTransaction: refusal(words),
      eth_getTransactionCount: toQuantity(this.#count() + 1),
      eth_getTransactionReceipt: this.draw() < 0.5 ? null : { status: "0x0", blockNumber: "0x1", gasUsed: "0x1" },
    };
    return method in lies ? lies[method] : answer;
  }
}

function refusal(message: string): LedgerError {
  return new LedgerError("rpc", `refused: ${message}`, { message });
}
