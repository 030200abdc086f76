/** Decides what each cell shows and says, from the ledger's data and, where the reader may see it, the registrar's. */
import type { DeviceState } from "../../../fleet/answers/answers.js";
import { count, plural } from "../../web/format.js";
import type { Cell, Cluster, KnownCell } from "./view.js";

/** `registered` is all that the ledger knows of a device that is neither revoked nor held. */
export const STATES = ["active", "registered", "never-enrolled", "overdue", "held", "revoked"] as const;
export type State = (typeof STATES)[number];
export type Tally = Readonly<Record<State, number>>;

export const WORDS: Readonly<Record<State, string>> = {
  active: "certified",
  registered: "registered",
  "never-enrolled": "never enrolled",
  overdue: "overdue",
  held: "on hold",
  revoked: "revoked",
};
/** States that a block shows even if few of its devices have them. */
export const NOTABLE = ["overdue", "held", "revoked"] as const;

/** The registrar's answer can be older than the ledger's, so only the ledger decides on revocations and holds. */
const FROM_INVENTORY: Partial<Record<DeviceState, State>> = {
  active: "active",
  "never-enrolled": "never-enrolled",
  overdue: "overdue",
  expired: "overdue",
};

export interface Look {
  readonly cell: Cell;
  readonly tally: Tally;
  /** The state of the device, or of most devices of the block. */
  readonly state: State;
  /** Of a block: the most frequent notable state of its other devices. */
  readonly minority?: State | undefined;
  /** Start of the device's newest certificate; 0 if it never enrolled, undefined if it is not known. */
  readonly issued?: number | undefined;
  readonly words: string;
  readonly path: string;
}

export function looksOf(cluster: Cluster, known: readonly KnownCell[] = []): Look[] {
  const { fleetId, from, unit, cells } = cluster;
  const byIndex = new Map(known.map((one) => [one.index, one]));
  return cells.map((cell, i) => {
    const own = byIndex.get(cell.index);
    const devices = Math.min(unit, cluster.count - i * unit);
    const tally = tallyOf(devices, cell, own);
    const [state = "registered", ...others] = STATES.filter((one) => tally[one] > 0).toSorted(
      (a, b) => tally[b] - tally[a],
    );
    if (unit === 1) {
      const name = own?.name === undefined ? `Device ${cell.index}` : `${own.name}, device ${cell.index}`;
      const issued = own?.state === "never-enrolled" ? 0 : own?.issued;
      return { cell, tally, state, issued, words: `${name}: ${WORDS[state]}`, path: `/devices/${cell.index}` };
    }
    return {
      cell,
      tally,
      state,
      minority: others.find((one) => (NOTABLE as readonly State[]).includes(one)),
      words: `${plural(devices, "device")}, ${count(cell.index)} to ${count(cell.last ?? cell.index)}: ${inWords(tally)}`,
      path: `/?fleet=${fleetId}&from=${from + i * unit}&count=${devices}`,
    };
  });
}

function tallyOf(devices: number, { revoked = 0, held = 0 }: Cell, known: KnownCell | undefined): Tally {
  const tally = { active: 0, registered: devices - revoked - held, "never-enrolled": 0, overdue: 0, held, revoked };
  const move = (state: State | undefined, most = 0): void => {
    if (state === undefined) return;
    const moved = Math.min(most, tally.registered);
    tally[state] += moved;
    tally.registered -= moved;
  };
  const [active, overdue, neverEnrolled] = known?.counts ?? [];
  move(known?.state && FROM_INVENTORY[known.state], 1);
  move("overdue", overdue);
  move("never-enrolled", neverEnrolled);
  move("active", active);
  return tally;
}

export function sumOf(looks: readonly Look[]): Tally {
  return Object.fromEntries(
    STATES.map((state) => [state, looks.reduce((sum, { tally }) => sum + tally[state], 0)]),
  ) as Tally;
}

/** Formats "98 certified, 2 revoked". */
function inWords(tally: Tally): string {
  return STATES.filter((state) => tally[state] > 0)
    .map((state) => `${count(tally[state])} ${WORDS[state]}`)
    .join(", ");
}
