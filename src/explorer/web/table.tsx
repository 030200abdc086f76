/**
 * Tables. Short ones are plain; long ones load more rows when scrolled, and render only visible rows (virtualised), so
 * that a hundred thousand rows stay smooth. On a narrow screen each row becomes a block with the columns' names.
 */
import {
  type VirtualItem,
  Virtualizer,
  elementScroll,
  observeElementOffset,
  observeElementRect,
} from "@tanstack/virtual-core";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";

import type { ListFilter } from "../lines.js";
import type { List, TableList } from "./data.js";
import { count } from "./format.js";
import type { ListParameters } from "./list-parameters.js";
import { memory } from "./navigation.js";
import { Empty, Failed, Loading } from "./parts.js";
import { type FilterNames, Toolbar } from "./toolbar.js";

export interface Column<T> {
  readonly title: string;
  readonly cell: (item: T) => ComponentChildren;
  /** Relative width; default 1. */
  readonly width?: number;
  readonly isNumber?: boolean;
  /** The sort key that the column's header selects; empty for the list's natural order. */
  readonly sort?: string;
}

interface Shape<T> {
  /** Name of the table for screen readers. */
  readonly label: string;
  readonly columns: readonly Column<T>[];
  readonly keyOf: (item: T) => string | number;
}

function template<T>(columns: readonly Column<T>[]): string {
  return columns.map(({ width = 1 }) => `minmax(0, ${width}fr)`).join(" ");
}

interface LongShape<T> extends Shape<T> {
  /** Returns the content of a row that stands for several others, and spans all columns; undefined for other rows. */
  readonly across?: ((item: T) => JSX.Element | undefined) | undefined;
}

type Order = "asc" | "desc";

interface Sorting {
  readonly place: ListParameters;
  /** The direction of the list's default order. */
  readonly order: Order;
}

function Head<T>({ columns, sorting }: { columns: readonly Column<T>[]; sorting?: Sorting | undefined }): JSX.Element {
  return (
    <div role="rowgroup" class="thead">
      <div role="row" class="tr" style={{ gridTemplateColumns: template(columns) }}>
        {columns.map(({ title, isNumber, sort }) => {
          const order = sorting === undefined || sort === undefined ? undefined : orderBy(sorting, sort);
          return (
            <span
              key={title}
              role="columnheader"
              class={isNumber === true ? "number" : undefined}
              aria-sort={order === undefined ? undefined : SPOKEN[order]}
            >
              {order === undefined ? (
                title
              ) : (
                <button type="button" class="sort" onClick={() => sortBy(sorting as Sorting, String(sort), order)}>
                  {title} <span aria-hidden="true">{ARROWS[order]}</span>
                </button>
              )}
            </span>
          );
        })}
      </div>
    </div>
  );
}

const SPOKEN = { asc: "ascending", desc: "descending", none: "none" } as const;
const ARROWS = { asc: "▲", desc: "▼", none: "↕" } as const;

/** Returns a column's sort direction, or "none" if the list is sorted by another column. */
function orderBy({ place, order }: Sorting, sort: string): Order | "none" {
  if (place.get("sort") !== sort) return "none";
  const given = place.get("order");
  return given === "asc" || given === "desc" ? given : sort === "" ? order : "desc";
}

/**
 * Handles a click on a column's header. The first click sorts in descending order, or in the list's default direction
 * for its default column. Further clicks reverse the order.
 */
function sortBy({ place, order: natural }: Sorting, sort: string, current: Order | "none"): void {
  const first = sort === "" ? natural : "desc";
  const order = current === "none" ? first : current === "desc" ? "asc" : "desc";
  place.set({ sort, order: order === first ? "" : order });
}

