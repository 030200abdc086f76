import { expect } from "chai";

import { decodeRequestBody, expectDecodableUrl } from "../../../src/registrar/http/request-text.js";
import { parsePreferredWait } from "../../../src/registrar/http/waiting.js";

const TEXT = '["Zähler €"]';
const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");
const read = (body: Buffer, charset?: string): string =>
  decodeRequestBody(body, {
    "content-type": `application/json${charset === undefined ? "" : `; Charset="${charset}"`}`,
  });

describe("the text of a request to the registrar's API", () => {
  it("decodes a body by its charset, with or without a byte order mark", () => {
    for (const text of [TEXT, `\ufeff${TEXT}`]) {
      expect(read(Buffer.from(text))).to.equal(TEXT);
      for (const charset of ["UTF-16", "utf-16le"]) expect(read(utf16(text), charset)).to.equal(TEXT);
      for (const charset of ["UTF-16", "utf-16be"]) expect(read(utf16(text).swap16(), charset)).to.equal(TEXT);
    }
    expect(read(bytes('["Z\xe4hler \x80"]'), "windows-1252")).to.equal(TEXT);
    expect(read(bytes('["Z\xe4hler \xa4"]'), "iso-8859-15")).to.equal(TEXT);
    expect(read(bytes('["\x93\xfa"]'), "Shift_JIS")).to.equal('["日"]');
    const escapes = String.raw`["\uD83D\ude00 \\ud800"]`;
    expect(read(bytes(escapes), "utf8mb4")).to.equal(escapes);
  });

  it("reads UTF-8 under a library's default label, or a misspelt one", () => {
    const text = '["Zähler €", "Miloš", "București", "5 kΩ", "счётчик", "電表"]';
    for (const charset of ["ISO-8859-1", "us-ascii", "utf_8", "utf8mb4", "'utf-8'"])
      expect(read(Buffer.from(text), charset), charset).to.equal(text);
  });

  it("refuses a body that contradicts its charset, or has half a character", () => {
    const cases: [Buffer, string?][] = [
      [bytes('["\xe4"]')],
      [bytes('["\xed\xa0\x80"]')],
      [bytes("[]\xc3")],
      [bytes('["\xe4"]'), "us-ascii"],
      [bytes('["\x81"]'), "latin1"],
      [Buffer.from(TEXT), "windows-1252"],
      [bytes('["CAFÉ®"]'), "iso-8859-1"],
      [utf16("[]")],
      [utf16(TEXT), "utf-16be"],
      [utf16('["\ud800"]'), "utf-16"],
      [bytes(String.raw`["\ud83d"]`)],
      [bytes(String.raw`{"\\\uDE00\uD83D":1}`)],
    ];
    for (const one of cases)
      expect(() => read(...one), one.join())
        .to.throw()
        .with.property("code", "bad-encoding");
  });

  it("refuses an unknown charset and a compressed body", () => {
    expect(() => read(bytes('["\x84"]'), "cp850")).to.throw('cannot decode the charset "cp850"');
    expect(() => read(bytes('["+AOQ-"]'), "utf-7")).to.throw("cannot decode");
    expect(() => decodeRequestBody(bytes("\x1f\x8b"), { "content-encoding": "gzip" })).to.throw("coding gzip");
  });

  it("accepts a percent sign in a query that begins no escape", () => {
    expect(() => expectDecodableUrl("/Z%C3%A4hler?search=100%&batch=%41")).not.to.throw();
  });

  it("reads the preferences of RFC 7240, and ignores unknown ones", () => {
    const expected = {
      "respond-async": 25,
      'Wait = "5"; a=b,, Respond-Async;c, wait=9': 5,
      "respond-async, wait=600": 25,
      "respond-async, wait=0": 1,
      "respond-async, wait=-1": 25,
      "wait=5": undefined,
      'note="a\\",respond-async,b"': undefined,
    };
    for (const [header, seconds] of Object.entries(expected))
      expect(parsePreferredWait(header), header).to.equal(seconds);
  });
});
