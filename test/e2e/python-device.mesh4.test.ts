/**
 * Scenario: the Python client in examples/python, written from docs/protocol, works with validators and with this
 * library's devices.
 */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { decodeJoinToken } from "../../src/ca/client/provisioning/join-token.js";
import type { CommitteeMember } from "../../src/ca/core/committee-list.js";
import { decodePresentation, encodePresentation } from "../../src/ca/core/presentation.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { revokeDevices } from "../../src/fleet/revocation.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { COSE_ALG, KEY_TYPE, REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { PYTHON, type Ran, hasTool, run } from "../tools.js";
import { type Fleet, OfflineVerifier, SCOPE, makeFleet, openFrom } from "./devices.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { succeed } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const CLIENT = fileURLToPath(new URL("../../examples/python", import.meta.url));

describe("a device in Python", () => {
  if (!hasTool(PYTHON)) return void it.skip(`install ${PYTHON} to run these tests`);

  const python = (...args: readonly string[]): Promise<Ran> => run("env", ["-C", CLIENT, PYTHON, "-B", ...args]);

  it("reads, signs and refuses the examples of the protocol", async () => {
    const { code, stderr } = await python("-m", "unittest", "test_device");
    expect(code, stderr).to.equal(0);
    expect(stderr).to.match(/Ran 15 tests/);
  });

  describe("in a mesh", () => {
    let mesh: ScenarioMesh;
    let fleet: Fleet;
    /** The index of the first device, which joins by a code. The second one has a listed key. */
    let index: number;
    tellLogsOnFailure(() => mesh);

    const folder = (position: number): string => join(mesh.folder, `python-${position}`);
    const device = (position: number, ...args: readonly string[]): Promise<Ran> =>
      python("device.py", folder(position), ...args);

    async function succeeds(position: number, ...args: readonly string[]): Promise<string> {
      const { code, stdout, stderr } = await device(position, ...args);
      expect(code, stderr).to.equal(0);
      return stdout;
    }

    const tokenFile = (position: number): string => `${folder(position)}-token.csv`;
    const neighbour = (): string => join(folder(1), "neighbour");
    const judge = (challenge: Uint8Array): Promise<Ran> =>
      device(1, "judge", Buffer.from(challenge).toString("hex"), "", SCOPE, neighbour());
    /** Returns the answer of a device in Python, which its neighbour gets too. */
    async function answer(challenge: Uint8Array): Promise<Uint8Array> {
      await succeeds(0, "answer", Buffer.from(challenge).toString("hex"), "", neighbour());
      return readFileSync(neighbour());
    }

    before(async () => {
      mesh = await sharedMesh("four");
      const data = join(mesh.folder, "python-registrar");
      await (await createRegistrarFolder(data, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
      await writeAccountKeystore(join(data, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
      const lists = ["Serial number\nP-0\n", `Serial number,key\nP-1,${await succeeds(1, "key")}`];
      for (const [position, list] of lists.entries()) {
        writeFileSync(join(mesh.folder, "python.csv"), list);
        const files = [`--inventory=${join(mesh.folder, "python.csv")}`, `--out=${tokenFile(position)}`];
        await succeed([
          "fleet",
          "add",
          "python",
          `--data=${data}`,
          `--scope=${SCOPE}`,
          "--allow-overlap",
          "--new-fleet",
          ...files,
        ]);
      }
      const tokens = [0, 1].map((position) => decodeJoinToken(readFileSync(tokenFile(position), "utf8")));
      expect(tokens.map(({ code }) => code !== null)).to.deep.equal([true, false]);
      index = tokens[0]?.provisioning.index as number;
      fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.p256, count: 1 }]);
    });

    it("joins by both kinds of token without TLS, renews, and accepts another one offline", async () => {
      for (const position of [0, 1])
        expect(await succeeds(position, "join", tokenFile(position))).to.include(`certified for ${SCOPE}`);
      await succeeds(0, "renew");
      const challenge = randomBytes(32);
      await answer(challenge);
      expect((await judge(challenge)).stdout).to.include(`accepted: device ${index} `);
      expect((await judge(randomBytes(32))).stderr).to.include("wrong-challenge");
    });

    it("and a device of this library accept each other", async () => {
      const verifier = new OfflineVerifier((await mesh.clients()).trust);
      expect(await verifier.judge(answer)).to.include({ accepted: true });
      const { agent } = await openFrom(fleet, 0);
      try {
        await agent.enrol({ algorithm: COSE_ALG.eddsa });
        const challenge = randomBytes(32);
        writeFileSync(neighbour(), await agent.prove(challenge));
        const { stdout, stderr } = await judge(challenge);
        expect(stdout, stderr).to.include(`accepted: device ${fleet.batch.facts.base} `);
      } finally {
        await agent.close();
      }
    });

    it("refuses a revoked neighbour, and shows no answer once it is revoked itself", async () => {
      const challenge = randomBytes(32);
      const before = decodePresentation(await answer(challenge));
      const clients = await mesh.clients();
      await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
        revokeDevices(mesh.ledger, clients, sender, mesh.registrar, {
          indexes: [index],
          reason: REVOCATION_REASON.keyCompromise,
        }),
      );
      await eventually("its own proof shows the revocation", async () =>
        (await device(0, "answer", "00".repeat(32), "", neighbour())).stderr.includes("revoked:") ? true : undefined,
      );
      const client = clients.client(clients.members[0] as CommitteeMember);
      await eventually("a newer proof in the old answer is refused", async () => {
        const { body } = await client.request({ method: "GET", path: `${CA_PATH.drlProof}/${index}?alg=ed25519` });
        writeFileSync(neighbour(), encodePresentation({ ...before, drlProof: body }));
        return (await judge(challenge)).stderr.startsWith("revoked:") ? true : undefined;
      });
    });
  });
});
