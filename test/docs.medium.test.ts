/** Compares the documentation with the code. */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { generatedPages } from "../scripts/tooling/docs/generated.js";
import { CLAIM, COSE_ALG, COSE_TYP, JOIN_METHOD, REVOCATION_REASON } from "../src/base/statements/cose.js";
import { X509_OID } from "../src/base/statements/x509.js";
import { DOMAIN_TYPE, STATEMENTS } from "../src/base/statements/eip712.js";
import { quorumOf } from "../src/base/statements/quorum.js";
import { DST, TAG } from "../src/base/statements/tags.js";
import { removeScratchFolders, scratchFolder } from "./base/runtime/scratch.js";
import { headingsOf } from "./docs/headings.js";
import { releasedRoutes } from "./docs/released-routes.js";
import { run } from "./tools.js";

const project = join(dirname(fileURLToPath(import.meta.url)), "..");
const docs = readdirSync(join(project, "docs"), { recursive: true, encoding: "utf8" }).filter((name) =>
  name.endsWith(".md"),
);
const ofParts = readdirSync(join(project, "src"))
  .map((part) => join("src", part, "README.md"))
  .filter((page) => existsSync(join(project, page)));
const topPages = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];
const pages = [...topPages, ...docs.map((name) => join("docs", name)), ...ofParts];

