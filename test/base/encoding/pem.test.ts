import { expect } from "chai";
import * as fc from "fast-check";

import { isPem, parsePem, parseSinglePem, pem } from "../../../src/base/encoding/pem.js";
import { expectRefusal, seed } from "../../ca/core/fixtures.js";

const DER = Uint8Array.from([...seed("a"), ...seed("b"), ...seed("c")]);
const [FIRST, SECOND, THIRD] = ["A", "B", "C"].map((label) => pem(label, DER)) as [string, string, string];

function problemOf(text: string): string {
  expectRefusal(() => parsePem(text), "malformed", "pem");
  try {
    parsePem(text);
  } catch (error) {
    return (error as Error).message;
  }
  return "none";
}

describe("PEM", () => {
  it("round-trips a PEM block of any length", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 1, maxLength: 200 }), (der) => {
        expect(parseSinglePem(pem("CERTIFICATE", der), "CERTIFICATE")).to.deep.equal(der);
      }),
    );
  });

  it("reads PEM blocks regardless of surrounding text and line breaks", () => {
    const texts = [
      `Subject: CN = lamp\n    04:14:b0:97\n${FIRST}\nlocalKeyID: 01\n${SECOND}`,
      `${FIRST}${SECOND}`.replaceAll("\n", "\r\n"),
      FIRST.trimEnd() + SECOND.trimEnd(),
      `${FIRST}${SECOND}`.replaceAll("\n", " "),
      `${FIRST}${SECOND}`.replace(/^/gm, "    "),
    ];
    for (const text of texts) {
      expect(isPem(text)).to.equal(true);
      expect(parsePem(text).map(({ label, der }) => [label, der])).to.deep.equal([
        ["A", DER],
        ["B", DER],
      ]);
    }
    expect(parsePem("no block at all")).to.deep.equal([]);
  });

  for (const [name, text, problem] of [
    ["is cut off", FIRST + SECOND.slice(0, 90), "block 2 (line 5) has no END line: the text is truncated"],
    [
      "has no end",
      FIRST + SECOND.replace(/-----END.*\n/, "") + THIRD,
      "block 2 (line 5) has no END line before the next block in line 8",
    ],
    [
      "has no beginning",
      FIRST + SECOND.replace(/.*BEGIN.*\n/, "") + THIRD,
      "line 7 ends block 2, which has no valid BEGIN line",
    ],
    [
      "has neither",
      FIRST + SECOND.replace(/.*(BEGIN|END).*\n/g, "") + THIRD,
      "line 5 is base64 outside a block: block 2 has no valid BEGIN line",
    ],
    [
      "ends as another",
      FIRST + SECOND.replace("END B", "END C"),
      "block 2 (line 5) has the label B, but its END line 8 has C",
    ],
    [
      "has another character",
      FIRST + SECOND.replace(/(?<=BEGIN B-----\n.{9})./, "?"),
      'block 2 (line 5) is damaged: "?" in line 6, column 10 is not base64',
    ],
    [
      "lost a character",
      FIRST + SECOND.replace(/(?<=BEGIN B-----\n.{9})..../, "AAAAA"),
      "block 2 (line 5) is damaged: 129 characters of base64 are not whole bytes",
    ],
    [
      "is empty",
      "-----BEGIN A-----\n-----END A-----\n",
      "block 1 (line 1) is damaged: 0 characters of base64 are not whole bytes",
    ],
    [
      "has headers",
      FIRST.replace("-----\n", "-----\nProc-Type: 4,ENCRYPTED\n\n"),
      "block 1 (line 1) has headers, which belong to encrypted keys or another format",
    ],
  ] as const) {
    it(`reports the number and line of a PEM block that ${name}`, () => {
      expect(problemOf(text)).to.equal(problem);
    });
  }

  it("reports what it found instead of the single expected PEM block", () => {
    const single = (text: string) => () => parseSinglePem(text, "CERTIFICATE", "X");
    expect(single(FIRST)).to.throw("block 1 (line 1) is a A; expected CERTIFICATE");
    expect(single(FIRST + SECOND)).to.throw("there are 2 blocks; expected one CERTIFICATE");
    expect(single("")).to.throw("there is no block; expected one CERTIFICATE");
  });
});
