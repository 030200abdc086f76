/** A proposal is the only transaction of a CometBFT block: the parts of one EVM block that its proposer may choose. */
import * as v from "../../base/encoding/schema.js";
import { badData, CHANGE } from "../roster.js";
import { FORKS } from "../rules.js";

export const GAS_LIMIT = 30_000_000;
/** A byte of a transaction costs at least 10 gas (EIP-7623), so a full block has about 6 MB in hexadecimal digits. */
export const MAXIMUM_PROPOSAL_BYTES = 8 << 20;
const MAXIMUM_TRANSACTIONS = Math.floor(GAS_LIMIT / 21_000);
/** geth enforces the limit of the fork in force. */
const MAXIMUM_BLOBS = Math.max(...Object.values(FORKS).map(({ max }) => max));

const HASH = /^0x[0-9a-f]{64}$/;
const QUANTITY = /^0x[0-9a-f]{1,64}$/;
const hex = (form: RegExp): v.Schema<string> => v.text("hexadecimal", form);

/** The fields of geth's payload that a proposal carries, in the order of the canonical encoding. */
export const PAYLOAD_FIELDS = {
  ...v.each(["blockHash", "stateRoot", "receiptsRoot", "prevRandao"], hex(HASH)),
  logsBloom: hex(/^0x[0-9a-f]{512}$/),
  extraData: hex(/^0x[0-9a-f]{0,64}$/),
  ...v.each(["gasUsed", "baseFeePerGas", "blobGasUsed", "excessBlobGas"], hex(QUANTITY)),
  transactions: v.list(v.string(), MAXIMUM_TRANSACTIONS),
};
const PROPOSAL = v.object({
  ...PAYLOAD_FIELDS,
  /** The versioned hashes of the transactions' blobs. The blobs themselves are not kept. */
  blobs: v.list(v.string(), MAXIMUM_BLOBS),
  change: v.optional(CHANGE),
});

export type Proposal = v.InferOutput<typeof PROPOSAL>;

/** Leaves out every field that a proposal does not have. */
export function encodeProposal(proposal: Proposal): Buffer {
  return Buffer.from(JSON.stringify(v.read(PROPOSAL, proposal, badData)));
}

/** @throws SwarmkeepError `bad-chain-data` unless `transactions` is exactly one proposal within the limits, with nothing added */
export function decodeProposal(transactions: readonly Buffer[]): Proposal {
  const [bytes] = transactions;
  if (bytes === undefined || transactions.length > 1) throw badData("a block must have exactly one proposal");
  if (bytes.length > MAXIMUM_PROPOSAL_BYTES) throw badData(`it exceeds ${MAXIMUM_PROPOSAL_BYTES} bytes`);
  const proposal = v.readJson(PROPOSAL, bytes, badData);
  if (!bytes.equals(Buffer.from(JSON.stringify(proposal)))) throw badData("its encoding is not canonical");
  return proposal;
}
