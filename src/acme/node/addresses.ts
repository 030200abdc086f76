/**
 * Decides to which addresses a validator may connect for challenges. Clients choose them through DNS, so only public
 * addresses and the networks that the operator permits are allowed. This prevents request forgery against the
 * operator's own services.
 */
import { BlockList, isIP } from "node:net";

import { SwarmkeepError } from "../../base/statements/errors.js";

/** Special-purpose addresses (IANA's registries, RFC 6890), and services of clouds at public addresses. */
const CLOSED = [
  ["0.0.0.0", 8],
  ["10.0.0.0", 8],
  ["100.64.0.0", 10],
  ["127.0.0.0", 8],
  ["169.254.0.0", 16],
  ["172.16.0.0", 12],
  ["192.0.0.0", 24],
  ["192.0.2.0", 24],
  ["192.88.99.0", 24],
  ["192.168.0.0", 16],
  ["198.18.0.0", 15],
  ["198.51.100.0", 24],
  ["203.0.113.0", 24],
  // Multicast, reserved, broadcast.
  ["224.0.0.0", 3],
  // Azure's metadata and health service.
  ["168.63.129.16", 32],
  // Of IPv6 only 2000::/3 is public, without these parts; 2002::/16 contains IPv4 addresses.
  ["::", 3],
  ["4000::", 2],
  ["8000::", 1],
  ["2001::", 23],
  ["2001:db8::", 32],
  ["2002::", 16],
  ["3fff::", 20],
] as const;

export class ChallengeAddresses {
  readonly #closed = new Networks(CLOSED.map(([address, length]) => ({ address, length })));
  readonly #permitted: Networks;

  /** @param networks such as `10.20.0.0/16`, `2001:db8::/32` or one address. @throws SwarmkeepError `bad-network` */
  constructor(networks: readonly string[]) {
    this.#permitted = new Networks(networks.map(parseNetwork));
  }

  permits(address: string): boolean {
    return isIP(address) !== 0 && (this.#permitted.has(address) || !this.#closed.has(address));
  }
}

interface Network {
  readonly address: string;
  readonly length: number;
}

/** Node compares IPv4 addresses with networks of IPv6 too, so each family has a list of its own. */
class Networks {
  readonly #lists = { ipv4: new BlockList(), ipv6: new BlockList() };

  constructor(networks: readonly Network[]) {
    for (const { address, length } of networks) {
      this.#lists[familyOf(address)].addSubnet(address, length, familyOf(address));
    }
  }

  has(address: string): boolean {
    return this.#lists[familyOf(address)].check(address, familyOf(address));
  }
}

const familyOf = (address: string): "ipv4" | "ipv6" => (isIP(address) === 6 ? "ipv6" : "ipv4");

export function parseNetwork(text: unknown): Network {
  const [, address = "", digits] = /^([0-9a-fA-F:.]{2,45})(?:\/([0-9]{1,3}))?$/.exec(String(text)) ?? [];
  const bits = isIP(address) === 6 ? 128 : 32;
  const length = digits === undefined ? bits : Number(digits);
  if (isIP(address) !== 0 && length <= bits) return { address, length };
  throw new SwarmkeepError(`${JSON.stringify(String(text).slice(0, 80))} is not a network`, {
    kind: "usage",
    code: "bad-network",
    advice: "Write an address and the length of its prefix, such as 10.20.0.0/16.",
  });
}
