/** A running node's knowledge of the other nodes: the roster, their reports, and their approvals. */
import type { Logger } from "../../base/runtime/log.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { CHAIN_FILE, type ChainFile, writeChainFile } from "../chain-file.js";
import { type NodeFolder, peersOf, readOwnApproval, seatOf } from "../node-folder.js";
import { type Change, type Roster, rosterDigest, witnessCount } from "../roster.js";
import { agreed } from "./joining.js";
import { LinkClient, type PeerReport } from "./link.js";
import { obstacleTo } from "./readiness.js";

export class Membership {
  readonly link: LinkClient;
  chain: ChainFile;
  /** The change that this node's operator wants. Its own approval is the first. */
  change: Change | undefined;
  /** That change, unless the chain might not go on after it. */
  proposable: Change | undefined;
  readonly #folder: NodeFolder;
  readonly #log: Logger;
  readonly #writes = new WorkQueue();
  #silent = "";
  #obstacle: string | undefined;

  constructor(folder: NodeFolder, chain: ChainFile, log: Logger) {
    this.link = new LinkClient(folder);
    this.chain = chain;
    this.#folder = folder;
    this.#log = log;
  }

  /** Stores a roster, unless it is older than the known one. */
  adopt(roster: Roster): Promise<void> {
    return this.#writes.run(async () => {
      if (roster.serial <= this.chain.roster.serial) return;
      await writeChainFile(this.#folder.file(CHAIN_FILE), { ...this.chain, roster });
      this.chain = { ...this.chain, roster };
      const [nodes, readers] = [roster.nodes, roster.readers].map((list) => list?.map(({ name }) => name));
      this.#log.info({ serial: roster.serial, nodes, readers }, "a new roster is in force");
    });
  }

  /** Asks the other voting nodes, and returns the reports of those that answer, the highest block first. */
  async refresh(): Promise<PeerReport[]> {
    const { roster } = this.chain;
    const peers = peersOf(this.#folder, roster).filter((peer) => roster.nodes.includes(peer));
    const reports = await this.link.reports(peers);
    const silent = peers.filter((peer) => !reports.some(({ node }) => node === peer)).map(({ name }) => name);
    if (silent.join() !== this.#silent) {
      if (silent.length > 0) this.#log.warn({ nodes: silent }, "other nodes do not answer");
      else this.#log.info("all nodes answer");
    }
    this.#silent = silent.join();
    await this.#learnRoster(roster, reports);
    const own = await readOwnApproval(this.#folder).catch((error: unknown) => void this.#log.warn(String(error)));
    await this.#consider(own?.from.serial === roster.serial ? own : undefined, reports);
    return reports;
  }

  async #consider(own: Change | undefined, reports: readonly PeerReport[]): Promise<void> {
    this.change = own && withApprovals(own, reports);
    const readers = await this.link.reports(own?.from.readers ?? []);
    const node = own?.from.nodes[seatOf(this.#folder, own.from)];
    const obstacle = own && obstacleTo(own.from, own, [...reports, ...readers], node);
    if (obstacle !== undefined && obstacle !== this.#obstacle) this.#log.warn(`the approved change waits: ${obstacle}`);
    this.#obstacle = obstacle;
    this.proposable = obstacle === undefined ? this.change : undefined;
  }

  /**
   * Learns a newer roster from peers, since a new or previously offline node may never see the block that changed it.
   */
  async #learnRoster(known: Roster, reports: readonly PeerReport[]): Promise<void> {
    const others = reports.map(({ roster }) => roster).filter((digest) => digest !== rosterDigest(known));
    const digest = agreed(others, witnessCount(known));
    for (const { node } of reports.filter(({ roster }) => roster === digest)) {
      const roster = await this.link.roster(node).catch(() => undefined);
      if (roster !== undefined && rosterDigest(roster) === digest) return this.adopt(roster);
    }
  }
}

/** Adds the approvals of other nodes. Each can speak only for its own seat, so it cannot displace another's approval. */
export function withApprovals(own: Change, peers: readonly PeerReport[]): Change {
  const approvals = peers.flatMap(({ node, approval }) =>
    approval !== undefined && own.from.nodes[approval.by]?.certificate === node.certificate ? [approval] : [],
  );
  return { ...own, approvals: [...own.approvals, ...approvals] };
}