/** A selection field for the sort order, for narrow screens, which show no column headers to click. */
function SortChoice<T>({ columns, sorting }: { columns: readonly Column<T>[]; sorting: Sorting }): JSX.Element | null {
  const sortable = columns.filter(({ sort }) => sort !== undefined);
  const sort = sorting.place.get("sort");
  const order = orderBy(sorting, sort);
  if (sortable.length === 0 || order === "none") return null;
  const isNamed = sortable.some((column) => column.sort === sort);
  return (
    <span class="sorting">
      <label>
        Sort by{" "}
        <select value={sort} onChange={({ currentTarget: { value } }) => sorting.place.set({ sort: value, order: "" })}>
          {isNamed ? null : <option value={sort}>default</option>}
          {sortable.map((column) => (
            <option key={column.title} value={column.sort}>
              {column.title}
            </option>
          ))}
        </select>
      </label>{" "}
      <button type="button" onClick={() => sortBy(sorting, sort, order)} aria-label={`Order: ${SPOKEN[order]}`}>
        {ARROWS[order]}
      </button>
    </span>
  );
}

function Cells<T>({ columns, across, item }: Pick<LongShape<T>, "columns" | "across"> & { item: T }): JSX.Element {
  const summary = across?.(item);
  if (summary !== undefined)
    return (
      <span role="cell" aria-colspan={columns.length} class="across">
        {summary}
      </span>
    );
  return (
    <>
      {columns.map(({ title, cell, isNumber }) => (
        <span key={title} role="cell" data-title={title} class={isNumber === true ? "number" : undefined}>
          <span>{cell(item)}</span>
        </span>
      ))}
    </>
  );
}

export function Table<T>({
  label,
  columns,
  keyOf,
  items,
  empty,
}: Shape<T> & { items: readonly T[]; empty?: string }): JSX.Element {
  if (items.length === 0) return <Empty>{empty ?? "No entries."}</Empty>;
  return (
    <div role="table" aria-label={label} class="table">
      <Head columns={columns} />
      <div role="rowgroup">
        {items.map((item) => (
          <div key={keyOf(item)} role="row" class="tr" style={{ gridTemplateColumns: template(columns) }}>
            <Cells columns={columns} item={item} />
          </div>
        ))}
      </div>
    </div>
  );
}

const ROW_HEIGHT = 41;
/** Number of rows rendered outside the visible area. */
const OVERSCAN = 12;

/** A list that loads more rows when its end becomes visible. */
export function LongTable<T>({
  label,
  columns,
  keyOf,
  across,
  list,
  empty,
  filters,
  filterNames,
  isOldestFirst = false,
  isPrivate = false,
  children,
}: LongShape<T> & {
  list: TableList<T>;
  empty?: string;
  /** Filters of the list besides text and time. */
  filters?: readonly ListFilter[];
  filterNames?: FilterNames;
  isOldestFirst?: boolean;
  /** Whether the list contains a registrar's private data. */
  isPrivate?: boolean;
  /** Further filters. */
  children?: ComponentChildren;
}): JSX.Element {
  const { place, path, items } = list;
  // Hide the filters if the list is empty even without any.
  const isEmpty = items?.length === 0 && !list.hasMore && place.query === "";
  const sorting: Sorting = { place, order: isOldestFirst ? "asc" : "desc" };
  return (
    <>
      {isEmpty ? null : (
        <Toolbar label={label} path={path} place={place} filters={filters} names={filterNames} isPrivate={isPrivate}>
          {children}
          <SortChoice columns={columns} sorting={sorting} />
        </Toolbar>
      )}
      <Content
        label={label}
        columns={columns}
        keyOf={keyOf}
        across={across}
        list={list}
        empty={place.query === "" ? (empty ?? "No entries.") : "No entry matches the filters."}
        sorting={sorting}
      />
    </>
  );
}

