/**
 * Common names that registrars choose (docs/protocol/certificates.md, section 2.4). Brokers and clouds take a common
 * name as a device's identity, so each one belongs to at most one registrar, by a grant.
 */
import { addressBytes, addressText } from "../../../base/encoding/ip-address.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { isHostName } from "../../../base/encoding/x509/name-spaces.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { isCommonName } from "../x509/subject.js";
import type { DeviceNaming } from "./device-names.js";
import {
  LAST_SECONDS,
  type RightsBesideHosts,
  asCommonName,
  grantedUntil,
  isCommonNameSpace,
  isPermitted,
  nameRefused,
} from "./name-grants.js";

const VALIDATOR_NAME = /^0x[0-9a-f]{40}$/;
/** An EUI-64 with colons also reads as an IPv6 address, but one in the reserved block ::/8. */
const HARDWARE_ADDRESS = /^[0-9a-f]{2}(?::[0-9a-f]{2}){7}$/;
const OTHER_NAME = "The fleet's registrar chooses other names with `swarmkeep fleet common-name`.";

/** Returns the name space of a text such as `lamp-*`. @throws SwarmkeepError `bad-common-name` */
export function checkedCommonNameSpace(text: string): string {
  if (isCommonNameSpace(asCommonName(text))) return asCommonName(text);
  throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 80))} is not a prefix of common names`, {
    kind: "usage",
    code: "bad-common-name",
    advice:
      "Write up to 27 letters, digits and -_: and then *, such as 'lamp-*', or '*' for all. Names with a dot need --domain.",
  });
}

/**
 * Returns when a registrar's right to a common name expires, in seconds since 1970. @throws Refusal `name-not-allowed`
 */
export function commonNameUntil(name: string, rights: RightsBesideHosts): number {
  if (!isCommonName(name)) {
    throw nameRefused(
      name,
      "a common name has up to 64 letters, digits and -_:. and begins with a letter or digit",
      OTHER_NAME,
    );
  }
  const lower = name.toLowerCase();
  const bytes = lower.includes(":") ? addressBytes(lower) : undefined;
  const address = bytes && addressText(bytes);
  if (VALIDATOR_NAME.test(lower) || rights.hosts.includes(address ?? lower)) {
    throw nameRefused(name, "it is reserved for validators", OTHER_NAME);
  }
  // Some clients, such as libpq, compare the address of their server with its common name.
  if (address !== undefined && (!HARDWARE_ADDRESS.test(lower) || isPermitted(address, rights.permitted))) {
    return grantedUntil(address, rights);
  }
  if (!lower.includes(".") && !rights.permitted.includes(lower)) return grantedUntil(asCommonName(name), rights);
  // A name with a dot needs a grant for that domain, because other certificates have DNS names as their common name,
  // and some clients treat it as a host name.
  if (isHostName(lower)) return grantedUntil(lower, rights);
  throw nameRefused(name, "a common name with a dot has to be a DNS name", OTHER_NAME);
}

export interface ChosenName {
  readonly commonName: string;
  /** When the grant for this name expires, in seconds since 1970. */
  readonly until: number;
}

/** Returns the name for a certificate that begins at `notBefore`; undefined if the device has its default name. */
export function chosenName(naming: DeviceNaming | undefined, notBefore: number): ChosenName | undefined {
  if (naming?.commonName === undefined) return undefined;
  try {
    const until = commonNameUntil(naming.commonName, naming.rights());
    return until > notBefore + LAST_SECONDS ? { commonName: naming.commonName, until } : undefined;
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/**
 * Checks the common name and expiry that an agent requests.
 * @param takesCommonName whether the agent knows chosen names
 * @throws SwarmkeepError `common-name-differs`, with the correct values in its details; `agent-outdated`
 */
export function expectChosenName(
  asked: { readonly commonName?: string | undefined; readonly expires: number },
  chosen: ChosenName | undefined,
  takesCommonName: boolean,
): void {
  if (asked.commonName === chosen?.commonName && asked.expires <= (chosen?.until ?? Infinity)) return;
  if (!takesCommonName && asked.commonName === undefined) {
    throw refused(
      "agent-outdated",
      "the registrar has chosen the device's common name, which this version of the agent cannot request",
      "Install the current agent. On 32-bit ARM, install the agent of Swarmkeep 0.6.0 or swarmkeep-lite.",
    );
  }
  throw refused(
    "common-name-differs",
    `the request does not have the device's common name (${chosen?.commonName ?? "the default"}), or outlasts its grant`,
    "Repeat the request with the common name and the expiry time in the details of this error.",
    chosen === undefined ? {} : { commonName: chosen.commonName, grantEnds: chosen.until },
  );
}
