/** The routes below one fleet. Each confines its operation to that fleet, so that no name finds another's device. */
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import { ADD_LIMITS } from "../line/limits.js";
import { PAGE_LIMIT, list } from "../operations/list.js";
import { show } from "../operations/show.js";
import { notPermitted } from "./access.js";
import { DEVICE_REPORT, DEVICE_STATUS, INDEX, STATE, WARNINGS } from "./device-schemas.js";
import { LIMITS } from "./limits.js";
import {
  BATCH,
  DEVICE,
  DEVICE_TERMS,
  FLEET,
  KEY,
  REASON,
  ROW,
  SCOPE,
  SERIAL_NUMBER,
  lifetime,
} from "./request-schemas.js";
import { type Route, route, write } from "./route.js";
import * as s from "./schema.js";

const IN_FLEET = s.object({ fleet: FLEET });
const CODE_LIFETIME = s.integer("Validity of a code; by default one day", 60, MAXIMUM_CODE_LIFETIME);
const MISSED = s.list("The validators that did not take the codes or names; a quorum has them", s.string("An account"));
const PROVISIONING = s.nullable(s.string("Content of the agent's provisioning file; null for clients of EST"));
const DEVICES = s.list("The devices", DEVICE, LIMITS.devices);
const CHANGE = {
  already: s.list("The devices that were in this state before", INDEX),
  transactions: s.list(
    "Empty if nothing has changed",
    s.named(
      "Transaction",
      s.object({ hash: s.string("Its hash"), block: s.integer("Its block"), gasUsed: s.integer("Its gas") }),
    ),
  ),
  warnings: WARNINGS,
};

function within<Fields>({ fleet }: { readonly fleet: number }, fields: Fields) {
  return { ...fields, fleet, withinFleets: [fleet] };
}

const ADD = route({
  operation: "add",
  summary: "Register devices in the fleet; simultaneous requests share one transaction",
  method: "POST",
  url: "/v1/fleets/:fleet/devices",
  params: IN_FLEET,
  body: s.object(
    {
      devices: s.list(
        "Either all have a key, or none has: they then make it at first boot",
        s.object({ serialNumber: SERIAL_NUMBER }, ROW),
        ADD_LIMITS.devices,
      ),
    },
    {
      withCodes: s.boolean("Whether each device gets a one-time code"),
      codeLifetimeSeconds: CODE_LIFETIME,
      scope: SCOPE,
      ...DEVICE_TERMS,
    },
  ),
  answer: s.object({
    fleet: FLEET,
    batch: s.string("Name of the batch, which simultaneous requests share"),
    devices: s.list(
      "The registered devices, in the order of the request",
      s.object({
        serialNumber: s.string("As in the request"),
        index: INDEX,
        code: s.nullable(s.string("A secret; null without `withCodes`")),
        provisioning: PROVISIONING,
      }),
    ),
    refused: s.list(
      "The devices that are left out; if all are, the answer is the error of the first",
      s.object({
        position: s.integer("In the request's `devices`, from 0"),
        code: s.string("Name of the error, such as serial-taken"),
        message: s.string("What is wrong"),
        advice: s.string("The next step"),
      }),
    ),
    expires: s.nullable(s.integer("End of the codes")),
    missed: MISSED,
    warnings: WARNINGS,
  }),
  perform: (call) => write(call, "add", within(call.params, call.body)),
});

const LIST = route({
  operation: "list",
  summary: "List the fleet's devices that match all given conditions, a page at a time",
  method: "GET",
  url: "/v1/fleets/:fleet/devices",
  params: IN_FLEET,
  query: s.object(
    {},
    {
      cursor: s.text("`next` of the previous page", 13, "^[0-9]+$"),
      limit: s.integer(`The most devices in the page; by default ${PAGE_LIMIT.default}`, 1, PAGE_LIMIT.maximum),
      batch: BATCH,
      states: s.list("Only devices in one of these states", STATE, 16),
      refused: s.boolean("Only devices that were refused after their newest certificate"),
      cloned: s.boolean("Only devices of which two keys keep renewing, or two parties take joint keys"),
      reenrolled: s.boolean("Only devices that had a certificate, and then enrolled with another key"),
      expiresWithin: s.integer("Only devices whose certificate ends within this number of seconds"),
      search: s.text("A part of any cell of the inventory", 256),
    },
  ),
  answer: s.object({
    devices: s.list("In the order of their indexes", DEVICE_STATUS),
    next: s.nullable(s.string("The cursor of the next page; null on the last one")),
    warnings: WARNINGS,
  }),
  perform: ({ session, params, query }) => list(session, within(params, query)),
});

const SHOW = route({
  operation: "show",
  summary: "Report everything about one device",
  method: "GET",
  url: "/v1/fleets/:fleet/devices/:device",
  params: s.object({ fleet: FLEET, device: DEVICE }),
  answer: s.object({ device: DEVICE_REPORT, now: s.integer("Time of the device's state"), warnings: WARNINGS }),
  perform: ({ session, params }) => show(session, within(params, { device: params.device })),
});

