/** The routes that create and register batches. */
import { JOIN_METHOD_BITS, type JoinMethod } from "../../ca/client/provisioning/provisioning.js";
import { MAXIMUM_SCOPES } from "../../operator/proposals/kinds/grant.js";
import { expectNoSuccessorName } from "../replacement/successor.js";
import { INDEX, WARNINGS } from "./device-schemas.js";
import { LIMITS } from "./limits.js";
import { ONBOARD } from "./onboard-route.js";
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
  lifetime,
} from "./request-schemas.js";
import { type Route, route, write } from "./route.js";
import * as s from "./schema.js";

const RANGE = { base: { ...INDEX, description: "Index of the first device" }, count: s.integer("Number of devices") };

const PROVISION = route({
  operation: "provision",
  summary: "Create a batch in the registrar's folder, from `devices` or from numbers of keys to generate",
  method: "POST",
  url: "/v1/batches",
  body: s.object(
    { batch: BATCH, scope: SCOPE },
    {
      devices: s.list(
        "The devices in the order of their indexes; either all have a key, or none has",
        s.object({}, { serialNumber: SERIAL_NUMBER, ...ROW }),
        LIMITS.devices,
      ),
      join: s.oneOf(
        "How `devices` join; by default identity-key. For devices without a key, it has their keys generated here instead of at first boot",
        Object.keys(JOIN_METHOD_BITS) as JoinMethod[],
      ),
      ...DEVICE_TERMS,
      identityKeys: s.integer("Number of devices whose identity key is generated", 0, LIMITS.devices),
      preSharedKeys: s.integer("Number of devices that join with a pre-shared key", 0, LIMITS.devices),
      keyType: s.oneOf("Type of generated keys; by default ed25519", ["ed25519", "p256"]),
      lastingNames: LASTING_NAMES,
    },
  ),
  answer: s.object({
    batch: s.string("Name of the batch"),
    ...RANGE,
    manifestRoot: s.string("In hexadecimal"),
    shardRoots: s.boolean("Whether the deliveries contain shard roots, which forbids `rebase`"),
    isGranted: s.boolean("Whether a grant of the registrar covers the scope"),
    warnings: WARNINGS,
  }),
  async perform(call) {
    expectNoSuccessorName(call.body.batch);
    return write(call, "provision", call.body);
  },
});

const TERMS = s.object(
  {},
  {
    grant: GRANT,
    scopes: s.list("By default the scope of the batch", SCOPE, MAXIMUM_SCOPES),
    allowOverlap: ALLOW_OVERLAP,
    newFleet: NEW_FLEET,
    maximumLifetimeSeconds: lifetime("Longest lifetime of certificates; by default that of the batch"),
    quota: QUOTA,
    graceSeconds: {
      ...lifetime("How long after its expiry a certificate can be renewed; by default 366 days"),
      minimum: 1,
    },
    compactOnly: s.boolean("Registers the fleet even if its lifetime and quota rule out X.509 certificates"),
    csr: s.boolean(
      "Permits enrolment by EST, CoAP or PKCS#10; by default only if the batch has such devices, certificates or pre-shared keys",
    ),
  },
);

const REGISTER = route({
  operation: "register",
  summary: "Put a batch on the ledger: as a new fleet with `terms`, or appended to `fleet`",
  method: "POST",
  url: "/v1/batches/:batch/register",
  params: s.object({ batch: BATCH }),
  body: s.object(
    {},
    { fleet: FLEET, terms: TERMS, rebase: s.boolean("Renumbers the devices if other batches were registered first") },
  ),
  answer: s.object({
    fleet: FLEET,
    batchNumber: s.integer("Position of the batch in its fleet, from 0"),
    ...RANGE,
    grant: s.integer("Number of the fleet's grant"),
    left: s.integer("Devices that the grant still permits"),
    gasUsed: s.nullable(s.integer("Null if the batch was already on the ledger")),
    x509Problem: s.nullable(s.string("Why the fleet gets no X.509 certificates")),
    uploads: s.list(
      "The channel keys that each validator has of a batch with pre-shared keys",
      s.object({ account: s.string("The validator"), keys: s.integer("Number of keys") }),
    ),
    warnings: WARNINGS,
  }),
  async perform(call) {
    expectNoSuccessorName(call.params.batch);
    return write(call, "register", { ...call.body, batch: call.params.batch });
  },
});

export const BATCH_ROUTES: readonly Route[] = [PROVISION, REGISTER, ONBOARD];
