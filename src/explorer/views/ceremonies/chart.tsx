/** The timeline of an attempt: a row for each validator, with a bar for each of its duties. */
import { Fragment, type JSX } from "preact";

import { plural, span } from "../../web/format.js";
import { Badge, Link } from "../../web/parts.js";
import { now } from "../../web/settings.js";
import { type Bar, type Duty, PHASE_TITLES, type Timeline, type TimelineRow } from "./view.js";

const DID: Readonly<Record<Duty, string>> = { accept: "accepted", deal: "dealt", acknowledge: "acknowledged" };

export function TimelineChart({
  timeline,
  label,
  isHandover,
}: {
  timeline: Timeline;
  label: string;
  isHandover: boolean;
}): JSX.Element {
  const time = now.value;
  const { start, phases, rows } = timeline;
  const end = Math.max(timeline.end ?? time, start + 1);
  /** Position and width in the chart. */
  const place = (from: number, to: number): { left: string; width: string } => ({
    left: `${(100 * (from - start)) / (end - start)}%`,
    width: `${(100 * Math.max(0, Math.min(to, end) - from)) / (end - start)}%`,
  });
  return (
    <div role="table" aria-label={label} class="timeline">
      <div role="row" class="lane">
        <span role="columnheader">Validator</span>
        <span role="columnheader" class="phases">
          {phases.map(({ phase, start: from, end: to = end, deadline }) => (
            <span
              key={phase}
              class={phase}
              style={{ flexBasis: place(from, to).width }}
              title={`${PHASE_TITLES[phase]} (phase ${phase}): ${span(deadline - from)} allowed`}
            >
              {PHASE_TITLES[phase]}
              <span class="quiet">
                {span(to - from)} of {span(deadline - from)}
              </span>
            </span>
          ))}
        </span>
        <span role="columnheader">Steps after the start of each phase</span>
      </div>
      {rows.map((row) => (
        <div key={row.account} role="row" class="lane">
          <span role="cell">
            <Link kind="validator" value={row.account} />
            <span class="quiet block">{placesOf(row, isHandover)}</span>
          </span>
          <span role="cell" class="track" aria-hidden="true">
            {phases.map(({ phase, deadline, end: to = end }) =>
              deadline < to ? <i key={phase} class="limit" style={{ left: place(deadline, to).left }} /> : null,
            )}
            {row.bars.map(({ duty, state, start: from, end: to = end }, i) => (
              <Fragment key={`${duty} ${from}`}>
                <span class="bar-label" style={place(from, row.bars[i + 1]?.start ?? end)}>
                  {state === "done" ? DID[duty] : `not ${DID[duty]}`}
                </span>
                <i class={`bar ${duty} ${state}`} style={place(from, to)} />
              </Fragment>
            ))}
          </span>
          <span role="cell">
            {row.bars.map((bar, i) => (
              <span key={`${bar.duty} ${bar.start}`}>
                {i === 0 ? "" : ", "}
                {row.bars[i - 1]?.duty === bar.duty ? <span class="quiet">invited again: </span> : null}
                <Step bar={bar} />
              </span>
            ))}
          </span>
        </div>
      ))}
    </div>
  );
}

/** Formats a validator's seat numbers in the current and the next committee. */
function placesOf({ seat, dealer }: TimelineRow, isHandover: boolean): string {
  if (!isHandover) return seat === 0 ? "no seat yet" : `seat ${seat}`;
  const next = seat === 0 ? [] : [`next seat ${seat}`];
  return [...(dealer === 0 ? [] : [`seat ${dealer}`]), ...next].join(", ");
}

function Step({ bar: { duty, start, end, state, uncounted, source } }: { bar: Bar }): JSX.Element {
  if (state === "awaited") return <span class="quiet">not {DID[duty]} yet</span>;
  if (state === "missed" || source === undefined) return <Badge tone="bad">not {DID[duty]}</Badge>;
  return (
    <>
      <span class="unbroken">
        <a href={`/transactions/${source.hash}`}>{DID[duty]}</a> +{span((end ?? start) - start)}
      </span>
      {uncounted === undefined ? null : <span class="quiet"> (not counted: {uncounted})</span>}
    </>
  );
}

/** Summarises an attempt: "Attempt 2 took 9 s; slowest: seat 6." */
export function Headline({ timeline, attempt }: { timeline: Timeline; attempt: number }): JSX.Element {
  return (
    <p class="answer">
      Attempt {attempt} {timeline.words}.{" "}
      <span class="quiet">{plural(timeline.rows.length, "validator")} had duties in it.</span>
    </p>
  );
}
