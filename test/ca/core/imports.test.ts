import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..");

/** Packages that `swarmkeep/verify` may import. They do no input or output. */
const ALLOWED = ["@noble/curves", "@noble/hashes", "cborg"];

/** Names that no loaded file may contain: modules of Node, and network functions of browsers. */
const FORBIDDEN_CALL = /\b(fetch|XMLHttpRequest|WebSocket|EventSource|sendBeacon|importScripts)\s*[(.]/;

interface Import {
  readonly specifier: string;
  readonly typeOnly: boolean;
}

/** Returns static and dynamic imports, re-exports and requires, except in comments. */
function importsOf(source: string): Import[] {
  const code = source.replace(/\/\*[^]*?\*\//g, "").replace(/^\s*\/\/.*$/gm, "");
  const pattern =
    /(?:^|[;\s])(?:(import|export)(\s+type)?\b[^;"'`]*?from\s*|import\s*\(?\s*|require\s*\(\s*)["']([^"']+)["']/g;
  return [...code.matchAll(pattern)].map((match) => ({
    specifier: match[3] as string,
    typeOnly: match[2] !== undefined,
  }));
}

function resolve(specifier: string, from: string): string {
  if (!specifier.startsWith(".")) return resolvePackage(specifier, from);
  const path = join(dirname(from), specifier);
  return from.startsWith(join(root, "src")) ? path.replace(/\.js$/, ".ts") : path;
}

/** Returns the file of a package's export, as an ES module. */
function resolvePackage(specifier: string, from: string): string {
  const name = ALLOWED.find((allowed) => specifier === allowed || specifier.startsWith(`${allowed}/`));
  expect(name, `${relative(root, from)} imports ${specifier}`).not.to.equal(undefined);
  const folder = join(root, "node_modules", name as string);
  const { exports } = createRequire(from)(join(folder, "package.json")) as {
    exports: Record<string, string | Record<string, string>>;
  };
  const target = exports[`.${specifier.slice((name as string).length)}`];
  const file = typeof target === "string" ? target : (target?.["import"] ?? target?.["default"]);
  expect(file, `${specifier} is no export of ${name}`).not.to.equal(undefined);
  return join(folder, file as string);
}

/** Returns all files that `entry` loads. */
function graphOf(entry: string): Map<string, string> {
  const files = new Map<string, string>();
  const open = [entry];
  for (let file = open.pop(); file !== undefined; file = open.pop()) {
    if (files.has(file)) continue;
    const source = readFileSync(file, "utf8");
    files.set(file, source);
    open.push(
      ...importsOf(source)
        .filter(({ typeOnly }) => !typeOnly)
        .map(({ specifier }) => resolve(specifier, file as string)),
    );
  }
  return files;
}

describe("swarmkeep/verify", () => {
  const graph = graphOf(join(root, "src", "api", "verify.ts"));

  it("imports only sources and packages that do no input or output", () => {
    const names = [...graph.keys()].map((file) => relative(root, file));
    const own = names.filter((name) => name.startsWith("src/") && !name.startsWith("src/api/"));
    expect(own).to.include.members(["src/ca/core/verify.ts", "src/base/encoding/der.ts"]);
    expect(
      own.filter((name) => !/^src\/(base\/(collections|crypto|encoding|statements)|\w+\/core)\//.test(name)),
    ).to.deep.equal([]);
    for (const name of ALLOWED)
      expect(
        names.some((file) => file.startsWith(`node_modules/${name}/`)),
        name,
      ).to.equal(true);
  });

  it("uses no network API and no chain library", () => {
    for (const [file, source] of graph) {
      const code = source.replace(/\/\*[^]*?\*\//g, "").replace(/\/\/.*$/gm, "");
      expect(FORBIDDEN_CALL.exec(code)?.[0], relative(root, file)).to.equal(undefined);
      for (const { specifier } of importsOf(source)) {
        expect(specifier, relative(root, file)).not.to.match(
          /^(node:|net$|tls$|https?$|http2$|dgram$|dns$|ws$|undici$|ethers|hardhat)/,
        );
      }
    }
  });

  it("detects forbidden imports and calls in code that is known to have them", () => {
    const source = readFileSync(join(root, "src", "base", "runtime", "device-signatures.ts"), "utf8");
    expect(importsOf(source).map(({ specifier }) => specifier)).to.include("node:crypto");
    expect(FORBIDDEN_CALL.test('await fetch("https://example.com")')).to.equal(true);
    expect(
      importsOf('const a = await import("node:net"); import "ws";').map(({ specifier }) => specifier),
    ).to.deep.equal(["node:net", "ws"]);
  });
});
