/** The processor time of a registrar's commands in a large fleet. */
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { median } from "../../ratio.js";
import { note } from "../progress.js";
import { PLANT, addDevices, revokeDevices, serialNumbers } from "./commands.js";
import { withShippedMesh } from "./mesh.js";

const DEVICES = 50_000;
const TURNS = 3;

async function medianTime(name: string, run: (turn: number) => Promise<number>): Promise<number> {
  const times: number[] = [];
  for (let turn = 0; turn < TURNS; turn++) times.push(await run(turn));
  note(`${name}: ${times.join(", ")} ms`);
  return median(times);
}

async function measureOn(local: LocalMesh, count: number): Promise<Record<string, number>> {
  const toEmpty = await medianTime("one row for an empty fleet", (turn) =>
    addDevices(local, { ...PLANT, name: `empty${turn}` }, serialNumbers("E", turn, 1)),
  );
  const serials = serialNumbers("M", 0, count);
  note(`${count} rows: ${await addDevices(local, PLANT, serials)} ms`);
  const toLarge = await medianTime("one more row", (turn) =>
    addDevices(local, PLANT, serialNumbers("M", count + turn, 1)),
  );
  const one = await medianTime("one revocation", (turn) =>
    revokeDevices(local, serialNumbers("M", (count >> 1) + 1 + turn, 1)),
  );
  const tenth = serials.filter((_, i) => i % 10 === 0);
  const many = await revokeDevices(local, tenth);
  note(`${tenth.length} revocations: ${many} ms`);
  return { addOneOverEmpty: toLarge / toEmpty, revoke5000OverOne: many / one };
}

/** @param count a multiple of 20, of which a tenth is revoked; smaller for a trial */
export const measureCommands = (count = DEVICES): Promise<Record<string, number>> =>
  withShippedMesh((local) => measureOn(local, count));
