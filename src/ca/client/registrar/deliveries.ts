/** Sends a registrar's signed message to the validators of the committee, each of which verifies it. */
import { toHex0x } from "../../../base/encoding/hex.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { Validators } from "../../../committee/client/swarm-signature.js";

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
