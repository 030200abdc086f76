/** The local networks on which a process asks or answers, by the addresses of this machine's interfaces. */
import { BlockList, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";

import { SwarmkeepError } from "../../statements/errors.js";

export interface Link {
  /** Name of the interface. */
  readonly name: string;
  /** This machine's address on it. */
  readonly address: string;
  /** UDP port of multicast DNS. */
  readonly port: number;
  /** Whether an address is in its subnet. */
  has(address: string): boolean;
}

/** Stands for every interface except loopback. */
const ALL = "all";
const PORT = 5353;
const MAXIMUM_LINKS = 8;

/** Parses names or addresses of interfaces, separated by commas. @throws SwarmkeepError `bad-interface` */
export function parseInterfaces(text: string): string[] {
  const names = text.split(",").map((name) => name.trim());
  checkInterfaces(names);
  return names;
}

/** Checks the form only: an interface may appear later. @throws SwarmkeepError `bad-interface` */
export function checkInterfaces(names: unknown): void {
  const isName = (name: unknown): boolean => typeof name === "string" && /^[^\p{C},]{1,64}$/u.test(name);
  if (Array.isArray(names) && names.length <= MAXIMUM_LINKS && names.every(isName)) return;
  throw new SwarmkeepError(`${JSON.stringify(names).slice(0, 200)} is not a valid list of interfaces`, {
    kind: "usage",
    code: "bad-interface",
    advice: "Give up to 8 names or addresses of this machine's interfaces, such as eth0,wlan0, or the word all.",
  });
}

export const isLinkLocal = (address: string): boolean => /^fe[89ab][0-9a-f]:/i.test(address);

/** Returns the type of the DNS records that have the addresses of a link. */
export const addressTypeOf = ({ address }: Pick<Link, "address">): "A" | "AAAA" => (isIPv6(address) ? "AAAA" : "A");

/**
 * Returns the named interfaces that are up, each once: with IPv4 if it has that, and otherwise with IPv6. A link-local IPv6
 * address is not enough, since an endpoint has no zone.
 */
export function linksOf(names: readonly string[]): Link[] {
  const links = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) => {
    const own = addresses
      .filter(({ address }) => !isLinkLocal(address))
      .sort((a, b) => a.family.localeCompare(b.family));
    const chosen =
      own.find(({ address }) => names.includes(address)) ??
      own.find(({ internal }) => names.includes(name) || (names.includes(ALL) && !internal));
    if (chosen === undefined || chosen.cidr === null) return [];
    const [subnet, family] = [new BlockList(), chosen.family === "IPv6" ? "ipv6" : "ipv4"] as const;
    // An IPv6 link often has several prefixes, and each machine chooses its own. DHCPv6 gives addresses without a prefix.
    if (family === "ipv4") subnet.addSubnet(chosen.address, Number(chosen.cidr.split("/")[1]));
    else for (const { address } of own) if (isIPv6(address)) subnet.addSubnet(address, 64, family);
    return [{ name, address: chosen.address, port: PORT, has: (address: string) => subnet.check(address, family) }];
  });
  return links.slice(0, MAXIMUM_LINKS);
}

export function noLink(name: string): SwarmkeepError {
  return new SwarmkeepError(
    `this machine has no interface ${JSON.stringify(name)} that is up and has an IPv4 or a routable IPv6 address`,
    {
      kind: "environment",
      code: "no-interface",
      advice: "Compare the name with the output of `ip address`, and check the cable or the radio.",
      details: { interface: name },
    },
  );
}
