/** Filters and downloads of a list. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";

import type { Found } from "../found.js";
import type { ListFilter } from "../lines.js";
import { ask, download, withQuery } from "./data.js";
import { capital } from "./format.js";
import type { ListParameters } from "./list-parameters.js";
import { mayReadInventory } from "./names.js";
import { type Zone, zone } from "./settings.js";

/** Pause after typing before the list is requested. */
const TYPING_MILLISECONDS = 300;
const DAY_SECONDS = 86_400;
const ADDRESS = /^0x[0-9a-f]{40}$/i;

/** Overrides the labels of a list's filters. */
export interface FilterNames {
  /** The label of the start date field. */
  readonly from?: string;
  readonly fleet?: string;
}

export function Toolbar({
  label,
  path,
  place,
  filters = [],
  names = {},
  isPrivate = false,
  children,
}: {
  label: string;
  /** The list's path, relative to `/api`. */
  path: string;
  place: ListParameters;
  filters?: readonly ListFilter[] | undefined;
  names?: FilterNames | undefined;
  /** Whether the list contains a registrar's data. Such lists have no download and no time filter. */
  isPrivate?: boolean;
  children?: ComponentChildren;
}): JSX.Element {
  const isFiltered = ["from", "to", "account", "fleet"].some((name) => place.get(name) !== "");
  const [isOpen, setOpen] = useState(isFiltered);
  const { from = "From", fleet: fleetName = "Fleet number" } = names;
  return (
    <div class="toolbar" role="group" aria-label={`Filters of ${label}`}>
      <Typed
        label={`Search in ${label}`}
        hint="Search in this list"
        value={place.get("q")}
        onValue={(q) => place.set({ q })}
        type="search"
      />
      {children}
      <button type="button" class="more-filters" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {isOpen ? "Fewer filters" : "More filters"}
      </button>
      <span class={isOpen ? "filters open" : "filters"}>
        {isPrivate ? null : <Days place={place} from={from} />}
        {filters.includes("account") ? <Account place={place} /> : null}
        {filters.includes("fleet") ? (
          <Typed
            label={fleetName}
            hint={fleetName}
            value={place.get("fleet")}
            onValue={(fleet) => place.set({ fleet })}
            accepts={/^\d{1,15}$/}
            size={fleetName.length}
          />
        ) : null}
      </span>
      {isPrivate ? null : (
        <Downloads path={withQuery(path, place.query)} needsKey={mayReadInventory.value && place.get("q") !== ""} />
      )}
    </div>
  );
}

/**
 * Links to the files of a list.
 * @param path of the list below `/api`, with its filters
 * @param needsKey whether the list may be searched by a private name, which finds nothing without the access key
 */
export function Downloads({ path, needsKey = false }: { path: string; needsKey?: boolean }): JSX.Element {
  const [problem, setProblem] = useState<string>();
  const linkTo = (format: string): JSX.Element => {
    const file = withQuery(path, `format=${format}`);
    const withKey = (event: Event): void => {
      event.preventDefault();
      setProblem(undefined);
      download(file).catch((error: unknown) => setProblem(`${capital((error as Error).message)}.`));
    };
    return (
      <a href={`/api${file}`} download onClick={needsKey ? withKey : undefined}>
        {format.toUpperCase()}
      </a>
    );
  };
  return (
    <span class="downloads">
      {problem !== undefined && <span role="alert">{problem} </span>}
      {linkTo("csv")} {linkTo("json")}
    </span>
  );
}

interface TypedProps {
  readonly label: string;
  readonly hint: string;
  readonly value: string;
  readonly onValue: (value: string) => void;
  readonly onText?: (text: string) => void;
  /** The pattern of valid input. Other input is marked as invalid and not applied. */
  readonly accepts?: RegExp;
  readonly type?: "search" | "text";
  readonly size?: number;
  readonly list?: string;
}

