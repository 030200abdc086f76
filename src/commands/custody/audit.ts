/** `keys audit`: who did what with a key, and when, by the logs of its custodians. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { describeUser } from "../../custody/core/users.js";
import { anchorLogs, expectLedger } from "../../custody/client/anchoring.js";
import { type KeyAudit, auditKey } from "../../custody/client/audit.js";
import { storedRecord } from "../../custody/client/custody-keys.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { parseTime, when } from "../../base/statements/time.js";
import { action, alignColumns } from "../../terminal/command.js";
import { usingKey } from "./access.js";

export function registerAudit(group: Command): void {
  group
    .command("audit")
    .description("list what was done with a key by the logs of its custodians, and where these contradict each other")
    .argument("<name>")
    .option(
      "--since <time>",
      "only what was done since a date (2026-05-31, 2026-05-31T08:00Z) or in the last 24h, 7d, ...",
    )
    .option("--to-ledger", "also put the state of the logs on the ledger, as `keys run` does in each epoch")
    .action(
      action<{ readonly since?: string; readonly toLedger?: boolean }>(async (context, options, name = "") => {
        const since = options.since === undefined ? 0 : parseSince(options.since);
        await usingKey(context, name, async (access) => {
          if (options.toLedger === true) expectLedger(access);
          const record = await storedRecord(access.folder, name);
          const { anchored } = options.toLedger === true ? await anchorLogs(access, [name]) : { anchored: undefined };
          const audit = await auditKey(access, record);
          const events = audit.events.filter(({ time }) => time >= since);
          const { plan } = record;
          context.print(
            {
              name,
              events: events.map(({ time, action, version, user, digest, refusal, custodians }) => ({
                time: when(time),
                action,
                version,
                user: describeUser(user),
                sha256: digest,
                refusal: refusal === "" ? undefined : refusal,
                custodians: custodians.map(({ endpoint }) => endpoint),
              })),
              anchoredInEpoch: audit.anchor?.epoch,
              anchored: anchored && anchored.length > 0,
              findings: audit.findings.map(({ problem, custodian, detail }) => ({
                problem,
                custodian: custodian?.endpoint,
                detail,
              })),
            },
            [...linesOf(events, plan.custodians.length), "", ...problemsOf(audit)].join("\n"),
          );
        });
      }),
    );
}

function linesOf(events: KeyAudit["events"], custodians: number): string[] {
  const rows = events.map(({ time, action, user, digest, refusal, custodians: by }) => [
    when(time),
    action,
    refusal === "" ? "done" : refusal,
    `${by.length} of ${custodians}`,
    describeUser(user).slice(0, 18),
    digest === null ? "" : bytesToHex(digest),
  ]);
  return alignColumns([["time", "action", "result", "recorded by", "client", "SHA-256 of the content"], ...rows]);
}

function problemsOf({ findings, anchor }: KeyAudit): string[] {
  const ledger = anchor === undefined ? "" : `, also with the ledger (epoch ${anchor.epoch})`;
  if (findings.length === 0) return [`The logs are complete and agree${ledger}.`];
  return findings.map(
    ({ problem, custodian, detail }) => `${problem}: ${custodian ? `${custodian.endpoint}: ` : ""}${detail}`,
  );
}

/** @throws SwarmkeepError `bad-time`, `bad-duration` */
function parseSince(text: string): number {
  if (!/^\d{4}-/.test(text)) return Math.floor(Date.now() / 1_000) - parseDuration(text, "--since");
  const time = parseTime(text);
  if (time !== undefined) return time;
  throw new SwarmkeepError(`--since must be a date in UTC or a duration, not ${JSON.stringify(text.slice(0, 80))}`, {
    kind: "usage",
    code: "bad-time",
    advice: "Write 2026-05-31, 2026-05-31T08:00Z, 24h or 7d.",
  });
}
