/** Registers, bank and files that a machine has to show for a policy. */
import type { AttestationPolicy } from "../policy.js";
import { BANK_BYTES, type Bank, PREFERRED_BANKS } from "../tpm/banks.js";
import { DEFAULT_REGISTERS } from "./claims.js";
import { IMAGE_SIGNER } from "./image-signature.js";

export { DEFAULT_REGISTERS };

/** The number of the `tpm2` evidence kind, repeated here to avoid an import cycle. */
const TPM2 = 1;

export interface QuoteNeeds {
  /**
   * The PCRs to quote, ascending. The defaults are always included, so that other policies can be tested on the
   * evidence.
   */
  readonly registers: readonly number[];
  /** Banks that can satisfy the policy, the best one first. */
  readonly banks: readonly Bank[];
  readonly needsImageSignature: boolean;
}

/** Returns the number of the register that a measurement names; undefined for others. */
export function registerNamed(name: string): number | undefined {
  return /^pcr\d{1,2}$/.test(name) ? Number(name.slice(3)) : undefined;
}

/**
 * Returns the PCRs, banks and files that TPM evidence has to include for a policy.
 * @param policy undefined for evidence from which a policy is to be made
 */
export function quoteNeeds(policy: AttestationPolicy | undefined, kind: number = TPM2): QuoteNeeds {
  if (policy === undefined) {
    return { registers: DEFAULT_REGISTERS, banks: PREFERRED_BANKS, needsImageSignature: true };
  }
  const { measurements = [], rules = {} } = policy.kinds.find((one) => one.kind === kind) ?? {};
  const names = measurements.map(({ name }) => name);
  const named = names.flatMap((name) => registerNamed(name) ?? []);
  const lists = [
    ...measurements.filter(({ name }) => registerNamed(name) !== undefined).map(({ values }) => values),
    ...[rules.bootChains?.flat(2) ?? [], rules.files ?? []].filter((values) => values.length > 0),
  ];
  const allowed = PREFERRED_BANKS.filter((bank) => bank !== "sha1" || rules.acceptsSha1);
  const fitting = allowed.filter((bank) =>
    lists.every((values) => values.some(({ length }) => length === BANK_BYTES[bank])),
  );
  return {
    registers: [...new Set([...DEFAULT_REGISTERS, ...named])].toSorted((a, b) => a - b),
    banks: fitting.length > 0 ? fitting : allowed,
    needsImageSignature: names.includes(IMAGE_SIGNER),
  };
}
