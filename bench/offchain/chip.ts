/** The C library on an emulated Cortex-M4. */
import type { OffchainFigure } from "../figure.js";

/** Loaded from the sources, since the build has none of the vectors' tools. */
const FIGURES = new URL("../../../test/embedded/chip/figures.ts", import.meta.url).href;
const MILLION = "million instructions";

async function measure(): Promise<Record<string, number>> {
  return ((await import(FIGURES)) as { chipFigures(): Promise<Record<string, number>> }).chipFigures();
}

export const chip: readonly OffchainFigure[] = (
  [
    ["chipFlashKilobytes", "kB of flash on a Cortex-M4, without the SDK's PSA and TLS", 100],
    ["chipRamKilobytes", "kB of stack and work area on a Cortex-M4", 18],
    ["chipRenewalMillionInstructions", `${MILLION} for a renewal`, 20],
    ["chipNeighbourMillionInstructions", `${MILLION} to verify a neighbour under a known head`, 35],
    ["chipJoinMillionInstructions", `${MILLION} from the token to the certificate and its standing`, undefined],
    ["chipLongestCallMillionInstructions", `${MILLION} in the longest call`, undefined],
    ["chipPsaHeapKilobytes", "kB of heap that the PSA of mbed TLS takes besides, without TLS", undefined],
  ] as const
).map(([operation, unit, goal]) => {
  return { operation, unit, goal, measure, requires: "arm-none-eabi-gcc", best: undefined, source: undefined };
});
