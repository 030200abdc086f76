/** The compact form of issuances, and the size that `doctor` expects of the record. */
import { stat } from "node:fs/promises";

import { expect } from "chai";

import { openSqlite } from "../../../src/base/runtime/sqlite.js";
import { checkAuditSize } from "../../../src/commands/doctor/audit-size.js";
import { type AuditFilter, BLANK, type StoredEntry, issuanceId } from "../../../src/registrar/audit/entries.js";
import type { AuditFolder } from "../../../src/registrar/audit/orders.js";
import { finalAuditBytes, finalAuditEntries, noteGrowth } from "../../../src/registrar/audit/size.js";
import { AuditStore } from "../../../src/registrar/audit/store.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { makeRegistrar } from "../../fleet/answers/registrar.js";
import { folderAt } from "./world.js";

const [NOW, HOUR, DAY] = [1_900_000_000, 3_600, 86_400];
const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, "0");

function renewal(device: number, age: number, changes: Partial<StoredEntry> = {}): StoredEntry {
  const { certificate = hex(age, 32), key = hex(device, 64) } = changes;
  const names = [`${device}.abcdefghijklmnop.swarmkeep.internal`, "city.grp.abcdefghijklmnop.swarmkeep.internal"];
  return {
    ...BLANK,
    id: issuanceId(certificate as string, key),
    type: "issuance",
    time: NOW + age,
    fleet: 1,
    device,
    orderedBy: "device",
    proof: "certificate",
    protocol: "own",
    certificate,
    expires: NOW + age + HOUR,
    key,
    scope: "grp:city",
    commonName: names[0] as string,
    names,
    ...changes,
  };
}

describe("the compact form of the audit record", () => {
  let folder: AuditFolder;
  beforeEach(async () => (folder = folderAt(await scratchFolder())));
  afterEach(removeScratchFolders);

  const add = (...entries: StoredEntry[]) => AuditStore.use(folder, (store) => store.add(entries, (one) => one, 0));
  /** Reads pages of one entry. */
  const stored = (filter: AuditFilter = {}) =>
    AuditStore.use(folder, (store) => {
      const all: StoredEntry[] = [];
      for (let [one] = store.page(filter, undefined, 1); one; [one] = store.page(filter, one, 1)) all.push(one);
      expect(store.page(filter, undefined, 100)).to.deep.equal(all);
      return all;
    });
  async function sql(text: string): Promise<unknown[]> {
    const database = await openSqlite(folder.file("audit", "audit.sqlite"));
    const rows = database.prepare(text).all();
    database.close();
    return rows;
  }

  it("returns each entry once and in order, with its fields in the same order, in whichever form it is kept", async () => {
    const entries = [
      renewal(1, 0, { proof: "code", orderedBy: null, names: null }),
      renewal(1, 5, { certificate: hex(1, 32) }),
      renewal(1, 5),
      renewal(1, 5, { id: "e1", type: "hold" }),
      renewal(2, 5, { fleet: 2, account: "0xab", serialNumber: 'SN "7"' }),
      renewal(1, 9, { isConfirmed: false }),
    ];
    for (const order of [entries.toReversed(), entries]) await add(...order);
    expect(await stored()).to.deep.equal(entries);
    expect(new Set((await stored()).map((one) => Object.keys(one).join())).size).to.equal(1);
    expect(await stored({ devices: [1], since: NOW + 5, until: NOW + 9 })).to.deep.equal(entries.slice(1, 4));
    expect(await stored({ fleet: 2 })).to.deep.equal([entries[4]]);
    const serials = await AuditStore.use(folder, (store) =>
      [store.certified(1, NOW + 9), store.certified(1, NOW + 4), store.certified(1, NOW + 9, hex(1, 32))].map(
        (one) => one?.certificate,
      ),
    );
    expect(serials).to.deep.equal([hex(5, 32), hex(0, 32), hex(1, 32)]);
  });

  it("completes an entry of either form, and replaces none of its fields", async () => {
    await add(renewal(1, 0, { orderedBy: null }), renewal(2, 0, { isConfirmed: false }), renewal(3, 0));
    await add(renewal(1, 0, { scope: "other" }), renewal(2, 0), renewal(3, 0, { isConfirmed: false, scope: "other" }));
    expect(await stored()).to.deep.equal([1, 2, 3].map((device) => renewal(device, 0)));
  });

  it("continues a database of version 0.6.0, and shows no entry twice that this version adds again", async () => {
    await add(renewal(1, 0, { isConfirmed: false }));
    for (const text of ["UPDATE entries SET isConfirmed = 1", "DROP TABLE issuances", "DROP TABLE contents"])
      await sql(text);
    await add(renewal(1, 0), renewal(1, 1));
    expect(await sql("SELECT 1 FROM issuances")).to.have.length(1);
    const { id, time, certificate, expires } = renewal(1, 1);
    await sql(`INSERT INTO entries SELECT '${id}', type, ${time}, fleet, device, orderedBy, proof, protocol, isConfirmed,
      '${certificate}', ${expires}, key, scope, commonName, serialNumber, names, reason, account, NULL FROM entries`);
    expect(await stored()).to.deep.equal([renewal(1, 0), renewal(1, 1)]);
  });

  it("deletes each issuance after its own end, and a content with its last issuance", async () => {
    const long = renewal(1, 0, { expires: NOW + DAY });
    await add(long, renewal(1, 1), renewal(2, 1));
    const forget = (cutoff: number) => AuditStore.use(folder, (store) => store.forget(cutoff, 0, 1));
    expect([await forget(NOW + DAY), await forget(NOW + DAY), await forget(NOW + DAY)]).to.deep.equal([
      true,
      true,
      false,
    ]);
    expect(await stored()).to.deep.equal([long]);
    expect(await sql("SELECT 1 FROM contents")).to.have.length(1);
  });

  it("takes no more than the planned size, which is under 15 GB for a million devices", async () => {
    const [devices, lifetime] = [50, 74 * HOUR];
    await add();
    const sizeNow = async (): Promise<number> => (await stat(folder.file("audit", "audit.sqlite"))).size;
    const empty = await sizeNow();
    const length = Math.round(devices * finalAuditEntries(lifetime));
    await add(...Array.from({ length }, (_, i) => renewal(500_000 + (i % devices), i)));
    expect((await sizeNow()) - empty).to.be.below(finalAuditBytes(devices, lifetime));
    expect(finalAuditBytes(1e6, lifetime)).to.be.below(15e9);
  });

  it("lets doctor warn if the disk is too small for the final size, by the retention and the changes of keys", async () => {
    const path = await makeRegistrar();
    folder = folderAt(path);
    const check = (megabytes: number) =>
      checkAuditSize(path, async () => ({ bavail: megabytes, blocks: 1, bsize: 1e6 }));
    expect(await check(0)).to.deep.equal([]);
    await add();
    expect(await check(7)).to.deep.equal([
      {
        check: "disk",
        level: "ok",
        message: "the audit record has 1 MB, and reaches about 6 MB with a retention of 400d",
      },
    ]);
    const [short] = await check(2);
    expect(short).to.include({ level: "warning" });
    expect(short?.remedy).to.match(/by at least 4 MB.*--audit-retention/);
    await add(...Array.from({ length: 80 }, (_, i) => renewal(1, i, { key: hex(i, 64) })));
    await AuditStore.use(folder, async (store) => {
      await store.setRetention(200 * DAY);
      await noteGrowth(folder, store);
    });
    expect((await check(7))[0]?.message).to.contain("about 17 MB with a retention of 200d, but only 7 MB are free");
  });
});
