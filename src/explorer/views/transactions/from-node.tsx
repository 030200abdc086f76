/**
 * The page of a transaction that the explorer does not store, and reads from the node. Without an artifact of the
 * contract, input and logs are shown as bytes.
 */
import type { JSX } from "preact";

import type { ChainLog } from "../../chain.js";
import type { ProjectEvent } from "../../project/activity.js";
import { useData } from "../../web/data.js";
import { ether } from "../../web/format.js";
import { PlainDeed } from "../../web/lines.js";
import { Badge, Card, Empty, Facts, Folded, Hex, Link, Loaded, Raw, Time, Value } from "../../web/parts.js";
import { BriefEvents, ItemName, ProjectSource, WholeItem } from "../../web/project.js";
import { Outcome, ProjectCall, Reason, costFacts } from "./parts.js";
import type { Execution, NodeTransaction } from "./view.js";

export function FromNode({ hash }: { hash: string }): JSX.Element {
  const found = useData<NodeTransaction>(`/transactions/${hash}/node`, "blocks");
  return (
    <Loaded of={found} what="the transaction">
      {({ mined, ...one }) => (
        <>
          <Card title="Summary" aside={mined === null ? <Badge tone="note">pending</Badge> : <Outcome ok={mined.ok} />}>
            <p class="answer">
              <PlainDeed transaction={one} />.
            </p>
            {mined?.ok === false ? <Reason hash={hash} /> : null}
            <BriefEvents events={one.project?.events ?? []} />
            <p class="quiet">It is shown as the node reports it. The lists have only the mesh's own transactions.</p>
          </Card>
          <Card title="Facts">
            <Facts
              list={[
                mined !== null && ["Time", <Time at={mined.time} />],
                ["Block", mined === null ? "none yet" : <Link kind="block" value={String(mined.block)} />],
                ["From", <Value value={one.sender} />],
                one.recipient === null
                  ? ["New contract", <Value value={mined?.created ?? null} />]
                  : ["To", <Value value={one.recipient} />],
                one.project?.contract ? ["Contract", <ProjectSource contract={one.project.contract} />] : false,
                ["Value", ether(one.value)],
                ...(mined === null ? [] : costFacts(mined)),
                ["Hash", <Hex value={one.hash} />],
              ]}
            />
          </Card>
          {one.project?.call && <ProjectCall call={one.project.call} />}
          {mined === null ? null : <Logs {...mined} decoded={one.project?.events ?? []} />}
          <Card title="Input">
            <Input input={one.input} isDecoded={Boolean(one.project?.call?.args)} />
            <Raw path={`/transactions/${hash}/raw`} />
          </Card>
        </>
      )}
    </Loaded>
  );
}

function Input({ input, isDecoded }: { input: string; isDecoded: boolean }): JSX.Element {
  if (input === "0x") return <Empty>The transaction has no input.</Empty>;
  const bytes = <code class="break">{input}</code>;
  return isDecoded ? <Folded title="Bytes of the call">{bytes}</Folded> : bytes;
}

function Logs({ logs, logCount, decoded }: Execution & { decoded: readonly ProjectEvent[] }): JSX.Element {
  return (
    <Card title="Events" aside={logCount > logs.length ? `the first ${logs.length} of ${logCount}` : undefined}>
      {logCount === 0 ? <Empty>The transaction has no events.</Empty> : null}
      {logs.map((log, i) => (
        <Log key={i} number={i + 1} log={log} event={decoded.find(({ place }) => place === i)} />
      ))}
    </Card>
  );
}

function Log({
  number,
  log: { address, topics, data },
  event,
}: {
  number: number;
  log: ChainLog;
  event: ProjectEvent | undefined;
}): JSX.Element {
  const bytes = [
    ...topics.map((topic, place) => [`Topic ${place}`, <Value value={topic} />] as const),
    ["Data", <code class="break">{data}</code>] as const,
  ];
  return (
    <div>
      <h3 class="break">
        Event {number}
        {event && (
          <>
            : <ItemName item={event} />
          </>
        )}
      </h3>
      {event?.args ? (
        <p class="quiet">
          Emitted by <Link kind="address" value={address} />
        </p>
      ) : (
        <Facts list={[["Contract", <Value value={address} />], ...bytes]} />
      )}
      {event && <WholeItem item={event} />}
    </div>
  );
}
