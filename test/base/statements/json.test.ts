import { expect } from "chai";
import * as fc from "fast-check";

import { parseJsonObject } from "../../../src/base/statements/json.js";

const parse = (text: string) => parseJsonObject(text, (problem) => new Error(problem));
const problemOf = (text: string): string => {
  try {
    parse(text);
  } catch (error) {
    return (error as Error).message;
  }
  return "none";
};

describe("JSON edited by hand", () => {
  it("parses standard JSON like JSON.parse", async () => {
    await fc.assert(
      fc.property(fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 5 })), fc.nat(4), (value, indent) => {
        const text = JSON.stringify(value, undefined, indent);
        // Characters that UTF-8 cannot encode are refused, and whole numbers beyond the precision of a number are
        // returned as text.
        fc.pre(!text.includes("\ufffd") && !/[0-9]{16}|e\+/.test(text));
        expect(parse(text).fields).to.deep.equal(JSON.parse(text));
      }),
    );
  });

  it("accepts comments, trailing commas and Unicode spaces in JSON", () => {
    const text = `\u00a0{ // one\r\n "a": [1, 2, ], /* two\n lines */ "b": {"c": "// text",},\n}\n// end`;
    expect(parse(text).fields).to.deep.equal({ a: [1, 2], b: { c: "// text" } });
  });

  it("keeps every digit of an amount in wei", () => {
    const { fields } = parse('{"a": 2500000000000000001, "b": 2.5e18, "c": 1e3, "d": 1.5, "e": 1e300}');
    expect(fields).to.deep.equal({ a: "2500000000000000001", b: "2500000000000000000", c: 1000, d: 1.5, e: 1e300 });
  });

  it("returns the line of each top-level JSON field", () => {
    const { lineOf } = parse('{\r\n  "a": 1,\r\n\r\n  "b": {"a": 2}\r\n}');
    expect([lineOf("a"), lineOf("b"), lineOf("c")]).to.deep.equal(["line 2: ", "line 4: ", ""]);
  });

  for (const [text, problem] of [
    ["", "it is empty"],
    ["[1]", "line 1, column 1: expected the { of a JSON object, found ["],
    ['{\n  "a": 1\n  "b": 2\n}', 'line 3, column 3: a comma or } is missing before "'],
    ['{"a": 1,, "b": 2}', "line 1, column 9: expected a name in double quotes, found ,"],
    ["{a: 1}", "line 1, column 2: expected a name in double quotes, found a"],
    ["{“a”: 1}", "line 1, column 2: expected a name in double quotes, found the typographic quote “"],
    ['{"a" 1}', 'line 1, column 6: expected a colon after "a", found 1'],
    ['{"a": 0x10}', 'line 1, column 7: "0x10" is not a number, and a text needs double quotes'],
    ['{"a": yes}', 'line 1, column 7: "yes" is not a number, and a text needs double quotes'],
    ['{"a": }', "line 1, column 7: expected a value, found }"],
    ['{"a": 1, "a": 2}', 'line 1, column 10: the field "a" appears twice'],
    ['{"a": "C:\\Users"}', "line 1, column 10: invalid escape: write \\\\ for a backslash"],
    ['{"a": "one\ntwo"}', "line 1, column 7: a text has no closing quote on its line"],
    ['{"a": "\ufffd"}', "line 1, column 8: a character is not in UTF-8: save the file in that encoding"],
    ['{\n"a": [1,\n2', "line 2, column 6: the [ here has no closing ]"],
    ['{"a": 1} {"a": 1}', "line 1, column 10: unexpected { after the end of the JSON object"],
    ['{"a": 1 /* }', "line 1, column 9: a comment has no closing */"],
    [`{"a": ${"[".repeat(40)}`, "line 1, column 38: more than 32 lists and objects are nested"],
  ] as const) {
    it(`explains the syntax error in ${JSON.stringify(text.slice(0, 30))}`, () => {
      expect(problemOf(text)).to.equal(problem);
    });
  }
});
