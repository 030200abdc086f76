/**
 * Repeats the committee's revocations at a list that no longer reads its predecessor. Their statements are signed in the
 * mesh's lasting domain, so the new list verifies them itself.
 */
import type { Provider } from "ethers";

import { entriesOf } from "../bitmap.js";
import { transactionsIn } from "../block-transactions.js";
import { INTERFACES } from "../contracts.js";
import type { Changes, SeenStatement } from "./changes.js";
import { type Comparison, type LateCall, devicesOf, obeysFormerKeys } from "./comparison.js";

/** Devices that a report names. */
const NAMED = 64;

export async function statementCalls(
  comparison: Comparison,
  { statements }: Changes,
  provider: Provider,
): Promise<readonly LateCall[]> {
  const { next, addresses, lost } = comparison;
  if (statements.size === 0) return [];
  // The former list also obeys retired keys, whose statements the new list would refuse.
  if (!(await obeysFormerKeys(comparison))) statements.clear();
  const calls: LateCall[] = [];
  for (const [digest, seen] of statements) {
    const missing = await missingDevices(comparison, seen);
    const data = missing.length === 0 ? undefined : await repeatableCall(comparison, seen, provider);
    if (data !== undefined) {
      calls.push({ kind: "statements", count: 1, to: addresses.revocations, data, action: "repeat a late revocation" });
      continue;
    }
    statements.delete(digest);
    // Members confirm what was revoked before the move (confirmations.ts).
    if (missing.length === 0 || seen.blockNumber < (await next.groupKeys.move()).blockNumber) continue;
    const named = missing.slice(0, NAMED).map((index) => `index:${index}`);
    const devices = `${named.join(" ")}${missing.length > NAMED ? " ..." : ""}`;
    lost.push(
      `a revocation reached the former contracts too late, in transaction ${seen.transactionHash}: its author repeats \`revoke --device ${devices}\``,
    );
  }
  return calls;
}

/** Returns the devices of a revocation that exist at the new contracts, and are not revoked there. */
async function missingDevices({ next }: Comparison, { entries }: SeenStatement): Promise<readonly number[]> {
  const { end } = await next.revocations.adoption();
  const missing: number[] = [];
  for (const { word, mask } of entriesOf(entries)) {
    if (word < end) missing.push(...devicesOf(word, mask & ~(await next.revocations.revoked(word))));
  }
  return missing;
}

/** Returns the call of a revocation, unless it has expired or another contract has made it. */
async function repeatableCall(
  { former, now }: Comparison,
  { transactionHash, blockNumber }: SeenStatement,
  provider: Provider,
): Promise<string | undefined> {
  const [sent] = await transactionsIn(provider, blockNumber, { hash: transactionHash });
  if (sent?.to !== (await former.revocations.getAddress()).toLowerCase()) return undefined;
  const [words, masks, reason, expiry, signature] = INTERFACES.revocations.decodeFunctionData("revoke", sent.input);
  if ((expiry as bigint) <= now) return undefined;
  // Encode the call again, so that members do not pay for bytes that its sender has appended.
  return INTERFACES.revocations.encodeFunctionData("revoke", [words, masks, reason, expiry, signature]);
}
