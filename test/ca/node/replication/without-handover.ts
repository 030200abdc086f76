import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { decodeRecordSummary } from "../../../../src/ca/core/replication.js";
import { type Ask, Intake, readRecords } from "../../../../src/ca/node/replication/reading.js";
import type { RecordStore } from "../../../../src/ca/node/replication/record-store.js";
import type { Peers } from "../../../../src/committee/node/published.js";
import type { Replicating } from "../../../../src/ca/node/replication/replication.js";

/** Replication for a test without a handover. @param refresh stands for a reading of the other members */
export function withoutHandover(refresh = async (): Promise<unknown> => undefined): Replicating {
  const done = async () => undefined;
  return {
    term: 1,
    warning: undefined,
    isPending: false,
    add: () => undefined,
    askCommittees: () => [],
    refresh: () => refresh().then(done),

    whenReady: done,
    expectReady: done,
  };
}

/** Reads one kind of records from each peer that answers. */
export async function readOthers(peers: Peers, store: RecordStore<unknown>, now: number): Promise<void> {
  const read = async (seat: number) => {
    const ask: Ask = (path, body) => (body ? peers.post(seat, path, body) : peers.get(seat, path));
    await readRecords(
      ask,
      decodeRecordSummary(await ask(CA_PATH.replicationSummary)),
      [
        new Intake(
          store,
          () => now,
          async () => undefined,
        ),
      ],
      `seat ${seat}`,
    );
  };
  await Promise.allSettled(peers.seats.map(read));
}
