/** One validator reads another: many records, long ones, a failing disk, and a dishonest source. */
import { expect } from "chai";

import { malformed } from "../../../../src/base/encoding/refusal.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import * as messages from "../../../../src/ca/core/replication.js";
import { type Ask, Intake, readRecords } from "../../../../src/ca/node/replication/reading.js";
import { RecordStore } from "../../../../src/ca/node/replication/record-store.js";
import { replicationRoutes } from "../../../../src/ca/node/replication/serving.js";
import { codeOf } from "../../../errors.js";
import { callRoute } from "../four-members.js";

/** A record is the text "key precedence content". */
function newStore() {
  const files = { path: "", list: async () => [], read: async () => [], write: async () => undefined };
  return new RecordStore<string[]>(
    {
      name: "notes",
      decode: (encoded) => Buffer.from(encoded).toString().split(" "),
      keyOf: ([key = ""]) => key,
      precedenceOf: ([, precedence]) => [Number(precedence), 0],
      check([, , content]) {
        if (content === "forged") throw malformed("note", "is forged");
      },
    },
    files,
  );
}
const notes = (length: number, rest = "1") => Array.from({ length }, (_, key) => Buffer.from(`${key} ${rest}`));

describe("reading another validator's records", () => {
  let [own, other] = [newStore(), newStore()];
  let answers: number[];
  beforeEach(() => void ([own, other, answers] = [newStore(), newStore(), []]));

  const honest: Ask = (path, body) =>
    callRoute(
      replicationRoutes(
        [other],
        () => ({ term: 1, readyTerm: 1, isRestored: false }),
        () => 0,
      ),
      body ? "POST" : "GET",
      path,
      body,
    );
  async function read(source = honest): Promise<void> {
    answers = [];
    const ask: Ask = (path, body) => source(path, body).then((answer) => (answers.push(answer.length), answer));
    await readRecords(
      ask,
      messages.decodeRecordSummary(await honest(CA_PATH.replicationSummary)),
      [
        new Intake(
          own,
          () => 0,
          async () => undefined,
        ),
      ],
      "other",
    );
  }

  it("fetches only the changed records after a first full replication", async () => {
    await other.put(notes(3_000));
    await read();
    expect([own.size, own.digest()]).to.deep.equal([3_000, other.digest()]);
    await other.put([Buffer.from("7 2")]);
    await own.put([Buffer.from("8 2")]);
    await read();
    expect(["7", "8"].map((key) => own.find(key)?.precedence[0])).to.deep.equal([2, 2]);
    expect(answers).to.have.length(2);
    expect(Math.max(...answers)).to.be.below(1_000);
  });

  it("splits records of the maximum size across several responses", async () => {
    await other.put(notes(5, `1 ${"x".repeat(messages.REPLICATION_LIMITS.recordBytes - 4)}`));
    await read();
    expect([own.size, answers.length]).to.deep.equal([5, 4]);
  });

  it("exposes no replicated record that it could not write to disk", async () => {
    await other.put(notes(3));
    const { write } = own.files;
    own.files.write = () => Promise.reject(new Error("disk"));
    expect([await read().catch(String), own.size]).to.deep.equal(["Error: disk", 0]);
    own.files.write = write;
    await read();
    expect(own.size).to.equal(3);
  });

  for (const [what, records] of [
    ["forged records", notes(64, "1 forged")],
    ["no records", Array(64).fill(null)],
    ["the same records again", notes(64)],
  ] as const) {
    it(`throttles replication from a peer that keeps sending ${what}`, async () => {
      const rests: number[] = [];
      const intake = new Intake(
        own,
        () => 0,
        async (milliseconds) => void rests.push(milliseconds),
      );
      for (let request = 0; request < 210; request++) await intake.take(records);
      expect(rests.length).to.be.at.least(9);
      expect(Math.min(...rests)).to.be.at.least(19);
    });
  }

  it("throttles replication from a peer that keeps superseding known records", async () => {
    const rests: number[] = [];
    const intake = new Intake(
      own,
      () => 0,
      async (milliseconds) => void rests.push(milliseconds),
    );
    for (const precedence of ["1", "2"]) await intake.take(notes(64, precedence));
    expect(rests).to.deep.equal([19 * 2 * 64]);
  });

  it("aborts replication from a peer that repeats a page", async () => {
    await other.put(notes(3_000));
    let page: Promise<Uint8Array> | undefined;
    const repeating: Ask = (path, body) =>
      path === CA_PATH.replicationListing ? (page ??= honest(path, body)) : honest(path, body);
    expect(await codeOf(read(repeating))).to.equal("malformed");
  });

  it("continues replication past invalid records and past a store that fails", async () => {
    other.kind.check = () => undefined;
    await other.put([...notes(2_000, "1 forged"), Buffer.from("valid 1")]);
    const failing = newStore();
    failing.files.write = () => Promise.reject(new Error("disk"));
    const intakes = [failing, own].map(
      (store) =>
        new Intake(
          store,
          () => 0,
          async () => undefined,
        ),
    );
    const summary = messages.decodeRecordSummary(await honest(CA_PATH.replicationSummary));
    expect(await readRecords(honest, summary, intakes, "other").catch(String)).to.equal("Error: disk");
    expect([own.all().map(({ key }) => key), intakes[1]?.isClean]).to.deep.equal([["valid"], false]);
  });

  it("refuses a request for an unknown kind of record", async () => {
    const request = messages.encodeFetchRequest({ kind: "constructor", ids: [new Uint8Array(16)] });
    expect(await codeOf(honest(CA_PATH.replicationRecords, request))).to.equal("malformed");
  });
});
