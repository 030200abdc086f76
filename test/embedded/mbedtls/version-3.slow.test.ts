import { defineCases } from "./cases.js";

describe("a device with mbed TLS 3.6 in the small configuration", () => defineCases(/^3\.6\./));