/** A field whose value is applied shortly after typing. */
function Typed({ label, hint, value, onValue, onText, accepts, type = "text", size, list }: TypedProps): JSX.Element {
  const [text, setText] = useState(value);
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const isValid = text === "" || accepts === undefined || accepts.test(text);
  useEffect(() => setText(value), [value]);
  useEffect(() => () => clearTimeout(timer.current), []);
  return (
    <input
      type={type}
      aria-label={label}
      aria-invalid={!isValid}
      placeholder={hint}
      maxLength={200}
      size={size}
      list={list}
      spellcheck={false}
      autocomplete="off"
      value={text}
      onInput={(event) => {
        const next = event.currentTarget.value.trim();
        setText(event.currentTarget.value);
        onText?.(next);
        clearTimeout(timer.current);
        if (next === "" || accepts === undefined || accepts.test(next))
          timer.current = setTimeout(() => onValue(next), TYPING_MILLISECONDS);
      }}
    />
  );
}

/** A validator or tenant, by its address; the beginning of the address or an endpoint gives suggestions. */
function Account({ place }: { place: ListParameters }): JSX.Element {
  const [found, setFound] = useState<readonly Found[]>([]);
  const id = useId();
  const suggest = (text: string): void => {
    if (text.length < 4 || ADDRESS.test(text)) return;
    ask<{ items: Found[] }>(`/search?q=${encodeURIComponent(text)}`).then(
      ({ items }) => setFound(items.filter(({ kind }) => kind === "Validator" || kind === "Tenant")),
      () => undefined,
    );
  };
  return (
    <>
      <Typed
        label="Validator or registrar"
        hint="Validator or registrar 0x…"
        value={place.get("account")}
        onValue={(account) => place.set({ account })}
        onText={suggest}
        accepts={ADDRESS}
        list={id}
      />
      <datalist id={id}>
        {found.map(({ path, title }) => (
          <option key={path} value={path.slice(path.lastIndexOf("/") + 1)}>
            {title}
          </option>
        ))}
      </datalist>
    </>
  );
}

/** The day of a time in the chosen zone: "2026-12-22". */
function dayOf(seconds: number, chosen: Zone): string {
  const date = new Date(1000 * seconds);
  const local = chosen === "utc" ? date : new Date(date.getTime() - 60_000 * date.getTimezoneOffset());
  return local.toISOString().slice(0, 10);
}

/** Returns the start of a day in the chosen zone, as UTC for the URL: "2026-12-21T23:00Z". */
function startOf(day: string, chosen: Zone): string {
  const date = new Date(chosen === "utc" ? `${day}T00:00Z` : `${day}T00:00`);
  return Number.isNaN(date.getTime()) ? "" : `${date.toISOString().slice(0, 16)}Z`;
}

function dayAfter(day: string): string {
  return new Date(Date.parse(`${day}T00:00Z`) + 1000 * DAY_SECONDS).toISOString().slice(0, 10);
}

function Days({ place, from: name }: { place: ListParameters; from: string }): JSX.Element {
  const chosen = zone.value;
  const [from, to] = [Date.parse(place.get("from")) / 1000, Date.parse(place.get("to")) / 1000];
  const today = dayOf(Date.now() / 1000, chosen);
  const isToday = place.get("from") === startOf(today, chosen) && place.get("to") === "";
  return (
    <span class="days">
      <label>
        {name}{" "}
        <input
          type="date"
          value={Number.isNaN(from) ? "" : dayOf(from, chosen)}
          onChange={({ currentTarget: { value } }) => place.set({ from: value === "" ? "" : startOf(value, chosen) })}
        />
      </label>{" "}
      <label>
        to{" "}
        <input
          type="date"
          value={Number.isNaN(to) ? "" : dayOf(to - 1, chosen)}
          onChange={({ currentTarget: { value } }) =>
            place.set({ to: value === "" ? "" : startOf(dayAfter(value), chosen) })
          }
        />
      </label>{" "}
      <button
        type="button"
        aria-pressed={isToday}
        onClick={() => place.set({ from: isToday ? "" : startOf(today, chosen), to: "" })}
      >
        Today
      </button>
    </span>
  );
}
