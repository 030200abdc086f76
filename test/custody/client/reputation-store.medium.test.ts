/** What a client learns of custodians while it signs, and how that changes whom it asks. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { type Outcome, TRUST_FLOOR } from "../../../src/custody/core/trust.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { encodePartialAnswer } from "../../../src/custody/core/requests.js";
import { CustodianConnections } from "../../../src/custody/client/custodian-connections.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { ReputationStore } from "../../../src/custody/client/reputation-store.js";
import { writeAtomically } from "../../../src/base/runtime/atomic-file.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import type { ShareOperations } from "../../../src/custody/node/share-operations.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import {
  type CustodianServer,
  codeOf,
  keysClient,
  newKey,
  openKeysClient,
  PASSPHRASE,
  startCustodians,
} from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");

describe("the reputation store of a client", () => {
  let path: string;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let record: KeyRecord;
  /** Custodians that were asked in the last operation, in this order. */
  let asked: number[] = [];

  const operations = (i: number): ShareOperations => servers[i]?.custodian?.operations as ShareOperations;
  const sign = async (by = client): Promise<readonly number[]> => {
    asked = [];
    await by.custodians.signBls(record, MESSAGE);
    return asked;
  };
  const book = (): ReputationStore => client.custodians.trust as ReputationStore;
  const pinOf = (i: number): Uint8Array => servers[i]?.identity.pin as Uint8Array;
  /** Notes so many answers that earlier ones no longer count. */
  const observeLatency = (i: number, milliseconds: number): void => {
    for (let n = 0; n < 200; n++) book().note(pinOf(i), { kind: "correct", milliseconds });
  };
  const scores = async (by = client): Promise<readonly number[]> =>
    ((await by.custodians.trust?.trustIn(servers.map(({ identity }) => identity.pin))) ?? []).map(({ score }) => score);

  beforeEach(async () => {
    path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 4, [client.pin]);
    record = await createKey(client, "owner", { ...newKey(servers, 2, client.folder.identity.pin), kind: "bls" });
    for (const i of servers.keys()) {
      const begin = operations(i).beginBls.bind(operations(i));
      operations(i).beginBls = (...request) => {
        asked.push(i);
        return begin(...request);
      };
    }
  });
  afterEach(async () => {
    client.close();
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  });

  it("has the client ask the custodians that answer first, and no more than it needs", async () => {
    for (const slow of [1, 3]) {
      const perform = operations(slow).signBls.bind(operations(slow));
      operations(slow).signBls = async (...request) => {
        await systemClock.sleep(400);
        return perform(...request);
      };
    }
    // Each custodian is asked until its latency is known.
    for (let i = 0; i < 4; i++) await sign();
    const seen = await book().observations();
    const latencyOf = (i: number): number => seen.find(({ of }) => of === bytesToHex(pinOf(i)))?.latency ?? 0;
    for (const fast of [0, 2]) expect(latencyOf(fast)).to.be.above(0);
    // An answer counts for an eighth of the mean, and a busy machine only adds to it.
    expect(Math.max(latencyOf(1), latencyOf(3))).to.be.at.least(400 / 16);
    for (const slow of [1, 3]) observeLatency(slow, 60_000);
    // Others only follow when one of them takes unusually long, as it can on a busy machine.
    expect((await sign()).slice(0, 2)).to.have.members([0, 2]);
    expect((await sign()).slice(0, 2)).to.have.members([0, 2]);
  });

  it("has another one asked in place of a custodian that hangs, and the hanging one last from then on", async () => {
    operations(0).beginBls = () => {
      asked.push(0);
      return new Promise(() => undefined);
    };
    for (const i of servers.keys()) observeLatency(i, i === 0 ? 1 : 2);
    // A pause of the process before the request is sent must not hide that its custodian was late.
    const post = CustodianConnections.prototype.postPatiently;
    CustodianConnections.prototype.postPatiently = function (...request) {
      CustodianConnections.prototype.postPatiently = post;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
      return post.apply(this, request);
    };
    const failures: Outcome[] = [];
    const note = book().note.bind(book());
    book().note = (pin, outcome) => {
      if (outcome.kind === "failed" && bytesToHex(pin) === bytesToHex(pinOf(0))) failures.push(outcome);
      note(pin, outcome);
    };
    expect(await sign()).to.include(0);
    // A request that was given up has a duration, and one that ran into its time limit has none.
    expect(failures).to.have.length(1);
    expect(failures[0]).to.have.property("milliseconds");
    for (const i of [1, 2, 3]) observeLatency(i, 2);
    expect((await sign()).slice(0, 2)).to.not.include(0);
  });

  it("remembers a wrong part, in the next process too", async () => {
    const perform = operations(2).signBls;
    operations(2).signBls = async (...request) => ({
      ...(await perform.apply(operations(2), request)),
      part: encodePartialAnswer(blstBls.sign(new Uint8Array(32).fill(2), MESSAGE)),
    });
    expect((await scores())[2]).to.be.above(TRUST_FLOOR);
    // Then it has to take part.
    for (const i of [0, 1]) await servers[i]?.stop();
    expect(await codeOf(sign())).to.equal("custody-too-few");
    for (const i of [0, 1]) await servers[i]?.start();
    operations(2).signBls = perform;
    const [first, , third] = await scores();
    expect(first).to.be.above(TRUST_FLOOR);
    expect(third).to.be.below(TRUST_FLOOR);
    await client.custodians.trust?.save();
    const next = await openKeysClient(join(path, "client"), PASSPHRASE);
    expect(await scores(next)).to.deep.equal(await scores());
    expect((await sign(next)).slice(0, 2)).to.not.include(2);
    next.close();
  });

  it("keeps the parties with a stake until the ledger is read again", async () => {
    const [file, pin] = [join(path, "seeds.cbor"), new Uint8Array(32).fill(1)];
    const book = new ReputationStore(file, new Uint8Array(32));
    await book.learn({ reports: new Map(), seeds: new Map([["01".repeat(32), 5]]) });
    await book.learn({ reports: new Map() });
    for (const one of [book, new ReputationStore(file, new Uint8Array(32))]) {
      expect((await one.trustIn([pin]))[0]?.score).to.equal(0.7);
    }
  });

  it("adds what two processes have seen, and begins anew with a damaged file", async () => {
    const file = join(path, "trust.cbor");
    const [one, other] = [1, 2].map(() => new ReputationStore(file, new Uint8Array(32)));
    const [a, b] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)];
    await one?.trustIn([a, b]);
    await other?.trustIn([a, b]);
    one?.note(a, { kind: "wrong" });
    other?.note(b, { kind: "wrong" });
    await one?.save();
    await other?.save();
    const both = new ReputationStore(file, new Uint8Array(32));
    for (const { score } of await both.trustIn([a, b])) expect(score).to.be.below(TRUST_FLOOR);
    await writeAtomically(file, "damaged");
    expect((await new ReputationStore(file, new Uint8Array(32)).trustIn([a]))[0]?.score).to.equal(0.5);
  });
});
