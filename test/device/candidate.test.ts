/** A gateway's account submits its admission to the ledger. */
import { expect } from "chai";
import { getBytes } from "ethers";

import type { SignedAdmission } from "../../src/device/certificates/candidacy.js";
import type { Provisioning } from "../../src/ca/client/provisioning/provisioning.js";
import type { TransactionSender } from "../../src/ledger/sender.js";
import { applyAsCandidate } from "../../src/device/candidate.js";
import { nobleBls } from "../../src/base/crypto/bls.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { deviceOperator } from "../../src/base/statements/device-operator.js";
import { serve } from "../ledger/support/serve.js";
import { openLedger } from "../committee/client/mesh-ledger.js";
import { FAR, GROUP_SECRET, type Mesh, SCOPES, connection, opened, word } from "../contracts/mesh.js";

const { loadFixture } = connection.networkHelpers;
const POLICY = { scopes: SCOPES, maximumLifetime: 60, quota: 1, joinMethods: 1, graceSeconds: 0 };

/** Fleets with the devices 0 to 3 and 256 to 259. */
async function withDevices(): Promise<Mesh> {
  const mesh = await opened();
  const by = mesh.fleets.connect(mesh.registrar);
  for (const base of [0, 256]) await by.registerFleet(1, SCOPES, POLICY, word(base + 1), base, 4);
  return mesh;
}

async function apply(mesh: Mesh, index: number, meshId = mesh.meshId): Promise<unknown> {
  const agent = {
    provisioning: { index, meshId: getBytes(meshId) } as Provisioning,
    async stand(account: Uint8Array): Promise<SignedAdmission> {
      const expiry = Number(FAR);
      const digest = await mesh.digest(mesh.registry, "DeviceAdmission", { account, index, expiry });
      return { index, expiry, signature: nobleBls.sign(GROUP_SECRET, digest) };
    },
  };
  const sender = {
    address: mesh.stranger.address,
    async send({ to, data }: { to: string; data: string }) {
      const receipt = await (await mesh.stranger.sendTransaction({ to, data })).wait();
      return { transactionHash: receipt?.hash, blockNumber: receipt?.blockNumber, gasUsed: receipt?.gasUsed };
    },
  };
  const served = await serve(mesh.on.provider);
  const ledger = await openLedger(mesh, [served.url], true);
  try {
    return await applyAsCandidate(ledger, agent, sender as unknown as TransactionSender);
  } finally {
    ledger.close();
    await served.close();
  }
}

describe("a gateway's application as a candidate", () => {
  it("gets a gateway's account admitted as a candidate", async () => {
    const mesh = await loadFixture(withDevices);
    await apply(mesh, 258);
    const { state, operator } = await mesh.registry.validator(mesh.stranger);
    expect([state, operator]).to.deep.equal([1n, deviceOperator(258)]);
  });

  it("refuses the application of a gateway that is unregistered or of another mesh", async () => {
    const mesh = await loadFixture(withDevices);
    for (const [index, meshId, code] of [
      [258, word(5), "wrong-mesh"],
      [4, mesh.meshId, "no-such-device"],
    ] as const) {
      const error: unknown = await apply(mesh, index, meshId).catch((failure: unknown) => failure);
      expect(error).to.be.instanceOf(SwarmkeepError).with.property("code", code);
    }
  });
});
