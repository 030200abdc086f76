/** The search field, which finds anything with its own page. Arrow keys select, Enter opens, Escape closes. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import type { Found } from "../found.js";
import { access, ask, presentViews } from "./data.js";
import { short } from "./format.js";
import { nameOf } from "./names.js";
import { go } from "./navigation.js";

const DELAY_MILLISECONDS = 120;

/** Returns a result's title, with the name of its fleet or device. */
function titleOf({ title, path }: Found): string {
  if (title.startsWith("0x")) return short(title);
  const [, page, number] = /^\/(devices|fleets|shards)\/(\d+)(?:\/0|$)/.exec(path) ?? [];
  const name = page === undefined ? undefined : nameOf(`${page === "devices" ? "device" : "fleet"} ${number}`);
  return name === undefined || title.includes(name.replace(/…$/, "")) ? title : `${title}: ${name}`;
}

/** Explains why a name may have found nothing. */
export function whyNoNames(): string {
  if (presentViews.value?.has("inventory") !== true || access.value === "accepted") return "";
  const key = access.value === "refused" ? "a current access key" : "the access key";
  return ` Names of fleets and devices need ${key}.`;
}

export function Search(): JSX.Element {
  const [text, setText] = useState("");
  const [found, setFound] = useState<readonly Found[]>();
  const [chosen, setChosen] = useState(0);
  const [isOpen, setOpen] = useState(false);
  const field = useRef<HTMLInputElement>(null);
  /** The query to which `found` belongs. */
  const answered = useRef("");
  /** Set if Enter was pressed before the answer arrived: its first result is then opened. */
  const entered = useRef("");

  useEffect(() => {
    const wanted = text.trim();
    setChosen(0);
    if (wanted === "") return setFound(undefined);
    const stop = new AbortController();
    const timer = setTimeout(() => {
      ask<{ items: Found[] }>(`/search?q=${encodeURIComponent(wanted.slice(0, 200))}`, undefined, stop.signal).then(
        ({ items }) => {
          answered.current = wanted;
          setFound(items);
          if (entered.current === wanted) open(items[0]);
          entered.current = "";
        },
        () => {
          entered.current = "";
        },
      );
    }, DELAY_MILLISECONDS);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [text]);

  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isTyping = /^(INPUT|TEXTAREA|SELECT)$/.test((event.target as Element | null)?.tagName ?? "");
      if (event.key !== "/" || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      field.current?.focus();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);

  const open = (entry: Found | undefined): void => {
    if (entry === undefined) return;
    setOpen(false);
    setText("");
    field.current?.blur();
    go(entry.path);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const many = found?.length ?? 0;
    if (event.key === "ArrowDown" || event.key === "ArrowUp") {
      event.preventDefault();
      if (many > 0) setChosen((chosen + (event.key === "ArrowDown" ? 1 : many - 1)) % many);
    } else if (event.key === "Escape") setOpen(false);
  };
  const shows = isOpen && text.trim() !== "" && found !== undefined;
  return (
    <form
      class="search"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        if (found !== undefined && answered.current === text.trim()) open(found?.[chosen]);
        else entered.current = text.trim();
      }}
    >
      <label class="sr" for="search">
        Search for a block, transaction, address, validator, device, fleet, ceremony, shard or shard map
      </label>
      <input
        id="search"
        ref={field}
        type="search"
        list={undefined}
        role="combobox"
        aria-expanded={shows}
        aria-controls="found"
        aria-autocomplete="list"
        aria-activedescendant={shows && found.length > 0 ? `found-${chosen}` : undefined}
        autocomplete="off"
        spellcheck={false}
        maxLength={200}
        placeholder="Search block, transaction, address, device …"
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setOpen(true);
        }}
        onFocus={() => setOpen(true)}
        onBlur={() => setTimeout(() => setOpen(false), 150)}
        onKeyDown={onKeyDown}
      />
      <kbd aria-hidden="true">/</kbd>
      <div id="found" role="listbox" aria-label="Found" class="found" hidden={!shows}>
        {shows && found.length === 0 ? (
          <div role="option" aria-selected="false" aria-disabled="true" class="quiet">
            No results.{whyNoNames()}
          </div>
        ) : null}
        {shows
          ? found.map((entry, i) => (
              <div
                key={entry.path}
                id={`found-${i}`}
                role="option"
                aria-selected={i === chosen}
                onMouseDown={(event) => {
                  event.preventDefault();
                  open(entry);
                }}
              >
                {entry.title.startsWith(entry.kind) ? null : (
                  <span class="quiet">{entry.kind === "Tenant" ? "Registrar" : entry.kind} </span>
                )}
                {titleOf(entry)}
              </div>
            ))
          : null}
      </div>
    </form>
  );
}
