/** Lists events, newest first: all, or those with a name or of a contract. */
import { INTERFACES } from "../../../ledger/contracts.js";
import type { Page } from "../../lines.js";
import { contractKey } from "../../solidity-names.js";
import { SHOW, contractName, matching, oneOf } from "../../parameters.js";
import { mentioning, readPage } from "../../lists.js";
import { type EventRow, argsOf } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { eventLine } from "./line.js";
import { type EventItem, type EventNames, manifest } from "./view.js";

const NAMES = Object.entries(INTERFACES).flatMap(([contract, abi]) => {
  const names: string[] = [];
  abi.forEachEvent(({ name }) => names.push(name));
  return names.toSorted().map((name) => ({ contract, name }));
});

const WITHOUT_POSTINGS =
  "SELECT * FROM events INDEXED BY eventsTold WHERE name NOT IN ('HeadPosted', 'CheckpointPosted')";

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/events",
      about: "Events of the mesh's contracts: all, or those with a name or of a contract",
      parameters: {
        name: matching("name of the events", {
          wanted: "the name of an event",
          pattern: new RegExp(`^(${NAMES.map(({ name }) => name).join("|")})$`),
        }),
        contract: contractName("contract of the events"),
        show: SHOW,
        without: oneOf("leaves out only heads and checkpoints, unless another filter selects events", ["routine"]),
      },
      list: { filters: ["account", "fleet"] },
      answer({ database }, query): Page<EventItem> {
        const name = query.text("name");
        const contract = contractKey(query.text("contract") ?? "");
        const about = mentioning<EventRow>(database, "events", query);
        const [column, value] = name !== undefined ? ["name", name] : ["contract", contract];
        const isAll = about.values.length === 0;
        const isWithout = isAll && about.matches === undefined && query.text("without") !== undefined;
        const isSelected = (row: EventRow): boolean => (column === "name" ? row.name : row.contract) === value;
        return readPage<EventRow, EventItem>(database, query, {
          ...about,
          ...(value === undefined
            ? isWithout && { sql: WITHOUT_POSTINGS }
            : isAll
              ? { sql: `SELECT * FROM events WHERE ${column} = ?`, values: [value] }
              : { matches: (row: EventRow) => isSelected(row) && about.matches?.(row) !== false }),
          item: (row) => ({ ...eventLine(database, row), args: argsOf(row) }),
        });
      },
    },
    {
      path: "/event-names",
      about: "Names of all events by contract",
      answer: (): EventNames => ({ names: NAMES }),
    },
  ],
};
