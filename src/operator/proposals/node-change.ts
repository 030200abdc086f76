/**
 * The fields with which an admission or a removal also changes the operator's node of a consortium's ledger. They are
 * not part of the committee's statement: each operator's node approves them (src/chain/member-change.ts).
 */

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
