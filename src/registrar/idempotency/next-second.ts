import { pause } from "../../base/runtime/clock.js";

/**
 * Waits before a continued request sends codes. The interrupted attempt may have sent codes that nobody has seen, and
 * validators replace a first-boot code only by one of a later second.
 */
export function untilNextSecond(): Promise<void> {
  return pause(1_002 - (Date.now() % 1_000));
}
