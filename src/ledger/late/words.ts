/** Calls that copy words of the revocation list to the next contracts. */
import { INTERFACES } from "../contracts.js";
import type { Changes } from "./changes.js";
import { AT_ONCE, type Comparison, type LateCall, WORD_BITS, devicesOf, hasSameKeys, keepStale } from "./comparison.js";

/** Returns the calls that copy revocations and holds again. */
export async function wordCalls(look: Comparison, changes: Changes): Promise<readonly LateCall[]> {
  const [former, next] = [look.former.revocations, look.next.revocations];
  const isClosed = look.isMoved && !(await hasSameKeys(look));
  // Once the group keys differ, the new contracts copy no more words, so stop comparing them. If their release cannot
  // copy late holds at all, keep comparing: those holds are reported as lost, for their registrar to place again.
  if (isClosed && look.rules.copiesLateRecords) changes.words.clear();
  const { end } = await next.adoption();
  const stale = await keepStale(changes.words, async (word) => {
    // Words from `end` on belong to devices that were not copied.
    if (word >= end) return false;
    const [revoked, held, revokedHere, heldHere] = await Promise.all([
      former.revoked(word),
      former.held(word),
      next.revoked(word),
      look.rules.copiesLateRecords ? next.adoptedHolds(word) : next.held(word),
    ]);
    const holds = look.trustsRegistrars ? held & ~heldHere : 0n;
    if (!look.isMoved || look.rules.copiesLateRecords) return ((revoked & ~revokedHere) | holds) !== 0n;
    const missing = isClosed ? 0n : revoked & ~revokedHere;
    const devices = devicesOf(word, holds & ~(missing | revokedHere | (changes.released.get(word) ?? 0n)));
    if (devices.length > 0) {
      look.lost.push(
        `holds were not copied: their registrar runs \`revoke --hold --device index:${devices.join(" index:")}\``,
      );
    }
    return missing !== 0n;
  });
  const runs: { readonly first: number; count: number }[] = [];
  for (const word of stale.toSorted((a, b) => a - b)) {
    const run = runs.at(-1);
    if (run !== undefined && word === run.first + run.count && run.count < AT_ONCE.words) run.count++;
    else runs.push({ first: word, count: 1 });
  }
  return runs.map(({ first, count }) => ({
    kind: "revocations",
    count,
    to: look.addresses.revocations,
    data: INTERFACES.revocations.encodeFunctionData("adopt", [first, count]),
    action: "copy late revocations and holds",
  }));
}

/** Returns the calls that revoke devices which were registered too late to be copied. */
export async function uncopiedCalls(look: Comparison): Promise<readonly LateCall[]> {
  const { next, end } = await look.next.revocations.uncopied();
  const calls: LateCall[] = [];
  for (let left = Math.ceil(Number(end - next) / WORD_BITS); left > 0; left -= AT_ONCE.uncopied) {
    const count = Math.min(left, AT_ONCE.uncopied);
    calls.push({
      kind: "uncopied",
      count,
      to: look.addresses.revocations,
      data: INTERFACES.revocations.encodeFunctionData("revokeUncopied", [count]),
      action: "revoke devices that were registered too late to be copied",
    });
  }
  return calls;
}
