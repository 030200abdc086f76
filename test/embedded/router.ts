/** A device with swarmkeep-lite at a simulated mesh. Its programs run in one folder, which has `data` and `tls`. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import type { Server } from "node:http";
import { join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { type Ran, run } from "../tools.js";
import { hostAgent, quickClock } from "./built-agent.js";
import type { SimulatedMesh } from "./simulated-mesh.js";
import { KEY, TOKEN, meshWithoutDriver, proxyTo } from "./simulated-proxy.js";

const HOUR = 3_600;

/** Whether programs can have mounts of their own. */
export const CAN_MOUNT: boolean = spawnSync("unshare", ["-rm", "true"]).status === 0;

export async function expectEnd(command: Promise<Ran>, exitCode: number, text = ""): Promise<Ran> {
  const ran = await command;
  expect(ran.code, ran.stderr).to.equal(exitCode);
  expect(ran.stderr).to.contain(text);
  return ran;
}

export class Router {
  program = "";
  mesh: SimulatedMesh = meshWithoutDriver();
  clock: ReturnType<typeof quickClock> = () => [];
  /** The paths that the agent has requested. */
  readonly paths: string[] = [];
  #folder = "";
  #proxy = "";

  /** Gives each test of a suite a new mesh and an empty folder. */
  static forEachTest(): Router {
    const router = new Router();
    let server: Server;
    before(async function () {
      this.timeout(600_000);
      [router.program, router.clock] = [hostAgent(), quickClock(await scratchFolder())];
      ({ server, proxy: router.#proxy } = await proxyTo(() => router.mesh));
      server.on("request", ({ url = "" }) => router.paths.push(new URL(url).pathname));
    });
    beforeEach(async () => {
      [router.#folder, router.mesh, router.paths.length] = [await scratchFolder(), meshWithoutDriver(), 0];
      writeFileSync(router.file("token"), TOKEN);
      writeFileSync(router.file("key"), KEY);
    });
    after(() => void server.close());
    after(removeScratchFolders);
    return router;
  }

  file(name: string): string {
    return join(this.#folder, name);
  }

  lite(words: readonly string[], variables = this.clock(HOUR)): Promise<Ran> {
    const proxy = ["join", "run"].includes(words[0] ?? "") ? [`--proxy=${this.#proxy}`] : [];
    return run("env", ["-C", this.#folder, ...variables, this.program, ...words, "--data=data", ...proxy]);
  }

  join(): Promise<Ran> {
    return this.lite(["join", "--token-file=token", "--key=key"]);
  }

  once(...words: string[]): Promise<Ran> {
    return this.lite(["run", "--out=tls", "--once", ...words]);
  }

  /** Runs a script in which `lite` is the agent with its data folder, the proxy, and a clock that ends after `seconds`. */
  shell(script: string, seconds = HOUR, ...wrapper: string[]): Promise<Ran> {
    const lite = `lite() { ${this.clock(seconds).join(" ")} "$LITE" "$@" --data data --proxy ${this.#proxy}; }`;
    return run("env", ["-C", this.#folder, `LITE=${this.program}`, ...wrapper, "sh", "-c", `${lite}\n${script}`]);
  }

  /** Same as `shell`, with mounts of its own. */
  mounted(script: string, seconds = HOUR): Promise<Ran> {
    return this.shell(script, seconds, "unshare", "-rm");
  }
}
