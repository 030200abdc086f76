/**
 * Finds connections that CometBFT keeps after a peer's address has changed. CometBFT refuses that peer's new
 * connections as duplicates until the kernel gives up on the old one, and only a restart makes it drop a connection.
 */
import { TokenBuckets } from "../../base/net/token-buckets.js";
import type { ChainNode } from "../roster.js";

/** A connected CometBFT sends at least a ping each minute. */
export const SILENT_SECONDS = 70;
/** Each seat waits this much longer than the previous one, so that the nodes restart one after another. */
const SEAT_SECONDS = 15;
/** A dishonest node can fake the signs, so they cause at most one restart in this time. */
const RESTART_SECONDS = 3_600;

export class DeadConnections {
  readonly #restarts: TokenBuckets;

  /** @param now milliseconds, from a monotonic clock */
  constructor(now = (): number => performance.now()) {
    this.#restarts = new TokenBuckets({ perSecond: 1 / RESTART_SECONDS, burst: 1, now });
  }

  /**
   * Returns a node for which CometBFT should restart now.
   * @param answering the nodes that answer on their link ports, which shows that their CometBFT runs
   * @param silences the seconds for which each connection has received nothing
   */
  take(seat: number, answering: readonly ChainNode[], silences: ReadonlyMap<string, number>): ChainNode | undefined {
    const limit = SILENT_SECONDS + SEAT_SECONDS * Math.max(0, seat);
    const node = answering.find(({ cometId }) => (silences.get(cometId) ?? 0) > limit);
    return node !== undefined && this.#restarts.take("") === 0 ? node : undefined;
  }
}
