/** Sends a registrar's signed message to the validators of the committee, each of which verifies it. */
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { createClient } from "../../../base/net/client.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import type { Validators } from "../../../committee/client/swarm-signature.js";

const TIMEOUT_MILLISECONDS = 5_000;

export interface Delivery {
  readonly account: string;
  /** Why the validator did not accept it; undefined if it did. */
  readonly error: unknown;
}

/**
 * Posts `body` to each validator.
 * @param what names the message in an error
 * @returns the result for each validator
 * @throws SwarmkeepError `too-few-validators` if fewer than t accepted it
 */
export async function deliver(
  validators: Validators,
  path: string,
  body: Uint8Array,
  what: string,
): Promise<readonly Delivery[]> {
  const given = await Promise.all(
    validators.members.map(async (member): Promise<Delivery> => {
      const account = toHex0x(member.account);
      try {
        await validators.client(member).request({ method: "POST", path, body });
        return { account, error: undefined };
      } catch (error) {
        return { account, error };
      }
    }),
  );
  const good = given.filter(({ error }) => error === undefined).length;
  const { t } = validators.quorum;
  if (good >= t) return given;
  const reasons = given.flatMap(({ error }) => (error instanceof Error ? [error.message] : []));
  throw new SwarmkeepError(
    `${good} of the ${t} required validators accepted the ${what}: ${[...new Set(reasons)].join("; ")}`,
    { kind: "network", code: "too-few-validators", advice: "Run the command again." },
  );
}

/**
 * Posts `body` to the other registered validators, which may take office later. Those that are unavailable now request
 * it from a member then.
 * @param given the result of `deliver`
 */
export async function deliverToCandidates(
  { contracts }: MeshLedger,
  given: readonly Delivery[],
  path: string,
  body: Uint8Array,
): Promise<void> {
  const { registry } = contracts;
  const members = new Set(given.map(({ account }) => account.toLowerCase()));
  const others = (await registry.candidates()).filter((account) => !members.has(account.toLowerCase()));
  await Promise.allSettled(
    others.map(async (account) => {
      const { tlsPin, endpoint } = await registry.validator(account);
      const client = createClient({
        endpoint: parseEndpoint(endpoint),
        trust: { kind: "pin", pin: fromHex0x(tlsPin) },
        timeoutMilliseconds: TIMEOUT_MILLISECONDS,
      });
      await client.request({ method: "POST", path, body }).finally(() => client.close());
    }),
  );
}
