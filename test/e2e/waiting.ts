/** Waits for changes in other processes, and common names of the end-to-end tests. */
export const PASSPHRASE = "an end to end test";
/** Limit for a validator's health, which a busy process reports late. */
export const HEALTH_MILLISECONDS = 20_000;

/**
 * Repeats `look` until it returns a value, and returns it.
 * @throws Error with `what` and the last error of `look`, after `seconds`.
 */
export async function eventually<T>(what: string, look: () => Promise<T | undefined>, seconds = 90): Promise<T> {
  const began = performance.now();
  const deadline = began + 1000 * seconds;
  let last: unknown = "it was not so yet";
  for (;;) {
    const asked = performance.now();
    try {
      const found = await look();
      if (found !== undefined) return found;
    } catch (error) {
      last = error;
    }
    if (performance.now() > deadline) {
      throw new Error(`it did not come about in ${seconds} s that ${what}: ${String(last)}`, { cause: last });
    }
    // Looks take the processor from what they wait for: rarer in a long wait, and if each one is a command.
    const now = performance.now();
    const pause = Math.max(100, Math.min((now - began) / 10, 500), Math.min(now - asked, 2_000));
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}
