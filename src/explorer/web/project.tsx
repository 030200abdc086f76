/** Calls, events and errors of a user's own contracts. Each says that it is of the project, and whether it is a guess. */
import type { JSX } from "preact";

import type { Args, Json } from "../json.js";
import type { PlainTransaction } from "../lines.js";
import type { ProjectActivity, ProjectContract, ProjectEvent, ProjectItem } from "../project/activity.js";
import { hasArtifacts, useData } from "./data.js";
import { short } from "./format.js";
import { Arguments, Badge, Empty, Link } from "./parts.js";

/** Arguments that a sentence shows, and characters of each. */
const BRIEF = { arguments: 4, characters: 40 } as const;

/** Decodes a transaction of the index, which stores only the mesh's part of it. */
export function useProjectActivity(hash: string | undefined): ProjectActivity | undefined {
  const path = hash === undefined || !hasArtifacts.value ? undefined : `/transactions/${hash}/node`;
  return useData<PlainTransaction>(path, "never").value?.project;
}

/** Formats "Alarms.raise". A guess names no contract, since it may be another one. */
export function ItemName({ item: { name, contract, match } }: { item: ProjectItem }): JSX.Element {
  return (
    <>
      {match === "code" ? `${contract.name}.` : ""}
      <strong>{name}</strong>
    </>
  );
}

export function ProjectName({ contract, at }: { contract: ProjectContract; at: string | null }): JSX.Element {
  return <>the project's {at === null ? contract.name : <Link kind="address" value={at} label={contract.name} />}</>;
}

/** The name of a contract with its file. */
export function ProjectSource({ contract: { name, source } }: { contract: ProjectContract }): JSX.Element {
  return (
    <>
      <strong>{name}</strong>{" "}
      <span class="quiet">
        from the project's <code>{source}</code>
      </span>
    </>
  );
}

function briefValue(value: Json): string {
  if (typeof value === "object") return Array.isArray(value) ? "[…]" : "{…}";
  const text = String(value);
  if (/^0x[0-9a-f]*$/i.test(text)) return short(text);
  const cut = text.length > BRIEF.characters ? `${text.slice(0, BRIEF.characters)}…` : text;
  return /^(-?\d+|true|false)$/.test(text) ? cut : JSON.stringify(cut);
}

function briefArguments(args: Args | null): string {
  const all = Object.entries(args ?? {}).map(([name, value]) => `${name}: ${briefValue(value)}`);
  return [...all.slice(0, BRIEF.arguments), ...(args === null || all.length > BRIEF.arguments ? ["…"] : [])].join(", ");
}

/** Shows an item within a sentence: `AlarmRaised(device: 3, text: "Door open")`. */
export function BriefItem({ item }: { item: ProjectItem }): JSX.Element {
  return (
    <>
      <code class="break">
        <strong>{item.name}</strong>({briefArguments(item.args)})
      </code>
      {item.match === "code" ? null : (
        <>
          {" "}
          <Badge tone="warning">guess</Badge>
        </>
      )}
    </>
  );
}

export function BriefEvents({ events }: { events: readonly ProjectEvent[] }): JSX.Element {
  return (
    <>
      {events.map((event) => (
        <div key={event.place}>
          <span class="quiet">Event</span> <BriefItem item={event} />
        </div>
      ))}
    </>
  );
}

/** Shows all arguments of an item. */
export function WholeItem({ item: { name, args, contract, match } }: { item: ProjectItem }): JSX.Element {
  return (
    <>
      {match === "code" ? null : (
        <p class="quiet break">
          <Badge tone="warning">guess</Badge> Only the selector matches <code>{name}</code> of the project's{" "}
          {contract.name}. It may belong to a proxy, to an earlier compilation, or to another contract.
        </p>
      )}
      {args === null ? (
        <Empty>The arguments cannot be decoded.</Empty>
      ) : Object.keys(args).length === 0 ? (
        <Empty>No arguments.</Empty>
      ) : (
        <Arguments args={args} isVerbatim />
      )}
    </>
  );
}
