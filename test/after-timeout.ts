import { mock } from "node:test";

/**
 * Lets the time limit of a request expire at once. The limit can then be long enough for the other requests of a test,
 * which have to succeed on a busy machine too.
 * @param send has to set its timer without waiting for the network
 */
export async function afterTimeout<T>(milliseconds: number, send: () => Promise<T>): Promise<T> {
  mock.timers.enable({ apis: ["setTimeout"] });
  try {
    const outcome = send();
    await new Promise(setImmediate);
    mock.timers.tick(milliseconds);
    return outcome;
  } finally {
    mock.timers.reset();
  }
}
