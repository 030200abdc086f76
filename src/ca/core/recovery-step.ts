/** Tells a recovery from its repetition, since only the first may make a verifier forget what it has seen. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { type TrustPins, type TrustedBundle, nextBundle } from "./next-bundle.js";

/** Whether `pins.recovered` leads `nextBundle` to a bundle that it would not accept without the owner's confirmation. */
export function isRecoveryStep(
  last: TrustedBundle | undefined,
  offered: Uint8Array,
  pins: Omit<TrustPins, "now">,
  checks: SignatureChecks,
): boolean {
  if (pins.recovered === undefined) return false;
  const resultWith = (recovered: Uint8Array | undefined): Uint8Array | undefined => {
    try {
      return nextBundle(last, offered, { ...pins, groupKeys: undefined, recovered, now: "unknown" }, checks).bundle;
    } catch (error) {
      if (error instanceof Refusal) return undefined;
      throw error;
    }
  };
  const [confirmed, ordinary] = [resultWith(pins.recovered), last && resultWith(undefined)];
  return confirmed !== undefined && (ordinary === undefined || !equalBytes(confirmed, ordinary));
}
