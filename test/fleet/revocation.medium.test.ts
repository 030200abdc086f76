/** Long lists of devices that are revoked and held on a real ledger. One member signs for the swarm. */
import { expect } from "chai";
import { keccak256 } from "ethers";
import { network } from "hardhat";

import { type MeshLedger, withSender } from "../../src/committee/client/ledger.js";
import { holdDevices, partsToHold, partsToRevoke, revokeDevices, revokedAlready } from "../../src/fleet/revocation.js";
import type { Validators } from "../../src/ca/client/swarm-signature.js";
import type { ClientRequest } from "../../src/base/net/client.js";
import { RemoteError } from "../../src/base/net/error-body.js";
import { decodeRevokeRequest } from "../../src/ca/core/messages.js";
import { encodePartialAnswer } from "../../src/committee/core/api.js";
import { revocationDigest, revocationEntries } from "../../src/ca/core/revocation.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { GROUP_SECRET, SCOPES, type Mesh, openMesh } from "../contracts/mesh.js";
import { type Served, serve } from "../ledger/support/serve.js";
import { REGISTRAR, openLedger } from "../committee/client/mesh-ledger.js";

const policy = { scopes: SCOPES, maximumLifetime: 86_400, quota: 1, joinMethods: 1, graceSeconds: 0 };
/** Gas limit of a transaction (EIP-7825). */
const MAXIMUM_GAS = 2n ** 24n;
const SECOND_BASE = 512 * 1_024;

describe("a registrar's long list of devices", () => {
  let mesh: Mesh;
  let served: Served;
  let ledger: MeshLedger;
  /** Number of requests that the member refuses first, as if they arrived too fast. */
  let refusals = 0;

  const validators = (): Validators => {
    const request = async ({ body }: ClientRequest) => {
      if (refusals-- > 0) {
        throw new RemoteError("too many", {
          status: 429,
          kind: "network",
          code: "too-many-requests",
          advice: "",
          retryAfter: 0,
        });
      }
      const asked = decodeRevokeRequest(body as Uint8Array);
      if (asked.by !== "registrar") throw new Error("the registrar asks");
      const { indexes, reason, expiry } = asked;
      const digest = revocationDigest(ledger.separator("revocations"), revocationEntries(indexes), reason, expiry);
      const partial = blstBls.sign(GROUP_SECRET, digest);
      return { status: 200, body: encodePartialAnswer({ seat: 1, partial, evidence: new Uint8Array(64) }) };
    };
    const blsKey = blstBls.publicKey(GROUP_SECRET);
    return {
      trust: { keys: { bls: blsKey } },
      quorum: { n: 1, f: 0, t: 1 },
      members: [{ seat: 1, endpoint: "127.0.0.1:1", blsKey }],
      client: () => ({ request, close: () => undefined }),
      close: () => undefined,
    } as unknown as Validators;
  };

  before(async () => {
    mesh = await openMesh(await network.create());
    served = await serve(mesh.on.provider);
    ledger = await openLedger(mesh, [served.url], true);
    const fleets = mesh.fleets.connect(mesh.registrar);
    await fleets.registerFleet(1, SCOPES, policy, keccak256("0x01"), 0, SECOND_BASE);
    await fleets.appendBatch(1, keccak256("0x01"), SECOND_BASE, 1_024);
  });
  after(async () => {
    ledger.close();
    await served.close();
  });

  it("is revoked with as many statements as necessary, each within the limit of a transaction", async () => {
    const scattered = Array.from({ length: 216 }, (_, i) => 256 * i + (i % 256));
    const parts = partsToRevoke(scattered);
    expect(parts.map(({ length }) => length)).to.deep.equal([128, 88]);
    refusals = 1;
    for (const indexes of parts) {
      const { receipt } = await withSender(ledger.endpoint, REGISTRAR, (sender) =>
        revokeDevices(ledger, validators(), sender, REGISTRAR, { indexes, reason: 1 }),
      );
      expect(receipt.gasUsed < MAXIMUM_GAS, `${receipt.gasUsed} gas`).to.equal(true);
    }
    expect(await revokedAlready(ledger, [...scattered, 1])).to.deep.equal(scattered);
  });

  it("is held and released by batch", async () => {
    const indexes = [SECOND_BASE + 3, 5, SECOND_BASE + 1, 700];
    const parts = await partsToHold(ledger, indexes);
    expect(parts).to.deep.equal([
      [SECOND_BASE + 1, SECOND_BASE + 3],
      [5, 700],
    ]);
    const state = (): Promise<boolean[]> => Promise.all(indexes.map((index) => mesh.revocations.isRevoked(index)));
    for (const [kind, isHeld] of [
      ["hold", true],
      ["release", false],
    ] as const) {
      for (const part of parts) {
        await withSender(ledger.endpoint, REGISTRAR, (sender) => holdDevices(ledger, sender, kind, part));
      }
      expect(await state()).to.deep.equal(indexes.map(() => isHeld));
    }
  });

  it("with an unregistered device is refused before a transaction is sent", async () => {
    const error: unknown = await partsToHold(ledger, [5, SECOND_BASE + 5_000]).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(SwarmkeepError).and.to.have.property("code", "no-such-device");
  });
});
