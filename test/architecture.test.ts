import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

/** Layers of src/, lowest first. A file may import from its own layer and from those below it. */
const LAYERS: readonly (readonly string[])[] = [
  ["statements"],
  ["crypto"],
  ["certificate"],
  ["protocol"],
  ["custody"],
  ["net", "ledger", "runtime", "shards", "store", "attestation"],
  ["validator", "device", "operator", "gateway", "explorer", "simulation"],
  ["cli"],
];

/** Folders that also run in a browser, without Node APIs, network or chain libraries. */
const PURE = ["statements", "crypto", "certificate", "protocol", "custody"];

const source = join(dirname(fileURLToPath(import.meta.url)), "..", "src");

function importsOf(file: string): string[] {
  const text = readFileSync(file, "utf8");
  return [...text.matchAll(/(?:from|import)\s*\(?\s*"([^"]+)"/g)].map((match) => match[1] ?? "");
}

const files = readdirSync(source, { recursive: true, encoding: "utf8" })
  .filter((name) => /\.tsx?$/.test(name))
  .map((name) => join(source, name));

function folderOf(file: string): string {
  return relative(source, file).split(sep)[0] ?? "";
}

function rank(folder: string): number {
  return LAYERS.findIndex((layer) => layer.includes(folder));
}

describe("architecture", () => {
  it("lists every folder of src", () => {
    for (const file of files) expect(rank(folderOf(file)), file).to.be.at.least(0);
  });

  it("imports point downwards only", () => {
    const upwards: string[] = [];
    for (const file of files) {
      for (const name of importsOf(file).filter((name) => name.startsWith("."))) {
        const target = folderOf(join(dirname(file), name));
        if (target !== ".." && rank(target) > rank(folderOf(file)))
          upwards.push(`${relative(source, file)} -> ${name}`);
      }
    }
    expect(upwards).to.deep.equal([]);
  });

  it("no file imports itself indirectly", () => {
    const known = new Set(files);
    const imported = new Map(
      files.map((file) => [
        file,
        importsOf(file)
          .filter((name) => name.startsWith("."))
          .flatMap((name) => [".ts", ".tsx"].map((end) => join(dirname(file), name.replace(/\.js$/, end))))
          .filter((target) => known.has(target)),
      ]),
    );
    const done = new Set<string>();
    const circles: string[] = [];
    const follow = (file: string, path: readonly string[]): void => {
      if (path.includes(file)) {
        const circle = [...path.slice(path.indexOf(file)), file];
        circles.push(circle.map((one) => relative(source, one)).join(" -> "));
      }
      if (done.has(file) || path.includes(file)) return;
      for (const target of imported.get(file) ?? []) follow(target, [...path, file]);
      done.add(file);
    };
    for (const file of files) follow(file, []);
    expect(circles).to.deep.equal([]);
  });

  it("pure layers use no Node API and no chain library", () => {
    const impure: string[] = [];
    for (const file of files.filter((file) => PURE.includes(folderOf(file)))) {
      for (const name of importsOf(file)) {
        if (/^(node:|ethers|hardhat|fastify|@openzeppelin)/.test(name) || name.includes("typechain-types")) {
          impure.push(`${relative(source, file)} -> ${name}`);
        }
      }
    }
    expect(impure).to.deep.equal([]);
  });
});
