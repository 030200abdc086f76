import { hkdfSync } from "node:crypto";

import { expect } from "chai";
import * as fc from "fast-check";

import {
  CODE,
  OPTION,
  blockOf,
  blockOption,
  decodeCoapMessage,
  encodeCoapMessage,
  uintOf,
  uintOption,
} from "../../src/coap/messages.js";
import { gatewayPreSharedKey } from "../../src/ca/core/pre-shared-key.js";
import { expectRefusal, fromHex, hex, meshId, seed } from "../ca/core/fixtures.js";

describe("messages of CoAP", () => {
  it("encodes the example CoAP request of RFC 7252, figure 17", () => {
    const path = new TextEncoder().encode("temperature");
    const message = { type: 0, code: CODE.get, id: 0x7d35, token: Uint8Array.of(0x20), payload: new Uint8Array() };
    const request = { ...message, options: [[OPTION.uriPath, path] as const] };
    expect(hex(encodeCoapMessage(request))).to.equal(`41017d3520bb${hex(path)}`);
    expect(decodeCoapMessage(encodeCoapMessage(request))).to.deep.equal(request);
  });

  it("round-trips CoAP messages with extended option deltas and lengths", async () => {
    const edge = fc.constantFrom(0, 12, 13, 14, 268, 269, 270, 1_034);
    const option = fc.tuple(
      fc.oneof(edge, fc.nat(0xffff)),
      edge.map((length) => new Uint8Array(length).fill(0xff)),
    );
    const messages = fc.record({
      type: fc.nat(3),
      code: fc.integer({ min: 1, max: 255 }),
      id: fc.nat(0xffff),
      token: fc.uint8Array({ maxLength: 8 }),
      options: fc.array(option, { maxLength: 6 }).map((list) => list.toSorted(([a], [b]) => a - b)),
      payload: fc.uint8Array(),
    });
    await fc.assert(
      fc.property(messages, (one) => void expect(decodeCoapMessage(encodeCoapMessage(one))).to.deep.equal({ ...one })),
    );
  });

  for (const [what, bytes] of Object.entries({
    "a short header": "400100",
    "version 2": "80010001",
    "a token of 9 bytes": `49010001${"00".repeat(9)}`,
    "a truncated token": "4401000100",
    "an empty message with a token": "4100000100",
    "delta 15": "40010001f0",
    "length 15": "400100010f",
    "a truncated delta": "40010001e000",
    "a truncated option": "40010001b561",
    "an option number above 65535": "40010001e0ffff",
    "33 options": `40010001${"00".repeat(33)}`,
    "a marker without payload": "40010001ff",
  })) {
    it(`refuses to decode ${what}`, () => expectRefusal(() => decodeCoapMessage(fromHex(bytes)), "malformed"));
  }

  it("encodes CoAP integer and block options in the fewest bytes", () => {
    const encoded = [0, 255, 256, 65_536, 2 ** 32 - 1].map((value) => hex(uintOption(OPTION.maxAge, value)[1]));
    expect(encoded).to.deep.equal(["", "ff", "0100", "010000", "ffffffff"]);
    const block = { number: 300, more: true, size: 64 };
    const [, value] = blockOption(OPTION.block1, block);
    expect(hex(value)).to.equal("12ca");
    expect(blockOf(uintOf(value))).to.deep.equal(block);
  });
});

describe("the key for a CoAP gateway", () => {
  it("derives a separate pre-shared key for each CoAP gateway and mesh, as specified", () => {
    const key = (gateway: string, mesh = meshId): string =>
      Buffer.from(gatewayPreSharedKey(seed("psk"), mesh, gateway)).toString();
    const expected = hkdfSync("sha256", seed("psk"), meshId, "swarmkeep/gateway-psk/v1hall-3", 16);
    expect(key("hall-3")).to.equal(Buffer.from(expected).toString("hex"));
    expect(new Set([key("hall-3"), key("hall-4"), key("hall-3", seed("other"))]).size).to.equal(3);
  });
});
