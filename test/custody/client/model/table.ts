/** The states and transitions of a custody key. docs/design/custody-states.md has the only copy of them. */
import { readFileSync } from "node:fs";

export const STATES = ["none", "active", "changing", "handover", "repairing", "deleting", "deleted"] as const;
export type State = (typeof STATES)[number];

/** The next state, or `refused` for an event that has to fail. */
export type Outcome = State | "refused";

const [header = [], , ...rows] = readFileSync(
  new URL("../../../../docs/design/custody-states.md", import.meta.url),
  "utf8",
)
  .split("\n")
  .filter((line) => line.startsWith("|"))
  .map((line) =>
    line
      .split("|")
      .slice(1, -1)
      .map((cell) => cell.trim().replaceAll("`", "")),
  );

export const TABLE = {
  states: header.slice(2),
  events: rows.map(([event]) => event as string),
  cells: rows.flatMap((row) => row.slice(2)),
};

/** Undefined if the event does not apply in the state. */
export function outcomeOf(state: State, event: string): Outcome | undefined {
  const cell = rows.find(([name]) => name === event)?.[header.indexOf(state)];
  return cell === "" ? undefined : (cell as Outcome | undefined);
}