/** Returns all paths and tables of paths in the cores of the parts and of snapshots: constants named `PATH` or `..._PATH`. */
function pathsOfRoutes(): string[] {
  const others = [join("ledger", "snapshot.ts")];
  return readdirSync(join(project, "src"), { recursive: true, encoding: "utf8" })
    .filter((name) => /^\w+[\\/]core[\\/].*\.ts$/.test(name) || others.includes(name))
    .flatMap((name) => [
      ...read(join("src", name)).matchAll(/^export const (?:\w+_)?PATH( = ".*?"| = \{.*?\} as const)/gms),
    ])
    .flatMap(([, table = ""]) => [...table.matchAll(/[:=] "(\/[^"]*)"/g)].map(([, path = ""]) => path));
}

const read = (page: string): string => readFileSync(join(project, page), "utf8");
/** The text of all pages of the protocol. The basic formats come first, since `rowOf` returns the first match. */
const protocol = [...new Set(["statements.md", "certificates.md", ...readdirSync(join(project, "docs", "protocol"))])]
  .map((name) => read(join("docs", "protocol", name)))
  .join("\n");

/** Returns the cells of all table rows without code marks; `\|` is part of a cell. */
const rows = protocol
  .split("\n")
  .filter((line) => line.startsWith("|"))
  .map((line) => line.split(/(?<!\\)\|/).map((cell) => cell.trim().replaceAll("`", "")));

function rowOf(first: string): string[] {
  const found = rows.find((cells) => cells[1] === first);
  if (found === undefined) throw new Error(`docs/protocol has no table row "${first}"`);
  return found;
}

describe("docs/protocol", () => {
  it("has exactly the EIP-712 types of the code", () => {
    for (const [name, fields] of Object.entries(STATEMENTS)) expect(rowOf(name)[2], name).to.equal(fields);
    const typed = rows.filter(
      (cells) => cells.length === 6 && /^(bytes32|uint\d+|address) \w+(,|$)/.test(cells[2] ?? ""),
    );
    expect(typed.map((cells) => cells[1])).to.deep.equal(Object.keys(STATEMENTS));
    expect(protocol).to.include(DOMAIN_TYPE);
  });

  it("has exactly the domain separation tags and domain tags of the code", () => {
    // Tags that are used only for files on one machine are not part of the protocol.
    const { sealedFile, backupSecret, journalRecord, ...tags } = TAG;
    const found = new Set(protocol.match(/swarmkeep\/[a-z-]+\/v\d+/g));
    expect([...found].toSorted()).to.deep.equal(Object.values(tags).toSorted());
    for (const local of [sealedFile, backupSecret, journalRecord]) expect(found).not.to.include(local);
    const suites = new Set(protocol.match(/BLS_[A-Z]+_BLS12381G2_[A-Z0-9:_-]+/g));
    expect([...suites].toSorted()).to.deep.equal(Object.values(DST).toSorted());
  });

  it("has the COSE algorithms, types, claims and object identifiers of the code", () => {
    const types = {
      certificate: "certificate",
      drlHead: "DRL head under the Ed25519 key",
      committeeList: "committee list",
      issuanceRequest: "issuance request",
      presentation: "presentation",
      revocationRequest: "revocation request",
      healthStatement: "health statement",
      probeStep: "step of a probe's work",
      candidacy: "candidacy of a gateway",
      instanceLease: "instance lease of a validator",
      shardMap: "shard map",
      softwareEvidence: "software evidence",
      attestationRequest: "attestation request",
      attestationRecord: "attestation record",
      tpmActivation: "activation of a TPM's key",
      jointEntry: "entry of a joint key",
      credentialPeriod: "period of anonymous credentials",
      claimCommitments: "commitments to measurements",
      issuerRecord: "issuer record",
      revokedCertificate: "record of a revoked certificate",
      message: "signed message",
    } satisfies Record<keyof typeof COSE_TYP, string>;
    for (const [name, row] of Object.entries(types)) {
      expect(rowOf(row)[2], row).to.equal(String(COSE_TYP[name as keyof typeof COSE_TYP]));
    }
    expect(rowOf("EdDSA, Ed25519")[2]).to.equal(String(COSE_ALG.eddsa));
    expect(rowOf("ES256")[2]).to.equal(String(COSE_ALG.es256));
    expect(rowOf("BLS12-381, keys in G1, proof-of-possession suite")[2]).to.contain(String(COSE_ALG.bls));
    for (const name of ["exp", "nbf", "cti", "cnf", "scope"] as const) {
      expect(rowOf(String(CLAIM[name]))[2], name).to.equal(name);
    }
    expect(rowOf(String(CLAIM.member))[3]).to.equal("[generation, device index, class]");
    for (const oid of Object.values(X509_OID)) expect(protocol).to.include(oid);
  });

  it("has the join methods, reasons, sizes and paths of the code", () => {
    const { identityKey, preSharedKey, csr, attestation } = JOIN_METHOD;
    expect(rowOf("uint8 joinMethods")[3]).to.equal(
      `bits: ${identityKey} identity key, ${preSharedKey} pre-shared key, ${csr} PKCS#10 request, ${attestation} attestation`,
    );
    const reasons = protocol.slice(protocol.indexOf("Reasons are CRLReason"));
    const names = { ...REVOCATION_REASON, aACompromise: REVOCATION_REASON.attestationFailed };
    for (const [name, code] of Object.entries(names).filter(([name]) => name !== "attestationFailed")) {
      expect(reasons).to.match(new RegExp(`\\b${code}\\s+${name}`));
    }
    const columns = rowOf("n").slice(2, -1).map(Number);
    for (const [i, n] of columns.entries()) {
      expect([rowOf("f")[i + 2], rowOf("t")[i + 2]].map(Number), `n = ${n}`).to.deep.equal([
        quorumOf(n).f,
        quorumOf(n).t,
      ]);
    }
    const paths = rows.flatMap((cells) =>
      /^(GET|POST)$/.test(cells[1] ?? "") ? [(cells[2] as string).split(/[?<]/)[0]] : [],
    );
    // A path with both GET and POST has two rows.
    const named = new Set(paths.map((path) => path?.replace(/\/$/, "")));
    expect([...named].toSorted()).to.deep.equal(pathsOfRoutes().toSorted());
  });

  it("still has the daemons' paths of the last release", () => {
    expect(releasedRoutes("daemon")).to.have.length.above(60);
    expect(pathsOfRoutes()).to.include.members(releasedRoutes("daemon"));
  });
});

describe("generated pages", () => {
  it("matches each generated page with its sources", async () => {
    const made = await generatedPages(project);
    expect([...made.keys()]).to.include.members(["docs/reference/commands.md", "docs/reference/library/verify.md"]);
    for (const [page, text] of made) expect(read(page), `${page} is stale: run \`npm run docs\``).to.equal(text);
  });
});

describe("README.md", () => {
  after(removeScratchFolders);

  it("has an example that runs as it stands, and prints what its comment says", async () => {
    const [, code = ""] = /```js\n([^]*?)```/.exec(read("README.md")) ?? [];
    expect(code).to.contain("// device 260 of geo:u33d");
    // In the checkout, `swarmkeep` resolves to the built package.
    const folder = await scratchFolder();
    const inScratch = `process.chdir(${JSON.stringify(folder)});\n${code}`;
    for (const start of ["without a stored bundle", "with one"]) {
      const ran = await run(process.execPath, ["--input-type=module"], inScratch);
      expect([ran.code, ran.stdout], `${start}: ${ran.stderr}`).to.deep.equal([0, "device 260 of geo:u33d\n"]);
    }
    const stored = join(folder, "verifier-data");
    const [heads = ""] = readdirSync(stored).filter((name) => /^heads-\w+\.json$/.test(name));
    expect(JSON.parse(readFileSync(join(stored, heads), "utf8"))).to.include({ number: 60 });
    expect(code.trim().split("\n")).to.have.length.at.most(10);
  });
});

describe("pages for contributors", () => {
  const tree = ["src", "test", "bench", "contracts", "deploy", "docs", "native", "scripts"].flatMap((top) =>
    readdirSync(join(project, top), { recursive: true, encoding: "utf8" })
      .filter((name) => !name.includes("node_modules"))
      .map((name) => `/${top}/${name.replaceAll(sep, "/")}`),
  );
  const internals = readdirSync(join(project, "docs", "internals")).map((name) => join("docs", "internals", name));
  for (const page of ["CONTRIBUTING.md", join("docs", "design", "architecture.md"), ...internals, ...ofParts]) {
    it(`${page} names only folders and source files that exist, also by the end of their paths`, () => {
      // The table of published vectors names folders outside the project.
      const text = read(page).replace(/^\| folder \| source \|\n(?:\|.*\n)+/m, "");
      const named = [...text.matchAll(/`([\w.-]+(?:\/[\w.-]+)+|[\w.-]+\.(?:tsx?|sol|mjs))\/?`/g)]
        .map(([, path = ""]) => path)
        .filter((path) => !/NAME|^swarmkeep\/|^\.ci\//.test(path));
      expect(named.filter((path) => !tree.some((one) => one.endsWith(`/${path}`)))).to.deep.equal([]);
    });
  }
});

describe("every page", () => {
  for (const page of pages) {
    it(`${page} names only files that exist`, () => {
      const named = [...read(page).matchAll(/`((?:bench|contracts|deploy|scripts|src|test)\/[\w./-]+\.\w+)`/g)]
        .map(([, path = ""]) => path)
        .filter((path) => !path.includes("NAME"));
      expect(named.filter((path) => !existsSync(join(project, path)))).to.deep.equal([]);
    });

    it(`${page} has only valid links`, () => {
      for (const [, target = ""] of read(page).matchAll(/\]\(([^)\s]+)\)/g)) {
        if (/^[a-z]+:/.test(target)) continue;
        const [path = "", anchor] = target.split("#");
        const file = path === "" ? page : join(dirname(page), path);
        expect(existsSync(join(project, file)), `${page} -> ${target}`).to.equal(true);
        if (anchor !== undefined) expect(headingsOf(read(file)), `${page} -> ${target}`).to.include(anchor);
      }
    });
  }
});
