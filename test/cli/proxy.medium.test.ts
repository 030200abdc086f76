import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { type AddressInfo, type Server, createServer as createTcpServer } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import { formatMeshFile } from "../../src/base/runtime/mesh-file.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { swarmkeep } from "./command-line.js";

async function listen(server: Server): Promise<string> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe("proxy settings", () => {
  let proxied: string[];
  let direct: number;
  let environment: Record<string, string>;
  let target: string;
  const servers: Server[] = [];

  before(async () => {
    // Requests to `http:` addresses name the whole address, and those to `https:` ones use CONNECT.
    const proxy = createServer(({ url = "" }, response) => {
      proxied.push(new URL(url).host);
      response.writeHead(502).end();
    });
    proxy.on("connect", ({ url = "" }, socket) => {
      proxied.push(url);
      socket.end("HTTP/1.1 502 Bad Gateway\r\n\r\n");
    });
    const other = createTcpServer((socket) => {
      direct += 1;
      socket.on("error", () => undefined).end();
    });
    servers.push(proxy, other);
    const address = `http://${await listen(proxy)}`;
    environment = {
      HTTP_PROXY: address,
      HTTPS_PROXY: address,
      NO_PROXY: "",
      http_proxy: "",
      https_proxy: "",
      no_proxy: "",
    };
    target = await listen(other);
  });
  beforeEach(() => {
    [proxied, direct] = [[], 0];
  });
  after(async () => {
    for (const server of servers) server.close();
    await removeScratchFolders();
  });

  it("apply to ledger endpoints on loopback only on request", async () => {
    const path = join(await scratchFolder(), "mesh.json");
    await writeFile(path, formatMeshFile({ ...TEST_MESH, rpc: [`http://${target}`] }));
    await swarmkeep(["mesh", "status", "--mesh", path], environment);
    expect([proxied, direct > 0]).to.deep.equal([[], true]);
    direct = 0;
    const configured = { ...environment, NO_PROXY: "<-loopback>" };
    await swarmkeep(["mesh", "status", "--mesh", path], configured);
    await writeFile(path, formatMeshFile({ ...TEST_MESH, rpc: [`https://${target}`] }));
    await swarmkeep(["mesh", "status", "--mesh", path], configured);
    expect([new Set(proxied), direct]).to.deep.equal([new Set([target]), 0]);
  });

  it("apply to validators on loopback only on request", async () => {
    const data = await scratchFolder();
    const words = ["drl", "show", "--root", "00".repeat(32), "--validator", target, "--data", data];
    await swarmkeep(words, { ...environment, NODE_USE_ENV_PROXY: "1" });
    expect([proxied, direct > 0]).to.deep.equal([[], true]);
    const { stderr } = await swarmkeep(words, { ...environment, NO_PROXY: "<-loopback>" });
    expect(proxied).to.deep.equal([target]);
    expect(stderr).to.include(`of HTTPS_PROXY does not connect to ${target} (status 502)`);
  });
});
