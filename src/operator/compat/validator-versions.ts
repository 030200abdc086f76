/** Asks validators whether their software supports a feature before the root enables it. */
import { decodeCbor } from "../../base/encoding/cbor.js";
import { RemoteError } from "../../base/net/error-body.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { type DocumentHolder, documentHolders } from "../issuer/document-holders.js";

/** Asks one validator. An answer with the status 404 counts as false. */
type Question = (holder: DocumentHolder) => Promise<boolean>;

export const knowsOwnNames: Question = (holder) => holder.request(CA_PATH.names).then(() => true);

export const knowsSecondListFormat: Question = async (holder) => {
  const limits = { maximumLength: 4_096, maximumDepth: 1 };
  const abilities = decodeCbor(await holder.request(CA_PATH.abilities), "abilities", limits);
  return Array.isArray(abilities) && abilities.includes("second-list-format");
};

/** Returns a sentence for each validator that is outdated or does not answer. */
async function objections(
  holders: readonly DocumentHolder[],
  knows: Question,
  ignoresSilent: boolean,
): Promise<string[]> {
  const answers = await Promise.allSettled(holders.map(knows));
  return answers.flatMap((answer, i) => {
    if (answer.status === "fulfilled" && answer.value) return [];
    const isEarlier =
      answer.status === "fulfilled" || (answer.reason instanceof RemoteError && answer.reason.status === 404);
    if (ignoresSilent && !isEarlier) return [];
    return `${holders[i]?.endpoint} ${isEarlier ? "runs an earlier program" : "does not answer"}`;
  });
}

/** Returns false if a validator answers that it does not know the second format of revocation lists. */
export async function areValidatorsUpdated(ledger: MeshLedger): Promise<boolean> {
  return (await objections(await documentHolders(ledger, "all"), knowsSecondListFormat, true)).length === 0;
}

/**
 * Throws if a validator lacks a feature or, unless `isForced`, does not answer.
 * @param otherwise another remedy for the error's advice, starting with a comma
 * @throws SwarmkeepError `validators-outdated`
 */
export async function expectUpdated(
  holders: readonly DocumentHolder[],
  knows: Question,
  isForced: boolean,
  problem: string,
  otherwise = "",
): Promise<void> {
  const problems = await objections(holders, knows, isForced);
  if (problems.length === 0) return;
  throw new SwarmkeepError(`${problem}: ${problems.join("; ")}`, {
    kind: "refused",
    code: "validators-outdated",
    advice: `Have their operators update and start them${otherwise}. --force ignores unreachable validators.`,
  });
}
