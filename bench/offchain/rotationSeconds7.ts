/**
 * Processor time of all members for a rotation among seven, each in its own process, from the freeze to the next
 * committee in office: the ceremony, its transactions, and everything else that members do meanwhile.
 */
import { until } from "../../src/local/local-mesh.js";
import type { OffchainFigure } from "../figure.js";
import { withLocalMesh } from "./local-mesh.js";
import { processorTime } from "./processor-time.js";

/** The first rotations are not counted: they include opening connections and compiling code. */
const COUNTED_FROM = 3n;
const COUNTED = 3n;
const MAXIMUM_SECONDS = 300;

export const rotationSeconds7: OffchainFigure = {
  operation: "rotationSeconds7",
  unit: "s of processor time of all seven members for one rotation",
  goal: 4.35,
  best: undefined,
  source: undefined,
  measure: () =>
    withLocalMesh(async ({ ledger, running }) => {
      const { rotation, groupKeys } = ledger.contracts;
      const used = async (): Promise<number> => {
        const times = await Promise.all(running.validators.map(({ pid }) => processorTime(pid)));
        return times.reduce((sum, time) => sum + time, 0) / 1000;
      };
      let sum = 0;
      for (let epoch = COUNTED_FROM; epoch < COUNTED_FROM + COUNTED; epoch++) {
        await until(running, `epoch ${epoch} is frozen`, MAXIMUM_SECONDS, async () => {
          return (await rotation.queryFilter(rotation.filters.Frozen(epoch))).length > 0;
        });
        const before = await used();
        await until(running, `epoch ${epoch} begins`, MAXIMUM_SECONDS, async () => (await groupKeys.epoch()) >= epoch);
        sum += (await used()) - before;
      }
      return sum / Number(COUNTED);
    }),
};
