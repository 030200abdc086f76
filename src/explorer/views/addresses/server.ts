/** Roles of an address, and its history from the index. */
import { words } from "../../purposes.js";
import type { Page } from "../../lines.js";
import { ADDRESS, wholeNumber } from "../../parameters.js";
import { ProjectDecoder } from "../../project/project-decoder.js";
import type { Query } from "../../query.js";
import { isMentioned, readPage } from "../../lists.js";
import { type EventRow, type TransactionRow, transactionLine } from "../../records.js";
import { solidityName } from "../../solidity-names.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { capital } from "../../wording.js";
import { eventLine } from "../events/line.js";
import { PAGE, recentOf } from "./recent.js";
import { type AddressDetail, type AddressState, type HistoryLine, manifest } from "./view.js";

interface MentionRow {
  readonly id: number;
  readonly source: "event" | "transaction";
}

function rolesOf({ database, decoder, views }: ViewContext, address: string): AddressDetail["roles"] {
  const roles: AddressDetail["roles"][number][] = [];
  const contract = decoder.contractAt(address);
  if (contract !== undefined)
    roles.push({
      role: "contract",
      name: words(contract),
      solidityName: solidityName(contract),
      path: `/contracts/${contract}`,
    });
  if (views.has("validators")) {
    const row = database.get("SELECT 1 FROM validators WHERE account = ? LIMIT 1", address);
    if (row !== undefined) roles.push({ role: "validator", name: "validator", path: `/validators/${address}` });
  }
  if (views.has("fleets")) {
    const row = database.get("SELECT 1 FROM grants WHERE registrar = ? LIMIT 1", address);
    if (row !== undefined) roles.push({ role: "registrar", name: "tenant", path: `/tenants/${address}` });
  }
  return roles;
}

/** Events and transactions that mention an address, newest first. */
function historyOf({ database }: ViewContext, query: Query): Page<HistoryLine> {
  return readPage<MentionRow, HistoryLine>(database, query, {
    sql: "SELECT id, source FROM mentions WHERE kind = 'address' AND key = ?",
    values: [query.hex("address")],
    key: "id",
    counts: "rows",
    isOfFleet: ({ id, source }, _, fleetId) => isMentioned(database, { id, source }, "fleet", String(fleetId)),
    item({ id, source }) {
      if (source === "event") {
        return {
          order: id,
          source,
          event: eventLine(database, database.get<EventRow>("SELECT * FROM events WHERE id = ?", id) as EventRow),
        };
      }
      const row = database.get<TransactionRow>("SELECT * FROM transactions WHERE id = ?", id) as TransactionRow;
      return { order: id, source, transaction: transactionLine(row) };
    },
  });
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/addresses/:address",
      about: "Roles of an address in the mesh",
      parameters: { address: ADDRESS },
      answer(context, query): AddressDetail {
        const address = query.hex("address");
        return { address, roles: rolesOf(context, address) };
      },
    },
    {
      path: "/addresses/:address/history",
      about: "Transactions of an address, and events that mention it",
      parameters: { address: ADDRESS },
      list: { filters: ["fleet"] },
      answer: (context, query): Page<HistoryLine> => historyOf(context, query),
    },
    {
      path: "/addresses/:address/recent",
      about: `Transactions of an address outside the mesh, newest first and ${PAGE} at a time`,
      parameters: { address: ADDRESS, cursor: wholeNumber("`next` of the previous answer") },
      asksNode: true,
      answer: (context, query) => recentOf(context, query.hex("address"), query.cursor),
    },
    {
      path: "/addresses/:address/state",
      about:
        "Balance in wei, number of sent transactions, length of the code, and the project's contract with that code",
      parameters: { address: ADDRESS },
      asksNode: true,
      async answer(context, query): Promise<AddressState> {
        const { endpoint } = context;
        const address = query.hex("address");
        const [balance, nonce, code] = (await Promise.all([
          endpoint.send("eth_getBalance", [address, "latest"]),
          endpoint.send("eth_getTransactionCount", [address, "latest"]),
          endpoint.send("eth_getCode", [address, "latest"]),
        ])) as [string, string, string];
        const project = (await ProjectDecoder.open(context, [address])).contractAt(address);
        return {
          balance: BigInt(balance).toString(),
          nonce: Number(nonce),
          codeLength: (code.length - 2) / 2,
          project,
        };
      },
    },
  ],
  search(context, text) {
    if (!/^0x[0-9a-f]{40}$/i.test(text)) return [];
    const address = text.toLowerCase();
    const found = rolesOf(context, address).map(({ name, path, ...role }) => ({
      kind: role.solidityName ?? capital(name),
      title: address,
      path,
    }));
    return [...found, { kind: "Address", title: address, path: `/addresses/${address}` }];
  },
};
