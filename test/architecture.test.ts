/** The rules of docs/architecture.md for imports. */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { posix, sep } from "node:path";

import { expect } from "chai";

/** Every validator runs these two, and the other parts build on them. */
const REQUIRED_PARTS = ["committee", "ca"];
const OPTIONAL_PARTS = ["shards", "sealing", "custody", "attestation"];
const PARTS = [...REQUIRED_PARTS, ...OPTIONAL_PARTS];
/** Folders that combine parts. */
const PROGRAMS = ["daemon", "device", "local", "explorer", "cli", "demo", "testing", "api"];
const PURE_BASE = ["statements", "crypto", "encoding", "collections"];

interface Source {
  /** Below `src`. */
  readonly path: string;
  readonly top: string;
  /** The folder below the top one, such as `core` or `node`. */
  readonly side: string;
}

interface Import {
  readonly from: Source;
  readonly name: string;
  /** Undefined for a package, or a file outside `src`. */
  readonly to: Source | undefined;
  /** Whether it is loaded together with the importing file. */
  readonly isEager: boolean;
}

const sources = new Map(
  readdirSync("src", { recursive: true, encoding: "utf8" })
    .filter((name) => /\.tsx?$/.test(name))
    .map((name) => name.split(sep))
    .map((names) => [names.join("/"), { path: names.join("/"), top: names[0] ?? "", side: names[1] ?? "" }]),
);

