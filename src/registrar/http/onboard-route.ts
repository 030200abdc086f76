/** The route of `onboard`. It can create a fleet, so its token needs all fleets. */
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import { INDEX, WARNINGS } from "./device-schemas.js";
import { ADD_LIMITS } from "../line/limits.js";
import {
  BATCH,
  DEVICE_TERMS,
  FLEET,
  GRANT,
  LASTING_NAMES,
  QUOTA,
  ROW,
  SCOPE,
  SERIAL_NUMBER,
} from "./request-schemas.js";
import { type Route, route, write } from "./route.js";
import * as s from "./schema.js";

export const ONBOARD: Route = route({
  operation: "onboard",
  summary: "Register the devices that a named fleet lacks, and return the join tokens of all given devices",
  method: "POST",
  url: "/v1/join-tokens",
  body: s.object(
    {
      name: { ...BATCH, description: "Name of the fleet, which the first request creates" },
      devices: s.list(
        "Either all have a key, or none has: they then make it when they join",
        s.object({ serialNumber: SERIAL_NUMBER }, ROW),
        ADD_LIMITS.devices,
      ),
    },
    {
      reissue: s.oneOf("The given devices that get a new token: all, or those that can neither renew nor use theirs", [
        "all",
        "stranded",
      ]),
      tokenLifetimeSeconds: s.integer("Validity of new tokens; by default one day", 60, MAXIMUM_CODE_LIFETIME),
      scope: SCOPE,
      lifetimeSeconds: DEVICE_TERMS.lifetimeSeconds,
      deviceClass: DEVICE_TERMS.deviceClass,
      lastingNames: LASTING_NAMES,
      grant: GRANT,
      quota: QUOTA,
    },
  ),
  answer: s.object({
    fleet: FLEET,
    added: s.integer("Number of devices that this request has registered"),
    isChanged: s.boolean("False if no device was registered and no token issued"),
    tokens: s.list(
      "The newest token of each given device that has one here and is not revoked, in the order of the indexes",
      s.object({
        serialNumber: s.string("As it was registered"),
        index: INDEX,
        token: s.string("For `swarmkeep device join`; a secret, unless the device's public key is listed"),
        expires: s.nullable(s.integer("End of the token; null if the device's public key is listed")),
        isNew: s.boolean("Whether this request has issued it"),
      }),
    ),
    missed: s.list("The validators that did not take the codes; a quorum has them", s.string("An account")),
    warnings: WARNINGS,
  }),
  perform(call) {
    const { reissue, devices } = call.body;
    const all = devices.map(({ serialNumber }) => `serial:${serialNumber}`);
    return write(call, "onboard", { ...call.body, reissue: reissue === "all" ? all : reissue === "stranded" });
  },
});
