/** Readers of several members' ACME records in one event loop. */
import { expect } from "chai";

import { RECORD_KIND, encodeHandoverPage } from "../../../../src/acme/core/records.js";
import { ReportReader } from "../../../../src/acme/node/records/report-reader.js";
import type { AcmeRecordStore } from "../../../../src/acme/node/records/record-store.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { codeOf } from "../../../errors.js";

describe("readers of ACME records", () => {
  afterEach(() => void Reflect.deleteProperty(performance, "now"));

  it("share the time equally with a member whose records are slow to verify", async () => {
    let now = 0;
    performance.now = () => now;
    const shelf = {
      kind: RECORD_KIND.account,
      verified: ([cost = 0]: Uint8Array) => void (now += cost),
    } as unknown as AcmeRecordStore;
    const questions = [{ shelf, ceremony: 1, digests: new Uint8Array(4_096), verified: new Map() }];
    function readerOf(cost: number): ReportReader {
      const records = Array.from({ length: 100 }, () => Uint8Array.of(cost));
      return new ReportReader(
        questions,
        () => Infinity,
        async () => encodeHandoverPage({ records, next: null, known: 1 }),
      );
    }
    const [honest, slow, { signal }] = [readerOf(4), readerOf(100), new AbortController()];
    const [meanwhile] = await Promise.all([honest.read(signal).then(() => slow.progress), slow.read(signal)]);
    expect(meanwhile).to.be.within(4, 5);
    expect(slow.progress).to.equal(100);
  });

  it("take no report from a member that poses as a version without records", async () => {
    const shelf = { kind: RECORD_KIND.account } as AcmeRecordStore;
    const reader = new ReportReader(
      [{ shelf, ceremony: 1, digests: new Uint8Array(4_096), verified: new Map() }],
      () => Infinity,
      () => Promise.reject(refused("not-found", "there is no such route", "Check the path.")),
    );
    expect(await codeOf(reader.read(new AbortController().signal))).to.equal("not-found");
    expect([reader.items, reader.known]).to.deep.equal([[], null]);
  });
});