const imports: readonly Import[] = [...sources.values()].flatMap((from) => {
  const text = readFileSync(`src/${from.path}`, "utf8");
  const pattern = /^(?:import|export)( type)?(?: [^;"=]*? from)? "([^"]+)"|\bimport\("([^"]+)"\)/gm;
  return [...text.matchAll(pattern)].map(([, isType, fixed, dynamic]) => {
    const name = fixed ?? dynamic ?? "";
    const stem = name.startsWith(".") ? posix.join(posix.dirname(from.path), name).replace(/\.js$/, "") : "";
    const to = sources.get(`${stem}.ts`) ?? sources.get(`${stem}.tsx`);
    return { from, name, to, isEager: fixed !== undefined && isType === undefined };
  });
});

/** Returns the imports between sources for which `isWrong` holds. */
function violations(isWrong: (from: Source, to: Source) => boolean): string[] {
  return imports.flatMap(({ from, to }) => (to && isWrong(from, to) ? [`${from.path} -> ${to.path}`] : []));
}

const isPart = ({ top }: Source): boolean => PARTS.includes(top);
const isSide = (source: Source, side: string): boolean => isPart(source) && source.side === side;
const isPure = (source: Source): boolean =>
  isSide(source, "core") || (source.top === "base" && PURE_BASE.includes(source.side));

/** Returns the sources that are loaded together with `path`. */
function loadedWith(path: string, loaded = new Set<string>()): Set<string> {
  if (loaded.has(path)) return loaded;
  loaded.add(path);
  for (const { from, to, isEager } of imports) if (from.path === path && to && isEager) loadedWith(to.path, loaded);
  return loaded;
}

/** @param targets of each node of a graph */
function cyclesIn(targets: ReadonlyMap<string, Iterable<string>>): string[] {
  const done = new Set<string>();
  const cycles: string[] = [];
  const follow = (node: string, path: readonly string[]): void => {
    if (path.includes(node)) cycles.push([...path.slice(path.indexOf(node)), node].join(" -> "));
    if (done.has(node) || path.includes(node)) return;
    for (const target of targets.get(node) ?? []) follow(target, [...path, node]);
    done.add(node);
  };
  for (const node of targets.keys()) follow(node, []);
  return cycles;
}

describe("architecture", () => {
  it("has a place for every folder of src, and a page for every part", () => {
    expect(readdirSync("src")).to.have.members(["base", ...PARTS, ...PROGRAMS]);
    expect(PARTS.filter((part) => !existsSync(`src/${part}/README.md`))).to.deep.equal([]);
    expect(imports.filter(({ to }) => to !== undefined)).to.have.length.above(sources.size);
  });

  it("has no part in base", () => {
    expect(violations((from, to) => from.top === "base" && to.top !== "base")).to.deep.equal([]);
  });

  it("has pure cores: no Node API, no chain library, and nothing that uses one", () => {
    const impure = /^(node:|ethers|hardhat|fastify|@openzeppelin)|typechain-types/;
    const direct = imports.filter(({ from, name }) => isPure(from) && impure.test(name));
    expect(direct.map(({ from, name }) => `${from.path} -> ${name}`)).to.deep.equal([]);
    expect(violations((from, to) => isPure(from) && !isPure(to))).to.deep.equal([]);
  });

  it("keeps the daemon side of a part from clients, and from other parts except for its published file", () => {
    const mayUse = (from: Source, to: Source): boolean => {
      if (!isPart(from)) return ["daemon", "cli", "local", "demo"].includes(from.top);
      if (from.top === to.top) return from.side === "node" || from.side === "cli";
      return from.side === "node" && to.path === `${to.top}/node/published.ts` && REQUIRED_PARTS.includes(to.top);
    };
    expect(violations((from, to) => isSide(to, "node") && !mayUse(from, to))).to.deep.equal([]);
  });

  it("has a committee that needs the CA only in its operators' tools", () => {
    const isTool = ({ side }: Source): boolean => side === "client" || side === "cli";
    const inDaemon = [...sources.values()].filter((source) => source.top === "committee" && !isTool(source));
    const used = new Set(inDaemon.flatMap(({ path }) => [...loadedWith(path)]));
    expect([...used].filter((path) => path.startsWith("ca/"))).to.deep.equal([]);
    expect(violations((from, to) => inDaemon.includes(from) && to.top === "ca")).to.deep.equal([]);
  });

  it("lets only the commands of a part use commands and programs", () => {
    const isAbove = (to: Source): boolean => PROGRAMS.includes(to.top) || isSide(to, "cli");
    expect(violations((from, to) => isPart(from) && from.side !== "cli" && isAbove(to))).to.deep.equal([]);
  });

  it("lets only commands use an optional part from another part, except that sealing builds on shards", () => {
    const isForeign = (from: Source, to: Source): boolean =>
      OPTIONAL_PARTS.includes(to.top) && from.top !== to.top && !(from.top === "sealing" && to.top === "shards");
    expect(violations((from, to) => isPart(from) && from.side !== "cli" && isForeign(from, to))).to.deep.equal([]);
  });

  it("has no cycle between parts, except through the commands of required parts and the committee's tools", () => {
    const isExempt = (from: Source, to: Source): boolean =>
      (REQUIRED_PARTS.includes(from.top) && from.side === "cli") ||
      (from.top === "committee" && from.side === "client" && to.top === "ca");
    const used = new Map(PARTS.map((part) => [part, new Set<string>()]));
    for (const { from, to } of imports) {
      if (to && isPart(to) && from.top !== to.top && !isExempt(from, to)) used.get(from.top)?.add(to.top);
    }
    expect(used.get("sealing")).to.include("shards");
    expect(cyclesIn(used)).to.deep.equal([]);
  });

  it("keeps the demonstration and the package's exports out of what operators run", () => {
    expect(violations((from, to) => to.top === "api" && from.top !== "demo" && from.top !== "api")).to.deep.equal([]);
    expect(violations((from, to) => to.top === "demo" && from.top !== "demo")).to.deep.equal([
      "cli/program.ts -> demo/start.ts",
    ]);
    expect([...loadedWith("cli/program.ts")].filter((path) => path.startsWith("demo/"))).to.deep.equal([]);
  });

  it("uses the test mesh, which holds a whole group key, only in its own export", () => {
    const mayUse = ({ top, path }: Source): boolean => top === "testing" || path === "api/testing.ts";
    expect(violations((from, to) => to.top === "testing" && !mayUse(from))).to.deep.equal([]);
  });

  it("loads the custodian, the attestation log and the issuer of anonymous credentials only in daemons that have them", () => {
    const optional = [
      "custody/node/custodian.ts",
      "attestation/node/log-keeper.ts",
      "attestation/node/anonymous/key-keeper.ts",
    ];
    expect([...sources.keys()]).to.include.members(optional);
    for (const daemon of ["daemon/daemon.ts", "daemon/holder.ts"]) {
      const loaded = loadedWith(daemon);
      expect(loaded).to.include("custody/node/index.ts");
      expect(
        optional.filter((path) => loaded.has(path)),
        daemon,
      ).to.deep.equal([]);
    }
  });

  it("has no file that imports itself indirectly", () => {
    const imported = new Map<string, string[]>([...sources.keys()].map((path) => [path, []]));
    for (const { from, to } of imports) if (to !== undefined) imported.get(from.path)?.push(to.path);
    expect(cyclesIn(imported)).to.deep.equal([]);
  });
});
