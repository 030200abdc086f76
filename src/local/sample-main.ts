/** The entry of the process of sample-process.ts. Its arguments are the mesh's folder and the number of devices. */
import { endWithOwner } from "../base/runtime/owner.js";
import { exitWithError } from "./library.js";
import { runSampleSwarm } from "./sample-swarm.js";

const [folder = "", devices] = process.argv.slice(2);

endWithOwner();
await runSampleSwarm(folder, { devices: Number(devices), signal: new AbortController().signal }).catch(exitWithError);
