import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { count, short } from "../../web/format.js";
import { EVENT_COLUMNS, TRANSACTION_COLUMNS, UNINDEXED_COLUMNS } from "../../web/lines.js";
import { Card, Digest, Facts, Hex, Link, Loaded, Raw, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, LongTable, Table } from "../../web/table.js";
import type { BlockDetail, BlockLine, NodeBlock } from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/blocks" ? <All /> : <One id={parameters["id"] ?? ""} />;
}

const COLUMNS: readonly Column<BlockLine>[] = [
  {
    title: "Block",
    sort: "",
    isNumber: true,
    cell: ({ number }) => <Link kind="block" value={String(number)} label={count(number)} />,
  },
  { title: "Time", width: 1.6, cell: ({ time }) => <Time at={time} /> },
  { title: "Transactions", isNumber: true, cell: ({ transactions }) => transactions },
  { title: "Of the mesh", isNumber: true, cell: ({ ours }) => (ours === 0 ? <span class="quiet">none</span> : ours) },
  { title: "Events", isNumber: true, cell: ({ events }) => (events === 0 ? <span class="quiet">none</span> : events) },
  { title: "Gas", isNumber: true, cell: ({ gasUsed }) => count(gasUsed) },
  { title: "Hash", width: 1.4, cell: ({ hash }) => <Digest value={hash} /> },
];

function All(): JSX.Element {
  const list = useTable<BlockLine>("/blocks", { freshness: "blocks", names: ["show"] });
  const show = list.place.get("show") === "mesh" ? "mesh" : "all";
  return (
    <>
      <Title>Blocks</Title>
      <LongTable
        label="Blocks"
        columns={COLUMNS}
        keyOf={({ number }) => number}
        list={list}
        empty="No blocks have been indexed yet."
      >
        <button
          type="button"
          aria-pressed={show === "mesh"}
          onClick={() => list.place.set({ show: show === "mesh" ? "" : "mesh" })}
        >
          With activity of the mesh
        </button>
      </LongTable>
    </>
  );
}

function One({ id }: { id: string }): JSX.Element {
  const detail = useData<BlockDetail>(`/blocks/${id}`, "blocks");
  return (
    <>
      <Title kind="Block">
        {id.startsWith("0x") ? <span class="mono">{id}</span> : /^\d+$/.test(id) ? count(id) : id}
      </Title>
      {detail.error?.code === "not-found" ? (
        <FromNode id={id} />
      ) : (
        <Loaded of={detail} what="the block">
          {(block) => (
            <>
              <Header block={block} />
              {block.transactions > block.ours ? <FromNode id={block.hash} isIndexed /> : null}
              <Card title="Transactions of the mesh">
                <Table
                  label="Transactions"
                  columns={TRANSACTION_COLUMNS}
                  keyOf={({ hash }) => hash}
                  items={block.ourTransactions}
                  empty="This block has no transactions of the mesh."
                />
              </Card>
              <Card title="Events">
                <Table
                  label="Events"
                  columns={EVENT_COLUMNS}
                  keyOf={({ id: event }) => event}
                  items={block.ourEvents}
                  empty="This block has no events of the mesh."
                />
              </Card>
            </>
          )}
        </Loaded>
      )}
    </>
  );
}

function Header({ block }: { block: BlockLine | NodeBlock }): JSX.Element {
  return (
    <Card title="Block">
      <Facts
        list={[
          ["Number", count(block.number)],
          ["Time", <Time at={block.time} />],
          ["Hash", <Hex value={block.hash} />],
          BigInt(block.parent) !== 0n && [
            "Parent",
            <Link kind="block" value={block.parent} label={short(block.parent)} />,
          ],
          ["Gas", `${count(block.gasUsed)} of ${count(block.gasLimit)}`],
          [
            "Transactions",
            `${count(block.transactions)}${"ours" in block ? ` (${count(block.ours)} of the mesh)` : ""}`,
          ],
          [
            "Neighbours",
            <>
              {block.number > 0 ? <Link kind="block" value={String(block.number - 1)} /> : null} ·{" "}
              <Link kind="block" value={String(block.number + 1)} />
            </>,
          ],
        ]}
      />
      <Raw path={`/blocks/${block.hash}/raw`} />
    </Card>
  );
}

/**
 * Shows data from the node that the explorer does not store: a block's transactions outside the mesh, or the whole
 * block.
 */
function FromNode({ id, isIndexed = false }: { id: string; isIndexed?: boolean }): JSX.Element {
  const found = useData<NodeBlock>(`/blocks/${id}/node`, "never");
  const title = isIndexed ? "Other transactions" : "Transactions";
  return (
    <Loaded of={found} what="the block">
      {(block) => (
        <>
          {isIndexed ? null : <Header block={block} />}
          <Card
            title={title}
            aside={block.unindexedCount > block.unindexed.length ? `the first ${block.unindexed.length}` : undefined}
          >
            <Table
              label={`List of ${title.toLowerCase()}`}
              columns={UNINDEXED_COLUMNS}
              keyOf={({ hash }) => hash}
              items={block.unindexed}
              empty="This block has no transactions."
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}
