/** Compares two epochs, whose numbers are in the URL. */
import type { JSX } from "preact";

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
  const field = (name: string, title: string, value: string): JSX.Element => (
    <label>
      {title}{" "}
      <input
        type="number"
        min={1}
        max={newest}
        value={value}
        onChange={({ currentTarget }) => {
          if (currentTarget.checkValidity()) place.set({ [name]: currentTarget.value });
        }}
      />
    </label>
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

function Both({ first, second }: { first: Answer<EpochTrend>; second: Answer<EpochTrend> }): JSX.Element {
  const error = first.error ?? second.error;
  const [one, two] = [first.value, second.value];
  if (one === undefined || two === undefined)
    return error === undefined ? <Loading what="the epochs" /> : <Failed error={error} />;
  const titles = [`Epoch ${one.epoch}`, `Epoch ${two.epoch}${two.epoch === one.epoch ? " again" : ""}`] as const;
  return <Compared label="Two epochs" titles={titles} first={one} second={two} measures={MEASURES} />;
}
