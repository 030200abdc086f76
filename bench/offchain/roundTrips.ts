/**
 * Number of sequential round trips that a device needs for its certificate, including the connection, and the cost of
 * one unavailable validator.
 */
import type { Agent } from "../../src/device/agent.js";
import type { OffchainFigure } from "../figure.js";
import { median, seconds } from "../ratio.js";
import { withDelayedMesh } from "./delayed-mesh.js";

/** Long enough that the processing time of both sides does not count. */
const COUNTED_MILLISECONDS = 1_000;
const USUAL_MILLISECONDS = 100;
const TURNS = 5;

/** Returns the round trips of the median turn, rounded down. The first turn is warm-up. */
function roundTrips(measured: (agent: Agent) => Promise<number>): () => Promise<number> {
  return () =>
    withDelayedMesh(COUNTED_MILLISECONDS, async ({ newDevice }) => {
      const counts: number[] = [];
      for (let turn = 0; turn <= TURNS; turn++) {
        const taken = await measured(await newDevice());
        if (turn > 0) counts.push(Math.floor((1_000 * taken) / COUNTED_MILLISECONDS));
      }
      return median(counts);
    });
}

const common = { best: undefined, source: undefined } as const;

export const enrolOverRoundTrip: OffchainFigure = {
  ...common,
  operation: "enrolOverRoundTrip",
  unit: "round trips from no trust bundle and no connection to a certificate in both forms, seven validators",
  goal: 4,
  measure: roundTrips((agent) => seconds(async () => void (await agent.enrol()))),
};

export const renewOverRoundTrip: OffchainFigure = {
  ...common,
  operation: "renewOverRoundTrip",
  unit: "round trips from no connection to the next certificate in both forms, seven validators; round trips between validators are not counted",
  goal: 3,
  measure: roundTrips(async (agent) => {
    await agent.enrol();
    return seconds(async () => void (await agent.renew()));
  }),
};

export const enrolWithDeadValidatorOverEnrol: OffchainFigure = {
  ...common,
  operation: "enrolWithDeadValidatorOverEnrol",
  unit: `x the time with all: one of seven validators does not respond, ${USUAL_MILLISECONDS} ms to each`,
  goal: 1.3,
  measure: () =>
    withDelayedMesh(USUAL_MILLISECONDS, async ({ newDevice, silence }) => {
      const ratios: number[] = [];
      const enrol = async (): Promise<number> => {
        const agent = await newDevice();
        return seconds(async () => void (await agent.enrol()));
      };
      for (let turn = 0; turn <= TURNS; turn++) {
        silence([]);
        const usual = await enrol();
        silence([1 + turn]);
        const withDead = await enrol();
        if (turn > 0) ratios.push(withDead / usual);
      }
      return median(ratios);
    }),
};
