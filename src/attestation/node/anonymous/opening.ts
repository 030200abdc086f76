/** Verifies the dealings of a key for anonymous credentials, and computes this member's shares from them. */
import { randomBytes } from "node:crypto";
import { setImmediate } from "node:timers/promises";

import type { Bls } from "../../../base/crypto/bls.js";
import type { CredentialShares } from "../../core/anonymous/credential-issuance.js";
import {
  type CheckedContribution,
  type DealtKey,
  type KeyHolder,
  type KeyRound,
  checkContribution,
  keyOf,
  receive,
  sumShares,
  wrongDealings,
} from "../../core/anonymous/key-dealing.js";
import { type Complaint, decodeKeyDealings } from "../../core/anonymous/messages.js";
import { quorumOf } from "../../../base/statements/quorum.js";

export interface OpenedKey extends DealtKey {
  readonly round: KeyRound;
  readonly excluded: readonly number[];
  readonly contributions: readonly CheckedContribution[];
  /** This member's shares of the key; undefined if a dealer sent it a bad share. */
  readonly shares: CredentialShares | undefined;
  /** The proof that a dealer sent this member a bad share; undefined if all shares were good. */
  readonly complaint: Complaint | undefined;
}

/**
 * Verifies a key's dealings, and decrypts and adds up this member's shares.
 * @param dealings encoded.
 * @throws SwarmkeepError `credential-dealings`; Refusal `malformed`
 */
export async function openKey(round: KeyRound, dealings: Uint8Array, holder: KeyHolder, bls: Bls): Promise<OpenedKey> {
  const { excluded, contributions: given } = decodeKeyDealings(dealings);
  const { t } = quorumOf(round.identities.length);
  // Require t dealers: the dealers together know the key, so fewer dealers would lower the threshold.
  if (given.length !== t) throw wrongDealings(`they are of ${given.length} members instead of ${t}`);
  const barred = given.find(({ dealer }) => excluded.includes(dealer));
  if (barred !== undefined) throw wrongDealings(`seat ${barred.dealer} is excluded`);
  const contributions: CheckedContribution[] = [];
  const received: (readonly bigint[])[] = [];
  let complaint: Complaint | undefined;
  for (const contribution of given) {
    const checked = checkContribution(round, contribution, bls);
    contributions.push(checked);
    const shares = receive(round, checked, holder, (length) => randomBytes(length));
    if ("dealer" in shares) complaint ??= shares;
    else received.push(shares);
    // Yield to other requests: verifying a large committee's dealings takes seconds.
    await setImmediate();
  }
  const shares = complaint === undefined ? sumShares(received) : undefined;
  return { ...keyOf(round, contributions), round, excluded, contributions, shares, complaint };
}
