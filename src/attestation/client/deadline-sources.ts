/** The validators as sources of the attestation deadlines. */
import { fetchFrom } from "../../base/net/unverified.js";
import { askPatiently, contactsOf } from "../../ca/client/swarm-signature.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { DeadlineSource } from "./attestation-holds.js";

/** Milliseconds to fetch one page of attestation deadlines, including waits that a validator demands. */
const PAGE_TIMEOUT = 60_000;

/**
 * Returns a function for each validator, which fetches the times by which devices have to attest again.
 * @param given the validators' endpoints; by default those of the committee
 */
export async function deadlineSources(ledger: MeshLedger, given?: readonly string[]): Promise<DeadlineSource[]> {
  const endpoints = given ?? (await contactsOf(ledger)).map(({ endpoint }) => endpoint);
  return endpoints.map(
    (endpoint) => (path) =>
      askPatiently(
        () => fetchFrom(endpoint, { path, isPatient: endpoints.length === 1 }),
        AbortSignal.timeout(PAGE_TIMEOUT),
      ),
  );
}
