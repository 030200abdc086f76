/** Recognises the deployed code of the releases that this program knows. */
import type { Release } from "../release.js";
import { type CodeName, type CodeValues, compareCode } from "./code-print.js";
import { DEPLOYED_PRINTS } from "./code-prints.js";

/** Reads the code at an address. */
export type CodeAt = (address: string) => Promise<string>;

export interface KnownCode extends CodeValues {
  /** The newest release with this code. */
  readonly release: Release;
}

const LIBRARY_OF: Partial<Record<CodeName, CodeName>> = { ceremony: "judge", judge: "ed25519" };
const NEWEST_FIRST = Object.keys(DEPLOYED_PRINTS).map(Number).toReversed() as readonly Release[];

/**
 * Returns undefined unless a contract and its libraries have the code of one of `releases`. Known code alone proves
 * little: another constructor can deploy it with any storage and any immutable values.
 */
export async function knownCode(
  name: CodeName,
  address: string,
  codeAt: CodeAt,
  releases = NEWEST_FIRST,
): Promise<KnownCode | undefined> {
  const code = await codeAt(address);
  const linked = LIBRARY_OF[name];
  for (const release of releases) {
    const values = compareCode(DEPLOYED_PRINTS[release][name], code);
    if (values === undefined) continue;
    const { library } = values;
    if (library === undefined || (linked && (await knownCode(linked, library, codeAt, [release])))) {
      return { ...values, release };
    }
  }
  return undefined;
}
