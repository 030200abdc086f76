import { expect } from "chai";

import { decodeText, secondsOf, toUtf8, wholeNumber } from "../../../src/base/statements/text.js";
import { savedForms } from "../../saved-texts.js";

describe("text files", () => {
  for (const [form, bytes] of Object.entries(savedForms("first: Zürich €\nsecond"))) {
    it(`decodes a text file saved ${form}`, () => {
      const lines = decodeText(bytes).trimEnd().split(/\r?\n/);
      expect(lines).to.deep.equal(["first: Zürich €", "second"]);
      expect(Buffer.from(toUtf8(bytes)).toString("utf8")).to.equal(decodeText(bytes));
    });
  }

  it("decodes a text file of zero or one byte", () => {
    expect([decodeText(new Uint8Array()), decodeText(Uint8Array.of(0x41))]).to.deep.equal(["", "A"]);
  });

  it("reads a whole number from a number or from decimal digits", () => {
    expect([7, "7", " 7\r\n", "07"].map(wholeNumber)).to.deep.equal([7n, 7n, 7n, 7n]);
    for (const other of [-1, 1.5, 2 ** 53, "1,000", "1.0", "0x7", "", null, undefined, [7]]) {
      expect(wholeNumber(other), String(other)).to.equal(undefined);
    }
  });

  it("reads a time from an ISO 8601 date or from Unix seconds", () => {
    const noon = Date.UTC(2030, 11, 31, 12) / 1_000;
    expect(["2030-12-31T12:00:00Z", "2030-12-31T13:00+01:00", noon, `${noon}`].map(secondsOf)).to.deep.equal(
      Array.from({ length: 4 }, () => noon),
    );
    expect(secondsOf("2030-12-31")).to.equal(noon - 43_200);
    // Milliseconds, an ambiguous date and an impossible one.
    for (const other of [1_000 * noon, "31.12.2030", "12/31/2030", "2030-13-01", 0, undefined]) {
      expect(secondsOf(other), String(other)).to.equal(undefined);
    }
  });
});
