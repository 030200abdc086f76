/**
 * Checks the transactions that created a successor's contracts. The root CA signs only addresses, and a malicious
 * constructor could deploy known code with extra grants in storage or different immutable values. Operators run this
 * check before they approve a move, while nodes still have the blocks.
 */
import { type Provider, concat, getCreateAddress, zeroPadValue } from "ethers";

import { transactionsIn } from "../block-transactions.js";
import type { MeshAddresses, NamedAddresses } from "../contracts.js";
import { NEWEST_RELEASE } from "../release.js";
import { compareCode } from "./code-print.js";
import { CREATION_PRINTS } from "./code-prints.js";
import { askAnchor } from "./root-signature.js";

/** How many blocks before and after the GroupKeys deployment are searched for the other creation transactions. */
const SEARCHED_BLOCKS = 4_096;
const BLOCKS_AT_ONCE = 8;

/**
 * Returns what is wrong; undefined if each contract came from the newest release's constructor with the right arguments.
 * @param deployedIn the block of the GroupKeys deployment
 */
export async function creationProblem(
  provider: Provider,
  former: string,
  next: MeshAddresses,
  deployedIn: number,
): Promise<string | undefined> {
  const { anchor, groupKeys, registry, fleets, rotation } = next;
  const words = (...addresses: string[]): string => concat(addresses.map((address) => zeroPadValue(address, 32)));
  const identity = await Promise.all(["rootKey", "nonce"].map((getter) => askAnchor(provider, former, getter)));
  // The expected constructor arguments, which must match deploy/modules/Mesh.ts.
  const expected: Record<keyof NamedAddresses, string> = {
    anchor: concat([...identity, words(former)]),
    groupKeys: words(anchor),
    registry: words(anchor, groupKeys),
    fleets: words(anchor, groupKeys),
    revocations: words(anchor, groupKeys, fleets),
    rotation: words(anchor, groupKeys, registry),
    ceremony: words(anchor, groupKeys, registry, rotation),
  };
  const missing = new Map((Object.keys(expected) as (keyof NamedAddresses)[]).map((name) => [next[name], name]));
  for await (const { address, input } of creationsAround(provider, deployedIn)) {
    const name = missing.get(address);
    if (name === undefined) continue;
    const given = expected[name].slice(2);
    if (!input.endsWith(given) || !compareCode(CREATION_PRINTS[name], input.slice(0, -given.length))) {
      return `its contract ${name} at ${address} was not created by the constructor of release ${NEWEST_RELEASE} for this mesh`;
    }
    missing.delete(address);
    if (missing.size === 0) return undefined;
  }
  const names = [...missing.values()].join(", ");
  return `the node shows no transaction that created its ${names} within ${SEARCHED_BLOCKS} blocks of block ${deployedIn}`;
}

/** Yields the transactions that create a contract, those near the block `middle` first. */
async function* creationsAround(
  provider: Provider,
  middle: number,
): AsyncGenerator<{ address: string; input: string }> {
  const head = await provider.getBlockNumber();
  const numbers = Array.from({ length: SEARCHED_BLOCKS }, (_, i) => [middle + i, middle - i - 1])
    .flat()
    .filter((number) => number >= 0 && number <= head);
  while (numbers.length > 0) {
    const blocks = await Promise.all(
      numbers.splice(0, BLOCKS_AT_ONCE).map((number) => transactionsIn(provider, number, { to: null })),
    );
    for (const { from, nonce, input } of blocks.flat()) {
      if (nonce !== undefined) yield { address: getCreateAddress({ from, nonce }), input };
    }
  }
}
