/** What a month of a fleet takes in machines, traffic and gas, computed from the committed results. */
import type { OffchainRow } from "./figure.js";

const DAYS = 30;
const MILLION = 1_000_000;
const FLEETS = [
  { devices: 1_000, memory: "validatorResidentMegabytes" },
  { devices: MILLION, memory: "shippedValidatorMegabytes" },
] as const;
/** Assumed share of the devices that wait for the revocation list. */
const VERIFIER_SHARE = 0.01;
/** Assumed share of the devices that are revoked in a month, each by a transaction of its own. */
const REVOKED_SHARE = 0.001;

export interface MonthGas {
  /** Heads, checkpoints, a rotation and its measurement. */
  readonly idleDay: number;
  /** Each with the head that it causes. */
  readonly fleet: number;
  readonly revocation: number;
}

export const MONTH_ASSUMPTIONS = `The table is calculated for ${DAYS} days at the default settings. Cores and memory at a million are [those of "Go to production"](figures.md#a-million-devices-as-shipped).
For the traffic, ${100 * VERIFIER_SHARE}% of the devices verify peers, and the others run with \`--no-crl\`.
One fleet is registered, and ${100 * REVOKED_SHARE}% of the devices are revoked, one by one.`;

/** Returns the lines of a table with one column for each size of fleet; the first line is its head. */
export function monthTable(
  rows: readonly OffchainRow[],
  { idleDay, fleet, revocation }: MonthGas,
  dollarsAtOneGwei: (gas: number) => string,
): string[][] {
  const row = (operation: string): number => {
    const found = rows.find((one) => one.operation === operation);
    if (found === undefined) throw new Error(`${operation} has no result: run npm run bench -- ${operation}`);
    return found.value;
  };
  const idleCores = row("idleValidatorCpuPercentPublic") / 100;
  const deviceMegabytes =
    (1 - VERIFIER_SHARE) * row("agentMegabytesPerMonth") + VERIFIER_SHARE * row("agentVerifierMegabytesPerMonth");
  const gas = (devices: number): number => DAYS * idleDay + fleet + REVOKED_SHARE * devices * revocation;
  const lines: [string, (fleet: (typeof FLEETS)[number]) => string][] = [
    ["devices", ({ devices }) => devices.toLocaleString("en-US")],
    [
      "cores of the busiest validator",
      ({ devices }) => rounded(idleCores + ((row("shippedValidatorCores") - idleCores) * devices) / MILLION),
    ],
    ["memory of a validator in a benchmark (see below), MB", ({ memory }) => rounded(row(memory))],
    ["traffic between all devices and the validators, GB", ({ devices }) => rounded((devices * deviceMegabytes) / 1e3)],
    ["on Ethereum: read by each validator, GB", () => rounded((DAYS * row("ledgerMegabytesPerDay")) / 1e3)],
    ["on Ethereum: million gas", ({ devices }) => rounded(gas(devices) / MILLION)],
    ["on Ethereum: that gas at 1 gwei", ({ devices }) => dollarsAtOneGwei(gas(devices))],
    [
      "in a consortium: sent by each idle site, GB",
      () => rounded((DAYS * 86_400 * row("consortiumIdleKilobytesPerSecond")) / 1e6),
    ],
  ];
  return lines.map(([name, cell]) => [name, ...FLEETS.map(cell)]);
}

function rounded(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 2 });
}
