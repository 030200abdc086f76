/** Gives the writing operations on a registrar's folder one turn each, within a process and between processes. */
import { delayObserver } from "../base/runtime/activity.js";
import { pause } from "../base/runtime/clock.js";
import type { DataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { whileLocked } from "../base/runtime/lock.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { lockRegistrarFolder } from "../fleet/registrar-folder.js";

/** Default time that an operation waits for its turn. It outlasts the provisioning of a million devices. */
export const WAIT_SECONDS = 600;
/**
 * Other processes poll the lock, and would rarely find it free between two turns of a busy session. Such a session
 * therefore leaves it free for more than two of their intervals.
 */
const YIELD = { afterMilliseconds: 2_000, forMilliseconds: 60 } as const;

export class FolderTurns {
  readonly #path: string;
  readonly #waitSeconds: number;
  readonly #queue: WorkQueue;
  #isSwept = false;
  /** When the last turn ended, and when the series of turns without a pause began. */
  #ended = -Infinity;
  #busySince = 0;

  constructor(path: string, waitSeconds: number) {
    this.#path = path;
    this.#waitSeconds = waitSeconds;
    this.#queue = new WorkQueue(1, () => this.#locked(`too many others wait for ${path}`));
  }

  /** Runs `work` with the folder's lock, after all earlier calls. @throws SwarmkeepError `folder-locked` */
  run<T>(work: () => Promise<T>): Promise<T> {
    const end = performance.now() + 1_000 * this.#waitSeconds;
    const isQueued = this.#queue.isBusy;
    return new Promise((resolve, reject) => {
      let isLate = false;
      const giveUp = (): void => {
        isLate = true;
        reject(this.#locked(`${this.#path} is still in use by this process after ${this.#waitSeconds} s`));
      };
      const timer = isQueued ? setTimeout(giveUp, 1_000 * this.#waitSeconds) : undefined;
      const begin = async (): Promise<void> => {
        clearTimeout(timer);
        if (!isLate) resolve(await this.#withLock(end, work));
      };
      this.#queue.run(begin).catch((error: unknown) => {
        clearTimeout(timer);
        reject(error);
      });
    });
  }

  async #withLock<T>(end: number, work: () => Promise<T>): Promise<T> {
    await this.#yieldToOthers();
    const folder = await this.#lock(end);
    try {
      return await work();
    } finally {
      await folder.close();
      this.#ended = performance.now();
    }
  }

  async #yieldToOthers(): Promise<void> {
    const now = performance.now();
    const isContinued = now - this.#ended < YIELD.forMilliseconds;
    if (isContinued && now - this.#busySince < YIELD.afterMilliseconds) return;
    if (isContinued) await pause(YIELD.forMilliseconds);
    this.#busySince = performance.now();
  }

  async #lock(end: number): Promise<DataFolder> {
    let warn = this.#waitSeconds > 0 ? delayObserver() : undefined;
    const attempt = (): Promise<DataFolder> =>
      // A search for temporary files reads the folder of every delivery, so only the first turn makes one.
      lockRegistrarFolder(this.#path, !this.#isSwept).catch((error: unknown) => {
        if (isLocked(error)) {
          warn?.(waitingFor(error.message, `and gives up after ${this.#waitSeconds} s`));
          warn = undefined;
        }
        throw error;
      });
    try {
      const folder = await whileLocked(attempt, end - performance.now());
      this.#isSwept = true;
      return folder;
    } catch (error) {
      throw isLocked(error) ? this.#locked(`after ${this.#waitSeconds} s, ${error.message}`, error) : error;
    }
  }

  #locked(reason: string, cause?: SwarmkeepError): SwarmkeepError {
    return new SwarmkeepError(`the operation got no turn on the registrar's folder: ${reason}`, {
      kind: "environment",
      code: "folder-locked",
      advice: `Nothing was changed; try again later.${cause === undefined ? "" : ` If that process hangs: ${cause.advice}`}`,
      details: { folder: this.#path, ...cause?.details },
      cause,
    });
  }
}

/** Returns the warning of a command that has to wait. @param limit completes the advice */
export function waitingFor(reason: string, limit: string): SwarmkeepError {
  return new SwarmkeepError(`waiting for its turn: ${reason}`, {
    kind: "environment",
    code: "waiting-for-turn",
    advice: `This command continues when that process is done, ${limit}.`,
  });
}

function isLocked(error: unknown): error is SwarmkeepError {
  return error instanceof SwarmkeepError && error.code === "folder-locked";
}
