/**
 * Uploads a replicated record that a registrar has signed, such as a list of codes, to the committee's members, and
 * counts their acknowledgements (docs/protocol/replication.md).
 */
import { ZeroAddress } from "ethers";

import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { createClient } from "../base/net/client.js";
import { parseEndpoint } from "../base/net/endpoint.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quorumOf } from "../base/statements/quorum.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { retry } from "../base/runtime/retry.js";

const TIMEOUT_MILLISECONDS = 20_000;
/** Maximum number of committee changes across which one upload is retried. */
const MAXIMUM_CHANGES = 3;

/** Refusals of validators that have not read the batch's registration yet, limit the rate of deliveries, or shed load. */
const TRANSIENT_ERRORS: ReadonlySet<string> = new Set([
  "not-registrar",
  "unknown-device",
  "too-many-requests",
  "overloaded",
]);
const RETRIES = { attempts: 6, milliseconds: 2_000 } as const;

export interface Delivery {
  /** The validator's account address, in lower case. */
  readonly account: string;
  /** Why the validator did not accept the record; undefined on success. */
  readonly error: unknown;
}

interface Message {
  readonly method: "POST";
  readonly path: string;
  readonly body: Uint8Array;
}

/**
 * Posts `body` to each member. An acknowledgement is counted only if the member is still in office afterwards. The next
 * committee may already have finished copying from a member that has left, and would then never get `body`.
 * @param what names the message in an error
 * @param accepted the accounts that have acknowledged `body`, which are not asked again. This call adds to it
 * @returns the result for each member
 * @throws SwarmkeepError `too-few-validators` if fewer than t members accepted the message
 */
export async function deliver(
  ledger: MeshLedger,
  validators: Validators,
  path: string,
  body: Uint8Array,
  what: string,
  accepted = new Set<string>(),
): Promise<readonly Delivery[]> {
  const message: Message = { method: "POST", path, body };
  const results = new Map<string, Delivery>([...accepted].map((account) => [account, { account, error: undefined }]));
  const note = (account: string, sending: Promise<unknown>): Promise<unknown> =>
    sending.then(
      () => {
        accepted.add(account);
        results.set(account, { account, error: undefined });
      },
      (error: unknown) => results.set(account, { account, error }),
    );
  await Promise.all(
    validators.members
      .filter((one) => !accepted.has(toHex0x(one.account)))
      .map((one) => note(toHex0x(one.account), validators.client(one).request(message))),
  );
  for (let changes = 0; ; changes++) {
    const seats = Array.from(await ledger.contracts.groupKeys.committee(), (account) => account.toLowerCase());
    const unasked = seats.filter((account) => account !== ZeroAddress && !results.has(account));
    if (unasked.length === 0 || changes === MAXIMUM_CHANGES) {
      return expectQuorum(
        seats.flatMap((account) => results.get(account) ?? []),
        quorumOf(seats.length).t,
        what,
      );
    }
    await Promise.all(unasked.map((one) => note(one, postTo(ledger, one, message, TIMEOUT_MILLISECONDS))));
  }
}

/** Calls `deliver`, and retries for some seconds while validators return transient errors. */
export function deliverPatiently(
  ledger: MeshLedger,
  validators: Validators,
  path: string,
  body: Uint8Array,
  what: string,
): Promise<readonly Delivery[]> {
  // Members whose rate limits refill at different moments may never accept in the same attempt.
  const accepted = new Set<string>();
  return whileTransient(() => deliver(ledger, validators, path, body, what, accepted));
}

/** Repeats an upload, or a request to one validator, for some seconds while it fails with a transient error. */
export function whileTransient<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  const delayAfter = (error: unknown): number | undefined => {
    const codes = error instanceof SwarmkeepError ? [error.code, ...refusalsIn(error)] : [];
    return codes.some((code) => TRANSIENT_ERRORS.has(code)) ? RETRIES.milliseconds : undefined;
  };
  return retry(work, { attempts: RETRIES.attempts, delayAfter, signal });
}

/** Returns the codes of the members' errors, if `error` is that of a failed upload. */
export function refusalsIn(error: unknown): string[] {
  const { cause } = error as Error;
  const errors: unknown[] = cause instanceof AggregateError ? cause.errors : [];
  return errors.flatMap((one) => (one instanceof SwarmkeepError ? [one.code] : []));
}

function expectQuorum(given: readonly Delivery[], t: number, what: string): readonly Delivery[] {
  const good = given.filter(({ error }) => error === undefined).length;
  if (good >= t) return given;
  const reasons = given.flatMap(({ error }) => (error instanceof Error ? [error.message] : []));
  throw new SwarmkeepError(
    `${good} of the ${t} required validators accepted the ${what}: ${[...new Set(reasons)].join("; ")}`,
    {
      kind: "network",
      code: "too-few-validators",
      advice: "Run the command again.",
      cause: new AggregateError(given.map(({ error }) => error)),
    },
  );
}

async function postTo(
  { contracts }: MeshLedger,
  account: string,
  message: Message,
  timeoutMilliseconds: number,
): Promise<void> {
  const { tlsPin, endpoint } = await contracts.registry.validator(account);
  const trust = { kind: "pin", pin: fromHex0x(tlsPin) } as const;
  const client = createClient({ endpoint: parseEndpoint(endpoint), trust, timeoutMilliseconds });
  await client.request(message).finally(() => client.close());
}
