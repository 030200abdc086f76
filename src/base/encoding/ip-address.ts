/**
 * Converts IP addresses between text and bytes. IPv6 parsing and canonical formatting (RFC 5952) use the URL parser.
 */

const OCTET = "(?:25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])";
/** Matches an IPv4 address without leading zeros, which some programs would read as octal. */
const IPV4 = new RegExp(`^${OCTET}(?:\\.${OCTET}){3}$`);
const IPV6_CHARACTERS = /^[0-9A-Fa-f:.]{2,45}$/;

const canonicalIpv6 = (text: string): string => new URL(`http://[${text}]`).hostname.slice(1, -1);

/** Returns the 4 or 16 bytes of an address; undefined for any other text. */
export function addressBytes(text: string): Uint8Array | undefined {
  if (IPV4.test(text)) return Uint8Array.from(text.split(".").map(Number));
  if (!IPV6_CHARACTERS.test(text) || !URL.canParse(`http://[${text}]`)) return undefined;
  const [head = "", tail = ""] = canonicalIpv6(text).split("::");
  const groups = (part: string): number[] =>
    part === "" ? [] : part.split(":").map((group) => Number.parseInt(group, 16));
  const [first, last] = [groups(head), groups(tail)];
  const zeros = Array.from({ length: 8 - first.length - last.length }, () => 0);
  return Uint8Array.from([...first, ...zeros, ...last].flatMap((group) => [group >> 8, group & 0xff]));
}

/** Returns the canonical text of an address of 4 or 16 bytes. */
export function addressText(address: Uint8Array): string {
  if (address.length === 4) return address.join(".");
  const view = new DataView(address.buffer, address.byteOffset, address.length);
  return canonicalIpv6(Array.from({ length: 8 }, (_, i) => view.getUint16(2 * i).toString(16)).join(":"));
}

/** Whether a text is the canonical form of an address. */
export function isAddressText(text: string): boolean {
  const address = addressBytes(text);
  return address !== undefined && addressText(address) === text;
}
