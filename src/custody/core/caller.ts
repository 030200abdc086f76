/**
 * The sender of a request, with all ids that the request proves (docs/protocol/custody.md, section 11). Requests that
 * share an id come from one client, which counts once towards any quorum.
 */
import { type Reader, bytes } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

const ID_LENGTH = 32;
const MAXIMUM_IDS = 3;

export interface Caller {
  /** The user for which the request counts. */
  readonly user: Uint8Array;
  /** The client's other ids: the pin of its TLS key behind a device or an account, and the device behind an account. */
  readonly aliases?: readonly Uint8Array[];
}

export function idsOf({ user, aliases = [] }: Caller): readonly Uint8Array[] {
  return [user, ...aliases];
}

export function isSameClient(one: Caller, other: Caller): boolean {
  return idsOf(one).some((id) => idsOf(other).some((own) => equalBytes(id, own)));
}

/** Encodes a caller as its ids in a row. A caller without aliases is its user id, as earlier software stored it. */
export function encodeCaller(caller: Caller): Uint8Array {
  return concatBytes(...idsOf(caller));
}

export const readCaller: Reader<Caller> = (value, field) => {
  const ids = bytes(ID_LENGTH, MAXIMUM_IDS * ID_LENGTH)(value, field);
  if (ids.length % ID_LENGTH !== 0) throw malformed(field, `must have ${ID_LENGTH} bytes for each id`);
  const [user = ids, ...aliases] = Array.from({ length: ids.length / ID_LENGTH }, (_, i) =>
    ids.slice(i * ID_LENGTH, (i + 1) * ID_LENGTH),
  );
  return aliases.length === 0 ? { user } : { user, aliases };
};

/**
 * Checks that a client has not voted as another user.
 * @throws SwarmkeepError `custody-second-vote`
 */
export function expectFirstVote(voters: readonly Caller[], caller: Caller): void {
  if (!voters.some((one) => !equalBytes(one.user, caller.user) && isSameClient(one, caller))) return;
  throw new SwarmkeepError("this client has already made or approved the request as another user", {
    kind: "refused",
    code: "custody-second-vote",
    advice: "Have an approver with another client run `swarmkeep keys approve NAME`.",
  });
}
