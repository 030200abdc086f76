/** Formats wei as ether, and parses amounts. */

/** Decimal places of each unit. */
const UNITS = { wei: 0, gwei: 9, eth: 18 } as const;

/** `1.05 ETH`: exact, without trailing zeros. */
export function formatEther(wei: bigint): string {
  const digits = wei.toString().padStart(UNITS.eth + 1, "0");
  const fraction = digits.slice(-UNITS.eth).replace(/0+$/, "");
  return `${digits.slice(0, -UNITS.eth)}${fraction === "" ? "" : `.${fraction}`} ETH`;
}

/** Wei of `0.5ETH`, `20 gwei` or `7wei`; undefined for an invalid amount, a missing unit, or a fraction of a wei. */
export function parseEther(text: string): bigint | undefined {
  const [, whole = "", fraction = "", unit = ""] =
    /^([0-9]{1,20})(?:\.([0-9]{1,18}))? ?(wei|gwei|eth)$/i.exec(text.trim()) ?? [];
  if (unit === "") return undefined;
  const places = UNITS[unit.toLowerCase() as keyof typeof UNITS];
  const used = fraction.replace(/0+$/, "");
  return used.length > places ? undefined : BigInt(whole + used.padEnd(places, "0"));
}
