/** Calls that copy new members, jail terms and removals to the next contracts, and the removals that they missed. */
import { ZeroAddress, ZeroHash } from "ethers";

import { INTERFACES } from "../contracts.js";
import type { Changes } from "./changes.js";
import { AT_ONCE, type Comparison, type LateCall, keepStale, partsOf } from "./comparison.js";

/**
 * Selects candidates by the same rules as `ValidatorRegistry.adoptAgain`, so that no gas is spent on a call that changes
 * nothing.
 */
export async function candidateCalls(look: Comparison, changes: Changes): Promise<readonly LateCall[]> {
  const { isMoved, now, rules } = look;
  const [former, next] = [look.former.registry, look.next.registry];
  const seated = new Set(isMoved ? [] : await look.former.groupKeys.committee());
  for (const account of seated) if (account !== ZeroAddress) changes.accounts.add(account);
  if (changes.accounts.size === 0) return [];
  const { unbondingSeconds } = await look.former.anchor.parameters();
  const lastTerm = isMoved ? (await look.next.groupKeys.move()).time + 2n * unbondingSeconds : Infinity;
  const progress = await next.adoption();
  const isListCopied = progress.end !== 0n && progress.next === progress.end;
  const stale = await keepStale(changes.accounts, async (account) => {
    const [there, here] = await Promise.all([former.validator(account), next.validator(account)]);
    if (here.state === 0n) {
      // A removed member has no operator, and is not copied.
      if (there.operator === ZeroHash) return false;
      return isListCopied && seated.has(account) && (await next.candidateOf(there.operator)) === ZeroAddress;
    }
    if (rules.ignoresPredecessor && there.operator === ZeroHash && here.operator !== ZeroHash) return true;
    return there.jailedUntil > here.jailedUntil && there.jailedUntil > now && there.jailedUntil <= lastTerm;
  });
  return partsOf(stale, AT_ONCE.candidates).map((part) => ({
    kind: "candidates",
    count: part.length,
    to: look.addresses.registry,
    data: INTERFACES.registry.encodeFunctionData("adoptAgain", [part]),
    action: "copy changes of candidates",
  }));
}

/** Reports the removals that the move has missed: it compares only the committee and the first 64 candidates. */
export async function reportLostRemovals({ next: { registry }, lost }: Comparison, changes: Changes): Promise<void> {
  const remaining = await keepStale(changes.removed, async (account) => {
    const { operator } = await registry.validator(account);
    return (await registry.candidateOf(operator)) === account;
  });
  for (const account of remaining) {
    lost.push(
      `the removal of ${account} was not copied: the founder proposes \`mesh remove --account ${account}\` again`,
    );
  }
}
