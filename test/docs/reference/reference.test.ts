/** Compares docs/reference with the code. test/docs.medium.test.ts generates its pages. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

import { parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { formatMeshFile, type MeshFile } from "../../../src/base/runtime/mesh-file.js";
import { type Provisioning, encodeProvisioning } from "../../../src/ca/client/provisioning/provisioning.js";
import { TASKS } from "../../../scripts/tooling/docs/library-pages.js";
import { MESH, POLICY, PROVISIONING, VALIDATOR } from "../../../scripts/tooling/docs/settings-files.js";
import { LIBRARY_EXPORTS } from "../../package/library-exports.js";

describe("docs/reference", () => {
  it("has each entry point, and each of its functions with the example first", async () => {
    const entries = LIBRARY_EXPORTS.flatMap((name) => /^\.\/(\w+)$/.exec(name)?.[1] ?? []);
    expect(Object.keys(TASKS)).to.have.members(entries);
    for (const entry of entries) {
      const values = Object.entries((await import(`../../../src/api/${entry}.js`)) as object);
      const page = readFileSync(`docs/reference/library/${entry}.md`, "utf8");
      const lacks = (name: string): boolean => !new RegExp(`^### (class )?${name}\\n\\n\`\`\`ts\\n`, "m").test(page);
      expect(values.flatMap(([name, value]) => (typeof value === "function" && lacks(name) ? name : []))).to.deep.equal(
        [],
      );
    }
  });

  it("has the fields that the program writes to mesh files and provisioning files", () => {
    const [bytes, text] = [new Uint8Array(32), "0x"];
    const mesh: Required<MeshFile> = {
      meshId: bytes,
      chainId: 1n,
      anchor: text,
      deployedBlock: 0,
      rpc: [],
      ownNode: true,
      rpcQuorum: 2,
      rootCertificate: bytes,
      rootFingerprint: bytes,
      keyDirectory: text,
      attestationLog: text,
      anonymousCredentials: text,
      confirmedAnchors: [],
      unmovedAnchor: text,
    };
    expect(JSON.parse(formatMeshFile(mesh))).to.have.all.keys(Object.keys(MESH));
    const key = { type: 1, bytes } as const;
    const enrolment = {
      fleetId: 1,
      batch: 0,
      root: bytes,
      base: 0,
      count: 1,
      salt: bytes,
      key,
      deviceClass: 0,
      path: bytes,
    };
    const times = { periodSeconds: 1, lifetimeSeconds: 1 };
    const device = { validators: [], scope: text, joinMethod: "csr", index: 0, enrolment } as const;
    const groupKeys = { generation: 1, keys: { bls: bytes, ed25519: bytes } };
    const delivered = { laterRoot: bytes, registry: bytes, revocationList: bytes, groupKeys };
    const provisioning: Provisioning = { ...mesh, anchor: bytes, ...delivered, ...times, ...device };
    expect(JSON.parse(encodeProvisioning(provisioning))).to.have.all.keys(Object.keys(PROVISIONING));
  });

  it("has the fields that the reader of appraisal policies knows", () => {
    const known = (policy: object): string[] => {
      try {
        parsePolicyFile(Buffer.from(JSON.stringify(policy)), "policy");
      } catch (error) {
        return /there are (.*)$/.exec((error as Error).message)?.[1]?.split(", ") ?? [];
      }
      return [];
    };
    const measurements = { attestationKey: `000b${"11".repeat(32)}` };
    expect(Object.keys(POLICY)).to.have.members([
      ...known({ other: 1 }),
      ...known({ evidence: { tpm2: { other: 1 } } }).map((name) => `evidence.KIND.${name}`),
      ...known({ evidence: { tpm2: { measurements, eventLog: { other: 1 } } } }).map(
        (name) => `evidence.KIND.eventLog.${name}`,
      ),
    ]);
  });

  it("has the numbers that the declaration of a validator's settings states as defaults", () => {
    const source = readFileSync("src/daemon/settings.ts", "utf8").replace("1 GiB", String(2 ** 30));
    for (const [name, [, byDefault]] of Object.entries(VALIDATOR)) {
      if (typeof byDefault !== "number") continue;
      expect(source, name).to.match(new RegExp(`\\b${byDefault} (by default|\\(default\\)).*\\n *readonly ${name}\\?`));
    }
  });
});
