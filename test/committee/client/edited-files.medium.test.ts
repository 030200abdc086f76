import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { decodeProvisioning, encodeProvisioning } from "../../../src/ca/client/provisioning/provisioning.js";
import { parseMember, parseRegistrar } from "../../../src/operator/mesh/genesis.js";
import { GRANT } from "../../../src/operator/proposals/kinds/grant.js";
import { PUBLIC_PARAMETERS, formatParameters, parseParameters } from "../../../src/committee/client/parameters.js";
import { parseProposal } from "../../../src/operator/proposals/kinds.js";
import { formatMeshFile, readMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { LASTING_EXPIRY } from "../../../src/base/statements/grant-term.js";
import { fileOfGuest } from "../../../src/commands/invitations/founding-steps.js";
import { decodeText } from "../../../src/base/statements/text.js";
import { formatTokenFile, parseTokenFile } from "../../../src/committee/client/token-file.js";
import { readSettings } from "../../../src/daemon/settings.js";
import { keySecret } from "../../device/device-fixture.js";
import { TestMesh } from "../../device/mesh-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { editedForms } from "../../saved-texts.js";

const ADDRESS = "0x5FbDB2315678afecb367f032d93F642f64180aa3";
const HASH = `0x${"ab".repeat(32)}`;
const json = (value: unknown): string => `${JSON.stringify(value, undefined, 2)}\n`;

/** Files that users copy, edit or transfer, each with its decoder. */
const FILES: Readonly<
  Record<string, { readonly text: () => Promise<string> | string; read(bytes: Uint8Array): unknown }>
> = {
  "mesh file": {
    text: () => formatMeshFile(TEST_MESH),
    async read(bytes) {
      const path = join(await scratchFolder(), "mesh.json");
      await writeFile(path, bytes);
      return readMeshFile(path);
    },
  },
  parameters: {
    text: () => formatParameters(PUBLIC_PARAMETERS),
    read: (bytes) => parseParameters(decodeText(bytes), "mesh-parameters.json"),
  },
  "member file": {
    text: () => json({ account: ADDRESS, operator: HASH }),
    read: (bytes) => parseMember(decodeText(bytes), "member.json"),
  },
  "registrar's grant": {
    text: () => json({ account: ADDRESS, scopes: ["geo:u33d"], indexes: 5_000, candidates: 2, expiry: 1_900_000_000 }),
    read: (bytes) => parseRegistrar(decodeText(bytes), "registrar.json"),
  },
  proposal: {
    text: () =>
      GRANT.format({
        meshId: HASH,
        chainId: 31337n,
        fleets: ADDRESS,
        registrar: ADDRESS,
        scopes: ["geo:u33d"],
        indexes: 5n,
        candidates: 0n,
        expiry: 1_900_000_000n,
        salt: HASH,
      }),
    read: (bytes) => parseProposal(decodeText(bytes)),
  },
  "validator's settings": {
    text: () =>
      json({ listen: "0.0.0.0:7443", endpoint: "v1.example:7443", scope: "geo:u33", sidePort: 9_000, postEvery: 2 }),
    async read(bytes) {
      const folder = await scratchFolder();
      await writeFile(join(folder, "validator.json"), bytes);
      return readSettings(folder);
    },
  },
  "token file": {
    text: () => formatTokenFile({ place: { module: "/usr/lib/p11.so", token: "fleet", key: "a" }, name: ADDRESS }),
    read: (bytes) => parseTokenFile(bytes, "token.json"),
  },
  "device's provisioning file": {
    text: async () => encodeProvisioning((await TestMesh.create(4)).provision(keySecret())),
    read: (bytes) => decodeProvisioning(bytes, "provisioning.json"),
  },
};

describe("files that people edit", () => {
  after(removeScratchFolders);

  for (const [name, { text, read }] of Object.entries(FILES)) {
    it(`a ${name} has the same content in every encoding`, async () => {
      const written = await text();
      const meant = await read(Buffer.from(written));
      for (const [form, bytes] of Object.entries(editedForms(written))) {
        expect(await read(bytes), form).to.deep.equal(meant);
      }
    });

    it(`a ${name} without a comma is refused with the line`, async () => {
      const damaged = (await text()).replace(",\n", "\n");
      const error = await Promise.resolve()
        .then(() => read(Buffer.from(damaged)))
        .catch((cause: unknown) => cause);
      expect(error).to.be.instanceOf(Error);
      expect((error as Error).message).to.match(/line 3, column 3: a comma or } is missing before "/);
    });
  }

  it("the grant of a registrar that joins a founding by invitation lasts as long as the root", () => {
    const guest = { part: { kind: "registrar", scope: "grp:a", devices: 1 }, offer: { account: ADDRESS } };
    expect(parseRegistrar(fileOfGuest(guest as never), "r.json").expiry).to.equal(BigInt(LASTING_EXPIRY));
  });

  it("a grant may have a date as its expiry", () => {
    const grant = { account: ADDRESS, scopes: ["grp:a"], indexes: 1, expiry: "2030-12-31" };
    expect(parseRegistrar(json(grant), "r.json").expiry).to.equal(BigInt(Date.UTC(2030, 11, 31) / 1_000));
    expect(() => parseRegistrar(json({ ...grant, expiry: "31.12.2030" }), "r.json")).to.throw(
      'r.json: line 7: expiry must be a date such as 2030-12-31 or seconds since 1970, not "31.12.2030"',
    );
  });
});
