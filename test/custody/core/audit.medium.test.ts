/** Logs of custodians that an auditor sees for the first time, so that only their content can show what is wrong. */
import { expect } from "chai";

import {
  type AuditEntry,
  KEPT_ENTRIES,
  encodeEntry,
  firstHash,
  hashOfEntry,
  signHead,
} from "../../../src/custody/core/audit.js";
import { type ShownLog, checkLog } from "../../../src/custody/core/audit-check.js";
import { mergeLogs } from "../../../src/custody/core/audit-merge.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { custodians, planOf } from "./custodians.js";

const all = custodians([1, 1, 1]);
const plan = planOf(all, [1, 1, 1], 2);
const { keyId } = plan;
const [custodian] = all as [(typeof all)[0]];

const entryOf = (time: number, seats: readonly number[], more: Partial<AuditEntry> = {}): AuditEntry => ({
  time,
  action: "sign",
  version: 1,
  user: plan.customer,
  digest: new Uint8Array(32).fill(time % 251),
  refusal: "",
  seats,
  omitted: 0,
  ...more,
});

function logOf(entries: readonly AuditEntry[]): ShownLog {
  let hash = firstHash(keyId);
  const encoded = entries.map((entry) => {
    const one = encodeEntry({ previous: hash, entry });
    hash = hashOfEntry(one);
    return one;
  });
  return { head: signHead(keyId, { sequence: entries.length, hash }, custodian.signer), first: 1, entries: encoded };
}

const problemsOf = (log: ShownLog): string[] =>
  checkLog(log, [], { keyId, custodian: custodian.pin, signatures: nativeSignatures }).findings.map(
    ({ problem }) => problem,
  );

describe("the log of a custodian", () => {
  const log = logOf([10, 20, 30].map((time) => entryOf(time, [1, 2])));

  it("detects gaps, reordering and invalid signatures in a custodian's audit log", () => {
    expect(problemsOf(log)).to.deep.equal([]);
    expect(problemsOf(logOf([]))).to.deep.equal([]);
    const { entries } = log;
    const later = logOf([10, 20, 30, 40].map((time) => entryOf(time, [1, 2])));
    for (const [what, shown] of Object.entries({
      "without its first entry": { ...log, first: 2, entries: entries.slice(1) },
      "without its second entry": { ...log, entries: entries.toSpliced(1, 1) },
      "without its last entry": { ...log, entries: entries.slice(0, -1) },
      "in another order": { ...log, entries: entries.toReversed() },
      "with an entry more": { ...log, entries: later.entries },
    })) {
      expect(problemsOf(shown), what).to.include("gap");
    }
    expect(problemsOf({ ...log, head: { ...log.head, sequence: 4 } })).to.include("unsigned");
    const other = signHead(keyId, log.head, (all[1] as typeof custodian).signer);
    expect(problemsOf({ ...log, head: other }), "signed by another custodian").to.deep.equal(["unsigned"]);
    expect(problemsOf(logOf([entryOf(500, [1]), entryOf(100, [1])]))).to.deep.equal(["order"]);
  });

  it("accepts an audit log without its oldest entries only at the retention limit", () => {
    const long = logOf(Array.from({ length: KEPT_ENTRIES + 1 }, (_, i) => entryOf(i, [1])));
    expect(problemsOf({ ...long, first: 2, entries: long.entries.slice(1) })).to.deep.equal([]);
    expect(problemsOf({ ...long, first: 3, entries: long.entries.slice(2) })).to.deep.equal(["gap"]);
  });
});

describe("merged logs of custodians", () => {
  it("counts each operation once in merged audit logs, even if it was repeated immediately", () => {
    const logs = [
      [entryOf(100, [1, 2]), entryOf(101, [1, 2], { digest: new Uint8Array(32).fill(100) })],
      [
        entryOf(103, [2, 1], { digest: new Uint8Array(32).fill(100) }),
        entryOf(104, [2, 1], { digest: new Uint8Array(32).fill(100) }),
      ],
      [],
    ];
    const { events, findings } = mergeLogs(plan, logs);
    expect(findings).to.deep.equal([]);
    expect(events.map(({ time, custodians: by }) => [time, by])).to.deep.equal([
      [100, [0, 1]],
      [101, [0, 1]],
    ]);
  });

  it("merges audit entries of one second in their logs' order, losing none if orders conflict", () => {
    const [signed, deleted] = [entryOf(100, [2, 3]), entryOf(100, [], { action: "request-deletion" })];
    const actions = (...logs: AuditEntry[][]) => mergeLogs(plan, logs).events.map(({ action }) => action);
    const byThird = { ...signed, seats: [3, 2] };
    expect(actions([deleted], [signed, deleted], [byThird, deleted])).to.deep.equal(["sign", "request-deletion"]);
    expect(actions([deleted], [signed, deleted], [deleted, byThird])).to.have.members(["sign", "request-deletion"]);
  });

  it("reports operations that are missing from some custodians' audit logs", () => {
    const stored = entryOf(1, [], { action: "store-shares" });
    const signed = [entryOf(100, [1, 2]), entryOf(200, [2, 1])];
    const [first, second] = signed as [AuditEntry, AuditEntry];
    const omitting = mergeLogs(plan, [[stored, first], [stored], [stored]]);
    expect(omitting.findings.map(({ problem, custodian: by }) => [problem, by])).to.deep.equal([["missing", 1]]);
    expect(mergeLogs(plan, [[stored, first], undefined, [stored]]).findings, "not reached").to.deep.equal([]);
    const replaced = mergeLogs(plan, [[stored, first], [stored, { ...second, time: 100 }], [stored]]);
    expect(
      replaced.findings.map(({ problem, custodian: by }) => [problem, by]),
      "altered",
    ).to.deep.equal([
      ["missing", 1],
      ["missing", 0],
    ]);
    const decrypted = entryOf(100, [1], { action: "decrypt" });
    const alone = mergeLogs(plan, [[stored, decrypted], [stored], [stored]]);
    expect(alone.findings.map(({ problem }) => problem)).to.deep.equal(["incomplete"]);
  });
});
