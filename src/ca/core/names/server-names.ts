/**
 * The names of a server's certificate (docs/protocol/acme.md, section 3). Each is a text: a DNS name in lower case,
 * a wildcard such as `*.example.com`, or an IP address in its canonical form.
 */
import { addressBytes, isAddressText } from "../../../base/encoding/ip-address.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { isHostName, isWildcard, withoutWildcard } from "../../../base/encoding/x509/name-spaces.js";
import type { AlternativeNames } from "../../../base/encoding/x509/x509-extensions.js";
import { deviceName, isWithin, scopeDomain } from "../../../base/encoding/x509/x509-names.js";
import { NAME_SUFFIX } from "../../../base/statements/x509.js";
import { type RightsBesideHosts, grantedUntil, nameRefused } from "./name-grants.js";
import { expectNoValidator } from "./validator-hosts.js";

/**
 * Limits on the names in a certificate. They keep the request and the twin below 10,240 bytes, even with the largest
 * key.
 */
export const SERVER_NAMES = { count: 100, characters: 8_000 } as const;
const MAXIMUM_NAME_LENGTH = 253;
const DIGITS = /^[0-9]+$/;

export const isAddress = (name: string): boolean => addressBytes(name) !== undefined;

/** Returns the names by their type in a certificate. */
export function alternativeNamesOf(names: readonly string[]): AlternativeNames {
  const ip = names.flatMap((name) => addressBytes(name) ?? []);
  return { dns: names.filter((name) => !isAddress(name)), ip, uri: [] };
}

/** Checks that a text is a DNS name or a wildcard, and so not an address. @throws Refusal `name-not-allowed` */
export function expectDnsName(name: string): void {
  if (name.length <= MAXIMUM_NAME_LENGTH && isHostName(withoutWildcard(name))) return;
  throw nameRefused(
    name,
    "a DNS name has labels of letters, digits and hyphens, the last not a number, and `*` only as the whole first label",
    "Correct the name in the client. An IP address has the type ip, and other characters are written as xn-- labels.",
  );
}

/** The properties of an ACME account that determine which names it may use. */
export interface NamedServer {
  /** The mesh's DNS label (`meshLabel`). */
  readonly label: string;
  /** The device behind the account. */
  readonly index: number;
  readonly scope: string;
  /** Called only for names outside `swarm.internal`. */
  readonly rights: () => RightsBesideHosts;
}

/**
 * Checks the names of a certificate.
 * @returns the time by which the certificate has to expire because a name's grant ends, in seconds since 1970; Infinity
 *   if all names are under `swarm.internal`
 * @throws Refusal `name-not-allowed`
 */
export function expectServerNames(names: readonly string[], server: NamedServer): number {
  const characters = names.join("").length;
  const { count } = SERVER_NAMES;
  if (names.length < 1 || new Set(names).size !== names.length || names.length > count) {
    throw beyondLimit(`${names.length} names, but a certificate has 1 to ${count} different ones`);
  }
  if (characters > SERVER_NAMES.characters) {
    throw beyondLimit(`names of ${characters} characters, but a certificate has at most ${SERVER_NAMES.characters}`);
  }
  let rights: RightsBesideHosts | undefined;
  const ends = names.map((name) => {
    if (!isAddressText(name)) expectDnsName(name);
    if (!isWithin(name, NAME_SUFFIX)) {
      rights ??= server.rights();
      const until = grantedUntil(name, rights);
      expectNoValidator(name, rights.hosts);
      return until;
    }
    expectInMesh(name, server);
    return Infinity;
  });
  return Math.min(...ends);
}

function beyondLimit(problem: string): Refusal {
  return new Refusal("name-not-allowed", `the order has ${problem}`, {
    field: "names",
    advice: "The limit is fixed: order several certificates, or a wildcard.",
  });
}

/**
 * Only the names below the device's own are exclusive. A name below the scope's domain is also the name of a narrower
 * scope, which any device in that scope can request.
 */
function expectInMesh(name: string, { label, index, scope }: NamedServer): void {
  const [own, domain] = [deviceName(label, index), scopeDomain(label, scope)];
  if (name.endsWith(`.${own}`)) return;
  if (!name.endsWith(`.${domain}`)) {
    throw nameRefused(
      name,
      `in ${NAME_SUFFIX} this account has only the names below ${own} and ${domain}`,
      `Use a name such as www.${own}.`,
    );
  }
  const labels = name.slice(0, -domain.length).split(".");
  if (!isWildcard(name) && !labels.some((label) => DIGITS.test(label))) return;
  throw nameRefused(
    name,
    `below ${domain}, labels of digits are the names of devices, and a wildcard would match them`,
    `Use a name below ${own}, or a domain that the validators' operators grant with \`swarmkeep mesh grant --domain\`.`,
  );
}
