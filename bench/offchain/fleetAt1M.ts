/** A million devices with the settings of docs/begin/production.md and the shipped units. The parts are in `shipped`. */
import type { OffchainFigure } from "../figure.js";
import { SERVED_GOAL, SERVED_MILLISECONDS } from "./arrivals.js";
import { measureCommands } from "./shipped/fleet-commands.js";
import { measureWeeklyCheck } from "./shipped/weekly-check.js";
import { measureWholeFleet } from "./shipped/whole-fleet.js";
import { measureWholePasses } from "./shipped/whole-passes.js";

const ROWS: readonly Omit<OffchainFigure, "best" | "source">[] = [
  {
    operation: "shippedValidatorMegabytes",
    unit: "MB, the highest peak of four validators with a million devices that have all joined within a day",
    goal: 400,
    measure: measureWholeFleet,
  },
  {
    operation: "shippedStartOverEmpty",
    unit: "times the processor time of a validator's start without devices",
    goal: 3,
    measure: measureWholeFleet,
  },
  {
    operation: "shippedValidatorCores",
    unit: "cores of the busiest of those validators over a day, with 100 gateways, the registrar, the explorer, scrapes and a handover",
    goal: 0.3,
    measure: measureWholeFleet,
  },
  {
    operation: "shippedHandoverMegabytes",
    unit: "MB of traffic for their handover, if the members stay",
    goal: 20,
    measure: measureWholeFleet,
  },
  {
    operation: "handoverOverSteady",
    unit: `agents that renew within ${SERVED_MILLISECONDS / 1000} s during that handover, for each one before it`,
    goal: SERVED_GOAL,
    atLeast: true,
    measure: measureWholeFleet,
  },
  {
    operation: "weeklyCheckMegabytes",
    unit: "MB of traffic for their handover, if it includes the weekly check of all records",
    goal: undefined,
    measure: measureWeeklyCheck,
  },
  {
    operation: "weeklyCheckProcessorSeconds",
    unit: "s of processor time of the busiest validator for that handover",
    goal: undefined,
    measure: measureWeeklyCheck,
  },
  {
    operation: "shippedRegistrarGigabytes",
    unit: "GB, the final size of the registrar's folder for that million, with the default retention of the audit record",
    goal: 15,
    measure: async (size) => (await measureWholePasses(size)).shippedRegistrarGigabytes,
  },
  {
    operation: "addOneOverEmpty",
    unit: "times the processor time: `fleet add` of one row to a fleet of 50,000, over the same to an empty one",
    goal: 2,
    measure: measureCommands,
  },
  {
    operation: "revoke5000OverOne",
    unit: "times the processor time: `revoke` of 5,000 of those devices by serial number, over that of one",
    goal: 5,
    measure: measureCommands,
  },
];

export const fleetAt1M: readonly OffchainFigure[] = ROWS.map((row) => ({ ...row, best: undefined, source: undefined }));
