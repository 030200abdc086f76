/** `collecting-child.ts FOLDER COUNT` collects that many certificates, and prints what an export finds. */
import { collectAudit } from "../../../src/registrar/audit/collect.js";
import { auditEntries, auditGaps } from "../../../src/registrar/audit/read.js";
import type { HistoryPart, RecordFilter } from "../../../src/fleet/fleet-record.js";
import { join } from "node:path";

const [path = "", count] = process.argv.slice(2);
const folder = { file: (...names: string[]) => join(path, ...names) };
const [NOW, PAGE] = [1_900_000_000, 1_000];
const details = {
  proof: "code",
  reference: "01".repeat(8),
  scope: "grp:city",
  hasStandardNames: true,
  names: [],
} as const;

async function* history({ since = 0 }: RecordFilter = {}): AsyncGenerator<HistoryPart> {
  for (let from = 0; from < Number(count); from += PAGE) {
    const items = Array.from({ length: PAGE }, (_, i) => {
      const [index, notBefore] = [from + i, NOW - 3_000 + Math.floor((from + i) / 700)];
      const certificate = { index, serial: index.toString(16).padStart(32, "0"), key: "ab".repeat(32), notBefore };
      return { ...certificate, expires: NOW, way: "own", hasTwin: false, witnesses: 3, details } as const;
    }).filter(({ notBefore }) => notBefore >= since);
    yield { from, to: from + PAGE, items, missing: [], begins: 0, revocations: [], disputed: [] };
  }
}

const batch = { fleetId: 1n, batch: 0n, manifestRoot: "", base: 0n, count: BigInt(Number(count)), blockNumber: 1 };
await collectAudit(folder, {
  now: () => NOW,
  label: "m1",
  account: "",
  fleets: [{ fleetId: 1n, batches: [batch], policy: { maximumLifetime: 3_600n } }],
  final: { number: 2, timestamp: NOW },
  record: () => ({ history, close: () => undefined }),
  timeOf: async (block) => (block < 2 ? NOW - 3_600 : NOW),
  eventsSince: async (first) => ({ first, events: [] }),
  submission: () => Promise.reject(new Error("there are no events")),
});
let [entries, inOrder, attributed] = [0, true, 0];
for await (const { device, orderedBy } of auditEntries(folder)) {
  inOrder &&= device === entries;
  entries += 1;
  attributed += Number(orderedBy !== null);
}
console.log(JSON.stringify({ entries, inOrder, attributed, gaps: await auditGaps(folder, {}, NOW) }));
