/** The members of the committee as recipients of channel keys. */
import type { ClientRequest } from "../../base/net/client.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { type Validators, contactsOf, listedMember } from "../../ca/client/swarm-signature.js";

export interface KeyMember {
  /** The member's account address, in lower case. */
  readonly account: string;
  request(request: ClientRequest): Promise<{ readonly body: Uint8Array }>;
}

/**
 * Returns the committee's members. A member is contacted only if the ledger and the signed committee list agree on its
 * TLS key: an RPC server could invent a key, and an old list could contain a stolen key.
 */
export async function keyMembers(ledger: MeshLedger, validators: Validators): Promise<KeyMember[]> {
  return (await contactsOf(ledger)).map((contact) => {
    const listed = () => listedMember(validators.members, contact) ?? notListed();
    return {
      account: contact.account.toLowerCase(),
      request: async (request) => validators.client(listed()).request(request),
    };
  });
}

function notListed(): never {
  throw new SwarmkeepError("the committee's signed list does not have this member's TLS key yet", {
    kind: "network",
    code: "no-committee",
    advice: "Try again in a minute.",
  });
}
