import { join } from "node:path";

import { expect } from "chai";

import { silentLogger } from "../../src/base/runtime/log.js";
import { EstServers } from "../../src/coap/est-servers.js";
import { TwinServers } from "../../src/coap/twin-servers.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { facts, meshId, rootHolder } from "../ca/core/fixtures.js";
import { madeChain } from "../issuer/core/made-chain.js";
import { codeOf } from "../errors.js";
import { chain as trueChain, credentialsOf, estServer, root, twinRoutes } from "./gateway-world.js";

describe("the P-256 root of a CoAP gateway", () => {
  after(removeScratchFolders);

  it("takes no P-256 root from the root key and f validators, and remembers a confirmed one", async () => {
    const now = Math.floor(Date.now() / 1000);
    const forged = (await madeChain({ meshId, now, sequence: 9, rootSeed: 66, sign: rootHolder.sign })).chain;
    const serve = async (served: typeof forged, account: number) => {
      const server = await estServer({}, "nobody", twinRoutes(undefined, -1, served));
      server.renew(await credentialsOf("validator", new Uint8Array(20).fill(account)));
      return server;
    };
    // The corrupt validator answers at two addresses.
    const servers = await Promise.all([serve(forged, 1), serve(forged, 1), serve(trueChain, 2), serve(trueChain, 3)]);
    const [path, trust] = [join(await scratchFolder(), "root"), { meshId, rootCertificate: root }];
    const committee = { members: Array.from({ length: 4 }) };
    const roots = {
      trusted: [root],
      trust: { keys: facts.keys, committee },
      acceptsKey: () => true,
      pinnedFor: () => root,
    };
    const rootFrom = async (endpoints: (typeof servers)[number][]) => {
      const upstream = new EstServers({ ...trust, roots: roots as never, endpoints, log: silentLogger });
      const authorities = new TwinServers(upstream, trust, path).authorities();
      return (await authorities.finally(() => upstream.close())).at(-1);
    };
    try {
      expect(await codeOf(rootFrom(servers.slice(0, 3)))).to.equal("no-validator");
      expect(await rootFrom(servers)).to.deep.equal(trueChain.root.encoded);
      expect(await rootFrom(servers.slice(0, 3)), "after a restart").to.deep.equal(trueChain.root.encoded);
    } finally {
      await Promise.all(servers.map((server) => server.close()));
    }
  });
});
