import { expect } from "chai";

import * as v from "../../../src/base/encoding/schema.js";

const TEXT = '{"n": "7", "zero": 0,\n"path": ["0xab", "c"],\n"keys": [{"k": 1}, {"k": -1}], "lists": [[]]}';
const refuse: v.Refuse = (problem) => new Error(problem);
const field = (name: string, schema: v.Schema<unknown>): unknown =>
  v.readEdited(v.object({ [name]: schema }), TEXT, v.quoting(refuse))[name];

describe("schemas of JSON", () => {
  it("reads JSON fields by type, including values at their limits", () => {
    expect([field("n", v.integer(7, 7)), field("zero", v.integer()), field("zero", v.oneOf([1, 0]))]).to.deep.equal([
      7, 0, 0,
    ]);
    expect(field("n", v.text("a digit", /^\d$/))).to.equal("7");
    expect(field("path", v.list(v.string(), 2))).to.deep.equal(["0xab", "c"]);
    expect(field("path", v.tuple([v.bytes(1)]))).to.deep.equal([Uint8Array.of(0xab)]);
    expect(field("keys", v.list(v.object({ k: v.safeInteger }), 2))).to.deep.equal([{ k: 1 }, { k: -1 }]);
  });

  it("reports an invalid JSON field with its line, name, expected form and value", () => {
    const refused: readonly [string, v.Schema<unknown>, string][] = [
      ["n", v.integer(6), 'line 1: n must be a whole number from 0 to 6, not "7"'],
      ["n", v.integer(9, 8), 'line 1: n must be a whole number from 8 to 9, not "7"'],
      ["n", v.count, 'line 1: n must be a whole number, not "7"'],
      ["zero", v.text("a digit", /^\d$/), "line 1: zero must be a digit, not 0"],
      ["n", v.text("empty", (text) => text === ""), 'line 1: n must be empty, not "7"'],
      ["none", v.oneOf(["a", "b"]), "none must be a or b, not nothing"],
      ["path", v.list(v.string(), 1), 'line 2: path must be a list of at most 1 items, not ["0xab","c"]'],
      ["path", v.array(v.bytes(2)), 'line 2: path[0] must be 2 bytes in hexadecimal digits, not "0xab"'],
      ["lists", v.array(v.object({})), "line 3: lists[0] must be an object, not []"],
      ["lists", v.array(v.record(v.count)), "line 3: lists[0] must be an object, not []"],
      ["keys", v.array(v.object({ k: v.integer(1) })), "line 3: keys[1].k must be a whole number from 0 to 1, not -1"],
    ];
    for (const [name, schema, message] of refused)
      expect(() => field(name, schema))
        .to.throw()
        .with.property("message", message);
  });

  it("drops, keeps or refuses unknown JSON fields as the schema says", () => {
    const results = [v.object({ a: v.count }), v.looseObject({ a: v.count }), v.strictObject({ a: v.count })].map(
      (schema) => v.tryJson(schema, '{"a": 1, "later": 2}'),
    );
    expect(results).to.deep.equal([{ a: 1 }, { a: 1, later: 2 }, undefined]);
  });

  it("keeps values out of schema errors by default, since they may be secret", () => {
    const read = (text: string) => () => v.readJson(v.object({ key: v.number() }), text, refuse);
    expect(read('{"key": "secret"}')).to.throw(/^key must be a number$/);
    expect(read('{"key": secret}')).to.throw(/^it is not JSON$/);
    expect(read('"secret"')).to.throw(/^the content must be an object$/);
    expect(() => v.readJson(v.anyObject, "123456", v.quoting(refuse))).to.throw(/^the content must be an object$/);
  });
});
