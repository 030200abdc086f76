/** Settings for the challenges of ACME, chosen by a validator's operator. */
import { isIP } from "node:net";

import { isHostName } from "../../base/encoding/x509/name-spaces.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { ChallengeAddresses } from "./addresses.js";
import type { ChallengeNetwork } from "./challenges.js";

export interface AcmeSettings {
  /** Private networks to which the validator may connect for challenges, such as `10.20.0.0/16`; none by default. */
  readonly acmeNetworks?: readonly string[];
  /** `address:port` of the name servers for challenges; by default those of the machine. */
  readonly acmeResolvers?: readonly string[];
  /** The mesh's name in CAA records, such as `ca.example.com`; by default they are not read. */
  readonly acmeCaa?: string;
}

/**
 * Validates the settings, and converts them for the challenge verifier.
 * @throws SwarmkeepError `bad-network`, `bad-resolver`, `bad-domain`
 */
export function parseAcmeSettings({ acmeNetworks = [], acmeResolvers, acmeCaa }: AcmeSettings): ChallengeNetwork {
  // Also accept a single value instead of a list, as is common in hand-edited settings.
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
  if (acmeCaa !== undefined && (typeof acmeCaa !== "string" || !isHostName(acmeCaa))) {
    throw new SwarmkeepError(`${JSON.stringify(acmeCaa).slice(0, 80)} is not a name for CAA records`, {
      kind: "usage",
      code: "bad-domain",
      advice: "Write a DNS name in lower case, such as ca.example.com.",
    });
  }
  return { addresses, resolvers, caaIssuer: acmeCaa };
}

function isResolver(text: string): boolean {
  try {
    return isIP(parseEndpoint(text).host) !== 0;
  } catch {
    return false;
  }
}
