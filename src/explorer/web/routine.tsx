/** Lists of events or transactions that hide routine entries until the reader asks for them. */
import type { JSX } from "preact";

import { type TableList, useTable } from "./data.js";
import { useListParameters } from "./list-parameters.js";

export interface FoldedList<T> extends TableList<T> {
  /** Whether the reader is looking for particular entries, which have to be found even if they are routine. */
  readonly isSearched: boolean;
  readonly isFolded: boolean;
}

/** @param names further parameters of the list, each of which selects particular entries */
export function useFoldedTable<T>(path: string, names: readonly string[] = []): FoldedList<T> {
  const place = useListParameters();
  const isSearched = ["q", "sort", ...names].some((name) => place.get(name) !== "");
  const isFolded = !isSearched && place.get("show") !== "all";
  return { ...useTable<T>(isFolded ? `${path}?show=notable` : path, { names }), isSearched, isFolded };
}

/** Says whether routine entries are hidden, with a button that changes it. @param what "events" */
export function RoutineNote<T>({ list, what }: { list: FoldedList<T>; what: string }): JSX.Element {
  const { isFolded, isSearched, place } = list;
  return (
    <p class="routine">
      <span class="quiet">
        Routine {what} are {isFolded ? "hidden" : "included"}: the heads, rotations and measurements of a healthy mesh.
      </span>
      {isSearched ? null : (
        <button type="button" class="small" onClick={() => place.set({ show: isFolded ? "all" : "" })}>
          {isFolded ? "Show" : "Hide"} routine
        </button>
      )}
    </p>
  );
}
