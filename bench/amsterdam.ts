/**
 * Measures the operations of docs/design/costs.md under Amsterdam, and stores them. It runs as a process of its own,
 * since figures remember their measurements.
 */
import { writeFileSync } from "node:fs";

import { expectGeth } from "../src/chain/geth/geth-program.js";
import { GAS } from "./gas.js";
import { withGasOfAmsterdam } from "./gas/geth-replica.js";
import { AMSTERDAM_FILE, type AmsterdamGas } from "./results.js";

const PRICED = new Set(
  `registerFleet1M revoke1 revoke256Scattered postHead postCheckpoint attestSingle attestEnforceOf1M deployment genesis7
  registerValidator keyGeneration7 keyGeneration16 rotation7 rotation16 measurement7 measurement16`.split(/\s+/),
);

const result: AmsterdamGas = { geth: await expectGeth(), gas: {} };
await withGasOfAmsterdam(async () => {
  for (const figure of GAS.filter(({ operation }) => PRICED.has(operation))) {
    const gas = await figure.measure();
    result.gas[figure.operation] = gas;
    console.log(`${figure.operation.padEnd(32)} ${gas.toLocaleString("en-US")} gas under Amsterdam`);
  }
});
writeFileSync(AMSTERDAM_FILE, `${JSON.stringify(result, undefined, 2)}\n`);
