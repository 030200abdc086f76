/**
 * Revisions of the appraisal rules (docs/protocol/attestation.md, section 11). A later revision never changes an
 * earlier revision's verdict: it only supports more kinds of evidence and policies.
 */
import { type BootRules, bootRulesValue } from "../boot/rules.js";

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

/** Swarmkeep up to 0.2.0 implements revision 1. */
export type Revision = 1 | 2;
export const REVISION: Revision = 2;

/** Names of measurements and versions in revision 1, by the number of the kind. Software evidence has any names. */
const FIRST_NAMES: ReadonlyMap<number, RegExp> = new Map([
  [1, /^(?:attestationKey|endorsementAuthority|pcr\d+|secureBoot)$/],
  [2, /^(?:launch|hostData|idKey|guestPolicy|vmpl|bootloader|tee|snp|microcode|fmc|revocationLists)$/],
  [3, /^(?:enclave|signer|product|tcbEvaluation)$/],
  [4, /^(?:mrtd|rtmr\d|configId|owner|ownerConfig|attributes|tcbEvaluation)$/],
  [5, /^pcr\d+$/],
  [7, /^(?:attestationKey|implementation|components|component\d+)$/],
]);

/** Returns the parts of a kind's policy that members on revision 1 cannot parse, or would evaluate differently. */
export function laterPartsOfKind({ kind, measurements, versions, rules = {} }: Names): string[] {
  return [
    ...[...measurements, ...versions]
      .map(({ name }) => name)
      .filter((name) => FIRST_NAMES.get(kind)?.test(name) === false),
    ...Object.entries(rules).flatMap(([name, rule]) => (bootRulesValue({ [name]: rule }) === undefined ? [] : [name])),
  ];
}

export function laterParts({ kinds }: Policy): string[] {
  return kinds.flatMap(laterPartsOfKind);
}

export function revisionOfPolicy(policy: Policy): Revision {
  return laterParts(policy).length === 0 ? 1 : 2;
}

/** Returns whether members of every version apply this revision, so that none has to be asked. */
export const isUniversal = (revision: Revision): boolean => revision === 1;
