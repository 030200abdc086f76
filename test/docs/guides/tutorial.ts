/** A new user who follows the tutorial, in two terminals and with an empty home folder. */
import { join } from "node:path";

import { freePorts } from "../../../src/base/net/free-ports.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { type Readers, follow } from "./follow.js";
import { TUTORIAL } from "./pages.js";
import { type Step, stepsOf } from "./steps.js";
import { Terminal } from "./terminal.js";

export interface TutorialMesh {
  /** Data folder of `up`. */
  readonly folder: string;
  /** Its output up to the last command that it suggests. */
  readonly printed: string;
  /** Runs the steps of the tutorial after the start, or those of another page, in the second terminal. */
  follow(page: string, isWanted?: (step: Step) => boolean): Promise<void>;
  readonly terminal: Terminal;
  close(): Promise<void>;
}

/**
 * Runs the first step, which starts `up`.
 * @param path has the program, and the Node for it
 * @param installed the folder of its package, in place of a global installation
 */
export async function startTutorial(path: string, installed = process.cwd()): Promise<TutorialMesh> {
  const [home, work] = [await scratchFolder(), await scratchFolder()];
  const variables = { HOME: home, PATH: path, NODE_COMPILE_CACHE: await scratchFolder() };
  const [first, second] = [1, 2].map(() => new Terminal(work, variables)) as [Terminal, Terminal];
  const close = async (): Promise<void> => {
    await second.close();
    await first.stopJobs().finally(() => first.close());
  };
  try {
    const start = stepsOf(TUTORIAL).slice(0, 1);
    const untilLastLine = start.map((step) => ({ ...step, prints: [...step.prints, / cert verify .*\n/] }));
    const printed = (await follow(untilLastLine, { own: first }))?.output() ?? "";
    const [, explorer] = /^explorer +http:\/\/(\S+)$/m.exec(printed) ?? [];
    if (explorer === undefined) throw new Error(`up names no explorer: ${printed}`);
    const [port = 0] = await freePorts(1);
    const replaced = { ":8443": `:${port}`, "127.0.0.1:8480": explorer, "$(npm root --global)/swarmkeep": installed };
    const readers: Readers = { own: second, replaced };
    return {
      folder: join(home, ".swarmkeep", "own-mesh"),
      printed,
      terminal: second,
      async follow(page, isWanted = () => true) {
        const steps = stepsOf(page).slice(page === TUTORIAL ? 1 : 0);
        await follow(steps.filter(isWanted), readers);
      },
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
