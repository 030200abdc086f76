/**
 * The start of a validator after five years of 2 s blocks: seven seats, a rotation and a shard map a day, every head
 * posted, a million devices and ten revocations a day. The history is made up (`aged-mesh.ts`), so the measured process
 * has the code and the ledger's state of a validator, but no share and no servers (`started-reader.ts`).
 */
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { SNAPSHOT_BLOCKS, SNAPSHOT_FILE, writeSnapshotFile } from "../../src/ledger/snapshot.js";
import { writeMeshFile } from "../../src/base/runtime/mesh-file.js";
import type { OffchainFigure } from "../figure.js";
import type { AgedMesh } from "./aged-mesh.js";

const READER = fileURLToPath(new URL("started-reader.js", import.meta.url));
const DAYS = 5 * 365;

async function start(mesh: AgedMesh, origin: "file" | "swarm"): Promise<{ calls: number; resident: number }> {
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  try {
    await writeMeshFile(join(folder, "mesh.json"), mesh.file);
    if (origin === "file") await writeSnapshotFile(join(folder, SNAPSHOT_FILE), mesh.snapshot);
    if (origin === "file") await writeFile(join(folder, `${SNAPSHOT_FILE}.checked`), mesh.snapshot.hash);
    mesh.calls = 0;
    const { stdout } = await promisify(execFile)(process.execPath, [READER, join(folder, "mesh.json"), folder]);
    const facts = JSON.parse(stdout) as { origin: string; block: number; resident: number };
    if (facts.origin !== origin || facts.block !== mesh.snapshot.block + SNAPSHOT_BLOCKS) throw new Error(stdout);
    console.error(`${mesh.calls} calls, ${stdout.trim()}`);
    return { calls: mesh.calls, resident: facts.resident };
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function measure(days = DAYS): Promise<Readonly<Record<string, number>>> {
  // Hardhat is loaded only for these figures.
  const { agedMesh } = await import("./aged-mesh.js");
  const young = await agedMesh(1);
  const { resident } = await start(young, "file").finally(() => young.close());
  const old = await agedMesh(days);
  try {
    const [restart, join] = [await start(old, "file"), await start(old, "swarm")];
    return {
      restartRequests5Years: restart.calls,
      joinRequests5Years: join.calls,
      memory5YearsOverNew: restart.resident / resident,
    };
  } finally {
    await old.close();
  }
}

const figure = (operation: string, goal: number, unit: string): OffchainFigure => ({
  operation,
  unit,
  goal,
  best: undefined,
  source: undefined,
  measure,
});

export const start5Years: readonly OffchainFigure[] = [
  figure("restartRequests5Years", 100, "calls to the node after ten minutes away, with five years of made-up history"),
  figure("joinRequests5Years", 500, "calls to the node without a folder, with five years of made-up history"),
  figure("memory5YearsOverNew", 1.2, "x the resident memory after a restart in a mesh of one day, without servers"),
];
