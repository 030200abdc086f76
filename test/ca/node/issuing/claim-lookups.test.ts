/** Devices ask a new member for certificates while its copy of the claims makes no progress. */
import { expect } from "chai";

import { END_OF_INDEXES, claimEntry } from "../../../../src/ca/record/entries.js";
import { decodeHandoverRequest } from "../../../../src/ca/record/pages.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { PERIOD, RecordMesh, until } from "../record/record-mesh.js";

describe("lookups of claims during a handover", () => {
  let mesh: RecordMesh;
  /** The devices of each request to member 1. */
  let asked: (readonly number[])[];

  async function claim(numbers: readonly number[], index: number, count: number): Promise<void> {
    const common = { index, period: PERIOD, digest: new Uint8Array(32) };
    const claims = Array.from({ length: count }, (_, k) => claimEntry({ ...common, k }));
    for (const number of numbers) await mesh.at(number).issued.inherit(claims);
  }

  async function handOver(): Promise<void> {
    for (const number of [1, 2, 3, 4]) {
      const { answer } = mesh.at(number);
      mesh.at(number).answer = async (path, body, reader) => {
        const request = decodeHandoverRequest(body);
        if (request.to === END_OF_INDEXES) return new Promise(() => undefined);
        if (number === 1) asked.push(request.only ?? [request.from]);
        return answer(path, body, reader);
      };
    }
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    await until(() => mesh.at(5).inheritance.previousRecords !== undefined);
  }

  async function nextSerial(index: number): Promise<number> {
    await mesh.at(5).inheritance.learn({ index, period: PERIOD });
    return mesh.at(5).issued.nextSerial(index, PERIOD);
  }
  const nextSerials = (...indexes: number[]): Promise<number[]> => Promise.all(indexes.map(nextSerial));

  beforeEach(async () => {
    [mesh, asked] = [await RecordMesh.found(5), []];
    for (const index of [1, 3, 9]) await claim([1, 2], index, index);
  });
  afterEach(removeScratchFolders);

  it("share one request, and bring each device the claims that more than f members have", async () => {
    await claim([1], 5, 4);
    await handOver();
    expect(await nextSerials(9, 3, 5, 7)).to.deep.equal([9, 3, 0, 0]);
    expect(asked).to.deep.equal([[3, 5, 7, 9]]);
  });

  it("ask again for the devices that do not fit into the page beside another one's claims", async () => {
    await claim([1, 2], 5, 3_000);
    await handOver();
    expect(await nextSerials(3, 5, 9)).to.deep.equal([3, 3_000, 9]);
    expect(asked).to.deep.equal([[3, 5, 9], [5], [9]]);
  });
});
