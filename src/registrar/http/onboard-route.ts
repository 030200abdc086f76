/** The route of `onboard`. It can create a fleet, so its token needs all fleets. */
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import { notPermitted } from "./access.js";
import { INDEX, WARNINGS } from "./device-schemas.js";
import { ADD_LIMITS } from "../line/limits.js";
import { DRY_RUN, PROFILE_CHOICE, REVIEW } from "./profile-routes.js";
import {
  ALLOW_OVERLAP,
  BATCH,
  DEVICE_TERMS,
  FLEET,
  GRANT,
  LASTING_NAMES,
  NEW_FLEET,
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
      update: s.boolean("Store the given cells of devices that are registered already; fields that are not given stay"),
      allowSimilarSerials: s.boolean(
        "Add a device although its serial number equals that of a device that is not given, but for leading zeros or an exponent",
      ),
      tokenLifetimeSeconds: s.integer("Validity of new tokens; by default one day", 60, MAXIMUM_CODE_LIFETIME),
      scope: {
        ...SCOPE,
        description: "Scope of the new devices; by default the fleet's, at first its name below the grant's group",
      },
      allowOverlap: ALLOW_OVERLAP,
      newFleet: NEW_FLEET,
      lifetimeSeconds: DEVICE_TERMS.lifetimeSeconds,
      deviceClass: DEVICE_TERMS.deviceClass,
      lastingNames: LASTING_NAMES,
      grant: GRANT,
      quota: QUOTA,
      profile: {
        ...PROFILE_CHOICE,
        description:
          "The profile of a new fleet: client, server, peer, or the content of a profile file, which needs the right set-profile too",
      },
      dryRun: DRY_RUN,
    },
  ),
  answer: s.object(
    {
      fleet: { ...FLEET, description: "Number of the fleet; 0 in a dry run for a new one" },
      added: s.integer("Number of devices that this request has registered"),
      updated: s.integer("Number of devices whose cells this request has changed; 0 without update"),
      changes: s.list(
        "The first 1,000 cells in which the given devices differed from the inventory; only update stores them",
        s.object({
          index: INDEX,
          serialNumber: s.string("As it was registered"),
          column: s.string("`MAC address`, `name`, or the heading of another column"),
          from: s.string("The inventory's value"),
          to: s.string("The request's value"),
        }),
      ),
      changedCells: s.integer("Number of all such cells"),
      isChanged: s.boolean("False if no device was registered or updated, and no token issued"),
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
    },
    { preview: s.object(REVIEW) },
  ),
  async perform(call) {
    const { reissue, devices, profile } = call.body;
    // A file can claim the groups and usages that the registrar was granted for its other fleets.
    if (typeof profile === "object" && !call.operations.includes("set-profile"))
      throw notPermitted(call.caller, "the operation set-profile, which a profile that is not built in needs too");
    const all = devices.map(({ serialNumber }) => `serial:${serialNumber}`);
    return write(call, "onboard", { ...call.body, reissue: reissue === "all" ? all : reissue === "stranded" });
  },
});