function Content<T>({
  label,
  columns,
  keyOf,
  across,
  list,
  empty,
  sorting,
}: LongShape<T> & { list: List<T>; empty: string; sorting: Sorting }): JSX.Element {
  const { items, error, hasMore, isLoading, more } = list;
  if (items === undefined) return error === undefined ? <Loading what={label} /> : <Failed error={error} />;
  if (items.length === 0) {
    if (error !== undefined) return <Failed error={error} />;
    return hasMore ? <Searching isLoading={isLoading} more={more} /> : <Empty>{empty}</Empty>;
  }
  return (
    <>
      <div role="table" aria-label={label} aria-rowcount={hasMore ? -1 : items.length + 1} class="table">
        <Head columns={columns} sorting={sorting} />
        <Rows
          items={items}
          columns={columns}
          keyOf={keyOf}
          across={across}
          onEnd={more}
          label={label}
          isWhole={!hasMore && items.length <= WHOLE_ROWS}
        />
      </div>
      <p class="list-foot" aria-live="polite">
        {error === undefined ? null : <Failed error={error} />}
        {hasMore ? (
          <button type="button" onClick={more} disabled={isLoading}>
            {isLoading ? "Loading …" : "Load more"}
          </button>
        ) : (
          <span class="quiet">{count(items.filter((item) => across?.(item) === undefined).length)} in total</span>
        )}
      </p>
    </>
  );
}

/** Shown while a search has found nothing yet, and more rows remain to be searched. */
function Searching({ isLoading, more }: { isLoading: boolean; more: () => void }): JSX.Element {
  return (
    <p class="list-foot" aria-live="polite">
      No match so far.{" "}
      <button type="button" onClick={more} disabled={isLoading}>
        {isLoading ? "Searching …" : "Search further"}
      </button>
    </p>
  );
}

/** A list's saved scroll position. The row sizes are needed to restore it to the same rows. */
interface Position {
  readonly top: number;
  readonly sizes: VirtualItem[];
}

/** Lists with at most this many rows are shown completely, without their own scrollbar. */
const WHOLE_ROWS = 12;

function Rows<T>({
  items,
  columns,
  keyOf,
  across,
  onEnd,
  label,
  isWhole,
}: Omit<LongShape<T>, "label"> & {
  items: readonly T[];
  onEnd: () => void;
  label: string;
  isWhole: boolean;
}): JSX.Element {
  const scroller = useRef<HTMLDivElement>(null);
  const [, setTurn] = useState(0);
  const known = useRef(memory()).current;
  const left = useRef(known.get(`rows of ${label}`) as Position | undefined).current;
  const options = {
    count: items.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_HEIGHT,
    ...(left === undefined ? {} : { initialMeasurementsCache: left.sizes }),
    overscan: OVERSCAN,
    getItemKey: (index: number) => keyOf(items[index] as T),
    observeElementRect,
    observeElementOffset,
    scrollToFn: elementScroll,
    onChange: () => setTurn((turn) => turn + 1),
  };
  const virtualizer = useMemo(() => new Virtualizer<HTMLDivElement, HTMLDivElement>(options), []);
  virtualizer.setOptions({ ...virtualizer.options, ...options });
  useLayoutEffect(() => virtualizer._didMount(), [virtualizer]);
  useLayoutEffect(() => virtualizer._willUpdate());
  useLayoutEffect(() => {
    if (scroller.current !== null && left !== undefined) scroller.current.scrollTop = left.top;
  }, []);
  const shown = virtualizer.getVirtualItems();
  const last = shown.at(-1)?.index ?? 0;
  useEffect(() => {
    if (items.length > 30 && last >= items.length - 10) onEnd();
  }, [last, items.length, onEnd]);
  return (
    <div
      ref={scroller}
      role="rowgroup"
      class={isWhole ? "long whole" : "long"}
      tabIndex={0}
      aria-label={`Rows of ${label}`}
      onScroll={({ currentTarget: { scrollTop: top } }) => {
        const position: Position = { top, sizes: virtualizer.measurementsCache };
        known.set(`rows of ${label}`, position);
      }}
    >
      <div role="presentation" class="long-inner" style={{ height: `${virtualizer.getTotalSize()}px` }}>
        {shown.map(({ index, key, start }) => (
          <div
            key={key}
            data-index={index}
            ref={(element) => {
              if (element !== null) virtualizer.measureElement(element);
            }}
            role="row"
            aria-rowindex={index + 2}
            class="tr"
            style={{ gridTemplateColumns: template(columns), transform: `translateY(${start}px)` }}
          >
            <Cells columns={columns} across={across} item={items[index] as T} />
          </div>
        ))}
      </div>
    </div>
  );
}
