/** Recognises development chains, on which one process may hold all keys of a mesh. */
import { SwarmkeepError } from "../base/statements/errors.js";
import type { Endpoint } from "./endpoint.js";

/** The chain ids that development nodes use by default. */
export const DEVELOPMENT_CHAINS: readonly bigint[] = [31_337n, 1_337n];

/**
 * Checks that the node is Hardhat or anvil. The chain id is not enough, because private networks use the same ids.
 * @throws SwarmkeepError `not-development-chain`
 */
export async function expectDevelopmentChain(node: Pick<Endpoint, "chainId" | "send">): Promise<void> {
  const { chainId } = node;
  const isKnown = DEVELOPMENT_CHAINS.includes(chainId);
  if (isKnown && typeof (await node.send("hardhat_getAutomine").catch(() => undefined)) === "boolean") return;
  const problem = isKnown ? "the node is neither Hardhat nor anvil" : `this is chain ${chainId}`;
  throw new SwarmkeepError(`this mesh needs a development chain, but ${problem}`, {
    kind: "usage",
    code: "not-development-chain",
    advice: "Use Hardhat or anvil with the chain id 31337 or 1337. On other chains, use `swarmkeep mesh found`.",
    details: { chainId },
  });
}
