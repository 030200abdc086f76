/** The open request for a recovery in the index. An index that starts from a snapshot may lack the request's event. */
import * as v from "../base/encoding/schema.js";
import type { OpenRecovery } from "../ledger/open-recovery.js";
import type { Database } from "./database.js";
import { readMeta, writeMeta } from "./schema.js";
import { storedJson } from "./stored-json.js";

const NAME = "recovery";
const STORED = v.object({
  open: v.optional(
    v.object({ number: v.count, deadline: v.nullable(v.count), hasBegun: v.boolean(), cancelsLate: v.boolean() }),
  ),
});

export function storeRecovery(database: Database, open: OpenRecovery | undefined): void {
  writeMeta(database, NAME, JSON.stringify({ open }));
}

export function storedRecovery(database: Database): OpenRecovery | undefined {
  return storedJson(STORED, readMeta(database, NAME) ?? "{}").open;
}
