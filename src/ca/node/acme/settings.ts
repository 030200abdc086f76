/** Settings for the challenges of ACME, chosen by a validator's operator. */
import { isIP } from "node:net";

import { parseEndpoint } from "../../../base/net/endpoint.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { ChallengeAddresses } from "./addresses.js";
import type { ChallengeNetwork } from "./challenges.js";

export interface AcmeSettings {
  /** Networks that are not public to which it connects for challenges, such as `10.20.0.0/16`; none by default. */
  readonly acmeNetworks?: readonly string[];
  /** `address:port` of the name servers for challenges; by default those of the machine. */
  readonly acmeResolvers?: readonly string[];
}

/** @throws SwarmkeepError `bad-network`, `bad-resolver` */
export function parseAcmeSettings({ acmeNetworks = [], acmeResolvers }: AcmeSettings): ChallengeNetwork {
  // People who edit the settings write a single value without brackets.
  const addresses = new ChallengeAddresses([acmeNetworks].flat());
  const resolvers = acmeResolvers === undefined ? undefined : [acmeResolvers].flat();
  for (const resolver of (resolvers ?? []) as unknown[]) {
    if (typeof resolver === "string" && isResolver(resolver)) continue;
    throw new SwarmkeepError(`${JSON.stringify(resolver)} is not the address of a name server`, {
      kind: "usage",
      code: "bad-resolver",
      advice: "Write an address and a port, such as 10.20.0.53:53.",
    });
  }
  return { addresses, resolvers };
}

function isResolver(text: string): boolean {
  try {
    return isIP(parseEndpoint(text).host) !== 0;
  } catch {
    return false;
  }
}
