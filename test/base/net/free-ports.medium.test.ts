import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, type Server, createServer } from "node:net";

import { expect } from "chai";

import { freePorts, portsOrFree } from "../../../src/base/net/free-ports.js";
import { TYPESCRIPT } from "../../tools.js";

describe("ports for servers that start later", () => {
  const taken: Server[] = [];

  /** @param port 0 for one that no call of `freePorts` has reserved */
  async function take(port: number): Promise<number> {
    const server = createServer().listen(port, "127.0.0.1");
    taken.push(server);
    await once(server, "listening");
    return (server.address() as AddressInfo).port;
  }

  afterEach(async () => {
    await Promise.all(taken.splice(0).map((server) => new Promise((closed) => server.close(closed))));
  });

  it("are consecutive, and below those of outgoing connections", async () => {
    for (const count of [1, 2, 23]) {
      const ports = await freePorts(count);
      expect(ports).to.deep.equal(Array.from({ length: count }, (_, index) => (ports[0] ?? 0) + index));
      expect(ports[0]).to.be.at.least(12_000);
      expect(ports.at(-1)).to.be.below(32_768);
    }
  });

  it("a range with a port that is in use is skipped", async () => {
    const port = await take(0);
    const starts = [port - 1];
    expect(await freePorts(2, (low, high) => starts.shift() ?? randomInt(low, high))).not.to.include(port);
    expect(starts).to.deep.equal([]);
  });

  it("a port is not returned twice, although its server has yet to start", async () => {
    const [port = 0] = await freePorts(1);
    const starts = [port];
    expect(await freePorts(1, (low, high) => starts.shift() ?? randomInt(low, high))).not.to.include(port);
  });

  it("are refused if no range is free", async () => {
    const port = await take(0);
    const error: unknown = await freePorts(1, () => port).catch((cause: unknown) => cause);
    expect(error).to.be.an("error").with.property("message", "no 1 ports in a row are free between 12000 and 32767");
  });

  it("are the preferred one if it is free", async () => {
    const [port = 0] = await freePorts(1);
    expect(await portsOrFree([port])).to.deep.equal([port]);
    await take(port);
    expect(await portsOrFree([port]))
      .to.have.length(1)
      .and.not.include(port);
  });

  (process.platform === "linux" ? it : it.skip)("are not those that another running process has chosen", async () => {
    const module = new URL("../../../src/base/net/free-ports.ts", import.meta.url).href;
    const script = `
      const { freePorts } = await import(${JSON.stringify(module)});
      process.send(await freePorts(1));
      process.stdin.resume();
    `;
    const child = spawn(process.execPath, [...TYPESCRIPT, "--no-warnings", "--input-type=module", "-e", script], {
      stdio: ["pipe", "ignore", "inherit", "ipc"],
    });
    try {
      const [chosen] = (await once(child, "message")) as [number[]];
      expect(await portsOrFree(chosen)).to.not.deep.equal(chosen);
    } finally {
      child.kill();
    }
  });
});
