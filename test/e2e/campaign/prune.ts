/** Runs the node of a data folder until it has pruned its blocks, which `chain run` does only after two days. */
import { silentLogger } from "../../../src/base/runtime/log.js";
import { openNodeFolder } from "../../../src/chain/node-folder.js";
import { readSigned } from "../../../src/chain/node/session.js";
import { runNode } from "../../../src/chain/node/supervisor.js";
import { eventually } from "../waiting.js";

const RETAINED_BLOCKS = 10;

const folder = await openNodeFolder(process.argv[2] as string);
const votedHeight = async (): Promise<number> => (await readSigned(folder)).signed ?? 0;
const enough = Math.max(await votedHeight(), RETAINED_BLOCKS) + 3;
const stopping = new AbortController();
const { signal } = stopping;
const ended = runNode({ folder, retainedBlocks: RETAINED_BLOCKS, log: silentLogger, signal, onServing() {} });
await eventually("the node has pruned", async () => (await votedHeight()) >= enough || undefined, 240);
stopping.abort();
await ended;
