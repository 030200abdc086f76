/** Generates docs/reference/library.md, and two pages for each entry point: its functions, and its types. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { type Export, commentsIn, firstSentence, readExports } from "./declarations.js";

/** The usual tasks of each entry point, and the export that does each. */
export const TASKS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  verify: {
    "trust a mesh, and follow its changes of keys": "nextBundle",
    "authenticate a device, offline": "verifyPresentation",
    "verify a device's signed message": "verifyMessage",
  },
  device: {
    "join a mesh with a token": "joinDevice",
    "create a device's folder from its delivery": "initDevice",
    "open a device": "openDevice",
    "enrol, renew, prove and sign": "Agent",
    "keep a verifier's bundle and heads in a folder": "openVerifier",
    "use mutual TLS in Node": "DeviceTls",
    "identify the peer of a connection": "peerDevice",
    "keep certificate files fresh for other programs": "keepTlsFolder",
    "bring your own keystore or transport": "createAgent",
  },
  keys: {
    "create a client of custody": "initialiseCustodyClient",
    "open the keys of that client": "openCustodyKeys",
    "create keys, sign and decrypt": "CustodyKeys",
    "sign Ethereum transactions with ethers": "DigestSigner",
    "use a smart account": "CustodyAccountSigner",
  },
  registrar: {
    "open a registrar's folder in a backend": "openRegistrar",
    "create a batch of devices": "provision",
    "put it on the ledger": "register",
    "give a device its one-time code": "code",
    "revoke devices": "revoke",
  },
  sealing: {
    "open devices' sealed data with the registrar's folder": "openSealingMaster",
    "open sealed data with a delegated key": "openWithFleetKey",
  },
  shards: {
    "derive a device's root from the master": "deviceRoot",
    "make its shards": "generateDevice",
    "rebuild a key from shards": "withSeed",
    "verify a one-time signature": "verifyOnce",
    "seal data without randomness": "seal",
  },
  local: {
    "run a mesh on a Hardhat node": "runLocalMesh",
    "register and revoke devices from a script": "openLocalMesh",
  },
  contracts: {
    "find the contracts of a mesh": "addressesOf",
    "call them with ethers": "contractsAt",
    "pass a device's signed message to a contract": "messageArgument",
    "verify a one-time signature against the ledger": "verifyDeviceSignature",
  },
  testing: {
    "deploy a mesh in a Hardhat test": "deployTestMesh",
    "sign for a contract as a test device, and revoke that device": "TestDevice",
    "add devices to a test mesh": "TestMesh",
  },
};

/** The index opens with the tasks of these entry points, which most applications need. */
const FOR_APPLICATIONS = ["verify", "device", "keys", "registrar", "sealing", "testing"];

const GENERATED = "<!-- Generated from the declarations in src/api: do not edit. -->";

const isCalled = ({ kind, example }: Export): boolean => kind === "function" || (kind === "class" && !!example);
/** Values and types can differ by case alone, so the heading of a type begins with its kind. */
const headingOf = (one: Export): string => (one.kind === "function" ? one.name : `${one.kind} ${one.name}`);
const anchorOf = (one: Export): string => headingOf(one).toLowerCase().replace(" ", "-").replace(".", "");
const fenced = (code: string): string => `\`\`\`ts\n${code}\n\`\`\``;
const table = (head: string, rows: readonly string[]): string =>
  [head, head.replace(/[^|]+/g, "---"), ...rows].join("\n");
const page = (...blocks: readonly string[]): string => `${blocks.filter((block) => block !== "").join("\n\n")}\n`;

/** Converts a doc comment to Markdown: each tag begins a paragraph. */
function prose(comment: string): string {
  return comment
    .replace(/\s*@param (\w+) /g, "\n\n`$1`: ")
    .replace(/\s*@throws /g, "\n\nThrows: ")
    .replace(/\s*@returns /g, "\n\nReturns ")
    .trim();
}

class EntryPoint {
  readonly name: string;
  readonly comment: string;
  readonly #exports: readonly Export[];

  constructor(name: string, comment: string, exports: readonly Export[]) {
    this.name = name;
    this.comment = comment;
    this.#exports = exports;
  }

