/** The rules of docs/design/architecture.md for imports. */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { posix, sep } from "node:path";

import { expect } from "chai";

/** The folders of `src`, lowest layer first. A folder imports only itself and folders of lower layers. */
const LAYERS = [
  ["base"],
  ["ledger"],
  ["committee"],
  ["ca"],
  ["issuer"],
  ["est", "acme"],
  ["coap", "fleet"],
  ["operator"],
  ["shards", "custody", "attestation"],
  ["sealing"],
  ["device", "chain"],
  ["daemon", "explorer", "invitation", "registrar", "terminal"],
  ["commands"],
  ["local", "testing"],
  ["hardhat"],
  ["api"],
  ["demo"],
  ["cli"],
];
/** Every validator runs these two, and the other parts build on them. */
const REQUIRED_PARTS = ["committee", "ca"];
const OPTIONAL_PARTS = ["shards", "sealing", "custody", "attestation"];
/** The enrolment protocols that a validator's CA serves. */
const PROTOCOLS = ["est", "acme"];
/** Folders that are divided into sides, such as `core` and `node`. */
const PARTS = [...REQUIRED_PARTS, "issuer", ...PROTOCOLS, ...OPTIONAL_PARTS];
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
  it("assigns a layer to every folder of src, and a README to every part", () => {
    expect(readdirSync("src")).to.have.members(LAYERS.flat());
    expect(PARTS.filter((part) => !existsSync(`src/${part}/README.md`))).to.deep.equal([]);
    expect(imports.filter(({ to }) => to !== undefined)).to.have.length.above(sources.size);
  });

  it("allows imports only from lower layers", () => {
    const layerOf = ({ top }: Source): number => LAYERS.findIndex((layer) => layer.includes(top));
    expect(violations((from, to) => from.top !== to.top && layerOf(to) >= layerOf(from))).to.deep.equal([]);
  });

  it("lists the same layers in docs/design/architecture.md", () => {
    const rows = [...readFileSync("docs/design/architecture.md", "utf8").matchAll(/^\| (\d+) \| [[`](\w+)/gm)];
    const expected = LAYERS.flatMap((layer, at) => layer.map((folder) => `${at + 1} ${folder}`));
    expect(rows.map(([, layer, folder]) => `${layer} ${folder}`)).to.deep.equal(expected);
  });

  it("keeps Node APIs and chain libraries out of core folders, even through imports", () => {
    const impure = /^(node:|ethers|hardhat|fastify|@openzeppelin)|typechain-types/;
    const direct = imports.filter(({ from, name }) => isPure(from) && impure.test(name));
    expect(direct.map(({ from, name }) => `${from.path} -> ${name}`)).to.deep.equal([]);
    expect(violations((from, to) => isPure(from) && !isPure(to))).to.deep.equal([]);
  });

  it("hides a part's daemon code from clients, and from other parts except through published.ts", () => {
    const mayUse = (from: Source, to: Source): boolean => {
      if (!isPart(from)) return ["daemon", "commands", "local", "demo"].includes(from.top);
      if (from.top === to.top || [from, to].every(({ top }) => ["ca", "issuer", ...PROTOCOLS].includes(top)))
        return from.side === "node";
      return from.side === "node" && to.path === `${to.top}/node/published.ts` && REQUIRED_PARTS.includes(to.top);
    };
    expect(violations((from, to) => isSide(to, "node") && !mayUse(from, to))).to.deep.equal([]);
  });

  it("keeps the lenient reader of certificate files out of protocols, validators and devices", () => {
    const isStrict = ({ path }: Source): boolean => /^(device|est|acme|coap|daemon)\/|\/(core|node)\//.test(path);
    expect(violations((from, to) => isStrict(from) && to.path.startsWith("base/encoding/files/"))).to.deep.equal([]);
  });

  it("builds sealing on shards, and on no other optional part", () => {
    expect(
      violations((from, to) => from.top === "sealing" && ["custody", "attestation"].includes(to.top)),
    ).to.deep.equal([]);
  });

  it("keeps the demo and the package's exports out of the command line's static imports", () => {
    expect(violations((from, to) => from.top === "cli" && to.top === "api")).to.deep.equal([]);
    expect([...loadedWith("cli/program.ts")].filter((path) => path.startsWith("demo/"))).to.deep.equal([]);
  });

  it("imports the test mesh, which holds a whole group key, only in swarmkeep/testing and the Hardhat plugin", () => {
    const mayUse = ({ top, path }: Source): boolean =>
      ["testing", "hardhat"].includes(top) || path === "api/testing.ts";
    expect(violations((from, to) => to.top === "testing" && !mayUse(from))).to.deep.equal([]);
  });

  it("loads a daemon's optional services only on demand", () => {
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

  it("has no import cycles", () => {
    const imported = new Map<string, string[]>([...sources.keys()].map((path) => [path, []]));
    for (const { from, to } of imports) if (to !== undefined) imported.get(from.path)?.push(to.path);
    expect(cyclesIn(imported)).to.deep.equal([]);
  });
});
