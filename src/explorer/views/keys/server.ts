/** Lists custody keys, and shows a single one with its versions. */
import * as v from "../../../base/encoding/schema.js";
import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { readPage } from "../../lists.js";
import { matching } from "../../parameters.js";
import { type Query, notFound } from "../../query.js";
import { sourceOf } from "../../records.js";
import { storedJson } from "../../stored-json.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { outagesOf } from "../overview/outages.js";
import { validatorWithPin } from "../validators/table.js";
import { standingsIn } from "./standings.js";
import { type KeyRow, TABLES, applyToKeys, forgetKeysAbove } from "./table.js";
import { type CurrentKey, type KeyLine, type KeyStandings, type KeyTotals, type KeyVersion, manifest } from "./view.js";

/** Maximum number of keys in the result of a search: several customers can use one id. */
const FOUND = 5;
const HEX = /^(?:0x)?([0-9a-f]{32}|[0-9a-f]{64}|[0-9a-f]{96})$/i;

const newestKey = (column: "customer" | "keyId") => (database: Database) =>
  database.get<KeyRow>("SELECT * FROM custodyKeys ORDER BY id DESC LIMIT 1")?.[column];
const KEY = {
  customer: matching("pin of the customer's client", {
    wanted: "0x and 64 hexadecimal digits",
    pattern: /^0x[0-9a-f]{64}$/i,
    example: newestKey("customer"),
  }),
  key: matching("id of the key", {
    wanted: "0x and 32 hexadecimal digits",
    pattern: /^0x[0-9a-f]{32}$/i,
    example: newestKey("keyId"),
  }),
};

const CUSTODIANS = v.array(v.object({ pin: v.string(), shares: v.number() }));

function lineOf(database: Database, row: KeyRow): KeyLine {
  const { id, customer, keyId, version, kind, publicKey, threshold, policy, record } = row;
  const custodians = storedJson(CUSTODIANS, row.custodians).map((custodian) => {
    const validator = validatorWithPin(database, custodian.pin);
    return validator === undefined ? custodian : { ...custodian, validator };
  });
  const source = sourceOf(row);
  return { id, customer, keyId, version, kind, publicKey, threshold, custodians, policy, record, source };
}

function versionOf(database: Database, row: KeyRow): KeyVersion {
  const line = lineOf(database, row);
  const sql = "SELECT * FROM custodyKeys WHERE customer = ? AND keyId = ? AND id < ? ORDER BY id DESC LIMIT 1";
  const previous = database.get<KeyRow>(sql, row.customer, row.keyId, row.id);
  if (previous === undefined) return line;
  const before = lineOf(database, previous);
  const sharesIn = ({ custodians }: KeyLine, pin: string): number | undefined =>
    custodians.find((one) => one.pin === pin)?.shares;
  const change = {
    joined: line.custodians.filter(({ pin }) => sharesIn(before, pin) === undefined),
    left: before.custodians.filter(({ pin }) => sharesIn(line, pin) === undefined),
    isSharingNew:
      line.threshold !== before.threshold ||
      line.custodians.some(({ pin, shares }) => (sharesIn(before, pin) ?? shares) !== shares),
    isPolicyNew: line.policy !== before.policy,
  };
  return { ...line, change };
}

function currentKey({ database, health }: ViewContext, query: Query): CurrentKey {
  const [customer, key] = [query.hex("customer"), query.hex("key")];
  const sql = "SELECT * FROM custodyKeys WHERE customer = ? AND keyId = ? AND until IS NULL";
  const row = database.get<KeyRow>(sql, customer, key);
  if (row === undefined) throw notFound(`key ${key} of this customer`);
  const line = lineOf(database, row);
  // A validator that does not sign for the mesh still serves its custody keys.
  const { byAccount } = outagesOf(database, health?.reports() ?? []);
  const down = line.custodians.filter(({ validator = "" }) => byAccount.get(validator)?.isAway);
  return { ...line, down: down.map(({ pin }) => pin) };
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  present: (addresses) => "directory" in addresses,
  apply: applyToKeys,
  forgetAbove: forgetKeysAbove,
  routes: [
    {
      path: "/keys",
      about: "Keys in custody with their current version",
      list: {},
      answer: ({ database }, query): Page<KeyLine> =>
        readPage<KeyRow, KeyLine>(database, query, {
          sql: "SELECT * FROM custodyKeys WHERE until IS NULL",
          key: "id",
          counts: "rows",
          item: (row) => lineOf(database, row),
        }),
    },
    {
      path: "/key-totals",
      about: "Numbers of keys in custody and of their customers",
      answer: ({ database }): KeyTotals =>
        database.get<KeyTotals>(
          "SELECT count(*) AS keys, count(DISTINCT customer) AS customers FROM custodyKeys WHERE until IS NULL",
        ) ?? { keys: 0, customers: 0 },
    },
    {
      path: "/keys/:customer/:key",
      about: "The current version of a key in custody",
      missing: "the directory has no such key",
      parameters: KEY,
      answer: (context, query): CurrentKey => currentKey(context, query),
    },
    {
      path: "/key-standings/:customer/:key",
      about: "Trust, latency and bandwidth of a key's custodians, with `--customer-data` and the access key",
      missing: "the directory has no such key",
      parameters: KEY,
      async answer(context, query): Promise<KeyStandings> {
        const [{ customer }, key] = [context, currentKey(context, query)];
        if (customer === undefined) return { unknown: "no-folder" };
        return customer.folder === undefined ? { unknown: "no-access-key" } : standingsIn(customer.folder, key);
      },
    },
    {
      path: "/key-versions/:customer/:key",
      about: "All versions of a key in custody, each with the custodians that joined and left",
      parameters: KEY,
      list: {},
      answer: ({ database }, query): Page<KeyVersion> =>
        readPage<KeyRow, KeyVersion>(database, query, {
          sql: "SELECT * FROM custodyKeys WHERE customer = ? AND keyId = ?",
          values: [query.hex("customer"), query.hex("key")],
          key: "id",
          counts: "rows",
          item: (row) => versionOf(database, row),
        }),
    },
  ],
  search({ database }, text) {
    const digits = HEX.exec(text)?.[1]?.toLowerCase();
    if (digits === undefined) return [];
    const column = digits.length === 32 ? "keyId" : "publicKey";
    const sql = `SELECT * FROM custodyKeys WHERE ${column} = ? AND until IS NULL LIMIT ?`;
    return database.all<KeyRow>(sql, `0x${digits}`, FOUND).map(({ customer, keyId }) => ({
      kind: "Key in custody",
      title: keyId,
      path: `/keys/${customer}/${keyId}`,
    }));
  },
};
