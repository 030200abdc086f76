/** The option that limits the fees of a daemon (docs/operate/spending.md). */
import { Option } from "commander";

import { parseAmount } from "../../terminal/command.js";

export interface DailyFeesOptions {
  readonly dailyFees?: string;
}

export function dailyFeesOption(): Option {
  return new Option("--daily-fees <amount>", "limit for the fees of its transactions in any 24 hours (default: none)");
}

/** Returns wei. @throws SwarmkeepError `bad-amount` */
export function dailyFeesOf({ dailyFees }: DailyFeesOptions): bigint | undefined {
  return dailyFees === undefined ? undefined : parseAmount(dailyFees, "--daily-fees");
}
