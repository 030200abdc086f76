/** A kept chain in its own process, which saves states and packs headers far more often than that of `up`. */
import { startKeptChain } from "../../../dist/src/local/chain/kept-chain.js";

const retention = { saveEvery: 16, states: 2, whole: 8 };
const chain = await startKeptChain({ folder: process.argv[2], port: 0, accounts: 2, retention });
process.once("SIGTERM", () => void chain.stop());
console.log(chain.url);
const failure = await chain.ended;
if (failure !== undefined) throw failure;
