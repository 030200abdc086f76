/** Runs the explorer of the demonstration's mesh: `swarmkeep explorer` as a separate process. */
import * as v from "../base/encoding/schema.js";
import { portsOrFree } from "../base/net/free-ports.js";
import { httpRequest } from "../base/net/http-request.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { Progress } from "../terminal/progress.js";
import { type ExplorerProcess, startDaemon } from "./daemon-process.js";
import type { ExplorerAddress } from "./explorer-links.js";
import { customerFolder } from "./local-custody.js";
import { type Running, until } from "./local-mesh.js";
import type { Workspace } from "./workspace.js";

/** The explorer's port, if it is free. */
const PREFERRED_PORT = 8480;
/**
 * Number of newest blocks, revocation heads and checkpoints that the explorer's index retains: over five hours of
 * heads.
 */
export const RETAINED = 2_000;

/** What the explorer shows besides the mesh. */
interface ExplorerExtras {
  /** Folder of the registrar whose inventory it shows. */
  readonly registrarData?: string;
  /** Folders of a Hardhat project's artifacts. */
  readonly artifacts?: readonly string[] | undefined;
  /** Names of validators and fleets. */
  readonly labelsFile?: string;
}

/** Starts the explorer for the operator's mesh and its customer, and waits until it shows the newest block. */
export async function startExplorerProcess(
  workspace: Workspace,
  running: Running,
  progress: Progress,
  { registrarData, artifacts = [], labelsFile }: ExplorerExtras = {},
): Promise<ExplorerProcess> {
  const { folder } = workspace;
  return progress.step("explorer", async () => {
    const [port] = await portsOrFree([PREFERRED_PORT]);
    const words = ["explorer", "--mesh", folder.file("operator", "mesh.json"), "--listen", `127.0.0.1:${port}`];
    // Validators of a mesh that an earlier version created have no side port.
    const sides = running.validators.flatMap(({ ready }) => ready["side"] ?? []);
    if (sides.length > 0) words.push("--metrics", ...sides.map((side) => `http://${String(side)}/metrics`));
    if (labelsFile !== undefined) words.push("--labels", labelsFile);
    if (registrarData !== undefined) {
      words.push("--registrar-data", registrarData, "--passphrase-file", workspace.passphraseFile);
    }
    const customer = customerFolder(workspace);
    if (await hasDataFolder(customer)) words.push("--customer-data", customer);
    words.push(...artifacts.map((path) => `--artifacts=${path}`));
    const daemon = await startDaemon({
      name: "the explorer",
      words: [...words, "--ask-validators", "--keep", String(RETAINED), "--data", folder.file("explorer")],
      logFile: folder.file("logs", "explorer.log"),
      endCode: "explorer-ended",
      signal: running.stop.signal,
    });
    const url = String(daemon.ready["url"]);
    const explorer = { ...daemon, url };
    running.explorer = explorer;
    await until(running, "the explorer shows the mesh", 60, () => isLive(url));
    return { detail: `shows the mesh in a browser: ${url}`, value: explorer };
  });
}

/** Returns the address that the running explorer has reported. */
export function explorerAddress({ explorer }: Running): ExplorerAddress {
  const link = explorer?.ready["inventoryUrl"] ?? explorer?.ready["keysUrl"];
  return { url: String(explorer?.url), key: String(link).split("#key=")[1] };
}

async function isLive(url: string): Promise<boolean> {
  try {
    const { body } = await httpRequest(`${url}/api/status`, { maximumBytes: 65_536, milliseconds: 60_000 });
    const answer = v.readJson(v.object({ status: v.object({ phase: v.string() }) }), body, v.unexpected(url));
    return answer.status.phase === "live";
  } catch (cause) {
    throw new SwarmkeepError(`the explorer at ${url} does not respond`, {
      kind: "environment",
      code: "explorer-ended",
      advice: "See its log in the data folder.",
      cause,
    });
  }
}
