/** The field `joining` of an admission or a removal: a validator's ledger node, and the coin that comes with it. */
import * as v from "../../base/encoding/schema.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { operatorCoin } from "../mesh/founders.js";
import type { JoiningFields } from "./node-change.js";
import type { ProposalFields } from "./proposal-fields.js";

const JOINING = v.object({ node: v.anyObject, coin: v.bigint("an amount in wei", 1n << 128n, 1) });

/** Returns the field `joining` for the text of a member file: none unless it has a node. */
export async function proposeJoining(ledger: MeshLedger, member: string): Promise<{ joining?: JoiningFields }> {
  const node = v.readEdited(v.anyObject, member, (problem) => new TypeError(problem))["node"];
  if (node === undefined) return {};
  return { joining: { node: v.fieldsOf(node), coin: operatorCoin(await ledger.contracts.anchor.minimumStake()) } };
}

/** @throws SwarmkeepError `bad-statement` */
export function readJoining(file: ProposalFields): { joining?: JoiningFields } {
  const joining = file.optional("joining", JOINING);
  return joining === undefined ? {} : { joining };
}

export function writeJoining({ joining }: { readonly joining?: JoiningFields }): Readonly<Record<string, unknown>> {
  return joining === undefined ? {} : { joining: { ...joining, coin: joining.coin.toString() } };
}
