/** The grid of validators by epoch, and short links to validators. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

import { labels, useData, withQuery } from "../../web/data.js";
import { count } from "../../web/format.js";
import { type ListParameters, useListParameters } from "../../web/list-parameters.js";
import { Card, Empty, Link, Loaded } from "../../web/parts.js";
import { GRID_VALIDATORS, type Grid, type GridCell } from "./view.js";

/** Links to a validator by its name alone, if it has one. */
export function Member({ account }: { account: string }): JSX.Element {
  return <Link kind="validator" value={account} label={labels.value[account]} />;
}

const STATES: Readonly<Record<GridCell["state"], { readonly sign: string; readonly words: string }>> = {
  joined: { sign: "+", words: "joined" },
  seated: { sign: "●", words: "seated" },
  left: { sign: "−", words: "left" },
  missed: { sign: "×", words: "drawn, but took no seat" },
  candidate: { sign: "○", words: "candidate, not drawn" },
  absent: { sign: "", words: "absent: not a candidate" },
};

function Cell({ cell: { state, seat }, epoch }: { cell: GridCell; epoch: number | undefined }): JSX.Element {
  const { sign, words } = STATES[state];
  const title = `Epoch ${epoch}: ${words}${seat === undefined ? "" : `, seat ${seat}`}`;
  // The keyboard reaches the same page through the column's header, instead of hundreds of cells.
  return (
    <td>
      <a href={`/epochs/${epoch}`} class={`mark ${state}`} title={title} aria-label={title} tabIndex={-1}>
        {sign}
      </a>
    </td>
  );
}

function Cells({ grid: { epochs, validators } }: { grid: Grid }): JSX.Element {
  const scroller = useRef<HTMLDivElement>(null);
  // A narrow screen starts at the newest epoch.
  useLayoutEffect(() => scroller.current?.scrollTo({ left: scroller.current.scrollWidth }), [epochs.length]);
  return (
    <div ref={scroller} class="epoch-grid">
      <table aria-label="Validators by epoch">
        <thead>
          <tr>
            <th scope="row" class="quiet">
              Epoch
            </th>
            {epochs.map((epoch) => (
              <th key={epoch} scope="col">
                <Link kind="epoch" value={String(epoch)} />
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {validators.map(({ account, cells }) => (
            <tr key={account}>
              <th scope="row">
                <Member account={account} />
              </th>
              {cells.map((cell, i) => (
                <Cell key={epochs[i]} cell={cell} epoch={epochs[i]} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Legend(): JSX.Element {
  return (
    <ul class="marks" aria-label="Legend">
      {Object.entries(STATES).map(([state, { sign, words }]) => (
        <li key={state}>
          <span class={`mark ${state}`} aria-hidden="true">
            {sign}
          </span>
          {words}
        </li>
      ))}
    </ul>
  );
}

/** Buttons that lead to other epochs and validators, if there are any. */
function Paging({
  grid: { older, newer, total, validators },
  place,
}: {
  grid: Grid;
  place: ListParameters;
}): JSX.Element {
  const skip = Number(place.get("skip"));
  const button = (label: string, changes: Readonly<Record<string, string>> | false): JSX.Element => (
    <button type="button" class="small" disabled={changes === false} onClick={() => changes && place.set(changes)}>
      {label}
    </button>
  );
  return (
    <div class="paging">
      {older === undefined && newer === undefined ? null : (
        <span class="row">
          {button("Older epochs", older !== undefined && { until: String(older), skip: "" })}
          {button("Newer epochs", newer !== undefined && { until: newer === "now" ? "" : String(newer), skip: "" })}
        </span>
      )}
      {validators.length === total ? null : (
        <span class="row">
          <span class="quiet">
            {validators.length === 0 ? "None" : `${count(skip + 1)} to ${count(skip + validators.length)}`} of{" "}
            {count(total)} validators
          </span>
          {button("Previous", skip > 0 && { skip: skip > GRID_VALIDATORS ? String(skip - GRID_VALIDATORS) : "" })}
          {button("Next", skip + GRID_VALIDATORS < total && { skip: String(skip + GRID_VALIDATORS) })}
        </span>
      )}
    </div>
  );
}

export function EpochGrid(): JSX.Element {
  const place = useListParameters({ prefix: "grid", names: ["until", "skip"] });
  const answer = useData<Grid>(withQuery("/epoch-grid", place.query));
  // Keep the previous part while another one loads, so that the pressed button keeps its focus.
  const shown = useRef(answer.value);
  if (answer.value !== undefined || answer.error !== undefined) shown.current = answer.value;
  return (
    <Card title="Validators by epoch">
      <Loaded of={{ ...answer, value: shown.current }} what="the grid">
        {(grid) =>
          grid.epochs.length === 0 ? (
            <Empty>No committee was in office yet.</Empty>
          ) : (
            <>
              <Legend />
              <Paging grid={grid} place={place} />
              <Cells grid={grid} />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
