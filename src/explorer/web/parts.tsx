/**
 * Common components: times, links, facts, loading states. Data from the chain is always rendered as text, never as
 * markup.
 */
import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { asServiceCommands } from "../../base/statements/service-commands.js";
import type { Json, Remarks } from "../json.js";
import type { Source } from "../lines.js";
import type { LinkKind, Sentence } from "../sentence.js";
import { LATE_SECONDS, isNobody, isOfSnapshot } from "../wording.js";
import { type ApiError, ask, isService, presentViews, isLive } from "./data.js";
import { capital, clock, count, short, span, words } from "./format.js";
import { useHealth, warningIn } from "./health.js";
import { nameOf } from "./names.js";
import { now, zone } from "./settings.js";

const PATHS: Readonly<Record<LinkKind, string>> = {
  address: "/addresses/",
  validator: "/validators/",
  tenant: "/tenants/",
  block: "/blocks/",
  transaction: "/transactions/",
  device: "/devices/",
  fleet: "/fleets/",
  grant: "/grants/",
  ceremony: "/ceremonies/",
  epoch: "/epochs/",
  contract: "/contracts/",
  shards: "/shards/",
  key: "/keys/",
};

export function Link({
  kind,
  value,
  label,
}: {
  kind: LinkKind;
  value: string;
  label?: string | undefined;
}): JSX.Element {
  if (kind === "validator" && isNobody(value)) return <span class="quiet">empty seat</span>;
  const isHex = value.startsWith("0x");
  // Use lower case throughout, since the node returns some addresses in mixed case (EIP-55).
  const shown = isHex ? value.toLowerCase() : value;
  const parts = shown.split("/").map(encodeURIComponent);
  const href = `${PATHS[kind]}${parts.join("/")}`;
  return (
    <a href={href} class={isHex && label === undefined ? "mono" : undefined} title={isHex ? shown : undefined}>
      {label === value ? shown : (label ?? (isHex ? short(value) : value))}
      {isHex && label !== undefined && label !== value ? null : (
        <Name of={kind === "fleet" || kind === "device" ? `${kind} ${value}` : value} />
      )}
    </a>
  );
}

/** Shows the name of an account, of "fleet 3" or of "device 512", if the reader may know one. */
export function Name({ of }: { of: string }): JSX.Element | null {
  const name = nameOf(of);
  if (name === undefined) return null;
  const shown = <bdi class="name">{name}</bdi>;
  // Without parentheses, "3 lamps" would read as a quantity.
  return of.startsWith("0x") ? <> {shown}</> : <> ({shown})</>;
}

/** Matches a UTC time within a sentence from the API, so that it can be shown in the chosen zone. */
const UTC_TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC$/;

/** Renders a sentence with its links, and its times in the chosen zone. */
export function Words({ parts }: { parts: Sentence }): JSX.Element {
  return (
    <>
      {parts.map((part) =>
        typeof part === "string" ? (
          UTC_TIME.test(part) ? (
            <Time at={Date.parse(`${part.slice(0, 19).replace(" ", "T")}Z`) / 1000} />
          ) : (
            part
          )
        ) : part.kind === "epoch" && presentViews.value?.has("draws") !== true ? (
          (part.label ?? part.value)
        ) : (
          <Link {...part} />
        ),
      )}
    </>
  );
}

/** A time in the chosen zone, with the other zone as a tooltip. */
export function Time({ at, ago = false }: { at: number; ago?: boolean }): JSX.Element {
  const chosen = zone.value;
  const time = now.value;
  const other = chosen === "utc" ? "local" : "utc";
  const date = new Date(1000 * at);
  const iso = Number.isNaN(date.getTime()) ? undefined : date.toISOString();
  return (
    <time dateTime={iso} title={`${clock(at, other)}${other === "local" ? " local time" : ""}`}>
      {ago ? `${span(time - at)} ${at > time ? "from now" : "ago"}` : clock(at, chosen)}
    </time>
  );
}

/** Counts down to a deadline. @param isLate whether it is overdue; by default some time after the deadline */
export function Countdown({ to, isLate }: { to: number; isLate?: boolean }): JSX.Element {
  const left = to - now.value;
  const late = isLate ?? left < -LATE_SECONDS;
  return <span class={late ? "late" : undefined}>{left < 0 ? `${span(left)} ago` : `in ${span(left)}`}</span>;
}

/** Content that is rendered only when it is unfolded. */
export function Folded({ title, children }: { title: string; children: ComponentChildren }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <details class="folded" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen ? children : null}
    </details>
  );
}

