import { expect } from "chai";

import { type CborValue, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { OrderingServer } from "../../../src/acme/node/place.js";
import { codeOf } from "../../errors.js";

describe("the place where ACME clients order", () => {
  /** Asks a validator that is not in office, whose members answer with these values. */
  function placeWith(answers: readonly (CborValue | undefined)[]) {
    const state = { asked: 0, now: 100, isInOffice: false };
    const place = new OrderingServer({
      path: CA_PATH.acmePlace,
      isInOffice: () => state.isInOffice,
      members: () => ({
        seats: answers.map((_, i) => i + 1),
        async get(seat) {
          state.asked += 1;
          const answer = answers[seat - 1];
          if (answer === undefined) throw new Error("away");
          return encodeCbor(answer);
        },
        close: () => undefined,
      }),
      nowSeconds: () => state.now,
    });
    return { state, find: () => place.find("https://own:9443") };
  }

  it("is this validator while it is in office, otherwise the first member with a valid answer", async () => {
    const { state, find } = placeWith([undefined, "http://plain:80", "https://a/b", 7, "https://[::1]:9443"]);
    expect(await find()).to.equal("https://[::1]:9443");
    expect(await find()).to.equal("https://[::1]:9443");
    expect(state.asked, "the answer is kept").to.equal(5);
    state.now += 10;
    await find();
    expect(state.asked).to.equal(10);
    state.isInOffice = true;
    expect(await find()).to.equal("https://own:9443");
  });

  it("is unknown if no member answers", async () => {
    expect(await codeOf(placeWith([undefined, undefined]).find())).to.equal("acme-away");
    expect(await codeOf(placeWith([]).find())).to.equal("acme-away");
  });
});
