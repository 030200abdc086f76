/** Saves processor time in suites that send many transactions to Hardhat's network. */
import { type Provider, toQuantity } from "ethers";
import { network } from "hardhat";

import { IS_LONG_RUN } from "../long-run.js";
import { endSavings, replace } from "../savings.js";

/** Maximum gas of a transaction (EIP-7825). */
const GAS_CAP = 2n ** 24n;

interface HardhatProvider extends Provider {
  send(method: string, parameters?: object[]): Promise<unknown>;
}

/**
 * An estimate executes a transaction many times to find its lowest gas limit. One call reports the same reverts, and
 * the limit does not change the gas used. The product's own providers still get true estimates.
 */
async function skipGasSearch(): Promise<void> {
  const connection = await network.create();
  const prototype = Object.getPrototypeOf(connection.ethers.provider) as HardhatProvider;
  await connection.close();
  const { send } = prototype;
  replace(prototype, "estimateGas", async function (this: HardhatProvider, transaction) {
    await this.call({ ...transaction, blockTag: "pending" });
    return GAS_CAP;
  });
  replace(prototype, "send", async function (this: HardhatProvider, method, parameters) {
    const [transaction] = parameters ?? [];
    if (method !== "eth_sendTransaction" || transaction === undefined || "gas" in transaction) {
      return send.call(this, method, parameters);
    }
    await send.call(this, "eth_call", [transaction, "pending"] as object[]);
    return send.call(this, method, [{ ...transaction, gas: toQuantity(GAS_CAP) }]);
  });
}

/** Applies the saving to the enclosing suite, which must not assert estimates of gas. */
export function saveTransactionTime(): void {
  if (IS_LONG_RUN) return;
  before(skipGasSearch);
  after(endSavings);
}
