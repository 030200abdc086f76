import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import { hexlify } from "ethers";

import { keyMembers } from "../../../src/fleet/channel-keys/members.js";
import { decodeBundle, newestFactsIn } from "../../../src/ca/core/bundle.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { withValidators } from "../../../src/commands/shared/sessions.js";
import type { MeshLedger } from "../../../src/committee/client/ledger.js";
import { publicKeyStruct } from "../../../src/ledger/points.js";
import { spkiOf } from "../../device/mesh-fixture.js";
import { type TlsMesh, startTlsMesh } from "../../device/tls-mesh.js";
import { codeOf } from "../../errors.js";
import { meshId } from "../../ca/core/fixtures.js";

describe("the recipients of channel keys", () => {
  let tls: TlsMesh;
  beforeEach(async () => (tls = await startTlsMesh()));
  afterEach(() => tls.close());

  /** Returns the result of a request to each member. @param replaced seat with another TLS key on the ledger */
  function reach(replaced?: number): Promise<unknown[]> {
    const entries = new Map(
      tls.mesh.validators.map(({ account, endpoint, tlsKey, seat }) => [
        hexlify(account),
        { endpoint, tlsPin: hexlify(seat === replaced ? new Uint8Array(32) : sha256(spkiOf(tlsKey))) },
      ]),
    );
    const { bls, ed25519 } = newestFactsIn(tls.mesh.bundle).keys;
    const office = { generation: 1n, blsKey: publicKeyStruct(bls), edKey: hexlify(ed25519) };
    const ledger = {
      mesh: { meshId, rootFingerprint: sha256(decodeBundle(tls.mesh.bundle).root) },
      release: async () => 3,
      contracts: {
        groupKeys: {
          generation: async () => 1n,
          office: async () => office,
          committee: async () => [...entries.keys()],
        },
        registry: { validator: async (account: string) => entries.get(account) },
      },
    } as unknown as MeshLedger;
    return withValidators(ledger, async (validators) =>
      Promise.all(
        (await keyMembers(ledger, validators)).map((one) =>
          codeOf(one.request({ method: "GET", path: CA_PATH.bundle })),
        ),
      ),
    );
  }

  it("are all reached although the first member serves an earlier list", async () => {
    const { mesh } = tls;
    mesh.bundles.length = 0;
    await mesh.publishBundle(({ seat, endpoint }) => (seat === 1 ? endpoint : ""));
    await mesh.publishBundle();
    mesh.validators[0]!.misbehaviour = "older-bundle";
    expect(await reach()).to.deep.equal(["done", "done", "done", "done"]);
  });

  it("do not include the holder of a TLS key that the ledger has replaced", async () => {
    expect(await reach(2)).to.deep.equal(["done", "no-committee", "done", "done"]);
  });
});
