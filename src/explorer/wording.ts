/** Words and tolerances of the texts about members and deadlines. */

/** Tolerance for a transaction that is due at a certain time. */
export const LATE_SECONDS = 30;

/** Formats a duration: "40 s", "5 min", "3 h", "2 d". */
export function span(seconds: number): string {
  const value = Math.abs(Math.round(seconds));
  if (value < 120) return `${value} s`;
  if (value < 7_200) return `${Math.round(value / 60)} min`;
  return value < 172_800 ? `${Math.round(value / 3_600)} h` : `${Math.round(value / 86_400)} d`;
}

export function count(value: number | string): string {
  return Number(value).toLocaleString("en-GB");
}

/** Formats "1 device", "2,000 devices". */
export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

/** Formats "a", "a and b", "a, b and c". */
export function listed(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

/** Shortens an address or hash: "0x123456…abcd". Pages show all of them in lower case. */
export function short(hex: string): string {
  const lower = hex.toLowerCase();
  return lower.length > 16 ? `${lower.slice(0, 8)}…${lower.slice(-4)}` : lower;
}

/** Whether this is the zero address, which stands for the member of an empty seat. */
export function isNobody(account: string): boolean {
  return /^0x0{40}$/.test(account);
}

interface Member {
  /** The member's seat; 0 if it has none. */
  readonly seat: number;
  readonly account: string;
}

/** Maximum number of accounts that a text names. */
const NAMED = 5;

/**
 * Formats "seats 4 and 6", with shortened addresses for members without a seat.
 * @param labels the operator's names by account: "seat 4 (0x123456…abcd Harbour gateway)"
 */
export function membersNamed(members: readonly Member[], labels: ReadonlyMap<string, string> = new Map()): string {
  const seated = members.filter(({ seat }) => seat > 0).toSorted((a, b) => a.seat - b.seat);
  const others = members.filter(({ seat }) => seat === 0);
  const named = ({ account }: Member): string => [short(account), labels.get(account) ?? []].flat().join(" ");
  const seats = seated.map((one) => `${one.seat}${labels.has(one.account) ? ` (${named(one)})` : ""}`);
  const more = others.length > NAMED ? [`${others.length - NAMED} more`] : [];
  const all = listed(seats);
  const inOffice = seats.length === 0 ? [] : [`${seats.length === 1 ? "seat" : "seats"} ${all}`];
  return listed([...inOffice, ...others.slice(0, NAMED).map(named), ...more]);
}

/** Formats "fleet 3", or "fleet 3 (Street lamps)" if it has a label. */
export function fleetNamed(fleetId: number, labels: ReadonlyMap<string, string>): string {
  const label = labels.get(`fleet ${fleetId}`);
  return `fleet ${fleetId}${label === undefined ? "" : ` (${label})`}`;
}

/** Returns the text up to its first comma or semicolon, which describes a failure without its consequence. */
export function firstClause(words: string): string {
  return words.split(/[,;]/)[0] ?? words;
}

/** Begins with a capital letter, unless the text begins with an address of a server. */
export function capital(text: string): string {
  return /^[a-z]+:\/\//.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);
}

/** Whether a fact is from the snapshot from which the explorer started, and not from a transaction. */
export function isOfSnapshot({ hash }: { readonly hash: string }): boolean {
  return /^0x0{64}$/.test(hash);
}
