import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { count, plural, short } from "../../web/format.js";
import { EVENT_COLUMNS, TRANSACTION_COLUMNS, UNINDEXED_COLUMNS } from "../../web/lines.js";
import { useListParameters } from "../../web/list-parameters.js";
import { Card, Digest, Facts, Hex, Link, Loaded, Raw, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, LongTable, Table } from "../../web/table.js";
import type { BlockDetail, BlockItem, BlockLine, NodeBlock } from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/blocks" ? <All /> : <One id={parameters["id"] ?? ""} />;
}

const COLUMNS: readonly Column<Row>[] = [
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

/** A row of the list: a block, or the run of empty blocks after it. */
type Row = BlockItem & { readonly isRun?: true };

/** Adds a row for each run of empty blocks. */
function withRuns(blocks: readonly BlockItem[], isOldestFirst: boolean): Row[] {
  return blocks.flatMap((block): Row[] => {
    if (!block.emptyAfter) return [block];
    const run = { ...block, isRun: true } as const;
    return isOldestFirst ? [block, run] : [run, block];
  });
}

function Run({ row: { number, emptyAfter = 0 } }: { row: Row }): JSX.Element {
  const link = (block: number): JSX.Element => <Link kind="block" value={String(block)} label={count(block)} />;
  return (
    <>
      {plural(emptyAfter, "empty block")}: {link(number + 1)}
      {emptyAfter === 1 ? null : <> to {link(number + emptyAfter)}</>}
    </>
  );
}

function All(): JSX.Element {
  const place = useListParameters();
  // A search has to find empty blocks too.
  const isFolded = place.get("show") === "" && place.get("q") === "";
  const list = useTable<Row>(isFolded ? "/blocks?show=used" : "/blocks", { freshness: "blocks", names: ["show"] });
  return (
    <>
      <Title>Blocks</Title>
      <LongTable
        label="Blocks"
        columns={COLUMNS}
        keyOf={({ number, isRun }) => (isRun ? `after ${number}` : number)}
        across={(row) => (row.isRun ? <Run row={row} /> : undefined)}
        list={{ ...list, items: list.items && withRuns(list.items, place.get("order") === "asc") }}
        empty="No block with a transaction has been indexed yet."
      >
        <select
          aria-label="Blocks to show"
          value={place.get("show")}
          onChange={({ currentTarget: { value } }) => place.set({ show: value })}
        >
          <option value="">Fold empty blocks</option>
          <option value="all">All blocks</option>
          <option value="mesh">With activity of the mesh</option>
        </select>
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
