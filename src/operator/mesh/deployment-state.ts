/** State in the founder's folder from which an interrupted deployment continues. */
import { randomBytes } from "node:crypto";

import { toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { LedgerError } from "../../ledger/errors.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

const STATE = v.object({
  chainId: v.bigint("a chain id", 1n << 256n),
  nonce: v.bytes(32),
  /** The ledger's height before the first transaction. */
  firstBlock: v.safeInteger,
  /** Hash of the chain's first block. Missing in files of earlier versions. */
  genesisHash: v.optional(v.string()),
});
export type DeploymentState = v.InferOutput<typeof STATE>;

const BACK = "Continue on the original chain, or create another mesh in another folder with `swarmkeep mesh init`.";

/**
 * Returns the state in the file at `path`; undefined before the first deployment.
 * @throws SwarmkeepError `wrong-chain` if the deployment was started on another chain, also one with the same number;
 * `operator-folder-damaged`
 */
export async function readDeploymentState(path: string, endpoint: Endpoint): Promise<DeploymentState | undefined> {
  const content = await readIfPresent(path, 4_096);
  if (content === undefined) return undefined;
  const state = parseState(content, path);
  const wrong = (message: string, expected: unknown, found: unknown): SwarmkeepError =>
    new SwarmkeepError(message, { kind: "usage", code: "wrong-chain", advice: BACK, details: { expected, found } });
  const { chainId, genesisHash } = state;
  if (chainId !== endpoint.chainId) {
    throw wrong(
      `the deployment was started on chain ${chainId}, not on ${endpoint.chainId}`,
      chainId,
      endpoint.chainId,
    );
  }
  const found = genesisHash === undefined ? undefined : await genesisHashOf(endpoint);
  if (found === genesisHash) return state;
  throw wrong(
    `chain ${chainId} at ${endpoint.label} was reset after the deployment started: its first block has changed`,
    genesisHash,
    found,
  );
}

/** Called before the first transaction. */
export async function writeDeploymentState(path: string, endpoint: Endpoint): Promise<DeploymentState> {
  const state: DeploymentState = {
    chainId: endpoint.chainId,
    nonce: new Uint8Array(randomBytes(32)),
    firstBlock: Number(await endpoint.send("eth_blockNumber")),
    genesisHash: await genesisHashOf(endpoint),
  };
  const fields = { ...state, chainId: state.chainId.toString(), nonce: toHex0x(state.nonce) };
  await writeAtomically(path, `${JSON.stringify(fields)}\n`);
  return state;
}

async function genesisHashOf(endpoint: Endpoint): Promise<string> {
  const { hash } = v.fieldsOf(await endpoint.send("eth_getBlockByNumber", ["0x0", false]));
  if (typeof hash === "string") return hash.toLowerCase();
  throw new LedgerError("bad-answer", `${endpoint.label} did not return the first block of the chain`);
}

function parseState(content: Uint8Array, path: string): DeploymentState {
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} has invalid content: ${problem}`, {
      kind: "environment",
      code: "operator-folder-damaged",
      advice: "Restore the file from a backup.",
      details: { path },
    });
  return v.readJson(STATE, content, damaged);
}
