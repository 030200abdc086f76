/**
 * The fields with which an admission or a removal also changes the operator's node of a consortium's ledger. They are
 * not part of the committee's statement: each operator's node approves them (src/chain/member-change.ts).
 */
import * as v from "../../base/encoding/schema.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { operatorCoin } from "../mesh/founders.js";
import type { ProposalFields } from "./proposal-fields.js";

export interface JoiningFields {
  /** The field `node` of the member file, which is validated where it is shown. */
  readonly node: Readonly<Record<string, unknown>>;
  /** Wei that are created for the validator's account when the node joins. */
  readonly coin: bigint;
}

export interface NodeChange {
  /** The operator, who has at most one node. */
  readonly name: string;
  /** Whether the operator's present node leaves. */
  readonly leaves: boolean;
  readonly joins?: (JoiningFields & { readonly account: string }) | undefined;
}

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
