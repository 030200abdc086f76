/**
 * Fetches the root-signed documents (the issuer chain and the first root's CRL) from validators, and publishes them
 * there. The documents are verified by their signatures, so no validator has to be trusted.
 */
import { setMaxListeners } from "node:events";

import { equalBytes } from "../../base/crypto/bytes.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { createClient } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MINIMUM_COMMITTEE, quorumOf } from "../../base/statements/quorum.js";
import { type MeshLedger, VALIDATOR_STATES } from "../../committee/client/ledger.js";
import { MAXIMUM_BUNDLE_LENGTH } from "../../ca/core/bundle.js";
import { COMPANY_PATH } from "../../ca/core/company/company-chain.js";
import { MAXIMUM_HISTORY_LENGTH } from "../../ca/core/company/company-history.js";
import { hasNoDocument, underRootInForce } from "../../ca/core/roots/document-paths.js";
import { type DocumentKind, type Signed, orderOf } from "../../ca/core/roots/document-kinds.js";

const TIMEOUT_MILLISECONDS = 5_000;

export interface DocumentHolder {
  readonly account: string;
  readonly endpoint: string;
  readonly isInOffice: boolean;
  /** GET, or POST with a body. @throws SwarmkeepError of kind `network`; RemoteError */
  request(path: string, body?: Uint8Array, signal?: AbortSignal): Promise<Uint8Array>;
}

/** Returns the members of the committee, and with `all` the other registered validators too. */
export async function documentHolders(
  { contracts }: MeshLedger,
  which: "committee" | "all",
): Promise<DocumentHolder[]> {
  const [{ committee }, candidates] = await Promise.all([
    contracts.groupKeys.office(),
    contracts.registry.candidates(),
  ]);
  const accounts = candidates.filter((account) => which === "all" || committee.includes(account));
  const entries = await Promise.all(accounts.map((account) => contracts.registry.validator(account)));
  return entries.flatMap(({ endpoint, tlsPin, state }, position) => {
    const account = accounts[position] as string;
    const isInOffice = committee.includes(account);
    if (!isInOffice && VALIDATOR_STATES[Number(state)] !== "active") return [];
    return {
      account,
      endpoint,
      isInOffice,
      request: (path, body, signal) => requestOnce(endpoint, fromHex0x(tlsPin), path, body, signal),
    };
  });
}

async function requestOnce(
  endpoint: string,
  pin: Uint8Array,
  path: string,
  body?: Uint8Array,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const client = createClient({ endpoint: parseEndpoint(endpoint), trust: { kind: "pin", pin } });
  try {
    // A trust bundle is the largest of the other answers.
    const maximumAnswerBytes = path === COMPANY_PATH.history ? MAXIMUM_HISTORY_LENGTH : MAXIMUM_BUNDLE_LENGTH;
    const limits = { maximumAnswerBytes, timeoutMilliseconds: TIMEOUT_MILLISECONDS };
    const request = body === undefined ? { method: "GET" as const } : { method: "POST" as const, body };
    return (await client.request({ path, ...request, ...limits, ...(signal && { signal }) })).body;
  } finally {
    client.close();
  }
}

export interface Fetched<T> {
  /** The valid version with the highest number. */
  readonly newest: T | undefined;
  /** All valid versions, the newest first. */
  readonly all: readonly T[];
  /** How many validators returned `newest`. The next two fields count the validators and members that responded. */
  readonly holding: number;
  readonly answering: number;
  readonly answeringMembers: number;
}

/**
 * Sends a GET request to each of these validators.
 * @param awaited `quorum` waits only for n - f of a committee, which include an honest holder of a published version
 */
export function askHolders<T>(
  holders: readonly DocumentHolder[],
  path: string,
  verify: (body: Uint8Array) => T,
  awaited: "all" | "quorum",
): Promise<PromiseSettledResult<T>[]> {
  const stop = new AbortController();
  setMaxListeners(0, stop.signal);
  let missing = awaited === "all" ? Infinity : quorumOf(Math.max(holders.length, MINIMUM_COMMITTEE)).a;
  const count = (): void => void (--missing === 0 && stop.abort());
  const ask = async (holder: DocumentHolder): Promise<T> => verify(await holder.request(path, undefined, stop.signal));
  const asked = holders.map(ask);
  for (const answer of asked) answer.then(count, (error: unknown) => hasNoDocument(error) && count());
  return Promise.allSettled(asked);
}

/** Asks each of these validators for its version of the document. @param awaited as for `askHolders` */
export async function fetchDocument<T extends Signed>(
  kind: DocumentKind<T>,
  holders: readonly DocumentHolder[],
  awaited: "all" | "quorum" = "all",
): Promise<Fetched<T>> {
  const answers = await askHolders(holders, underRootInForce(kind.path), (body) => kind.verify(body), awaited);
  const valid = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  const answering = answers.flatMap((one, i) =>
    one.status === "fulfilled" || hasNoDocument(one.reason) ? [holders[i]] : [],
  );
  const answeringMembers = answering.filter((holder) => holder?.isInOffice).length;
  const all = valid.toSorted((a, b) => orderOf(kind, b) - orderOf(kind, a) || kind.timeOf(b) - kind.timeOf(a));
  const [newest] = all;
  const holding = valid.filter(({ encoded }) => newest !== undefined && equalBytes(encoded, newest.encoded));
  return { newest, all, holding: holding.length, answering: answering.length, answeringMembers };
}

export interface Published {
  /** Number of the members in office that have stored the document. */
  readonly members: number;
  /** The endpoint and error of each validator that did not store the document. */
  readonly failures: readonly string[];
  /** The same in one text, in which each error appears once. */
  readonly summary: string;
  /** Whether a validator needs its operator's approval to store the document. */
  readonly awaitsApproval: boolean;
}

/** Sends a document to all validators. Only those still in office after storing it count towards `members`. */
export async function publishDocument<T extends Signed>(
  kind: DocumentKind<T>,
  document: T,
  currentHolders: () => Promise<readonly DocumentHolder[]>,
): Promise<Published> {
  let awaitsApproval = false;
  const problemOf = async (holder: DocumentHolder): Promise<string | undefined> => {
    try {
      const stored = await holder.request(kind.path, document.encoded);
      return equalBytes(stored, document.encoded) ? undefined : `keeps version ${kind.numberOf(kind.verify(stored))}`;
    } catch (error) {
      awaitsApproval ||= error instanceof SwarmkeepError && error.code === "not-approved";
      return error instanceof Error ? error.message : String(error);
    }
  };
  const holders = await currentHolders();
  const problems = await Promise.all(holders.map(problemOf));
  const storing = new Set(holders.filter((_, i) => problems[i] === undefined).map(({ account }) => account));
  const endpointsWith = (problem: string): string[] =>
    holders.filter((_, i) => problems[i] === problem).map(({ endpoint }) => endpoint);
  return {
    summary: [...new Set(problems)]
      .flatMap((problem) => (problem ? `${endpointsWith(problem).join(", ")}: ${problem}` : []))
      .join("; "),
    awaitsApproval,
    members: (await currentHolders()).filter(({ isInOffice, account }) => isInOffice && storing.has(account)).length,
    failures: problems.flatMap((problem, position) => (problem ? `${holders[position]?.endpoint}: ${problem}` : [])),
  };
}
