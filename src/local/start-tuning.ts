/** Settings of V8 for the processes of a local mesh, which run most of their code only a few times. */
import { setFlagsFromString } from "node:v8";

/** Node's option for a young generation that need not grow first. Unlike most options of V8, it keeps all caches valid. */
export const ROOMY_HEAP = "--min-semi-space-size=16";

/**
 * Lets V8 optimise a function only after ten times as many calls, and collect less often. Call it after loading: Node
 * rejects code that was compiled with other settings.
 */
export function tuneForColdCode(): void {
  setFlagsFromString("--invocation-count-for-maglev=4000");
  setFlagsFromString("--invocation-count-for-turbofan=30000");
  setFlagsFromString("--heap-growing-percent=150");
}
