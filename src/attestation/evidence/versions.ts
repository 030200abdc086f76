/**
 * Minimum security versions for each generation of processors. AMD counts each generation's firmware separately, so that one
 * minimum is too low for one generation or excludes another. A policy writes `genoa.snp` for the version `snp` of Genoa alone.
 */
import type { Claims } from "./evidence.js";

type Versioned = Pick<Claims, "versions" | "generation">;
type Minima = readonly { readonly name: string; readonly minimum: number }[];

/** Returns whether a minimum applies to one generation alone. */
const isOfGeneration = (name: string): boolean => name.includes(".");

/** Number of the vendor's revocation lists in the evidence. A policy that demands one refuses machines that leave it out. */
export const REVOCATION_LISTS = "revocationLists";

/** Returns a machine's versions under the names with which a policy demands them of its generation. */
export function versionsToDemand({ versions, generation }: Versioned): ReadonlyMap<string, number> {
  if (generation === undefined) return versions;
  return new Map([...versions].map(([name, at]) => [name === REVOCATION_LISTS ? name : `${generation}.${name}`, at]));
}

/**
 * Returns the name of the first minimum that a machine does not reach, or its generation if only others have minima. Prevents:
 * any firmware on a generation that the policy's author did not think of.
 */
export function unmetVersion(claims: Versioned, minima: Minima): string | undefined {
  const own = new Map([...claims.versions, ...versionsToDemand(claims)]);
  const applying = minima.filter(({ name }) => !isOfGeneration(name) || name.startsWith(`${claims.generation}.`));
  const unmet = applying.find(({ name, minimum }) => (own.get(name) ?? -1) < minimum);
  const isLeftOut = applying.length < minima.length && !applying.some(({ name }) => isOfGeneration(name));
  return unmet?.name ?? (isLeftOut ? (claims.generation ?? "generation") : undefined);
}

/** Lowers minima to those of a machine, and adds those of its generation if only others have any. */
export function versionsWith(minima: Minima, claims: Versioned): Minima {
  const demanded = versionsToDemand(claims);
  const own = new Map([...claims.versions, ...demanded]);
  const lowered = minima.map(({ name, minimum }) => ({ name, minimum: Math.min(minimum, own.get(name) ?? minimum) }));
  const ofGenerations = minima.filter(({ name }) => isOfGeneration(name));
  if (ofGenerations.length === 0 || ofGenerations.some(({ name }) => demanded.has(name))) return lowered;
  const added = [...demanded].filter(([name]) => isOfGeneration(name));
  return [...lowered, ...added.map(([name, minimum]) => ({ name, minimum }))];
}
