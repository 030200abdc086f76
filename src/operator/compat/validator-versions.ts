/** Asks validators whether their software supports a capability before the root enables it. */
import type { ReportedCapability } from "../../base/compat/capabilities.js";
import { supports } from "../../base/compat/peer.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { type DocumentHolder, documentHolders } from "../issuer/document-holders.js";

/** Returns a sentence for each validator that is outdated or does not answer. */
async function objections(
  holders: readonly DocumentHolder[],
  needed: ReportedCapability,
  ignoresSilent: boolean,
): Promise<string[]> {
  const answers = await Promise.allSettled(holders.map((holder) => supports((path) => holder.request(path), [needed])));
  return answers.flatMap((answer, i) => {
    if (answer.status === "fulfilled" && answer.value) return [];
    const isEarlier = answer.status === "fulfilled";
    if (ignoresSilent && !isEarlier) return [];
    return `${holders[i]?.endpoint} ${isEarlier ? "runs an earlier program" : "does not answer"}`;
  });
}

/** Returns false if a validator answers that it does not know the second format of revocation lists. */
export async function areValidatorsUpdated(ledger: MeshLedger): Promise<boolean> {
  return (await objections(await documentHolders(ledger, "all"), "second-list-format", true)).length === 0;
}

/**
 * Throws if a validator lacks a capability or, unless `isForced`, does not answer.
 * @param otherwise another remedy for the error's advice, starting with a comma
 * @throws SwarmkeepError `validators-outdated`
 */
export async function expectUpdated(
  holders: readonly DocumentHolder[],
  needed: ReportedCapability,
  isForced: boolean,
  problem: string,
  otherwise = "",
): Promise<void> {
  const problems = await objections(holders, needed, isForced);
  if (problems.length === 0) return;
  throw new SwarmkeepError(`${problem}: ${problems.join("; ")}`, {
    kind: "refused",
    code: "validators-outdated",
    advice: `Have their operators update and start them${otherwise}. --force ignores unreachable validators.`,
  });
}