  #isMain(one: Export): boolean {
    return isCalled(one) || Object.values(TASKS[this.name] ?? {}).includes(one.name);
  }

  #link(one: Export, folder = ""): string {
    return `[\`${one.name}\`](${folder}${this.name}${this.#isMain(one) ? "" : "-types"}.md#${anchorOf(one)})`;
  }

  #section(one: Export): string {
    const words = new Set(one.code.replace(/\/\*[^]*?\*\//g, "").match(/\w+/g));
    const types = this.#exports.filter(
      (other) => other !== one && ["type", "class"].includes(other.kind) && words.has(other.name),
    );
    return page(
      `### ${headingOf(one)}`,
      one.example === undefined ? "" : fenced(one.example),
      prose(one.comment),
      fenced(one.code),
      types.length === 0 ? "" : `Types: ${types.map((type) => this.#link(type)).join(", ")}`,
    ).trimEnd();
  }

  /** Returns a row of a table for each usual task. */
  tasks(folder = ""): string[] {
    return Object.entries(TASKS[this.name] ?? {}).map(([task, name]) => {
      const found = this.#exports.find((one) => one.name === name);
      if (found === undefined) throw new Error(`swarmkeep/${this.name} does not export ${name}`);
      return `| ${task} | ${this.#link(found, folder)} |`;
    });
  }

  functions(): string {
    const named = Object.values(TASKS[this.name] ?? {});
    const first = named.flatMap((name) => this.#exports.filter((one) => one.name === name));
    const others = this.#exports.filter((one) => isCalled(one) && !first.includes(one));
    const topics = [...new Set(others.map(({ topic }) => topic))].map((topic) => {
      const links = others.filter((one) => one.topic === topic).map((one) => this.#link(one));
      return `| ${topic.replace(/ \(docs\/[^)]*\)/, "").replaceAll("|", "\\|")} | ${links.join(", ")} |`;
    });
    return page(
      GENERATED,
      `# swarmkeep/${this.name}`,
      fenced(`import { ${first[0]?.name} } from "swarmkeep/${this.name}";`),
      table("| to | use |", this.tasks()),
      this.comment,
      `[Types and constants](${this.name}-types.md) have a page of their own; the [index](../library.md) explains the examples.`,
      "## Usual tasks",
      ...first.map((one) => this.#section(one)),
      "## Other functions",
      table("| subject | functions |", topics),
      ...others.map((one) => this.#section(one)),
    );
  }

  types(): string {
    const rest = this.#exports.filter((one) => !this.#isMain(one));
    return page(
      GENERATED,
      `# swarmkeep/${this.name}: types and constants`,
      `These are the types that the [functions](${this.name}.md) name, directly or through other types.`,
      "## Types",
      ...rest.filter(({ kind }) => kind !== "constant").map((one) => this.#section(one)),
      "## Constants",
      ...rest.filter(({ kind }) => kind === "constant").map((one) => this.#section(one)),
    );
  }
}

/** Returns the pages by their paths below docs/reference. @param folder for a file of settings */
export function libraryPages(project: string, folder: string): Map<string, string> {
  const names = Object.keys(TASKS);
  const files = names.map((name) => join(project, "src", "api", `${name}.ts`));
  const entries = readExports(files, folder).map((exports, i) => {
    const [comment = ""] = commentsIn(readFileSync(files[i] as string, "utf8"));
    return new EntryPoint(names[i] as string, comment, exports);
  });
  const index = page(
    GENERATED,
    "# The library",
    "Most applications need only the names in this table. The other exports are for programs that implement parts of the protocol themselves, call the contracts, or run a mesh.",
    table(
      "| to | use | import from |",
      entries
        .filter(({ name }) => FOR_APPLICATIONS.includes(name))
        .flatMap((entry) => entry.tasks("library/").map((row) => `${row} \`swarmkeep/${entry.name}\` |`)),
    ),
    "## All entry points",
    "The package has these entry points, as ES modules with declarations for TypeScript. Tests run each example: `// =>` shows a result, and\n" +
      "`// throws` the `code` of a `SwarmkeepError` ([errors](errors.md)). The page of an entry point says which values its examples assume;\n`folder` is an empty folder.",
    table(
      "| entry point | purpose |",
      entries.map(
        ({ name, comment }) =>
          `| [swarmkeep/${name}](library/${name}.md) | ${firstSentence(comment).replace(/: the package export .*/, ".")} |`,
      ),
    ),
    "The Solidity sources are exported as `swarmkeep/contracts/*.sol`; their [interfaces](../../contracts/interfaces) document each function.",
  );
  return new Map([
    ["library.md", index],
    ...entries.flatMap((entry): [string, string][] => [
      [`library/${entry.name}.md`, entry.functions()],
      [`library/${entry.name}-types.md`, entry.types()],
    ]),
  ]);
}
