/** The changes from which a device rebuilds a revocation list. */
import { expect } from "chai";
import * as fc from "fast-check";

import { Refusal } from "../../../../src/base/encoding/refusal.js";
import { nativeSha256 } from "../../../../src/base/runtime/sha256.js";
import {
  CHANGES_LIMITS,
  applyListChanges,
  encodeListChanges,
  encodeStep,
} from "../../../../src/ca/core/x509/list-changes.js";
import { signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../../../src/ca/core/x509/x509-crl.js";
import { type ListHistory, changesSince, historyOf } from "../../../../src/ca/node/revocation/list-history.js";
import { NOW, meshId } from "../../core/fixtures.js";
import { madeChain } from "../../../issuer/core/made-chain.js";
import { authority, crlTwinOf, issuerKey } from "../../../issuer/core/made-twins.js";

const range = (length: number, from = 0): number[] => Array.from({ length }, (_, i) => from + i);
const rebuilt = (known: ListHistory, newest: ListHistory) =>
  applyListChanges(known.entries, changesSince(newest, known.name));

function list(number: number, serials: readonly number[], held = -1): Uint8Array {
  const entries = serials.map((one) => ({
    serial: nativeSha256(Buffer.from(String(one))).slice(0, 16),
    revoked: NOW,
    reason: one === held ? ("certificateHold" as const) : undefined,
  }));
  const fields = { number, base: undefined, thisUpdate: NOW + number, nextUpdate: NOW + number + 900, entries };
  return signedBySwarm(crlToSign(fields, authority), new Uint8Array(64).fill(number));
}

describe("the changes of a revocation list", () => {
  it("rebuild the newest list from each earlier one, whichever entries come, go, move or change", async () => {
    const versions = fc.array(fc.tuple(fc.shuffledSubarray(range(8)), fc.nat(8)), { minLength: 2, maxLength: 5 });
    const property = fc.property(versions, async (all) => {
      const lists = all.map(([serials, held], i) => list(i, serials.toSpliced(3, 0, ...range(50, 100)), held));
      const histories: ListHistory[] = [];
      for (const one of lists) histories.push(await historyOf(one, histories.at(-1)));
      const newest = histories.pop() as ListHistory;
      for (const known of histories) expect(rebuilt(known, newest)).to.deep.equal(lists.at(-1));
    });
    await fc.assert(property, { numRuns: 40 });
  });

  it("rebuild a list of the P-256 issuer", async () => {
    const { chain } = await madeChain({ meshId, now: NOW, keys: [issuerKey(1).key.bytes] });
    const twin = (number: number) => crlTwinOf(list(number, range(9, number)), chain.issuers[0] as never);
    const [known, next] = [await historyOf(twin(1)), twin(2)];
    expect(rebuilt(known, await historyOf(next, known))).to.deep.equal(next);
  });

  it("are small when a period ends for every listed device", async () => {
    const known = await historyOf(list(1, range(8_000)));
    const left = range(8_000).filter((i) => i % 8 >= 4);
    const next = list(2, left);
    const history = await historyOf(next, known);
    expect(changesSince(history, known.name).length).to.be.below(next.length / 12);
    expect(Buffer.compare(rebuilt(known, history) as Uint8Array, next)).to.equal(0);
  });

  it("lead from and to a list without entries, and survive a restart if the entries are the same", async () => {
    for (const from of [0, 1]) {
      for (const to of [0, 1]) {
        const [known, next] = [await historyOf(list(1, range(from))), list(2, range(to))];
        expect(rebuilt(known, await historyOf(next, from === to ? undefined : known))).to.deep.equal(next);
      }
    }
  });

  it("are forgotten once they are longer than the list, and are refused for a newer list", async () => {
    const first = await historyOf(list(0, range(20)));
    let history = first;
    for (const number of [1, 2]) history = await historyOf(list(number, range(20, 20 * number)), history);
    expect(history.steps).to.have.length(1);
    expect(rebuilt(first, history)).to.equal(undefined);
    expect(() => changesSince(first, history.name)).to.throw(/older than the client's/);
    expect(() => changesSince(first, "yesterday")).to.throw(/does not name/);
  });

  it("cannot multiply the entries, read beyond them, or have too many steps", () => {
    const none = new Uint8Array();
    const all = { inserted: none, offset: 0, length: 100 };
    for (const edits of [[[all, all]], [[{ ...all, offset: 1 }]], range(CHANGES_LIMITS.steps + 1).map(() => [all])]) {
      const changes = encodeListChanges({ before: none, after: none, steps: edits.map(encodeStep) });
      expect(() => applyListChanges(new Uint8Array(100), changes)).to.throw(Refusal);
    }
  });
});
