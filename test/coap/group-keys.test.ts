/** A gateway relays only certificates under the group keys that it knows. */
import { join } from "node:path";

import { expect } from "chai";

import { derOid } from "../../src/base/encoding/der.js";
import { pem } from "../../src/base/encoding/pem.js";
import { decodeX509Certificate, encodeTbsCertificate, extension } from "../../src/base/encoding/x509/x509.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { EstServers } from "../../src/coap/est-servers.js";
import { GatewayRoots } from "../../src/coap/gateway-roots.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { ed25519Holder, facts, meshId } from "../ca/core/fixtures.js";
import { group } from "../ca/core/roots/root-world.js";
import { codeOf } from "../errors.js";
import { cross, deviceCertificate, estServer, root } from "./gateway-world.js";

describe("the group keys of a CoAP gateway", () => {
  after(removeScratchFolders);

  const thiefsLeaf = (): Uint8Array => deviceCertificate({ key: ed25519Holder("thief").key });

  async function outcomeWith(authority: Uint8Array): Promise<string> {
    const server = await estServer({ authorities: () => [authority, cross, root] });
    const upstream = new EstServers({ meshId, rootCertificate: root, endpoints: [server], log: silentLogger });
    const outcome = await codeOf(upstream.authorities());
    upstream.close();
    await server.close();
    return outcome;
  }

  it("refuses a device's certificate in the place of the mesh's own", async () => {
    expect(await outcomeWith(thiefsLeaf())).to.equal("no-validator");
  });

  it("refuses an unsigned certificate that contains a signed one as PEM text", async () => {
    const text = Buffer.from(`\n${pem("CERTIFICATE", thiefsLeaf())}`);
    const fields = decodeX509Certificate(cross, "cross");
    const extensions = [extension(derOid("2.999.1"), false, text)];
    const tbs = encodeTbsCertificate({ ...fields, issuerKeyType: KEY_TYPE.ed25519, extensions });
    expect(await outcomeWith(signedBySwarm(tbs, new Uint8Array(64)))).to.equal("no-validator");
  });

  it("refuses a server under other group keys, although the root key has certified them", async () => {
    const server = await estServer();
    const outcomes: string[] = [];
    for (const keys of [facts.keys, group(1).keys]) {
      const delivery = { meshId, rootCertificate: root, groupKeys: { generation: 1, keys } };
      const roots = await GatewayRoots.open(delivery, join(await scratchFolder(), "bundle.cbor"));
      const upstream = new EstServers({ ...delivery, roots, endpoints: [server], log: silentLogger });
      outcomes.push(await codeOf(upstream.authorities()));
      upstream.close();
    }
    await server.close();
    expect(outcomes).to.deep.equal(["done", "no-validator"]);
  });
});
