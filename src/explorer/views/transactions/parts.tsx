/** Components for transactions of the index and of the node. */
import type { JSX } from "preact";

import type { TransactionLine } from "../../lines.js";
import type { ProjectItem } from "../../project/activity.js";
import { useData } from "../../web/data.js";
import { capital, count, ether } from "../../web/format.js";
import { Badge, Card, Loaded } from "../../web/parts.js";
import { ItemName, WholeItem } from "../../web/project.js";
import type { Failure } from "./view.js";

export function Outcome({ ok }: { ok: boolean }): JSX.Element {
  return ok ? <Badge tone="good">succeeded</Badge> : <Badge tone="bad">failed</Badge>;
}

export function costFacts({ gasUsed, gasPrice }: Pick<TransactionLine, "gasUsed" | "gasPrice">): [string, string][] {
  return [
    ["Gas", `${count(gasUsed)} at ${count(Number(BigInt(gasPrice) / 1_000_000n) / 1_000)} gwei`],
    ["Fee", ether((BigInt(gasUsed) * BigInt(gasPrice)).toString(), 9)],
  ];
}

export function ProjectCall({ call }: { call: ProjectItem }): JSX.Element {
  return (
    <Card title="Call, decoded">
      <h3 class="break">
        <ItemName item={call} />
      </h3>
      <WholeItem item={call} />
    </Card>
  );
}

export function Reason({ hash }: { hash: string }): JSX.Element {
  const reason = useData<Failure>(`/transactions/${hash}/reason`, "never");
  return (
    <Loaded of={reason} what="the reason">
      {({ reason: text, project }) => (
        <>
          <p class="failed">{capital(text)}.</p>
          {project && <WholeItem item={project} />}
        </>
      )}
    </Loaded>
  );
}
