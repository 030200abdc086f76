/** `keys custodians`: the custodians of a key, or the candidates for a new one, with the client's trust in each. */
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { exclusion, judgeCandidates } from "../../custody/client/choosing.js";
import { type KeyAccess, inspectKey, storedRecord } from "../../custody/client/custody-keys.js";
import { action, alignColumns } from "../../terminal/command.js";
import { usingKey } from "./access.js";
import { type CandidateOptions, candidatesOption, parseCandidateOptions } from "./options.js";

interface Row {
  readonly pin: string;
  readonly endpoint: string;
  readonly state: string;
  readonly problem?: string | undefined;
  readonly shares?: number;
  readonly operator?: string | undefined;
  readonly region?: string | undefined;
  readonly trust: number | undefined;
  /** Expected response time. Failures increase it. */
  readonly milliseconds: number | undefined;
}

export function registerCustodians(group: Command): void {
  group
    .command("custodians")
    .description("list the custodians of a key with their state and trust; without a name, the candidates for new keys")
    .argument("[name]")
    .addOption(candidatesOption("ask those in this file instead of those that offer themselves on the ledger"))
    .option("--attested <digest...>", "appraisal policies: trust machines that satisfy one")
    .action(
      action<CandidateOptions>(async (context, options, name) => {
        await usingKey(context, name, async (access) => {
          const rows = name === undefined ? await candidateRows(access, options) : await keyRows(access, name);
          const table = rows.map(({ pin, endpoint, state, problem, shares, trust, milliseconds }) => [
            `${pin}@${endpoint}`,
            ...(name === undefined ? [] : [String(shares ?? 0)]),
            trust?.toFixed(2) ?? "",
            milliseconds === undefined ? "" : `${milliseconds} ms`,
            problem === undefined ? state : `${state}: ${problem}`,
          ]);
          const header = ["custodian", ...(name === undefined ? [] : ["shares"]), "trust", "expected", "state"];
          context.print(
            { name, custodians: rows.map((row) => ({ ...row })) },
            rows.length === 0 ? "no candidates" : alignColumns([header, ...table]).join("\n"),
          );
        });
      }),
    );
}

/** Returns a row for each of a key's custodians, followed by its standby custodians. */
async function keyRows(access: KeyAccess, name: string): Promise<readonly Row[]> {
  const known = await storedRecord(access.folder, name);
  const record = (await access.folder.successorOf?.(known)) ?? known;
  const standby = (record.plan.mandate?.standby ?? []).map((target) => ({
    ...target,
    shares: 0,
    state: "standby",
    problem: undefined,
  }));
  const all = [...(await inspectKey(access, record)), ...standby];
  const standings = await access.custodians.trust?.standings(all.map(({ pin }) => pin));
  return all.map(({ pin, endpoint, state, problem, shares }, i) => {
    const { trust, latency } = standings?.[i] ?? {};
    return { pin: toHex0x(pin), endpoint, state, problem, shares, trust, milliseconds: latency && Math.round(latency) };
  });
}

async function candidateRows(access: KeyAccess, options: CandidateOptions): Promise<readonly Row[]> {
  return (await judgeCandidates(access, await parseCandidateOptions(options))).map((one) => {
    const { pin, endpoint, operator, region, trust, latency, verdict } = one;
    const state = verdict === "behind" ? "available" : exclusion(one);
    return { pin: `0x${pin}`, endpoint, state, operator, region, trust: trust.score, milliseconds: latency };
  });
}
