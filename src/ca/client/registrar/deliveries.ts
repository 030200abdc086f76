/** Sends a registrar's signed record to the committee, which acknowledges it (docs/protocol/replication.md). */
import { ZeroAddress } from "ethers";

import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { createClient } from "../../../base/net/client.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import type { Validators } from "../../../committee/client/swarm-signature.js";

const TIMEOUT_MILLISECONDS = { member: 20_000, candidate: 5_000 } as const;
/** Changes of committee that one delivery follows. */
const MAXIMUM_CHANGES = 3;

export interface Delivery {
  /** In lower case. */
  readonly account: string;
  /** Why the validator did not accept it; undefined if it did. */
  readonly error: unknown;
}

interface Message {
  readonly method: "POST";
  readonly path: string;
  readonly body: Uint8Array;
}

/**
 * Posts `body` to each member. Only members that the ledger still has in office after their answer count: the next
 * committee may already have read the records of one that has left.
 * @param what names the message in an error
 * @returns the result for each member
 * @throws SwarmkeepError `too-few-validators` if fewer than t accepted it
 */
export async function deliver(
  ledger: MeshLedger,
  validators: Validators,
  path: string,
  body: Uint8Array,
  what: string,
): Promise<readonly Delivery[]> {
  const message: Message = { method: "POST", path, body };
  const results = new Map<string, Delivery>();
  const note = (account: string, sending: Promise<unknown>): Promise<unknown> =>
    sending.then(
      () => results.set(account, { account, error: undefined }),
      (error: unknown) => results.set(account, { account, error }),
    );
  await Promise.all(
    validators.members.map((one) => note(toHex0x(one.account), validators.client(one).request(message))),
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
    await Promise.all(unasked.map((one) => note(one, postTo(ledger, one, message, TIMEOUT_MILLISECONDS.member))));
  }
}

function expectQuorum(given: readonly Delivery[], t: number, what: string): readonly Delivery[] {
  const good = given.filter(({ error }) => error === undefined).length;
  if (good >= t) return given;
  const reasons = given.flatMap(({ error }) => (error instanceof Error ? [error.message] : []));
  throw new SwarmkeepError(
    `${good} of the ${t} required validators accepted the ${what}: ${[...new Set(reasons)].join("; ")}`,
    { kind: "network", code: "too-few-validators", advice: "Run the command again." },
  );
}

/**
 * Posts `body` to the other validators that can be drawn. Only those that run Swarmkeep 0.3.0 or earlier need this, because
 * they do not read the previous committee when they take office.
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
    await postTo(ledger, account, message, TIMEOUT_MILLISECONDS.candidate);
  }
  await Promise.allSettled(others.map(postIfEligible));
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
