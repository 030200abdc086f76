/** Compares two epochs, whose numbers are in the URL. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { type Loaded as Answer, useData } from "../../web/data.js";
import { count, span } from "../../web/format.js";
import type { ListParameters } from "../../web/list-parameters.js";
import { Card, Failed, Loading, Time } from "../../web/parts.js";
import { COSTS, Compared, type Measure, SERVICE, seconds } from "./compared.js";
import type { EpochTrend } from "./view.js";

const MEASURES: readonly Measure<EpochTrend>[] = [
  { title: "Began", of: ({ time }) => <Time at={time} /> },
  {
    title: "Length",
    of: ({ time, until }) => (until === undefined ? "in office" : span(until - time)),
  },
  { title: "Seats", of: ({ seats }) => count(seats), number: ({ seats }) => seats },
  {
    title: "Duration of its ceremony",
    of: ({ ceremonySeconds }) => seconds(ceremonySeconds),
    number: ({ ceremonySeconds }) => ceremonySeconds,
  },
  ...COSTS,
  ...SERVICE,
];

export function Epochs({ newest, place }: { newest: number; place: ListParameters }): JSX.Element {
  const chosen = (name: string, otherwise: number): string => place.get(name) || String(otherwise);
  const [one, two] = [chosen("first", Math.max(1, newest - 1)), chosen("second", newest)];
  const first = useData<EpochTrend>(`/trends/epochs/${encodeURIComponent(one)}`);
  const second = useData<EpochTrend>(`/trends/epochs/${encodeURIComponent(two)}`);
  // Fix both numbers, since the defaults move with each new epoch.
  const field = (name: string, title: string, value: string): JSX.Element => (
    <EpochField
      {...{ title, value, newest }}
      onValue={(epoch) => place.set({ first: one, second: two, [name]: epoch })}
    />
  );
  return (
    <Card title="Two epochs">
      <div class="toolbar epoch-fields" role="group" aria-label="Epochs">
        {field("first", "Epoch", one)} {field("second", "and epoch", two)}
      </div>
      <Both first={first} second={second} />
    </Card>
  );
}

interface EpochFieldProps {
  readonly title: string;
  readonly value: string;
  readonly newest: number;
  readonly onValue: (epoch: string) => void;
}

/** A field that keeps what the reader types until it loses the focus, and applies each valid number at once. */
function EpochField({ title, value, newest, onValue }: EpochFieldProps): JSX.Element {
  const [typed, setTyped] = useState<string>();
  const isValid = (text: string): boolean => /^[1-9]\d*$/.test(text) && Number(text) <= newest;
  return (
    <label>
      {title}{" "}
      <input
        type="number"
        min={1}
        max={newest}
        value={typed ?? value}
        aria-invalid={!isValid(typed ?? value)}
        // A new epoch would otherwise replace the default, and undo its selection.
        onFocus={() => onValue(value)}
        onInput={({ currentTarget: { value: text } }) => {
          setTyped(text);
          if (isValid(text)) onValue(text);
        }}
        onBlur={() => setTyped(undefined)}
      />
    </label>
  );
}

function Both({ first, second }: { first: Answer<EpochTrend>; second: Answer<EpochTrend> }): JSX.Element {
  const error = first.error ?? second.error;
  const [one, two] = [first.value, second.value];
  if (one === undefined || two === undefined)
    return error === undefined ? <Loading what="the epochs" /> : <Failed error={error} />;
  const titles = [`Epoch ${one.epoch}`, `Epoch ${two.epoch}${two.epoch === one.epoch ? " again" : ""}`] as const;
  return <Compared label="Two epochs" titles={titles} first={one} second={two} measures={MEASURES} />;
}