/** Link to the transaction from which a fact was read. */
export function From({ source }: { source: Source }): JSX.Element {
  if (isOfSnapshot(source)) return <span class="from quiet">the committee's snapshot</span>;
  return (
    <span class="from">
      <Link kind="transaction" value={source.hash} /> <span class="quiet">in block</span>{" "}
      <Link kind="block" value={String(source.block)} />
      <span class="quiet">
        , <Time at={source.time} ago />
      </span>
    </span>
  );
}

export function Copy({ text, label = "Copy" }: { text: string; label?: string }): JSX.Element {
  const [done, setDone] = useState(false);
  const copy = (): void => {
    void navigator.clipboard?.writeText(text).then(() => {
      setDone(true);
      setTimeout(() => setDone(false), 1_500);
    });
  };
  return (
    <button type="button" class="small" onClick={copy}>
      {done ? "Copied" : label}
    </button>
  );
}

/** A shortened hash; the complete one is its tooltip. */
export function Digest({ value }: { value: string }): JSX.Element {
  return <code title={value}>{short(value)}</code>;
}

/** A complete value that may be long, with a button to copy it. */
export function Hex({ value }: { value: string }): JSX.Element {
  const text = value.toLowerCase();
  return (
    <span class="hex">
      <code>{text}</code> <Copy text={text} />
    </span>
  );
}

export function Badge({
  tone,
  children,
}: {
  tone: "good" | "warning" | "bad" | "note";
  children: ComponentChildren;
}): JSX.Element {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Card({
  title,
  children,
  id,
  aside,
}: {
  title: string;
  children: ComponentChildren;
  id?: string;
  aside?: ComponentChildren;
}): JSX.Element {
  const heading = id ?? title.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  return (
    <section class="card" aria-labelledby={heading}>
      <div class="card-head">
        <h2 id={heading}>{title}</h2>
        {aside === undefined ? null : <div class="aside">{aside}</div>}
      </div>
      {children}
    </section>
  );
}

/** A list of names and values. */
export function Facts({
  list,
}: {
  list: readonly (readonly [string, ComponentChildren] | false | undefined)[];
}): JSX.Element {
  return (
    <dl class="facts">
      {list.map((fact) =>
        fact === false || fact === undefined ? null : (
          <div key={fact[0]}>
            <dt>{fact[0]}</dt>
            <dd>{fact[1]}</dd>
          </div>
        ),
      )}
    </dl>
  );
}

export function Loading({ what = "" }: { what?: string }): JSX.Element {
  return (
    <div class="loading" role="status">
      <span class="sr">Loading {what}</span>
      <i />
      <i />
      <i />
    </div>
  );
}

export function Empty({ children }: { children: ComponentChildren }): JSX.Element {
  return <p class="empty">{children}</p>;
}

export function Failed({ error }: { error: ApiError }): JSX.Element {
  return (
    <div class="failed" role="alert">
      <strong>{capital(error.message)}.</strong> <Marked text={error.advice} />
    </div>
  );
}

/** Renders loaded data, or the loading state or error. */
export function Loaded<T>({
  of,
  what,
  children,
}: {
  of: { value: T | undefined; error: ApiError | undefined; isLate?: boolean };
  what?: string;
  children: (value: T) => ComponentChildren;
}): JSX.Element {
  if (of.value !== undefined)
    return (
      <>
        {(of.error === undefined && of.isLate !== true) || !isLive.value ? null : (
          <p class="unconfirmed" role="status">
            <Badge tone="warning">outdated</Badge>{" "}
            {of.error === undefined ? "The update has had no answer yet" : `The update has failed: ${of.error.message}`}
            .
          </p>
        )}
        {children(of.value)}
      </>
    );
  if (of.error !== undefined) return <Failed error={of.error} />;
  return <Loading what={what ?? ""} />;
}

export function Title({ children, kind }: { children: ComponentChildren; kind?: string }): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null);
  const state = useHealth();
  // Use a layout effect: an ordinary effect waits for the next frame, so the title would briefly contradict the page.
  useLayoutEffect(() => {
    document.title = `${warningIn(state)}${heading.current?.textContent ?? ""} · Swarmkeep explorer`;
  });
  return (
    <h1 tabIndex={-1} ref={heading}>
      {kind === undefined ? null : <span class="kind">{kind} </span>}
      {children}
    </h1>
  );
}

/**
 * A decoded value: lists and structs are indented; times and amounts have units if their name indicates them.
 * @param isVerbatim whether the value is of a user's contract, whose `amount` need not be in wei
 */
