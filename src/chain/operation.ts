/** An operator's work on a running ledger: the state of its nodes, and the approval of a replacement. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import { type NodeFolder, seatOf, writeOwnApproval } from "./node-folder.js";
import { LinkClient, type PeerReport } from "./node/link.js";
import { withApprovals } from "./node/membership.js";
import { chainOf } from "./node/supervisor.js";
import { type ChainNode, type Roster, quorumSize, rosterDigest, signApproval, validApprovals } from "./roster.js";

const APPROVAL_SECONDS = 7 * 86_400;

/**
 * Asks all nodes of the roster for their state. The local node is asked at its listening address, since a machine
 * cannot always reach its own public address.
 */
async function reportsOf(folder: NodeFolder, roster: Roster): Promise<(PeerReport | undefined)[]> {
  const endpoint = folder.settings.listen.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace("[::]", "[::1]");
  const nodes = roster.nodes.map((node, seat) => (seat === seatOf(folder, roster) ? { ...node, endpoint } : node));
  const link = new LinkClient(folder);
  const reports = await link.reports(nodes).finally(() => link.close());
  return nodes.map((node) => reports.find((report) => report.node === node));
}

function stateOf(report: PeerReport | undefined): "unreachable" | "joining" | "following" | "voting" {
  if (report === undefined) return "unreachable";
  if (report.isCatchingUp) return "joining";
  return report.votesFrom > report.height + 1 ? "following" : "voting";
}

/** Returns the state of each node, as that node reports it. */
export async function chainStatus(folder: NodeFolder) {
  const { roster } = await chainOf(folder);
  const reports = await reportsOf(folder, roster);
  const nodes = roster.nodes.map(({ name, endpoint }, seat) => {
    const report = reports[seat];
    return { name, endpoint, state: stateOf(report), height: report?.height, oldest: report?.base };
  });
  return { chainId: roster.chainId, roster: rosterDigest(roster), quorum: quorumSize(roster), nodes };
}

/**
 * Approves that `node` replaces the node of the operator `name`. The running node passes the approval on.
 * @throws SwarmkeepError `bad-replacement`, `bad-chain-data`
 */
export async function approveReplacement(folder: NodeFolder, name: string, node: ChainNode) {
  const { roster: from } = await chainOf(folder);
  const [seat, by] = [from.nodes.findIndex((one) => one.name === name), seatOf(folder, from)];
  if (seat < 0) {
    const names = from.nodes.map((one) => quotedText(one.name)).join(", ");
    throw refused(`no node belongs to ${quotedText(name)}`, `Name one of ${names}.`);
  }
  if (by < 0 || by === seat) {
    throw refused(
      "only the nodes that stay in the roster approve a replacement",
      "Ask the other operators to run this command.",
    );
  }
  const reports = await reportsOf(folder, from);
  const own = reports[by];
  if (own === undefined || own.isCatchingUp) {
    throw refused(
      "your node does not run, or has not caught up",
      "Start it with `swarmkeep chain run`, and repeat the command.",
    );
  }
  const until = own.time + APPROVAL_SECONDS;
  const signature = signApproval(folder.tls.key, from, { seat, node }, until);
  const change = { from, seat, node, approvals: [{ by, until, signature }] };
  await writeOwnApproval(folder, change);
  const all = withApprovals(
    change,
    reports.filter((report) => report !== undefined),
  );
  return { approvals: validApprovals(all, own.time).length, needed: quorumSize(from), until };
}

function refused(message: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "refused", code: "bad-replacement", advice });
}
