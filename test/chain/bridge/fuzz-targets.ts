/** The decoder of another node's proposal (see fuzz-target.ts). */
import { decodeProposal, encodeProposal } from "../../../src/chain/bridge/proposal.js";
import { fuzzTarget } from "../../fuzz-target.js";

const hash = `0x${"ab".repeat(32)}`;
const sample = encodeProposal({
  blockHash: hash,
  stateRoot: hash,
  receiptsRoot: hash,
  prevRandao: hash,
  logsBloom: `0x${"00".repeat(256)}`,
  extraData: "0x",
  gasUsed: "0x5208",
  baseFeePerGas: "0x7",
  blobGasUsed: "0x0",
  excessBlobGas: "0x0",
  transactions: ["0x02c0"],
  blobs: [hash],
});

export const bridgeTargets = [
  fuzzTarget("decodeProposal", [sample], (bytes) => decodeProposal([Buffer.from(bytes)]), encodeProposal),
];
