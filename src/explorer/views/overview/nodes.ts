/** The votes on a consortium's ledger, as the members in office report them. */
import { quorumOf } from "../../../base/statements/quorum.js";
import {
  type NodeCount,
  NODES_REMEDY,
  agreedCount,
  describeNodes,
  isComplete,
} from "../../../committee/core/margin.js";
import type { Report } from "../../health-reader.js";
import { capital } from "../../wording.js";
import type { Finding, Seat } from "./view.js";

export const NODES = "Ledger nodes";

/** Counts each member once, also if it is asked at two addresses. */
export function nodesOf(seats: readonly Pick<Seat, "account">[], reports: readonly Report[]): NodeCount | undefined {
  const counts = seats.map(({ account }) => reports.find((one) => one.account === account && one.nodes)?.nodes);
  return agreedCount(quorumOf(seats.length).f, counts);
}

export function nodesFinding(nodes: NodeCount | undefined): Finding | undefined {
  if (nodes === undefined) return undefined;
  const [title, detail] = [NODES, `${capital(describeNodes(nodes))}.`];
  if (isComplete(nodes)) return { level: "good", title, detail };
  return {
    level: nodes.isHalted ? "bad" : "warning",
    title,
    detail,
    brief: nodes.isHalted ? "ledger halted" : `${nodes.voting} of ${nodes.total} ledger nodes vote`,
    ...(nodes.isHalted && { obstacle: "its ledger has halted" }),
    path: "/blocks",
    remedy: NODES_REMEDY,
  };
}
