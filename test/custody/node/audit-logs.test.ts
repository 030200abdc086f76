/** Logs of a custodian on its disk. */
import { utimes } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type AuditEntry, decodeEntry, firstHash, hashOfEntry } from "../../../src/custody/core/audit.js";
import { AuditLogs, type Recorded } from "../../../src/custody/node/audit-logs.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

const ID = "07".repeat(16);

function entry(changes: Partial<AuditEntry> = {}): Recorded {
  const user = new Uint8Array(32).fill(1);
  return { time: 7_200, action: "sign", version: 1, user, digest: user, refusal: "", seats: [1], ...changes };
}

describe("the logs of a custodian", () => {
  let folder: string;
  let logs: AuditLogs;
  beforeEach(async () => {
    folder = await scratchFolder();
    logs = new AuditLogs(folder);
  });
  afterEach(async () => {
    await logs.close();
    await removeScratchFolders();
  });

  it("count the refusals of an hour that would push out other entries", async () => {
    for (let i = 0; i < 100; i++) await logs.record(ID, entry({ refusal: "custody-user" }));
    await logs.record(ID, entry());
    await logs.record(ID, entry({ refusal: "custody-user", time: 10_800 }));
    const entries = (await logs.page(ID, 1)).entries.map((one) => decodeEntry(one).entry);
    expect(entries).to.have.length(62);
    expect(entries.slice(-3).map(({ refusal, omitted }) => [refusal, omitted])).to.deep.equal([
      ["custody-user", 0],
      ["", 40],
      ["custody-user", 0],
    ]);
  });

  it("stay open while they are written, however many keys are used at once", async () => {
    const ids = Array.from({ length: 160 }, (_, i) => i.toString(16).padStart(32, "0"));
    for (let round = 0; round < 2; round++) await Promise.all(ids.map((id) => logs.record(id, entry())));
    for (const id of ids) expect((await logs.page(id, 1)).sequence).to.equal(2);
  });

  it("go on if a key returns, and are erased long after it is gone", async () => {
    await Promise.all([entry(), entry()].map((one) => logs.record(ID, one)));
    await logs.retire(ID);
    await logs.retire("08".repeat(16));
    await logs.eraseRetired([]);
    await logs.record(ID, entry());
    const { entries, sequence, hash } = await logs.page(ID, 1);
    expect(sequence).to.equal(3);
    expect(decodeEntry(entries[0] as Uint8Array).previous).to.deep.equal(firstHash(Buffer.from(ID, "hex")));
    for (const [i, one] of entries.slice(1).entries()) {
      expect(decodeEntry(one).previous).to.deep.equal(hashOfEntry(entries[i] as Uint8Array));
    }
    expect(hash).to.deep.equal(hashOfEntry(entries[2] as Uint8Array));

    await logs.retire(ID);
    await utimes(join(folder, ID), 0, 0);
    await logs.eraseRetired([ID]);
    expect((await logs.page(ID, 1)).sequence).to.equal(3);
    await logs.retire(ID);
    await utimes(join(folder, ID), 0, 0);
    await logs.eraseRetired([]);
    expect((await logs.page(ID, 1)).sequence).to.equal(0);
  });
});
