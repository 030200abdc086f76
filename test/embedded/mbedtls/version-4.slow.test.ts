import { defineCases } from "./cases.js";

const PREFIX = process.env["SWARMKEEP_MBEDTLS_4"];

describe("a device with mbed TLS 4", () => {
  if (PREFIX === undefined) it.skip("mbed TLS 4: name its installation in SWARMKEEP_MBEDTLS_4 to run these");
  else defineCases(/^4\./, PREFIX);
});
