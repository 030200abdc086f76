/** Names the members that a roll call has missed, by what they reported while they answered. */
import { id } from "ethers";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import type { SigningStatus } from "../signing-status.js";
import type { Roll } from "./roll-call.js";

/** Enough for several committees. */
const MOST_NAMES = 256;

/** Returns a function that records a roll call of the committee in office, or the lack of one, in `status`. */
export function missingMembersOf(status: SigningStatus): (roll: Roll | undefined) => void {
  const byHash = new BoundedMap<string, string>(MOST_NAMES);
  const memberAt = (seat: number) => status.projection.member(status.committee?.accounts.get(seat) ?? "");
  return (roll) => {
    for (const [seat, name] of roll?.names ?? []) {
      if (name !== undefined && id(name) === memberAt(seat)?.operator) byHash.set(id(name), name);
    }
    status.lacksQuorum = roll?.shortage !== undefined;
    status.missingMembers = (roll?.missingSeats ?? []).map((seat) => {
      const member = memberAt(seat);
      return {
        endpoint: member?.contact?.endpoint ?? `seat ${seat}`,
        operatorName: member && byHash.get(member.operator),
      };
    });
  };
}
