/**
 * Examples of the package's functions, from `@example` in their doc comments. Lines such as `value; // => expected` and
 * `call(); // throws "code"` are checked.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { expect } from "chai";

const CHECKED = /^(.*); \/\/ (=>|throws) (.*)$/;

/** Returns the code of each `@example` in the files that `index` exports, by the name of its function. */
export function examplesOf(index: string): Map<string, string> {
  // The last section of an index exports no functions. Its files may have examples for other indexes.
  const [functions = ""] = readFileSync(index, "utf8").split("// Types and constants that the exports above refer to.");
  const files = [...functions.matchAll(/ from "([^"]+)\.js"/g)];
  const found = new Map<string, string>();
  for (const [, file = ""] of files) {
    // A file beside `index` lists the members of a namespace.
    if (file.startsWith("./")) for (const entry of examplesOf(join(dirname(index), `${file}.ts`))) found.set(...entry);
    const text = readFileSync(join(dirname(index), `${file}.ts`), "utf8");
    const declared = /\/\*\*((?:(?!\*\/)[^])*)\*\/\nexport (?:async )?(?:function\*?|class|const) (\w+)/g;
    for (const [, comment = "", name = ""] of text.matchAll(declared)) {
      const [, code] = /@example\n \* ```ts\n([^]*?)\n \* ```/.exec(comment) ?? [];
      if (code !== undefined) found.set(name, code.replaceAll(/^ \* ?/gm, ""));
    }
  }
  return found;
}

/** Converts bytes to text, so that a Buffer equals a Uint8Array with the same content. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes ${Buffer.from(value).toString("hex")}`;
  if (Array.isArray(value)) return value.map(plain);
  if (value === null || typeof value !== "object" || Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]));
}

/** Runs the text of an example with `given` in scope. */
export async function runExample(code: string, given: Readonly<Record<string, unknown>>): Promise<void> {
  let checks = 0;
  const lines = code.split("\n").map((line) => {
    const [, expression = "", kind, expected = ""] = CHECKED.exec(line) ?? [];
    if (kind === undefined) return line;
    checks += 1;
    const shown = JSON.stringify(line);
    return kind === "=>"
      ? `expectValue(await (${expression}), ${expected}, ${shown});`
      : `await expectCode(async () => ${expression}, ${expected}, ${shown});`;
  });
  expect(checks, "an example shows at least one result").to.be.above(0);
  const names = {
    ...given,
    expectValue: (value: unknown, expected: unknown, line: string) =>
      expect(plain(value), line).to.deep.equal(plain(expected)),
    expectCode: async (call: () => unknown, expected: string, line: string) => {
      const error: unknown = await Promise.resolve()
        .then(call)
        .then(
          () => undefined,
          (thrown: unknown) => thrown,
        );
      expect(error, line).to.have.property("code", expected);
    },
  };
  const body = `return (async () => {\n${lines.join("\n")}\n})();`;
  await (new Function(...Object.keys(names), body)(...Object.values(names)) as Promise<void>);
}
