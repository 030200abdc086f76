/**
 * Builds the transactions that hold devices whose attestation deadline has passed, and release those that have attested
 * successfully since. Any account may send them, so enforcement does not depend on the committee
 * (docs/protocol/attestation.md, section 7).
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import { ZeroHash } from "ethers";

import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { WORD_BITS } from "../../ca/core/drl.js";
import { type DueWord, ENFORCED_AT_ONCE, dueWords, enforceCall } from "../ledger/attestation-holds.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import { DeadlineTable, readDeadlineTable } from "../core/attestation-deadlines.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshLedger, acceptingAddress } from "../../committee/client/ledger.js";

/** Maximum number of concurrent ledger calls. */
const CONCURRENCY = 64;

/** Requests a URL path from one validator, and returns the response body. */
export type DeadlineSource = (path: string) => Promise<Uint8Array>;

/** Transactions that bring the holds on the ledger into line with the deadlines. */
export interface Enforcement {
  /** How many devices the transactions hold and release. */
  readonly toHold: number;
  readonly toRelease: number;
  readonly calls: readonly { readonly to: string; readonly data: string }[];
}

/**
 * Downloads the table of attestation deadlines with the Merkle root `root`, trying each source in turn.
 * @throws SwarmkeepError `no-deadlines` if no source has the table of the attestation log's newest batch
 */
async function tableFrom(sources: readonly DeadlineSource[], root: Uint8Array, words: number): Promise<DeadlineTable> {
  let cause: unknown;
  for (const get of sources) {
    try {
      return await readDeadlineTable(root, words, (from) =>
        get(`${ATTESTATION_PATH.deadlines}/${bytesToHex(root)}?from=${from}`),
      );
    } catch (error) {
      cause = error;
    }
  }
  throw new SwarmkeepError(`none of ${sources.length} validators returns the deadlines of the newest batch`, {
    kind: "network",
    code: "no-deadlines",
    advice: "Try again when the batch is final. Each validator has them then, also one that is not in office.",
    cause,
  });
}

/**
 * Returns the deadlines after the attestation log's newest batch.
 * @throws SwarmkeepError `no-attestation-log`, `no-deadlines`
 */
export async function currentDeadlines(ledger: MeshLedger, sources: readonly DeadlineSource[]): Promise<DeadlineTable> {
  const log = AttestationLog__factory.connect(acceptingAddress(ledger, "attestations"), ledger.endpoint.provider);
  const root = await log.deadlines();
  if (root === ZeroHash) return new DeadlineTable();
  const words = Math.ceil(Number(await ledger.contracts.fleets.nextIndex()) / WORD_BITS);
  return tableFrom(sources, fromHex0x(root), words);
}

const count = (due: readonly DueWord[], bits: "toHold" | "toRelease"): number =>
  due.reduce((sum, one) => sum + one[bits].toString(2).replaceAll("0", "").length, 0);

/**
 * Compares the attestation deadlines with the holds in the newest block, and returns the correcting transactions. The
 * sources need not be trusted, because their table is checked against its Merkle root on the ledger.
 * @throws SwarmkeepError `no-attestation-log`, `no-deadlines`
 */
export async function dueEnforcement(ledger: MeshLedger, sources: readonly DeadlineSource[]): Promise<Enforcement> {
  const { provider } = ledger.endpoint;
  const to = acceptingAddress(ledger, "attestations");
  const log = AttestationLog__factory.connect(to, provider);
  const table = await currentDeadlines(ledger, sources);
  if (table.words.length === 0) return { toHold: 0, toRelease: 0, calls: [] };

  const held = await readEach(
    table.words.map(({ word }) => word),
    (word) => log.held(word),
  );
  const fleets = [...new Set(table.words.map(({ fleetId }) => fleetId))];
  const terms = await readEach(fleets, async (fleetId) => Number((await log.policyOf(fleetId)).term));
  const state = { held: (word: number) => held.get(word) ?? 0n, termOf: (fleetId: number) => terms.get(fleetId) ?? 0 };
  const due = dueWords(table, state, (await provider.getBlock("latest"))?.timestamp ?? 0);
  const calls = groupsOf(due, ENFORCED_AT_ONCE).map((group) => ({ to, data: enforceCall(table, group) }));
  return { toHold: count(due, "toHold"), toRelease: count(due, "toRelease"), calls };
}

function groupsOf<T>(all: readonly T[], size: number): (readonly T[])[] {
  return Array.from({ length: Math.ceil(all.length / size) }, (_, i) => all.slice(i * size, (i + 1) * size));
}

async function readEach<T>(keys: readonly number[], read: (key: number) => Promise<T>): Promise<Map<number, T>> {
  const found = new Map<number, T>();
  for (const group of groupsOf(keys, CONCURRENCY)) {
    await Promise.all(group.map(async (key) => found.set(key, await read(key))));
  }
  return found;
}
