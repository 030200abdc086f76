import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { type Logger, silentLogger } from "../../../../src/base/runtime/log.js";
import { createMetrics } from "../../../../src/base/runtime/metrics.js";
import { CHAIN_PARAMETERS } from "../../../../src/committee/client/chains.js";
import { FundsWatch, type FundsWatchOptions } from "../../../../src/committee/node/chain/funds-watch.js";

const ETHER = 10n ** 18n;
const HOUR = 3_600_000;

describe("the funds of a validator", () => {
  function watched() {
    const state = { balance: ETHER as bigint | undefined, warnings: 0 };
    const [clock, metrics] = [new FakeClock(), createMetrics(false)];
    const watch = new FundsWatch({
      endpoint: {
        chainId: 1n,
        send: async (method) =>
          method === "eth_gasPrice" ? 10n ** 9n : (state.balance ?? Promise.reject(new Error("away"))),
      },
      account: "0xabc",
      projection: { genesis: { parameters: CHAIN_PARAMETERS.ethereum } } as unknown as FundsWatchOptions["projection"],
      postEvery: "auto",
      metrics,
      clock,
      log: { debug: silentLogger.debug, warn: () => state.warnings++ } as unknown as Logger,
    });
    async function later(balance: bigint | undefined): Promise<ReturnType<FundsWatch["health"]>> {
      state.balance = balance;
      await clock.advance(HOUR);
      await watch.advance();
      return watch.health();
    }
    return { state, metrics, later };
  }

  it("reports a validator's funds as unknown, not zero, until the ledger answers", async () => {
    const { metrics, later } = watched();
    expect(await later(undefined)).to.deep.equal({ balanceWei: null, fundsDaysLeft: null, fundsWarning: null });
    expect(await metrics.text()).not.to.contain("swarmkeep_funds");
  });

  it("warns of low funds in health, metrics and log until they are refilled", async () => {
    const { state, metrics, later } = watched();
    expect(await later(ETHER)).to.include({ balanceWei: String(ETHER), fundsDaysLeft: 426.2, fundsWarning: null });
    expect((await later(ETHER / 100n)).fundsWarning).to.contain("0xabc has 0.01 ETH, which lasts about 3.4 days");
    expect(await metrics.text())
      .to.contain("swarmkeep_funds_left_seconds 293760\n")
      .and.to.contain("swarmkeep_balance_wei 1");
    expect(await later(0n)).to.include({ fundsDaysLeft: 0 });
    expect(await later(undefined)).to.include({ fundsDaysLeft: 0 });
    expect(state.warnings).to.equal(1);
    expect(await later(ETHER)).to.include({ fundsWarning: null });
  });

  it("forecasts funds from actual spending if that exceeds the estimate, ignoring a stake", async () => {
    const [staking, attesting] = [watched(), watched()];
    for (let hour = 0n; hour < 8n; hour++) {
      await staking.later(hour === 0n ? 33n * ETHER : ETHER);
      await attesting.later(ETHER - (hour * ETHER) / 100n);
    }
    expect((await staking.later(ETHER)).fundsWarning).to.equal(null);
    expect((await attesting.later((92n * ETHER) / 100n)).fundsWarning).to.contain("3.8 days at 0.24 ETH a day");
  });
});
