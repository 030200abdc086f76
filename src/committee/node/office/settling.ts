/**
 * Checks a committee in office against the dealings of its ceremony. The contracts cannot: they accept any outcome that
 * n - f receivers acknowledge, and a thief of the group keys can give those seats to its own candidates.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { CryptoError } from "../../../base/crypto/errors.js";
import { type GroupKeys, verificationRoot } from "../../../base/crypto/outcome.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { blsPublicKey } from "../../../ledger/points.js";
import type { Office } from "../../../ledger/projection.js";
import type { CeremonyMember } from "../../core/ceremony/engine.js";
import { CeremonyError } from "../../core/ceremony/errors.js";
import type { CeremonyState } from "../../core/ceremony/state.js";

/**
 * Takes a member's last step in the ceremony that put a committee into office.
 * @returns the keys and the state to store; undefined if the dealings do not give the keys that the ledger has
 * @throws SwarmkeepError `ceremony-incomplete`
 */
export function settle(
  member: CeremonyMember,
  office: Office,
): { readonly keys: GroupKeys; readonly state: CeremonyState } | undefined {
  if (member.view.phase !== "active") {
    throw new SwarmkeepError(`the events of ceremony ${office.ceremony} do not match the committee in office`, {
      kind: "environment",
      code: "ceremony-incomplete",
      advice: "Use another ledger endpoint; if all return the same events, report the problem.",
    });
  }
  const keys = dealtKeys(member);
  const isSame =
    keys !== undefined &&
    equalBytes(verificationRoot(keys.verificationKeys), fromHex0x(office.verificationRoot)) &&
    equalBytes(keys.bls, blsPublicKey(office.blsKey)) &&
    equalBytes(keys.ed25519, fromHex0x(office.edKey));
  return isSame ? { keys, state: member.step(0).state } : undefined;
}

/** Returns undefined if a commitment is malformed, or the dealings give invalid keys or change them in a resharing. */
function dealtKeys(member: CeremonyMember): GroupKeys | undefined {
  try {
    return member.outcome();
  } catch (error) {
    if (error instanceof CryptoError || (error instanceof CeremonyError && error.code === "keys-changed")) {
      return undefined;
    }
    throw error;
  }
}
