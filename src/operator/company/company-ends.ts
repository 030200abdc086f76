/** Fetches the ends of the company chains that devices may still present. */
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { COMPANY_PATH, type CompanyChain, companyChainKind, companyEnd } from "../../ca/core/company/company-chain.js";
import { type ServedHistory, companyHistory, verifyReplacedChains } from "../../ca/core/company/company-history.js";
import type { ChainTrust } from "../../ca/core/roots/document-kinds.js";
import { type DocumentHolder, askHolders, fetchDocument } from "../issuer/document-holders.js";

export async function fetchCompanyHistory(
  trust: ChainTrust & { readonly overlapUntil?: number | undefined },
  holders: readonly DocumentHolder[],
): Promise<ServedHistory> {
  const kind = companyChainKind(trust, nativeSignatures);
  const { newest } = await fetchDocument(kind, holders, "quorum");
  const withReplaced = async (awaited: "all" | "quorum"): Promise<ServedHistory> => {
    const answers = await askHolders(
      holders,
      COMPANY_PATH.history,
      (body) => verifyReplacedChains(body, kind),
      awaited,
    );
    return companyHistory(
      newest,
      answers.flatMap((one) => (one.status === "fulfilled" ? one.value : [])),
    );
  };
  let history = companyHistory(newest, []);
  // A quorum may consist of validators whose version keeps no history.
  for (const awaited of ["quorum", "all"] as const) if (history.unknownUntil > 0) history = await withReplaced(awaited);
  if (!newest?.path.length || !kind.isReplaced(newest)) return history;
  // Agents drop the version of a replaced root key at the end of the overlap.
  const dropped = { until: Infinity, notAfter: Math.min(companyEnd(newest), trust.overlapUntil ?? 0) };
  return { ...history, served: [...history.served, dropped] };
}

/**
 * Returns the next end of a replaced version, or the end of `previous` if all have ended; undefined without one.
 * @param previous the version that was just replaced
 */
export function previousEnd(
  { served }: ServedHistory,
  previous: CompanyChain | undefined,
  now: number,
): number | undefined {
  const last = previous?.path.length ? [companyEnd(previous)] : [];
  const ends = [...served.filter(({ until }) => until < Infinity).map(({ notAfter }) => notAfter), ...last];
  const next = Math.min(...ends.filter((end) => end >= now));
  return next < Infinity ? next : last[0];
}
