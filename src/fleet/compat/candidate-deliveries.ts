/** Sends a registrar's records to candidates of older versions. */
import { type PageKind, SERIALS } from "../../ca/core/names/device-page.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { type Delivery, type Message, postTo } from "../deliveries.js";

const TIMEOUT_MILLISECONDS = 5_000;

/**
 * Posts `body` to the candidates outside the committee. Only Swarmkeep 0.3.0 and earlier need this, because they do not
 * fetch the previous committee's records when they take office.
 * @param given the result of `deliver`
 */
export async function deliverToCandidates(
  ledger: MeshLedger,
  given: readonly Delivery[],
  path: string,
  body: Uint8Array,
): Promise<void> {
  const members = new Set(given.map(({ account }) => account));
  const others = (await ledger.contracts.registry.candidates()).filter(
    (account) => !members.has(account.toLowerCase()),
  );
  const message: Message = { method: "POST", path, body };
  async function postIfEligible(account: string): Promise<void> {
    if ((await ledger.contracts.registry.eligibleAmong([account])) === 0n) return;
    await postTo(ledger, account, message, TIMEOUT_MILLISECONDS);
  }
  await Promise.allSettled(others.map(postIfEligible));
}

/** Sends pages to the candidates if they are serial numbers, the only kind that version 0.3.0 supports. */
export async function deliverPagesToCandidates(
  ledger: MeshLedger,
  given: readonly Delivery[],
  kind: PageKind,
  body: Uint8Array,
): Promise<void> {
  if (kind === SERIALS) await deliverToCandidates(ledger, given, kind.path, body);
}
