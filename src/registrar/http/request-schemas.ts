/** Fields that several requests share. No field names a file of the server. */
import { LIFETIMES } from "../../base/runtime/option-values.js";
import { REVOCATION_REASON_NAMES } from "../../base/statements/revocation-reason.js";
import { MAXIMUM_SCOPE_LENGTH } from "../../base/statements/scope.js";
import { FIRST_BOOT_CLIENTS } from "../../ca/core/first-boot.js";
import { MAXIMUM_LASTING_NAMES } from "../../fleet/batch-folder.js";
import { ADD_LIMITS } from "../line/limits.js";
import * as s from "./schema.js";

const LABEL_LENGTH = 256;

export const FLEET = s.integer("Number of the fleet", 0, 0xffff_ffff);
export const BATCH = s.text("Name of a batch", 64, "^[A-Za-z0-9][A-Za-z0-9._-]*$");
export const DEVICE = s.text(
  "A serial number, MAC address, name, certificate serial, or `index:` and an index; a prefix such as `serial:` selects one meaning",
  LABEL_LENGTH,
);
export const SCOPE = s.text("A scope, such as grp:plant", MAXIMUM_SCOPE_LENGTH, "^(geo|grp):[a-z0-9/-]+$");
export const KEY = s.text("A public key, PKCS#10 request or certificate, in PEM, hexadecimal or base64", 8_192);
export const GRANT = s.integer("The grant to use, if there are several", 0, 0xffff_ffff);
export const ALLOW_OVERLAP = s.boolean(
  "Register a new fleet even if its group equals, contains or lies within that of another fleet",
);
export const NEW_FLEET = s.boolean(
  "Found a fleet even if the registrar's folder lacks one of its fleets, or another one has these serial numbers",
);
export const QUOTA = s.integer("Certificates for each device in each period; by default 4", 1, 0xffff);
export const LASTING_NAMES = s.list(
  "Addresses at which devices find a validator after all current ones have left",
  s.text("host:port", 255),
  MAXIMUM_LASTING_NAMES,
);
export const REASON = s.oneOf("The reason in RFC 5280", REVOCATION_REASON_NAMES);

export const lifetime = (description: string): s.Schema<number> =>
  s.integer(description, LIFETIMES.minimum, LIFETIMES.maximum);

export const SERIAL_NUMBER = s.text("The device's serial number", LABEL_LENGTH);
/** The other fields of a new device. */
export const ROW = {
  mac: s.text("An EUI-48 or EUI-64", 32),
  name: s.text("The device's name", LABEL_LENGTH),
  key: KEY,
  columns: s.record("Further cells by their headings; they are stored without encryption", s.text("A cell", 1_024), {
    maxProperties: ADD_LIMITS.headings,
  }),
};

/** The optional fields that new devices have in common. */
export const DEVICE_TERMS = {
  lifetimeSeconds: lifetime("Lifetime of the devices' certificates"),
  deviceClass: s.integer("0 sensor, 1 actuator, 2 gateway; others as the fleet defines", 0, 0xff),
  firstBoot: s.oneOf("The client with which devices without a key make it at first boot", FIRST_BOOT_CLIENTS),
};
