/** Made-up tries, whose hashes are right whatever their nodes contain. */
import { type RlpStructuredData, encodeRlp, keccak256 } from "ethers";

/** Returns the 64 hexadecimal digits under which a trie stores a key. */
export const pathOf = (key: string): string => keccak256(key).slice(2);

/** Returns a trie that has only this node, with its proof. */
export function trieOf(node: RlpStructuredData): { root: string; proof: string[] } {
  return { root: keccak256(encodeRlp(node)), proof: [encodeRlp(node)] };
}

/** Returns the leaf of a trie's only key. */
export const leafOf = (key: string, value: RlpStructuredData): RlpStructuredData => [`0x20${pathOf(key)}`, value];
