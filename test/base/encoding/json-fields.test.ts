import { expect } from "chai";

import { JsonFields } from "../../../src/base/encoding/json-fields.js";
import { parseJsonObject } from "../../../src/base/statements/json.js";

const fields = new JsonFields(
  parseJsonObject(
    '{"n": "7", "zero": 0,\n"path": ["0xab", "c"],\n"keys": [{"k": 1}, {"k": -1}], "lists": [[]]}',
    Error,
  ),
  ({ line, name, wanted, found }) => new Error(`${line}${name} | ${wanted} | ${found}`),
);

describe("fields of a JSON object", () => {
  it("are read by type, up to both limits", () => {
    expect([fields.integer("n", 7, 7), fields.integer("zero"), fields.oneOf("zero", [1, 0])]).to.deep.equal([7, 0, 0]);
    expect(fields.text("n", "a digit", /^\d$/)).to.equal("7");
    expect(fields.texts("path", 2)).to.deep.equal(["0xab", "c"]);
    expect(fields.bytes("path.0", 1)).to.deep.equal(Uint8Array.of(0xab));
    expect(fields.objects("keys", 2)[0]!.integer("k")).to.equal(1);
  });

  const refused: readonly [() => unknown, string][] = [
    [() => fields.integer("n", 6), 'line 1: n | a whole number from 0 to 6 | "7"'],
    [() => fields.integer("n", 9, 8), 'line 1: n | a whole number from 8 to 9 | "7"'],
    [() => fields.text("zero", "a digit", /^\d$/), "line 1: zero | a digit | 0"],
    [() => fields.text("n", "empty", (text) => text === ""), 'line 1: n | empty | "7"'],
    [() => fields.oneOf("none", ["a", "b"]), "none | a or b | undefined"],
    [() => fields.texts("path", 1), 'line 2: path | a list of at most 1 texts | ["0xab","c"]'],
    [() => fields.bytes("path.0", 2), 'path.0 | 2 bytes in hexadecimal digits | "0xab"'],
    [() => fields.objects("lists", 1), "line 3: lists | a list of at most 1 objects | [[]]"],
    [() => fields.objects("keys", 2)[1]!.integer("k", 1), "keys[1].k | a whole number from 0 to 1 | -1"],
  ];
  it("are refused with line, name, what is wanted and what was found", () => {
    for (const [read, message] of refused) expect(read).to.throw().with.property("message", message);
  });
});
