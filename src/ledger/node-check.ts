/**
 * Checks that a node has the features that a mesh needs, before money is spent or a key is used: a final block, headers
 * that can be verified, proofs of the state at that block, and the precompiles of the contracts.
 */
import { ZeroAddress } from "ethers";

import { type Clock, systemClock } from "../base/runtime/clock.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";
import { missingPrecompiles } from "./precompiles.js";
import { LedgerSource } from "./source.js";
import { groupOf } from "./endpoints/group.js";

/** Proof requests are retried, because a newly started node serves proofs only after a few blocks. */
const PROOF_ATTEMPTS = 5;
const PROOF_PAUSE_MS = 1_000;

/**
 * Settings that make nodes keep the state of the finalised block, about 100 blocks below the newest, according to their
 * manuals.
 */
const PROOF_SETTINGS: readonly (readonly [client: string, setting: string])[] = [
  [
    "geth",
    "geth keeps 128 states: wait until the chain finalises again, or start geth 1.17 or later with --history.trienode=1000",
  ],
  [
    "nethermind",
    "Start Nethermind with --Pruning.PruningBoundary=256, from 2.0 on with --FlatDb.MinReorgDepth=256 --FlatDb.MaxReorgDepth=512",
  ],
  ["reth", "Start reth with --rpc.eth-proof-window=1000"],
  ["erigon", "Start Erigon with --prune.include-commitment-history"],
  ["besu", "Start Besu with --bonsai-historical-block-limit=512 or more"],
];

interface Lack {
  readonly kind: "finality" | "headers" | "proofs" | "precompiles";
  readonly what: string;
  readonly advice: string;
  readonly cause?: unknown;
}

/**
 * A quorum of endpoints must have the precompiles and know the final block, with headers that can be verified. One
 * endpoint with proofs is enough, since proofs are verified.
 * @param finalityBlocks genesis parameter: 0 for the `finalized` tag, else the number of blocks below the head
 * @throws LedgerError `unfit-node` with the first missing feature and the setting that enables it; connection errors
 */
export async function expectFitNodes(
  endpoints: readonly Endpoint[],
  finalityBlocks: number,
  clock: Clock = systemClock,
): Promise<void> {
  const group = groupOf(endpoints, { ownNode: true });
  const lack = await lackOf(group, finalityBlocks, clock);
  if (lack === undefined) return;
  const message = `the ledger endpoint ${group.label} cannot serve a mesh: ${lack.what}`;
  throw new LedgerError("unfit-node", message, { endpoint: group.label, missing: lack.kind }, lack.cause, lack.advice);
}

async function lackOf(endpoint: Endpoint, finalityBlocks: number, clock: Clock): Promise<Lack | undefined> {
  const missing = await missingPrecompiles(endpoint);
  if (missing.length > 0) {
    return {
      kind: "precompiles",
      what: `chain ${endpoint.chainId} lacks the precompiles ${missing.join(", ")}`,
      advice: "Use a chain with EIP-2537 and EIP-7951 (Osaka or later): see docs/operate/chains.md for public ones.",
    };
  }
  // This `LedgerSource` is never closed, because that would close the caller's endpoint.
  const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks });
  for (let attempt = 1; ; attempt++) {
    const lack = await lackOfState(endpoint, source);
    if (lack?.kind !== "proofs" || attempt === PROOF_ATTEMPTS) return lack;
    await clock.sleep(PROOF_PAUSE_MS);
  }
}

async function lackOfState(endpoint: Endpoint, source: LedgerSource): Promise<Lack | undefined> {
  let block: Awaited<ReturnType<LedgerSource["finalised"]>>;
  try {
    block = await source.finalised();
  } catch (cause) {
    if (!(cause instanceof LedgerError)) throw cause;
    if (cause.code === "bad-header") {
      const advice =
        "Use the newest version of this program, or another chain: this one does not hash blocks like Ethereum.";
      return { kind: "headers", what: `its blocks cannot be verified: ${cause.message}`, advice, cause };
    }
    if (cause.code !== "behind" && cause.code !== "rpc") throw cause;
    return {
      kind: "finality",
      what: `it does not report a final block (${cause.message})`,
      advice:
        "Wait until the node and its consensus client are synchronised; on a chain without the `finalized` tag, create the mesh with `finalityBlocks` above 0.",
      cause,
    };
  }
  try {
    await source.storage(ZeroAddress, [0n], block);
    return undefined;
  } catch (cause) {
    if (!(cause instanceof LedgerError) || (cause.code !== "rpc" && cause.code !== "bad-proof")) throw cause;
    return {
      kind: "proofs",
      what: `it returns no valid state proof at block ${block.number}, the newest final block (${cause.message})`,
      advice: await proofSetting(endpoint),
      cause,
    };
  }
}

async function proofSetting(endpoint: Endpoint): Promise<string> {
  const version = String(await endpoint.send("web3_clientVersion").catch(() => "")).toLowerCase();
  const own = PROOF_SETTINGS.find(([client]) => version.startsWith(client));
  return `${own?.[1] ?? "Use a node that serves eth_getProof for the last 1,000 blocks"}; see docs/operate/chains.md for the settings of each node.`;
}
