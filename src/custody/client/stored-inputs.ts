/** Schemas of the stored inputs from which a key's custodians were chosen and weighed. */
import * as v from "../../base/encoding/schema.js";
import { ATTESTATION_STATES } from "../core/attested.js";
import type { ChoiceInputs } from "../core/choice.js";
import { type WeightInputs, weighCustodians } from "../core/weights.js";

const OBSERVATION = v.looseObject({
  by: v.string(),
  of: v.string(),
  ...v.each(["correct", "failed", "wrong", "latency", "deviation", "time"], v.number()),
});
const TRUST = v.looseObject({
  self: v.string(),
  time: v.number(),
  observations: v.array(OBSERVATION),
  seeds: v.pipe(
    v.array(v.tuple([v.string(), v.number()])),
    v.transform((seeds) => new Map(seeds)),
  ),
});
const CUSTODIAN = { pin: v.string(), endpoint: v.string(), operator: v.optional(v.string()) };
const CANDIDATE = v.looseObject({
  ...CUSTODIAN,
  ...v.each(["region", "version", "problem"], v.optional(v.string())),
  ...v.each(["load", "latency", "bandwidth"], v.optional(v.number())),
  attestation: v.optional(v.oneOf(ATTESTATION_STATES)),
  isAttested: v.optional(v.boolean()),
});

export const CHOICE: v.Schema<ChoiceInputs> = v.looseObject({
  count: v.number(),
  shares: v.exactOptional(v.number()),
  threshold: v.number(),
  candidates: v.array(CANDIDATE),
  trust: TRUST,
});

const WEIGHING: v.Schema<WeightInputs> = v.looseObject({
  shares: v.number(),
  threshold: v.number(),
  custodians: v.array(v.looseObject(CUSTODIAN)),
  trust: TRUST,
});

export const WEIGHINGS = v.array(v.pipe(WEIGHING, v.check(canBeWeighed, "a possible division of shares")));

function canBeWeighed(inputs: WeightInputs): boolean {
  try {
    weighCustodians(inputs);
    return true;
  } catch {
    return false;
  }
}
