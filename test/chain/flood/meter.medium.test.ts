import { expect } from "chai";

import { type Flood, agreedFlood } from "../../../src/chain/flood/flood.js";
import type { TransactionGrowth } from "../../../src/chain/flood/growth.js";
import { FloodMeter } from "../../../src/chain/flood/meter.js";

const account = (number: number): string => `0x${number.toString(16).padStart(40, "0")}`;
const [THIEF, VALIDATOR, REGISTRAR] = [account(1), account(2), account(3)];
const sent = (sender: string, bytes: number, ...funded: string[]): TransactionGrowth => ({ sender, bytes, funded });
const [HOUR, DAY, FULL_BLOCK] = [3_600, 86_400, 3_750_000];

describe("the meter of a ledger's growth", () => {
  let meter: FloodMeter, time: number;
  beforeEach(() => void ([meter, time] = [new FloodMeter(), 1_000_000]));

  /** Adds a block every two seconds. */
  function run(seconds: number, block: (number: number) => TransactionGrowth[]): void {
    for (let i = 0; i < seconds / 2; i++) meter.add((time += 2), block(i));
  }

  it("lets a thief add no more than the allowance at the low price, in blocks of any size", () => {
    for (const bytes of [5_000, 150_000, FULL_BLOCK]) {
      let total = 0;
      meter = new FloodMeter();
      run(4 * DAY, () => (meter.flood?.isPriced === true ? [] : ((total += bytes), [sent(THIEF, bytes)])));
      expect(total).to.be.within(4 * 170e6, 4 * 170e6 + 128e6 + FULL_BLOCK);
    }
  });

  it("names within an hour a source that would add 15 GB in 30 days", () => {
    run(HOUR, () => [sent(THIEF, (2 * 15e9) / (30 * DAY)), sent(VALIDATOR, 500)]);
    expect(meter.flood).to.deep.equal({ account: THIEF, isPriced: false });
  });

  it("takes neither a deployment nor a day of attestation for a flood", () => {
    const calm = (block: TransactionGrowth[]) => (expect(meter.flood).to.equal(undefined), block);
    run(20, () => calm([sent(VALIDATOR, 300_000)]));
    run(DAY, (i) => calm(i % 5 === 0 ? [sent(VALIDATOR, 6_000)] : []));
  });

  it("keeps the low price while a million devices are revoked", () => {
    run(2 * 4_096, () => (expect(meter.flood?.isPriced).not.to.equal(true), [sent(REGISTRAR, 8_000)]));
  });

  it("raises the price within eleven blocks that are full of gas, and lowers it a quarter of an hour after them", () => {
    run(22, () => [sent(THIEF, 30e6 / 64)]);
    expect(meter.flood).to.deep.equal({ account: THIEF, isPriced: true });
    run(890, () => []);
    expect(meter.flood?.isPriced).to.equal(true);
    run(20, () => []);
    expect(meter.flood).to.equal(undefined);
  });

  it("ends a flood within an hour of its last block, however much the thief has paid for", () => {
    run(HOUR, () => [sent(THIEF, FULL_BLOCK)]);
    run(HOUR, (i) => (i % 100 === 0 ? [sent(VALIDATOR, 6_000)] : []));
    expect(meter.flood).to.equal(undefined);
  });

  it("names the origin of the coin of many accounts, each of which adds less than a validator", () => {
    const [middle, many] = [[account(10), account(11), account(12)], (i: number) => account(100 + i)];
    run(2, () => [sent(THIEF, 700, ...middle)]);
    run(3_000, (i) => [sent(middle[i % 3] as string, 700, many(i))]);
    run(3_000, (i) => [sent(many(i), 20_000), sent(VALIDATOR, 1_000)]);
    expect(meter.flood).to.deep.equal({ account: THIEF, isPriced: false });
  });

  it("also names the account that an honest origin has paid", () => {
    run(2, () => [sent(VALIDATOR, 700, REGISTRAR), sent(REGISTRAR, 700, account(10), account(11))]);
    run(20, (i) => [sent(account(10 + (i % 2)), FULL_BLOCK)]);
    expect(meter.flood).to.deep.equal({ account: VALIDATOR, through: REGISTRAR, isPriced: true });
  });

  it("blames no honest account for a flood whose accounts were funded before the node started", () => {
    run(2_000, (i) => [sent(account(100 + i), 20_000), sent(VALIDATOR, 1_000)]);
    expect(meter.flood).to.deep.equal({ isPriced: false });
  });

  it("names a second source that follows a larger first one", () => {
    run(600, () => [sent(THIEF, FULL_BLOCK)]);
    run(20, () => [sent(REGISTRAR, FULL_BLOCK)]);
    expect(meter.flood?.account).to.equal(REGISTRAR);
  });

  it("lets full blocks pass with a higher allowance", () => {
    meter = new FloodMeter(30_000);
    run(HOUR, () => [sent(REGISTRAR, 30e6 / 64)]);
    expect(meter.flood).to.equal(undefined);
  });
});

describe("the reports of a flood", () => {
  const flood = (source: string): Flood => ({ account: source, isPriced: true });

  it("gives one dishonest node neither an alarm nor the choice of the source", () => {
    expect(agreedFlood(1, [flood(VALIDATOR), undefined, undefined, undefined])).to.equal(undefined);
    expect(agreedFlood(1, [flood(VALIDATOR), flood(THIEF), flood(THIEF), undefined])).to.deep.equal(flood(THIEF));
  });

  it("prefers a named source to nodes that know none", () => {
    const unnamed = { isPriced: true };
    expect(agreedFlood(1, [unnamed, unnamed, flood(THIEF), flood(THIEF)], unnamed)).to.deep.equal(flood(THIEF));
    expect(agreedFlood(1, [unnamed, flood(VALIDATOR), undefined, undefined])).to.deep.equal(unnamed);
  });

  it("falls back to the node's own measurement", () => {
    expect(agreedFlood(1, [flood(VALIDATOR), flood(THIEF)], flood(THIEF))).to.deep.equal(flood(THIEF));
  });
});
