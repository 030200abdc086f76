/** A registrar's folder on a scenario's mesh, with `fleet run --api` as a real process. */
import { mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { callerOf } from "../registrar/http/client.js";
import type { ScenarioMesh } from "./harness.js";
import { daemon } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

/** Creates a folder with the account of the mesh's registrar, and returns its path. */
export async function makeRegistrarFolder(mesh: ScenarioMesh): Promise<string> {
  const folder = await mkdtemp(join(mesh.folder, "backend-"));
  await (await createRegistrarFolder(folder, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
  await writeAccountKeystore(join(folder, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
  return folder;
}

export class RegistrarDaemon {
  readonly mesh: ScenarioMesh;
  readonly folder: string;
  readonly logFile: string;
  readonly url: string;
  #process: ReturnType<typeof daemon> | undefined;

  private constructor(mesh: ScenarioMesh, folder: string, port: number) {
    this.mesh = mesh;
    this.folder = folder;
    this.logFile = `${folder}.log`;
    this.url = `http://127.0.0.1:${port}`;
  }

  static async start(mesh: ScenarioMesh): Promise<RegistrarDaemon> {
    const [folder, [port = 0]] = [await makeRegistrarFolder(mesh), await freePorts(1)];
    const registrar = new RegistrarDaemon(mesh, folder, port);
    await registrar.run();
    return registrar;
  }

  /** Starts the process, and waits until it answers. */
  async run(): Promise<void> {
    const words = ["fleet", "run", `--data=${this.folder}`, `--api=${new URL(this.url).host}`];
    this.#process = daemon(words, this.logFile, { SWARMKEEP_LOG: "trace" });
    await this.#process.ready;
    await eventually("the API answers", () => callerOf(this.url)("GET /v1/openapi.json"));
  }

  /** Returns the exit code, or the signal that has ended the process. */
  async stop(signal: NodeJS.Signals): Promise<NodeJS.Signals | number | undefined> {
    this.#process?.child.kill(signal);
    return this.#process?.ended;
  }

  /** Runs a command beside the daemon, and returns its output. */
  async command(words: string, folder = this.folder): Promise<string> {
    const environment = { SWARMKEEP_PASSPHRASE: PASSPHRASE };
    const { code, stdout, stderr } = await swarmkeepInProcess([`--data=${folder}`, ...words.split(" ")], environment);
    expect(code, stderr).to.equal(0);
    return stdout.trim();
  }

  /** Enrols a device of the agent with what the API has answered, and returns the command's output. */
  async enrol(provisioning: string, code: string): Promise<string> {
    const folder = await mkdtemp(join(this.mesh.folder, "device-"));
    await writeFile(`${folder}.json`, provisioning);
    await writeFile(`${folder}.code`, code);
    await this.command(`device init --provisioning=${folder}.json --code-file=${folder}.code`, folder);
    return this.command(`device run --once --out=${folder}.tls`, folder);
  }
}
