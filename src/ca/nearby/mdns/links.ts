/** The local networks on which a process asks or answers, by the IPv4 addresses of this machine's interfaces. */
import { BlockList } from "node:net";
import { networkInterfaces } from "node:os";

import { SwarmkeepError } from "../../../base/statements/errors.js";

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
    advice: "Give up to 8 names or IPv4 addresses of this machine's interfaces, such as eth0,wlan0, or the word all.",
  });
}

/** Returns the named interfaces that are up and have an IPv4 address, each once. */
export function linksOf(names: readonly string[]): Link[] {
  const links = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) => {
    const own = addresses.filter(({ family }) => family === "IPv4");
    const chosen =
      own.find(({ address }) => names.includes(address)) ??
      own.find(({ internal }) => names.includes(name) || (names.includes(ALL) && !internal));
    const prefix = chosen?.cidr?.split("/")[1];
    if (chosen === undefined || prefix === undefined) return [];
    const subnet = new BlockList();
    subnet.addSubnet(chosen.address, Number(prefix));
    return [{ name, address: chosen.address, port: PORT, has: (address: string) => subnet.check(address) }];
  });
  return links.slice(0, MAXIMUM_LINKS);
}

export function noLink(name: string): SwarmkeepError {
  return new SwarmkeepError(
    `this machine has no interface ${JSON.stringify(name)} that is up and has an IPv4 address`,
    {
      kind: "environment",
      code: "no-interface",
      advice: "Compare the name with the output of `ip address`, and check the cable or the radio.",
      details: { interface: name },
    },
  );
}