export function Value({
  value,
  name = "",
  isVerbatim = false,
  remarks,
}: {
  value: Json;
  name?: string;
  isVerbatim?: boolean;
  remarks?: Remarks | undefined;
}): JSX.Element {
  if (value === null || value === undefined) return <span class="quiet">none</span>;
  if (Array.isArray(value)) {
    const list = value as readonly Json[];
    if (list.length === 0) return <span class="quiet">empty list</span>;
    return (
      <ol class="values" start={0}>
        {list.map((item, i) => (
          <li key={i}>
            <Value value={item} name={name} isVerbatim={isVerbatim} remarks={remarks} />
          </li>
        ))}
      </ol>
    );
  }
  if (typeof value === "object")
    return <Arguments args={value as Readonly<Record<string, Json>>} isVerbatim={isVerbatim} remarks={remarks} />;
  const text = String(value);
  if (/^0x[0-9a-fA-F]{40}$/.test(text)) return <Link kind="address" value={text} label={text} />;
  if (text.startsWith("0x")) return <code class="break">{text}</code>;
  if (isVerbatim) return <span class="break">{text}</span>;
  if (name === "fleetId" && text !== "0") return <Link kind="fleet" value={text} />;
  if (TIMES.has(name) && /^\d{9,11}$/.test(text)) return <Time at={Number(text)} />;
  if (name.endsWith("Seconds")) return <span title={`${text} s`}>{span(Number(text))}</span>;
  if (WEI.has(name) && /^\d+$/.test(text)) return <span title={`${text} wei`}>{amount(text)}</span>;
  // Show very large numbers in hexadecimal: they are curve coordinates or bitmaps.
  if (/^\d{21,}$/.test(text)) return <code class="break">{`0x${BigInt(text).toString(16)}`}</code>;
  if (/^\d{5,15}$/.test(text)) return <span>{count(text)}</span>;
  return <span class="break">{text}</span>;
}

/** Names of arguments that are times or wei, in any contract. */
const TIMES: ReadonlySet<string> = new Set([
  "deadline",
  "expiry",
  "issued",
  "expires",
  "withdrawable",
  "start",
  "notBefore",
  "notAfter",
  "validFrom",
  "validUntil",
  "until",
]);
const WEI: ReadonlySet<string> = new Set(["stake", "amount", "minimumStake", "totalStake", "totalBurnt", "balance"]);

function amount(wei: string): string {
  const value = BigInt(wei);
  const fraction = (value % 10n ** 18n).toString().padStart(18, "0").replace(/0+$/, "");
  return `${value / 10n ** 18n}${fraction === "" ? "" : `.${fraction}`} ETH`;
}

export function Arguments({
  args,
  isVerbatim = false,
  remarks = {},
}: {
  args: Readonly<Record<string, Json>>;
  isVerbatim?: boolean;
  remarks?: Remarks | undefined;
}): JSX.Element {
  const entries = Object.entries(args);
  if (entries.length === 0) return <span class="quiet">none</span>;
  return (
    <dl class="args">
      {entries.map(([name, value]) => (
        <div key={name}>
          <dt class="break">{isVerbatim ? name : words(name)}</dt>
          <dd>
            <Value value={value} name={name} isVerbatim={isVerbatim} remarks={remarks} />
            {Object.hasOwn(remarks, name) && <span class="quiet"> ({remarks[name]})</span>}
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** Requests raw data from the node when it is opened. */
export function Raw({ path }: { path: string }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const [text, setText] = useState<string>();
  const toggle = (event: Event): void => {
    const { open } = event.currentTarget as HTMLDetailsElement;
    setOpen(open);
    if (!open || text !== undefined) return;
    ask(path).then(
      (answer) => setText(JSON.stringify(answer, undefined, 2)),
      (error: unknown) => setText(String(error instanceof Error ? error.message : error)),
    );
  };
  return (
    <details class="raw" onToggle={toggle}>
      <summary>Raw data from the node</summary>
      {text !== undefined ? (
        <>
          <Copy text={text} />
          {/* Focusable, so that long lines can be scrolled with the keyboard. */}
          <pre tabIndex={0}>{text.slice(0, 200_000)}</pre>
        </>
      ) : isOpen ? (
        <Loading what="raw data" />
      ) : null}
    </details>
  );
}

/** Renders names between backquotes as code. */
export function Marked({ text }: { text: string }): JSX.Element {
  const shown = isService.value ? asServiceCommands(text, "explorer") : text;
  return <>{shown.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>;
}
