import { readFileSync } from "node:fs";

import { expect } from "chai";

import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import {
  costOfDay,
  dailyGas,
  fundsOf,
  memberGas,
  postingInterval,
} from "../../../src/committee/client/running-costs.js";
import { staggerPosition } from "../../../src/committee/core/stagger.js";

const GWEI = 10n ** 9n;
const ETHER = 10n ** 18n;
const onEthereum = (seats: number) => ({ chainId: 1n, seats, parameters: CHAIN_PARAMETERS.ethereum });

describe("running costs", () => {
  it("estimates running costs within 5% of the measured gas", () => {
    const measured = JSON.parse(readFileSync("bench/results/amsterdam.json", "utf8")) as {
      gas: Record<string, number>;
    };
    const gas = (name: string): number => measured.gas[name] ?? NaN;
    for (const seats of [7, 16]) {
      const { heads, epochs } = dailyGas(onEthereum(seats), 1);
      expect(heads / (144 * (gas("postHead") + gas("postCheckpoint")))).to.be.within(0.95, 1.05);
      expect(epochs / (gas(`rotation${seats}`) + gas(`measurement${seats}`))).to.be.within(0.95, 1.05);
    }
  });

  it("bases the daily cost on how often revocation heads are posted", () => {
    expect(postingInterval(onEthereum(7), "auto")).to.equal(3);
    expect(postingInterval({ ...onEthereum(7), chainId: 31_337n }, "auto")).to.equal(1);
    expect(dailyGas(onEthereum(7), 0).heads).to.equal(0);
    expect(costOfDay(onEthereum(7), 2n * GWEI).text).to.equal(
      "about 0.0327 ETH a day (16.4 million gas at 2 gwei), up to 0.00468 ETH for one validator",
    );
  });

  it("bases a member's cost on the seat that posts most often", () => {
    for (const seats of [4, 6, 7, 16]) {
      const numbers = Array.from({ length: seats }, (_, i) => 20 * i);
      const most = numbers.filter((number) => staggerPosition(seats, number, seats) === 0).length;
      const { heads, epochs } = dailyGas(onEthereum(seats), 1);
      const expected = (heads * most + epochs) / seats;
      expect(memberGas(onEthereum(seats), 1), `${seats} seats`).to.be.within(expected - 1, expected + 1);
    }
  });

  it("estimates how many days a balance lasts, with a warning below two weeks", () => {
    const at = (balance: bigint, spent = 0n) => fundsOf(balance, GWEI, 10_000_000, spent);
    expect(at((142n * ETHER) / 1_000n)).to.include({ daysLeft: 14, warning: undefined });
    expect(at((141n * ETHER) / 1_000n).warning).to.equal(
      "has 0.141 ETH, which lasts about 13.9 days at 0.01 ETH a day",
    );
    expect(at(ETHER, ETHER / 2n).daysLeft).to.equal(1.9);
    expect(at(0n).warning).to.contain("0 days");
    expect(fundsOf(0n, 0n, 10_000_000)).to.include({ daysLeft: undefined, warning: undefined });
  });
});
