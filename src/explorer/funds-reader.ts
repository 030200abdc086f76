/**
 * Reads the balances of validators from the node. They cannot be derived from indexed events, because ether transfers
 * emit none.
 */
import type { Endpoint } from "../ledger/endpoint.js";
import { pause } from "../base/runtime/clock.js";
import { inParallel } from "../base/runtime/in-parallel.js";
import { balanceOf, gasPriceOf } from "../committee/client/running-costs.js";
import type { Database } from "./database.js";
import { listOf, newest } from "./records.js";
import { isNobody } from "./wording.js";

/**
 * Limit on watched accounts. It covers any committee and its reserves; an open mesh may have thousands of candidates.
 */
const MOST_ACCOUNTS = 128;
const IN_PARALLEL = 4;

export interface Balances {
  /** Wei for each unit of gas. */
  readonly gasPrice: bigint;
  /** Wei by account, in lower case. */
  readonly byAccount: ReadonlyMap<string, bigint>;
}

export class FundsReader {
  readonly #endpoint: Pick<Endpoint, "send">;
  readonly #accounts: () => readonly string[];
  readonly #stop = new AbortController();
  #balances: Balances | undefined;

  constructor(endpoint: Pick<Endpoint, "send">, accounts: () => readonly string[]) {
    this.#endpoint = endpoint;
    this.#accounts = accounts;
  }

  /** The last complete reading. */
  balances(): Balances | undefined {
    return this.#balances;
  }

  /** Reads the balances every `everyMs` until `close`; every `pollMs` until the first reading succeeds. */
  async run(pollMs: number, everyMs: number): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      // Ignore errors: the follower already reports node failures.
      await this.read().catch(() => undefined);
      await pause(this.#balances === undefined ? pollMs : everyMs, signal);
    }
  }

  async read(): Promise<void> {
    const accounts = this.#accounts();
    if (accounts.length === 0) return;
    const [gasPrice, byAccount] = [await gasPriceOf(this.#endpoint), new Map<string, bigint>()];
    await inParallel(
      accounts,
      IN_PARALLEL,
      async (account) => void byAccount.set(account, await balanceOf(this.#endpoint, account)),
    );
    this.#balances = { gasPrice, byAccount };
  }

  close(): void {
    this.#stop.abort();
  }
}

/** Returns the members in office, and the first active candidates. */
export function watchedAccounts(database: Database): string[] {
  const office = newest(database, "OfficeTaken");
  const members = listOf(office?.args ?? {}, "committee").map((account) => account.toLowerCase());
  const candidates = database.all<{ account: string }>(
    "SELECT account FROM validators WHERE until IS NULL AND state = 'active' ORDER BY position LIMIT ?",
    MOST_ACCOUNTS,
  );
  const accounts = new Set([
    ...members.filter((account) => !isNobody(account)),
    ...candidates.map(({ account }) => account),
  ]);
  return [...accounts].slice(0, MOST_ACCOUNTS);
}
