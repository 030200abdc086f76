/** Requests for shards by devices whose key cannot be used for TLS. */
import { expect } from "chai";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { Projection } from "../../../src/ledger/projection.js";
import type { Exchange } from "../../../src/base/net/server.js";
import { SHARD_PATH } from "../../../src/shards/core/paths.js";
import { encodeShardRequest, encodeSignedShardRequest, shardRequestToSign } from "../../../src/shards/core/messages.js";
import { checkRootRequest, rootRequestToSign } from "../../../src/shards/core/root-request.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { holderRoutes } from "../../../src/shards/node/holder-routes.js";
import type { Holding } from "../../../src/shards/node/holding.js";
import { NOW, certificateFields, meshId, p256Holder, seed, signX509, trust } from "../../ca/core/fixtures.js";
import { codeOfCall } from "../../errors.js";
import { context } from "../../est/node/est-world.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";

const INDEX = 700;
const device = p256Holder();
const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: undefined });
const request = encodeShardRequest([seed("id")]);
const binding = seed("connection");

/** Returns the index of the device that gets shards, or the code of the refusal. */
async function askAs(
  signer: typeof device,
  { expires = NOW + 60, signed = binding, projection = new Projection().register(ShardMapState), age = 0 } = {},
): Promise<number | string> {
  const certified = certificateFields({ index: INDEX, key: device.key, notBefore: NOW - 100, expires });
  const certificate = signX509(deviceCertificateToSign(certified, [], authority));
  const signature = signer.sign(shardRequestToSign(meshId, signed, request));
  let given: number | string = "none";
  const holding = {
    async give(body: Uint8Array, { index }: { index: number }) {
      expect(body).to.deep.equal(request);
      given = index;
      return { shards: [], count: 0, bytes: 0 };
    },
  } as unknown as Holding;
  const ledger = {
    projection: Object.assign(projection, { genesis: { parameters: { headLifetimeSeconds: 600n } } }),
    finalised: { number: 0, timestamp: NOW - age } as never,
    committee: { generation: 1, keys: trust.keys },
  };
  const calling = { context, ledger, signatures: nativeSignatures, nowSeconds: () => NOW };
  const route = holderRoutes(holding, calling).find(({ path }) => path === SHARD_PATH.signed);
  const body = encodeSignedShardRequest({ request, certificate, signature: await signature });
  const exchange = { body, peer: { channelBinding: binding } } as unknown as Exchange;
  try {
    await route?.handle(exchange, { kind: "anyone" });
    return given;
  } catch (error) {
    return (error as { code: string }).code;
  }
}

describe("a signed request for shards", () => {
  it("serves shards only for a request that the certified key signed for this connection", async () => {
    expect(await askAs(device)).to.equal(INDEX);
    expect(await askAs(device, { signed: seed("another connection") })).to.equal("bad-signature");
    expect(await askAs(p256Holder("other"))).to.equal("bad-signature");
  });

  it("serves no shards to the keys of a revoked or held device", async () => {
    const entries = `0x00000002${(1n << BigInt(INDEX % 256)).toString(16).padStart(64, "0")}`;
    for (const listing of ["revoked", "held"]) {
      const projection = new Projection().register(ShardMapState);
      projection.bitmap.change(0, entries, (word, mask) => ({ ...word, [listing]: mask }));
      expect(await askAs(device, { projection }), listing).to.equal("revoked");
    }
  });

  it("serves no shards once the holder may have missed a revocation for longer than a head is valid", async () => {
    expect(await askAs(device, { age: 660 })).to.equal(INDEX);
    expect(await askAs(device, { age: 661 })).to.equal("ledger-away");
  });

  it("refuses a shard request with an expired certificate", async () => {
    expect(await askAs(device, { expires: NOW })).to.equal("expired");
  });
});

describe("a signed request for a device root", () => {
  it("the first device of a batch can request its root, also if the batch before it ends right there", async () => {
    const entry = { index: 256, salt: seed("salt"), key: device.key, deviceClass: 0 };
    const tree = new ManifestTree(manifestLeaf(entry));
    const batches = [
      { manifestRoot: toHex0x(seed("first batch")), base: 0n, count: 256n },
      { manifestRoot: toHex0x(tree.root()), base: 256n, count: 1n },
    ];
    const enrolment = { ...entry, fleetId: 1, batch: 1, root: tree.root(), base: 256, count: 1, path: tree.path(0) };
    const asked = { device: 256, version: 1, recipient: p256Holder("recipient").key, enrolment, certificate: null };
    const signature = await device.sign(rootRequestToSign(meshId, asked));
    const known = { meshId, batches, committee: undefined, now: NOW, signatures: nativeSignatures };
    expect(codeOfCall(() => checkRootRequest({ ...asked, signature }, known))).to.equal("done");
  });
});
