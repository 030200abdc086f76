/** The programs that watch a fleet: the registrar's unit, the explorer's unit, and Prometheus. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

import { freePorts } from "../../../src/base/net/free-ports.js";
import { killAtExit } from "../../../src/base/runtime/children.js";
import { pause } from "../../../src/base/runtime/clock.js";
import { MAIN } from "../../../src/local/daemon-process.js";
import { explorerAddress } from "../../../src/local/explorer-process.js";
import { type LocalMesh, until } from "../../../src/local/local-mesh.js";
import { AuditStore } from "../../../src/registrar/audit/store.js";
import { note } from "../progress.js";
import { registrarOf } from "./commands.js";
import { LONGEST_SECONDS, nowSeconds, sidePortOf, textAt } from "./mesh.js";
import { startReporting, unitOf } from "./units.js";

/** As in docs/operate/monitoring.md. */
export const SCRAPE_SECONDS = 15;
const FIRST_ROUND = [/^swarmkeep_fleet_read_timestamp_seconds [1-9]/m, /^swarmkeep_fleet_audit_timestamp_seconds\{/m];

const freeAddress = async (): Promise<string> => `127.0.0.1:${(await freePorts(1))[0]}`;

export interface RegistrarUnit {
  readonly pid: number;
  readonly metrics: string;
  stop(): Promise<void>;
}

/** Starts the registrar's unit, and resolves when it has read its gauges and collected its audit record once. */
export async function startRegistrar(local: LocalMesh): Promise<RegistrarUnit> {
  const listen = await freeAddress();
  const { words, environment } = unitOf(local, "registrar", { data: registrarOf(local), listen });
  const env = { ...process.env, ...environment };
  const child = spawn(process.execPath, [MAIN, ...words], { env, stdio: ["ignore", "ignore", "inherit"] });
  killAtExit(child);
  const [ended, metrics] = [once(child, "exit"), `http://${listen}/metrics`];
  const stop = async (): Promise<void> => {
    child.kill();
    await ended;
  };
  local.running.closers.push(stop);
  await until(local.running, "the registrar has made its first round", LONGEST_SECONDS, async () => {
    if ((child.exitCode ?? child.signalCode) !== null) throw new Error("the registrar's unit has ended");
    const text = await textAt(metrics).catch(() => "");
    return FIRST_ROUND.every((line) => line.test(text));
  });
  return { pid: child.pid as number, metrics, stop };
}

/** Gives a stopped registrar the progress of one that has collected a fleet's audit record until now. */
export async function asAudited(local: LocalMesh, fleet: number): Promise<void> {
  const [now, block] = [nowSeconds(), await local.ledger.endpoint.provider.getBlockNumber()];
  const folder = { file: (...names: string[]): string => join(registrarOf(local), ...names) };
  await AuditStore.use(folder, (store) =>
    store.advance({ fleet, certificates: now, swept: now, block, blockTime: now }),
  );
}

/** Starts the explorer's unit, with the registrar's inventory. */
export async function startExplorer(local: LocalMesh): Promise<void> {
  const { folder } = local.workspace;
  const unit = unitOf(local, "explorer", { data: folder.file("explorer"), listen: await freeAddress() });
  const words = [...unit.words, "--registrar-data", registrarOf(local)];
  const daemon = await startReporting(local, "the explorer", { ...unit, words }, folder.file("logs", "explorer.log"));
  local.running.explorer = { ...daemon, url: String(daemon.ready["url"]) };
}

/** Makes the requests of the explorer's first page of devices. */
export async function openDeviceList({ running }: LocalMesh): Promise<void> {
  const { url, key } = explorerAddress(running);
  for (const path of ["inventory", "inventory/devices"])
    await textAt(`${url}/api/${path}`, { authorization: `Bearer ${key}` });
}

export async function scrapeValidators({ running }: LocalMesh): Promise<void> {
  await Promise.all(running.validators.map((validator) => textAt(`${sidePortOf(validator)}/metrics`)));
}

/** Scrapes the validators and the registrar until the mesh stops. */
export async function keepScraping(local: LocalMesh, { metrics }: RegistrarUnit): Promise<void> {
  const { signal } = local.running.stop;
  while (!signal.aborted) {
    await Promise.all([scrapeValidators(local), textAt(metrics)]).catch((error: unknown) => note(String(error)));
    await pause(1000 * SCRAPE_SECONDS, signal);
  }
}
