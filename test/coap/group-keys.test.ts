/** A gateway relays only certificates under the group keys that it knows. */
import { join } from "node:path";

import { expect } from "chai";

import { silentLogger } from "../../src/base/runtime/log.js";
import { EstServers } from "../../src/coap/est-servers.js";
import { GatewayRoots } from "../../src/coap/gateway-roots.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { ed25519Holder, facts, meshId } from "../ca/core/fixtures.js";
import { group } from "../ca/core/roots/root-world.js";
import { codeOf } from "../errors.js";
import { cross, deviceCertificate, estServer, root } from "./gateway-world.js";

describe("the group keys of a CoAP gateway", () => {
  after(removeScratchFolders);

  it("refuses a device's certificate in the place of the mesh's own", async () => {
    const leaf = deviceCertificate({ key: ed25519Holder("thief").key });
    const server = await estServer({ authorities: () => [leaf, cross, root] });
    const upstream = new EstServers({ meshId, rootCertificate: root, endpoints: [server], log: silentLogger });
    const outcome = await codeOf(upstream.authorities());
    upstream.close();
    await server.close();
    expect(outcome).to.equal("no-validator");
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
