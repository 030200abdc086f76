/**
 * Minimum security versions for each generation of processors. AMD counts each generation's firmware separately, so that one
 * minimum is too low for one generation or excludes another. A policy writes `genoa.snp` for the version `snp` of Genoa alone.
 */
import type { Claims } from "./evidence.js";

type Versioned = Pick<Claims, "versions" | "generation">;
type Minima = readonly { readonly name: string; readonly minimum: number }[];

/** Returns whether a minimum applies to one generation alone. */
const isOfGeneration = (name: string): boolean => name.includes(".");

/**
 * Name of a pseudo-version that counts the vendor's CRLs in the evidence. A policy that sets its minimum to 1 refuses
 * evidence without a CRL.
 */
export const REVOCATION_LISTS = "revocationLists";

/** Returns a machine's security versions under their policy names, which are prefixed with the hardware generation. */
export function versionsToDemand({ versions, generation }: Versioned): ReadonlyMap<string, number> {
  if (generation === undefined) return versions;
  return new Map([...versions].map(([name, at]) => [name === REVOCATION_LISTS ? name : `${generation}.${name}`, at]));
}

/**
 * Returns the name of the first minimum version that a machine misses. Returns its processor generation if the policy
 * sets minima only for other generations, since an overlooked generation could otherwise run any firmware.
 */
export function unmetVersion(claims: Versioned, minima: Minima): string | undefined {
  const own = new Map([...claims.versions, ...versionsToDemand(claims)]);
  const applying = minima.filter(({ name }) => !isOfGeneration(name) || name.startsWith(`${claims.generation}.`));
  const unmet = applying.find(({ name, minimum }) => (own.get(name) ?? -1) < minimum);
  const isLeftOut = applying.length < minima.length && !applying.some(({ name }) => isOfGeneration(name));
  return unmet?.name ?? (isLeftOut ? (claims.generation ?? "generation") : undefined);
}

/**
 * Lowers a policy's minimum versions so that a machine satisfies them. If the policy has minimums only for other
 * hardware generations, adds minimums for the machine's generation.
 */
export function versionsWith(minima: Minima, claims: Versioned): Minima {
  const demanded = versionsToDemand(claims);
  const own = new Map([...claims.versions, ...demanded]);
  const lowered = minima.map(({ name, minimum }) => ({ name, minimum: Math.min(minimum, own.get(name) ?? minimum) }));
  const ofGenerations = minima.filter(({ name }) => isOfGeneration(name));
  if (ofGenerations.length === 0 || ofGenerations.some(({ name }) => demanded.has(name))) return lowered;
  const added = [...demanded].filter(([name]) => isOfGeneration(name));
  return [...lowered, ...added.map(([name, minimum]) => ({ name, minimum }))];
}
