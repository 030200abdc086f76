/**
 * Verifies the mesh's event logs before a running member applies them to its state (docs/protocol/ledger.md, section
 * 2). Logs in recent blocks are proven by the blocks' receipts. Older logs, and those whose receipts have an unknown
 * form, come from `eth_getLogs`. They are accepted only if applying them to a copy of the state gives the contracts' proven storage.
 */
import type { Logger } from "../base/runtime/log.js";
import { BlockRanges } from "./block-ranges.js";
import { LedgerError } from "./errors.js";
import type { LedgerEvent } from "./events.js";
import type { BlockId, HeaderLinks } from "./header-links.js";
import { doubtfulChanges } from "./false-naming.js";
import { MeshHistory, type MeshHistoryOptions } from "./mesh-history.js";
import { Projection, type SavedProjection } from "./projection.js";
import { provenLogs } from "./receipts/proven-logs.js";
import type { LedgerLog } from "./source.js";
import { stateDifference } from "./state-check.js";
import { decodeLedgerState, ledgerStatePieces } from "./state-codec.js";
import { transferTimes } from "./transfer-times.js";

/** How many recent finalised blocks are proven by receipts. Each of them costs a header request. */
const PROVEN_BLOCKS = 1_024;

const WARNING_INTERVAL_MS = 3_600_000;
const FALLBACKS = {
  header: "its fields are taken from a quorum of endpoints",
  receipts: "its events are compared with proven storage, which covers fewer of them and costs more",
} as const;

type Options = MeshHistoryOptions & {
  readonly projection: Projection;
  readonly provenBlocks?: number;
  readonly log?: Pick<Logger, "warn">;
};

/**
 * Applies events to the projection, but skips releases of attestation holds made while an unauthenticated successor was
 * named (false-naming.ts). After an error the projection is unchanged.
 */
export async function applyEvents(options: Options, events: readonly LedgerEvent[]): Promise<void> {
  const { projection } = options;
  const doubtful = await doubtfulChanges(options, events);
  const transfers = await transferTimes(options, events);
  for (const event of events) {
    const time = transfers.get(event);
    if (time !== undefined && event.name === "FleetTransferred") projection.dateTransfer(event.args, time);
    if (!doubtful.has(event) || event.name !== "AttestationReleased") projection.apply(event);
    if (doubtful.has(event)) projection.attestation.distrust(event);
  }
}

