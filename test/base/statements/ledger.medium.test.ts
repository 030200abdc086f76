import { readFileSync } from "node:fs";

import { expect } from "chai";
import { hexlify, keccak256, AbiCoder, getBytes, id } from "ethers";
import * as fc from "fast-check";

import {
  DOMAIN_NAME,
  DOMAIN_VERSION,
  STATEMENTS,
  domainSeparator,
  typeHash,
  type StatementName,
} from "../../../src/base/statements/eip712.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { isScope, scopeContains } from "../../../src/base/statements/scope.js";
import { DST } from "../../../src/base/statements/tags.js";
import { connection, opened } from "../../contracts/mesh.js";

const { ethers, networkHelpers } = connection;
const harness = await ethers.deployContract("StatementsHarness");

/** Statements of release 1, which deployed contracts still accept. The current contracts replace them by others. */
const OF_RELEASE_1: readonly StatementName[] = ["Rekey", "Resize"];
/** Statements that no contract verifies or names. */
const OFF_LEDGER: readonly StatementName[] = [
  "FleetIssuer",
  "FleetTightening",
  "FleetSettings",
  "PolicyTrial",
  "RecordAccess",
  "StateSnapshot",
];

describe("the ledger and the programs have the same", () => {
  it("every statement's type, and its hash", () => {
    const libraries = [
      "Statements",
      "CustodyStatements",
      "AttestationStatements",
      "CredentialStatements",
      "RootStatements",
    ].map((name) => readFileSync(new URL(`../../../contracts/libraries/${name}.sol`, import.meta.url), "utf8"));
    const onLedger = [...libraries.join("").matchAll(/=\s+keccak256\(\s*"(\w+)\((.*)\)"/g)].map(([, name, fields]) => [
      name,
      fields,
    ]);
    const here = Object.entries(STATEMENTS).filter(
      ([name]) => ![...OF_RELEASE_1, ...OFF_LEDGER].includes(name as StatementName),
    );
    expect(onLedger).to.deep.equal(here);
    for (const [name, fields] of onLedger) {
      expect(hexlify(typeHash(name as StatementName)), name).to.equal(id(`${name}(${fields})`));
    }
  });

  it("the domain's name and version and the domain separation tags", async () => {
    expect([...(await harness.strings())]).to.deep.equal([DOMAIN_NAME, DOMAIN_VERSION, DST.signature, DST.possession]);
  });

  it("the struct hash of an activation", async () => {
    const values = [3n, 5n, keccak256("0x01"), keccak256("0x02"), keccak256("0x03"), keccak256("0x04")] as const;
    const encoded = AbiCoder.defaultAbiCoder().encode(
      ["bytes32", "uint64", "uint64", "bytes32", "bytes32", "bytes32", "bytes32"],
      [typeHash("Activation"), ...values],
    );
    expect(await harness.activation(...values)).to.equal(keccak256(encoded));
  });

  it("domain separator for each contract, which ERC-5267 reports to wallets", async () => {
    const mesh = await networkHelpers.loadFixture(opened);
    for (const contract of [
      mesh.anchor,
      mesh.registry,
      mesh.groupKeys,
      mesh.fleets,
      mesh.revocations,
      mesh.ceremony,
      mesh.shards,
    ]) {
      const verifyingContract = getBytes(await contract.getAddress());
      const domain = { chainId: mesh.chainId, verifyingContract, meshId: getBytes(mesh.meshId) };
      expect(await contract.domainSeparator()).to.equal(hexlify(domainSeparator(domain)));

      const {
        fields,
        name,
        version,
        chainId,
        verifyingContract: told,
        salt,
        extensions,
      } = await contract.eip712Domain();
      expect([fields, name, version, chainId, salt, extensions.length]).to.deep.equal([
        "0x1f",
        DOMAIN_NAME,
        DOMAIN_VERSION,
        mesh.chainId,
        mesh.meshId,
        0,
      ]);
      expect(told).to.equal(await contract.getAddress());
      expect(await contract.anchor()).to.equal(await mesh.anchor.getAddress());
    }
  });

  it("the sizes of a committee", async () => {
    for (let n = 4; n <= 32; n++) {
      const { f, t, a } = quorumOf(n);
      expect(await harness.quorum(n)).to.deep.equal([BigInt(f), BigInt(t), BigInt(a)]);
    }
  });

  // Valid scopes, similar texts and others.
  const geohash = fc.string({ unit: fc.constantFrom(..."0123456789bcdefghjkmnpqrstuvwxyzailoAZ/-"), maxLength: 13 });
  const path = fc
    .array(fc.string({ unit: fc.constantFrom(..."abcxyz019-_A "), maxLength: 9 }), { maxLength: 10 })
    .map((segments) => segments.join("/"));
  const scope = fc.oneof(
    geohash.map((text) => `geo:${text}`),
    path.map((text) => `grp:${text}`),
    fc.string({ unit: "grapheme", maxLength: 70 }),
    fc.constantFrom("geo:u33", "geo:u33dc", "grp:city", "grp:city/north", `grp:${"a".repeat(60)}`),
  );

  it("definition of a scope", async () => {
    await fc.assert(
      fc.property(scope, async (text) => {
        expect(await harness.isScope(text), text).to.equal(isScope(text));
      }),
      { numRuns: 300 },
    );
    for (let code = 0; code < 128; code++) {
      for (const text of [`geo:${String.fromCharCode(code)}`, `grp:${String.fromCharCode(code)}`]) {
        expect(await harness.isScope(text), JSON.stringify(text)).to.equal(isScope(text));
      }
    }
  });

  it("rule for scopes within others", async () => {
    const pair = fc.oneof(
      fc.tuple(scope, scope),
      fc.tuple(scope, scope).map(([a, b]): [string, string] => [a, a + b.slice(4)]),
      fc.tuple(scope, scope).map(([a, b]): [string, string] => [a, `${a}/${b.slice(4)}`]),
    );
    await fc.assert(
      fc.property(
        pair.filter(([a, b]) => isScope(a) && isScope(b)),
        async ([outer, inner]) => {
          expect(await harness.scopeContains(outer, inner), `${outer} ${inner}`).to.equal(scopeContains(outer, inner));
        },
      ),
      { numRuns: 200 },
    );
  });
});
