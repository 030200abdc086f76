import type { JSX } from "preact";

import { solidityName } from "../../solidity-names.js";
import { useData } from "../../web/data.js";
import { EVENT_COLUMNS } from "../../web/lines.js";
import { Title } from "../../web/parts.js";
import { RoutineNote, useFoldedTable } from "../../web/routine.js";
import { LongTable } from "../../web/table.js";
import type { EventItem, EventNames } from "./view.js";

export function Page(): JSX.Element {
  const names = useData<EventNames>("/event-names", "never");
  const list = useFoldedTable<EventItem>("/events", ["name"]);
  const contracts = [...new Set(names.value?.names.map(({ contract }) => contract) ?? [])];
  return (
    <>
      <Title>Events</Title>
      <RoutineNote list={list} what="events" />
      <LongTable
        label="Events"
        columns={EVENT_COLUMNS}
        keyOf={({ id }) => id}
        list={list}
        empty={list.isFolded ? "There are no other events." : "There are no events yet."}
        filters={["account", "fleet"]}
      >
        <select
          aria-label="Kind"
          value={list.place.get("name")}
          onChange={({ currentTarget: { value } }) => list.place.set({ name: value })}
        >
          <option value="">Any kind</option>
          {contracts.map((contract) => (
            <optgroup key={contract} label={solidityName(contract)}>
              {names.value?.names
                .filter((one) => one.contract === contract)
                .map((one) => (
                  <option key={one.name} value={one.name}>
                    {one.name}
                  </option>
                ))}
            </optgroup>
          ))}
        </select>
      </LongTable>
    </>
  );
}