export class CheckedHistory {
  readonly decode: MeshHistory["decode"];
  readonly #options: Options;
  readonly #history: MeshHistory;
  /** The number of ranges that were read without receipts. */
  #unproven = 0;
  #needsReceipts = false;
  /** When each unknown form was last logged. */
  readonly #warned = new Map<string, number>();
  /** The links of the range that is being read. */
  #links: HeaderLinks | undefined;
  /**
   * Logs already verified against the proven state at `block`. They are cached, because a second request could
   * return different logs.
   */
  #checked: { readonly block: BlockId; readonly logs: readonly LedgerLog[] } | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#history = new MeshHistory(options, (addresses, from, to) => this.#read(addresses, from, to));
    this.decode = this.#history.decode;
  }

  /** Whether receipts have proven all logs so far. */
  get isProven(): boolean {
    return this.#unproven === 0;
  }

  /**
   * Returns logs at startup, without comparing them with the contracts' proven storage. The caller has to make that
   * comparison before it relies on the projection.
   */
  logsOfStart(from: number, to: number, links: HeaderLinks): Promise<readonly LedgerLog[]> {
    this.#links = links;
    return this.#history.logs(from, to);
  }

  /**
   * Returns checked logs for a projection that is at the end of block `from - 1`.
   * @throws LedgerError `logs-incomplete`; connection errors
   */
  async logs(from: number, to: number, links: HeaderLinks): Promise<readonly LedgerLog[]> {
    this.#links = links;
    if (this.#checked !== undefined) links.add(this.#checked.block);
    if (this.#checked !== undefined && this.#checked.block.number < from) this.#checked = undefined;
    const known = this.#checked?.logs.filter(({ blockNumber }) => from <= blockNumber && blockNumber <= to) ?? [];
    const next = (this.#checked?.block.number ?? from - 1) + 1;
    if (next > to) return known;
    this.#needsReceipts = next >= this.#firstProven;
    // Check for a move first. Logs that omit the `SuccessorNamed` event would still match the old contracts' state.
    if (!this.#needsReceipts) await this.#history.followMoves(next);
    const before = this.#unproven;
    let read = await this.#history.logs(next, to);
    const fellBack = this.#needsReceipts && this.#unproven > before;
    if (fellBack && (await this.#history.followMoves(next))) read = await this.#history.logs(next, to);
    const logs = [...known, ...read];
    if (this.#unproven > before) await this.#compare(logs, from, to);
    return logs;
  }

  get #firstProven(): number {
    return this.#options.source.lastFinal - (this.#options.provenBlocks ?? PROVEN_BLOCKS) + 1;
  }

  async #read(addresses: readonly string[], from: number, to: number): Promise<readonly LedgerLog[]> {
    const { source } = this.#options;
    const unproven = (first: number, last: number): Promise<readonly LedgerLog[]> => {
      this.#unproven++;
      return source.logs(addresses, first, last);
    };
    const split = Math.max(from, this.#firstProven);
    if (split > to) return unproven(from, to);
    const older = split > from ? await unproven(from, split - 1) : [];
    const options = { links: this.#links, onUnknownForm: this.#noteUnknownForm.bind(this) };
    const recent = await provenLogs(source, addresses, split, to, options).catch((error: unknown) => {
      if (this.#needsReceipts || !(error instanceof LedgerError) || error.code !== "logs-incomplete") throw error;
      return unproven(split, to);
    });
    return [...older, ...recent];
  }

  #noteUnknownForm(part: keyof typeof FALLBACKS, block: number): void {
    if (part === "receipts") this.#unproven++;
    if (performance.now() < (this.#warned.get(part) ?? -Infinity) + WARNING_INTERVAL_MS) return;
    this.#warned.set(part, performance.now());
    this.#options.log?.warn(
      { block, part },
      `this program cannot hash the ${part} of block ${block}, so ${FALLBACKS[part]}. If the chain has had a fork, install a newer version; otherwise check the endpoints`,
    );
  }

  /**
   * Verifies logs against the proven state. First extends them to the finalised block, because nodes prove only recent
   * state.
   */
  async #compare(logs: readonly LedgerLog[], from: number, to: number): Promise<void> {
    const { source, mesh } = this.#options;
    let all = logs;
    const readAfter = async (last: number) => {
      const final = await source.finalised();
      if (final.number < last)
        throw new LedgerError("behind", `block ${last} is not final at ${source.endpoint.label}`);
      const parts = new BlockRanges().read(last + 1, final.number, (first, end) => this.#history.logs(first, end));
      for await (const part of parts) all = all.concat(part);
      return final;
    };
    // Read up to the final block twice. The first read may take so long that the node has dropped the state of its last
    // block, and could not prove it. The second read is short, and ends at a recent block.
    const block = await readAfter((await readAfter(to)).number);
    const projection = new Projection();
    const saved = Buffer.concat([...ledgerStatePieces(this.#options.projection.save())]);
    projection.restore(decodeLedgerState(saved) as SavedProjection);
    const copy = { ...this.#options, projection, attestationLog: mesh.attestationLog };
    await applyEvents(copy, all.map(this.decode));
    const differs = await stateDifference(copy, block);
    if (differs !== undefined) {
      const { label } = source.endpoint;
      const message = `with the logs of blocks ${from} to ${block.number} from ${label}, ${differs} differs from the proven state`;
      throw new LedgerError("logs-incomplete", message, { endpoint: label });
    }
    this.#links?.add(block);
    this.#checked = { block, logs: all };
  }
}
