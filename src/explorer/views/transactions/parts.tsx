/** Components for transactions of the index and of the node. */
import type { JSX } from "preact";

import type { TransactionLine } from "../../lines.js";
import { useData } from "../../web/data.js";
import { capital, count, ether } from "../../web/format.js";
import { Badge, Loaded } from "../../web/parts.js";

export function Outcome({ ok }: { ok: boolean }): JSX.Element {
  return ok ? <Badge tone="good">succeeded</Badge> : <Badge tone="bad">failed</Badge>;
}

export function costFacts({ gasUsed, gasPrice }: Pick<TransactionLine, "gasUsed" | "gasPrice">): [string, string][] {
  return [
    ["Gas", `${count(gasUsed)} at ${count(Number(BigInt(gasPrice) / 1_000_000n) / 1_000)} gwei`],
    ["Fee", ether((BigInt(gasUsed) * BigInt(gasPrice)).toString(), 9)],
  ];
}

export function Reason({ hash }: { hash: string }): JSX.Element {
  const reason = useData<{ reason: string }>(`/transactions/${hash}/reason`, "never");
  return (
    <Loaded of={reason} what="the reason">
      {({ reason: text }) => <p class="failed">{capital(text)}.</p>}
    </Loaded>
  );
}
