/** Schemas of the answers about a device (src/fleet/answers/answers.ts). */
import { DEVICE_STATES } from "../../fleet/answers/answers.js";
import * as s from "./schema.js";

export const INDEX = s.integer("The device's number in the mesh");
export const WARNINGS = s.list("Problems that did not stop the operation", s.string("A sentence for people"));
export const STATE = s.named("DeviceState", s.oneOf("See docs/protocol/device-lists.md, section 7", DEVICE_STATES));

const CERTIFICATE = s.named(
  "Certificate",
  s.object(
    {
      serial: s.string("In hexadecimal"),
      kind: s.string("The enrolment protocol: own, est, acme, coap or unknown"),
      notBefore: s.integer("Start of the validity"),
      expires: s.integer("End of the validity"),
    },
    {
      enrolledBy: s.string("In a device's report: the proof, if the certificate is from an enrolment"),
      forwardedBy: s.list(
        "In a device's report: the validators that sent the request to the signers",
        s.object({ seat: s.integer("Its seat at that time"), account: s.string("Its account") }),
      ),
    },
  ),
);
const CERTIFICATES = s.list("The certificates that validators still retain, newest first", CERTIFICATE);

const REFUSAL = s.named(
  "Refusal",
  s.object({
    time: s.integer("When a validator refused a request of the device"),
    code: s.string("Name of the error"),
    reason: s.string("The validator's text, which is not trusted"),
    remedy: s.string("The next step"),
    isProven: s.boolean("Whether the request was authenticated"),
    isConfirmed: s.boolean("Whether more than f validators report it"),
  }),
);

const REVOCATION = s.named(
  "Revocation",
  s.object({
    kind: s.oneOf("Only `revoked` is permanent", ["revoked", "held", "held-for-attestation"]),
    reason: s.nullable(s.string("The reason's name in RFC 5280; null for a hold")),
    block: s.integer("The ledger's block"),
    time: s.integer("Time of that block"),
  }),
);

const STATUS_FIELDS = {
  index: INDEX,
  fleet: s.integer("Number of its fleet"),
  batch: s.nullable(s.string("Name of its batch; null if the registrar's folder lacks the batch")),
  serialNumber: s.nullable(s.string("From the inventory")),
  mac: s.nullable(s.string("From the inventory")),
  name: s.nullable(s.string("From the inventory")),
  columns: s.record("Its other cells in the inventory, by their headings", s.string("A cell")),
  state: STATE,
  certificate: s.nullable(CERTIFICATE),
  lastIssued: s.nullable(s.integer("Start of the newest certificate")),
  lastRefusal: s.nullable(REFUSAL),
};
const CLONE = s.named(
  "CloneWarning",
  s.object(
    {
      keys: s.list("Two keys of the device that keep renewing", s.string("SHA-256 of the SubjectPublicKeyInfo")),
      renewed: s.list("When each of them has renewed", s.integer("A time")),
      remedy: s.string("The next step"),
    },
    {
      mayBeReplay: s.boolean("Set if a renewal had no handshake, and so may be a replay"),
      secondHolder: s.integer(
        "When validators last found that two parties take its joint keys. Both lists can then be empty",
      ),
    },
  ),
);
const REENROLMENT = s.named(
  "ReenrolmentWarning",
  s.object({
    key: s.string("SHA-256 of the SubjectPublicKeyInfo of another key that was enrolled as the device"),
    time: s.integer("Start of its certificate"),
    proof: s.string("Such as code, factory-certificate or manifest-key"),
    remedy: s.string("The next step"),
  }),
);
const KEY_WARNINGS = { clone: CLONE, reenrolment: REENROLMENT };
export const DEVICE_STATUS = s.named("DeviceStatus", s.object(STATUS_FIELDS, KEY_WARNINGS));

const ATTESTATION = s.object({
  state: s.oneOf("Its standing", ["not-required", "never-attested", "good", "failed", "lapsed", "unknown"]),
  attested: s.nullable(s.integer("Time of its last attestation record")),
  deadline: s.nullable(s.integer("Time by which it has to attest again")),
});

const SHARDS = s.object(
  {
    version: s.integer("The newest version of the fleet's shards"),
    state: s.oneOf("Its state", ["pending", "active", "grace", "ended", "invalidated", "excluded"]),
    threshold: s.integer("Shards that rebuild a key"),
    shards: s.integer("Shards of each key"),
    validUntil: s.integer("End of the version"),
  },
  { joint: s.boolean("Set for joint shards; threshold and shards are then 0") },
);

const RELATED = s.named(
  "RelatedDevice",
  s.object({
    index: INDEX,
    serialNumber: STATUS_FIELDS.serialNumber,
    state: STATE,
    certificates: CERTIFICATES,
    revocation: s.nullable(REVOCATION),
  }),
);

export const DEVICE_REPORT = s.named(
  "DeviceReport",
  s.object(
    {
      ...STATUS_FIELDS,
      certificates: CERTIFICATES,
      lastRenewal: s.nullable(s.integer("Start of the newest certificate, if the device has renewed")),
      revocation: s.nullable(REVOCATION),
      attestation: ATTESTATION,
      shards: s.nullable(SHARDS),
      predecessor: s.nullable(RELATED),
      successor: s.nullable(RELATED),
    },
    KEY_WARNINGS,
  ),
);
