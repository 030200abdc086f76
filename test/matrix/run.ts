/**
 * `run.ts FOLDER SEED` carries out the plan of a seed, and prints a line of JSON for each case. It is a program because it
 * changes the state of its process, and because SoftHSM reads its configuration once.
 */
import { Campaign } from "./campaign.js";
import { prepareMachine } from "./machine.js";
import { Mesh } from "./mesh.js";
import { planOf } from "./plan.js";
import { saveTime } from "./savings.js";

const [folder = "", seed] = process.argv.slice(2);
const { events, lives, refused } = planOf(Number(seed));

prepareMachine(folder);
await saveTime();
const mesh = new Mesh(folder);
await mesh.found();
const campaign = new Campaign(mesh, lives, (...outcome) => console.log(JSON.stringify(outcome)));
await campaign.setUp();
for (const [i, one] of refused.entries()) await campaign.attempt(one, `refused-${i}`);
for (const event of events) await campaign.undergo(event);
await campaign.recover();
process.exit();