const CODE = route({
  operation: "code",
  summary: "Create a one-time code for a device's enrolment by EST or at first boot",
  method: "POST",
  url: "/v1/fleets/:fleet/code",
  params: IN_FLEET,
  body: s.object({ device: DEVICE }, { key: KEY, scope: SCOPE, lifetimeSeconds: CODE_LIFETIME }),
  answer: s.object({
    batch: s.string("Name of the device's batch"),
    codes: s.list("One entry", s.object({ index: INDEX, code: s.string("A secret") })),
    expires: s.integer("End of the code"),
    missed: MISSED,
    firstBoot: s.nullable(DEVICE_TERMS.firstBoot),
    warnings: WARNINGS,
  }),
  perform: (call) => write(call, "code", within(call.params, call.body)),
});

const HOLD = route({
  operation: "hold",
  summary: "Suspend devices until they are released",
  method: "POST",
  url: "/v1/fleets/:fleet/hold",
  params: IN_FLEET,
  body: s.object({ devices: DEVICES }),
  answer: s.object({ held: s.list("The devices that this request has put on hold", INDEX), ...CHANGE }),
  perform: (call) => write(call, "hold", within(call.params, call.body)),
});

const RELEASE = route({
  operation: "release",
  summary: "End the holds of devices",
  method: "POST",
  url: "/v1/fleets/:fleet/release",
  params: IN_FLEET,
  body: s.object({ devices: DEVICES }),
  answer: s.object({
    released: s.list("The devices whose hold this request has ended", INDEX),
    heldForAttestation: s.list("The devices that verifiers refuse until they pass an attestation", INDEX),
    ...CHANGE,
  }),
  perform: (call) => write(call, "release", within(call.params, call.body)),
});

const REVOKE = route({
  operation: "revoke",
  summary: "Revoke devices permanently",
  method: "POST",
  url: "/v1/fleets/:fleet/revoke",
  params: IN_FLEET,
  body: s.object({ devices: DEVICES }, { reason: REASON }),
  answer: s.object({ revoked: s.list("The devices that this request has revoked", INDEX), ...CHANGE }),
  perform: (call) => write(call, "revoke", within(call.params, call.body)),
});

const REPLACE = route({
  operation: "replace",
  summary:
    "Revoke a device permanently, and add a successor with its names and a new key; a spare keeps its own serial number, and needs the right add or onboard too",
  method: "POST",
  url: "/v1/fleets/:fleet/replace",
  params: IN_FLEET,
  body: s.object(
    { device: DEVICE },
    {
      spare: s.object({ serialNumber: SERIAL_NUMBER }, { mac: ROW.mac }),
      key: KEY,
      credential: s.oneOf("Asks for a one-time code for EST, or an ACME credential", ["code", "acme"]),
      lifetimeSeconds: lifetime("Validity of the credential; by default a day for a code, and 365 days for ACME"),
      reason: REASON,
    },
  ),
  answer: s.object({
    fleet: FLEET,
    predecessor: s.integer("Index of the revoked device"),
    successor: s.integer("Index of the new device"),
    batch: s.string("Name of the batch that contains only the successor"),
    isRepeated: s.boolean("Whether an earlier request had registered the successor"),
    provisioning: PROVISIONING,
    code: s.nullable(s.object({ code: s.string("A secret"), expires: s.integer("End of the code") })),
    acme: s.nullable(
      s.object({
        keyId: s.string("Of the external account binding"),
        hmacKey: s.string("A secret"),
        expires: s.integer("End of the credential"),
      }),
    ),
    hasFactoryKey: s.boolean("Whether the successor can enrol by EST with its factory certificate"),
    warnings: WARNINGS,
  }),
  async perform(call) {
    // Patterns turn a serial number into names, and `replace` alone obtains only names that a device has.
    if (call.body.spare !== undefined && !call.operations.some((one) => one === "add" || one === "onboard"))
      throw notPermitted(call.caller, "the operation add or onboard, which a spare needs besides replace");
    return write(call, "replace", within(call.params, call.body));
  },
});

const ROTATE_SHARDS = route({
  operation: "rotate-shards",
  summary:
    "After an alert, post the fleet's joint shards as a new version and end the earlier ones, without invalidating them",
  method: "POST",
  url: "/v1/fleets/:fleet/rotate-shards",
  params: IN_FLEET,
  body: s.object({}),
  answer: s.object({
    fleet: FLEET,
    version: s.integer("The version in force, with the same settings and limits"),
    validUntil: s.integer("Its end"),
    endedVersion: s.integer("The version that has ended"),
    warnings: WARNINGS,
  }),
  perform: (call) => write(call, "rotateShards", within(call.params, {})),
});

export const FLEET_ROUTES: readonly Route[] = [ADD, LIST, SHOW, CODE, HOLD, RELEASE, REVOKE, REPLACE, ROTATE_SHARDS];
