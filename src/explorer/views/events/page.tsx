import type { JSX } from "preact";

import { solidityName } from "../../solidity-names.js";
import { useData, useTable } from "../../web/data.js";
import { EVENT_COLUMNS } from "../../web/lines.js";
import { Title } from "../../web/parts.js";
import { LongTable } from "../../web/table.js";
import type { EventItem, EventNames } from "./view.js";

export function Page(): JSX.Element {
  const names = useData<EventNames>("/event-names", "never");
  const list = useTable<EventItem>("/events?without=routine", { names: ["name"] });
  const contracts = [...new Set(names.value?.names.map(({ contract }) => contract) ?? [])];
  return (
    <>
      <Title>Events</Title>
      <LongTable
        label="Events"
        columns={EVENT_COLUMNS}
        keyOf={({ id }) => id}
        list={list}
        empty="There are no events yet."
        filters={["account", "fleet"]}
      >
        <select
          aria-label="Kind"
          value={list.place.get("name")}
          onChange={({ currentTarget: { value } }) => list.place.set({ name: value })}
        >
          <option value="">All but routine heads</option>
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
