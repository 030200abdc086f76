/**
 * Measures one figure in a separate process, with the JavaScript of the package: `node dist/bench/measure.js
 * <operation> [size]` prints the value.
 */
import { OFFCHAIN } from "./offchain.js";

const [, , operation, size] = process.argv;
const figure = OFFCHAIN.find((one) => one.operation === operation);
if (figure === undefined) throw new Error(`unknown figure off the ledger: ${operation}`);
process.stdout.write(`${JSON.stringify(await figure.measure(size === undefined ? undefined : Number(size)))}\n`);
