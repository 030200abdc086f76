/**
 * Revisions of the appraisal rules (docs/protocol/attestation.md, section 11). Members judge all evidence by the newest
 * one. The revision of a policy determines its encoding, and so the digest that the ledger and the records contain.
 */
import { type BootRules, bootRulesValue } from "./boot/rules.js";

/**
 * The policy fields that determine the required revision. They are declared here because `policy.ts` imports this file.
 */
interface Names {
  readonly kind: number;
  readonly measurements: readonly { readonly name: string }[];
  readonly versions: readonly { readonly name: string }[];
  readonly rules?: BootRules | undefined;
}
type Policy = { readonly kinds: readonly Names[] };

export type Revision = 1 | 2;
/** The revision that this program implements. */
export const REVISION: Revision = 2;

/**
 * Names of measurements and versions in revision 1, by the number of the kind. Software evidence has any names. A change
 * would make stored policies unreadable.
 */
const FIRST_NAMES: ReadonlyMap<number, RegExp> = new Map([
  [1, /^(?:attestationKey|endorsementAuthority|pcr\d+|secureBoot)$/],
  [2, /^(?:launch|hostData|idKey|guestPolicy|vmpl|bootloader|tee|snp|microcode|fmc|revocationLists)$/],
  [3, /^(?:enclave|signer|product|tcbEvaluation)$/],
  [4, /^(?:mrtd|rtmr\d|configId|owner|ownerConfig|attributes|tcbEvaluation)$/],
  [5, /^pcr\d+$/],
  [7, /^(?:attestationKey|implementation|components|component\d+)$/],
]);

/** Returns the parts of a kind's policy that revision 1 does not have. */
export function laterPartsOfKind({ kind, measurements, versions, rules = {} }: Names): string[] {
  return [
    ...[...measurements, ...versions]
      .map(({ name }) => name)
      .filter((name) => FIRST_NAMES.get(kind)?.test(name) === false),
    ...Object.entries(rules).flatMap(([name, rule]) => (bootRulesValue({ [name]: rule }) === undefined ? [] : [name])),
  ];
}

export function revisionOfPolicy(policy: Policy): Revision {
  return policy.kinds.flatMap(laterPartsOfKind).length === 0 ? 1 : 2;
}
