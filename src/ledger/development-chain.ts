/** Recognises development chains, on which one process may hold all keys of a mesh. */
import * as v from "../base/encoding/schema.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import type { Endpoint } from "./endpoint.js";

/** The chain ids that development nodes use by default. */
export const DEVELOPMENT_CHAINS: readonly bigint[] = [31_337n, 1_337n];

/** The start of `clientVersion` in `hardhat_metadata` on a chain of `swarmkeep up`. */
export const OWN_CLIENT = "Swarmkeep/";

/**
 * Returns whether the node is a chain of `swarmkeep up`. For Ignition, such a chain answers some of Hardhat's methods,
 * but it mines by its own timer, and lets no client change its state or time.
 * @param node one that answers `hardhat_getAutomine`, and so `hardhat_metadata` too
 * @throws the node's error, which must not count as "no"
 */
export async function isChainOfUp(node: Pick<Endpoint, "send">): Promise<boolean> {
  const { clientVersion } = v.fieldsOf(await node.send("hardhat_metadata"));
  return typeof clientVersion === "string" && clientVersion.startsWith(OWN_CLIENT);
}

/**
 * Checks that the node is Hardhat or anvil. The chain id is not enough, because private networks use the same ids.
 * @throws SwarmkeepError `not-development-chain`
 */
export async function expectDevelopmentChain(node: Pick<Endpoint, "chainId" | "send">): Promise<void> {
  const { chainId } = node;
  const isKnown = DEVELOPMENT_CHAINS.includes(chainId);
  const hasAutomine = isKnown && typeof (await node.send("hardhat_getAutomine").catch(() => undefined)) === "boolean";
  if (hasAutomine && !(await isChainOfUp(node))) return;
  const problem = isKnown ? "the node is neither Hardhat nor anvil" : `this is chain ${chainId}`;
  throw new SwarmkeepError(`this mesh needs a development chain, but ${problem}`, {
    kind: "usage",
    code: "not-development-chain",
    advice: "Use Hardhat or anvil with the chain id 31337 or 1337. On other chains, use `swarmkeep mesh found`.",
    details: { chainId },
  });
}
