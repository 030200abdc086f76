/**
 * Asks endpoints for data that a hash commits to. An answer with another hash is either false, or has a form that this
 * program does not know. One endpoint with a proof, or a quorum without one, decides which.
 */
import type { Endpoint } from "../endpoint.js";
import { LedgerError, type LedgerErrorCode } from "../errors.js";
import type { LedgerSource } from "../source.js";

/** Errors of an endpoint that answers, but not with the requested data. */
const WITHHELD: ReadonlySet<LedgerErrorCode> = new Set(["rpc", "too-large", "bad-header", "history-missing"]);
const MISMATCH = "its answer does not match the chain's final headers";

/** A complete answer that does not hash to its commitment. */
export class Unhashed {
  /** Whether the answer shows a reason, such as a new type. Only then is an endpoint believed that is trusted alone. */
  readonly isExplained: boolean;

  constructor(isExplained: boolean) {
    this.isExplained = isExplained;
  }
}

/**
 * Returns the first answer that matches its commitment. An endpoint is set aside for an `Unhashed` answer only if
 * another one has disproved it.
 * @param ask returns undefined for an incomplete answer
 * @returns undefined if no endpoint has such an answer, and a quorum has answered with `Unhashed`
 * @throws LedgerError `logs-incomplete`; connection errors
 */
export async function firstProven<T>(
  source: LedgerSource,
  what: string,
  ask: (one: Endpoint) => Promise<T | Unhashed | undefined>,
  block: number,
): Promise<T | undefined> {
  const { pool } = source.endpoint;
  const lack = ({ label }: Endpoint, reason: string): LedgerError =>
    new LedgerError("logs-incomplete", `${label} does not return ${what}: ${reason}`, { endpoint: label });
  const unhashed = new Map<Endpoint, Unhashed>();
  const request = async (endpoint: Endpoint): Promise<T | Unhashed> => {
    const found = await ask(endpoint).catch((error: unknown) => {
      throw error instanceof LedgerError && WITHHELD.has(error.code) ? lack(endpoint, error.message) : error;
    });
    if (found === undefined) throw lack(endpoint, MISMATCH);
    if (found instanceof Unhashed) unhashed.set(endpoint, found);
    return found;
  };
  const answers = new Map<Endpoint, Promise<T | Unhashed>>();
  const answerOf = (endpoint: Endpoint): Promise<T | Unhashed> => {
    const answer = answers.get(endpoint) ?? request(endpoint);
    answers.set(endpoint, answer);
    return answer;
  };
  const blameUnhashed = (): void => {
    for (const endpoint of unhashed.keys()) pool.blame(endpoint, lack(endpoint, MISMATCH).message);
  };

  try {
    const proven = await pool.any(async (endpoint) => {
      const found = await answerOf(endpoint);
      // An error without a code moves on to the next endpoint, and does not set this one aside.
      if (found instanceof Unhashed) throw new Error(MISMATCH);
      return found;
    }, block);
    blameUnhashed();
    return proven;
  } catch (error) {
    if (unhashed.size === 0) throw error;
  }
  const agreed = await pool.agreed({ what, ask: answerOf, key: (found) => String(found instanceof Unhashed) });
  if (!(agreed instanceof Unhashed)) return agreed;
  if (unhashed.size > 1 || agreed.isExplained) return undefined;
  blameUnhashed();
  throw lack([...unhashed.keys()][0] as Endpoint, MISMATCH);
}
