import { rm, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import type { HttpListener } from "../../../src/base/net/http-listener.js";
import { serveFileMetrics } from "../../../src/device/tls/file-metrics.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { madeTwins } from "../../issuer/core/made-twins.js";
import { run, withTool } from "../../tools.js";

const NOW = 1_800_000_000;

describe("the metrics of a TLS folder", () => {
  let made: Awaited<ReturnType<typeof madeTwins>>;
  let folder: string;
  let server: HttpListener | undefined;
  let now: number;

  const page = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${server?.port}/${path}`);
  const writeLists = (...lists: Uint8Array[]): Promise<void> =>
    writeFile(join(folder, "crl.pem"), lists.map((list) => pem("X509 CRL", list)).join(""));

  async function serve(crl?: boolean, p256Folder?: string): Promise<void> {
    const agent = { now: () => now } as never;
    server = await serveFileMetrics(
      { agent, folder, crl, p256Folder },
      { host: "127.0.0.1", port: 0 },
      join(folder, "missing"),
    );
  }

  /** Returns the values by the distinct part of their names. */
  async function values(): Promise<Record<string, number>> {
    const samples = (await (await page("metrics")).text()).matchAll(
      /^swarmkeep_agent_(\w+)_timestamp_seconds (\d+)$/gm,
    );
    return Object.fromEntries([...samples].map(([, name, value]) => [name, Number(value)]));
  }

  before(async () => (made = await madeTwins(NOW)));
  beforeEach(async () => {
    [folder, now] = [await scratchFolder(), NOW];
    await writeFile(join(folder, "tls.crt"), pem("CERTIFICATE", made.originals.device));
    await writeLists(made.chain.rootCrl.encoded, made.list());
  });
  afterEach(() => server?.close());
  after(removeScratchFolders);

  it("give the times of the certificate and of the list that ends first, and follow a change", async () => {
    await serve();
    const first = await values();
    expect(first).to.include({ crl_issued: NOW, crl_expiry: NOW + 900 });
    expect(first["certificate_issued"]).to.be.within(NOW - 660, NOW - 600);
    expect(first["certificate_expiry"]).to.equal(NOW + 2_999);
    await writeLists(made.list({ thisUpdate: NOW + 600, nextUpdate: NOW + 1_500 }));
    expect(await values()).to.include({ crl_issued: NOW + 600, crl_expiry: NOW + 1_500 });
  });

  it("give the times of the files that end first in the folders of both issuers", async () => {
    const second = await scratchFolder();
    await writeFile(join(second, "crl.pem"), pem("X509 CRL", made.list({ thisUpdate: NOW - 5, nextUpdate: NOW + 60 })));
    await serve(true, second);
    expect(await values()).to.include({ crl_issued: NOW - 5, crl_expiry: NOW + 60, certificate_expiry: 0 });
    expect(await (await page("health")).json()).to.deep.include({ invalid: ["tls.crt"] });
  });

  it("count a missing or damaged file as expired", async () => {
    await serve();
    expect((await page("health")).status).to.equal(200);
    now += 900;
    expect(await (await page("health")).json()).to.deep.equal({ ok: false, invalid: ["crl.pem"] });
    await rm(join(folder, "crl.pem"));
    await writeFile(join(folder, "tls.crt"), "damaged");
    expect(Object.values(await values())).to.deep.equal([0, 0, 0, 0]);
  });

  it("leave out a list that the agent does not keep", async () => {
    await serve(false);
    expect(await values()).to.have.keys("certificate_issued", "certificate_expiry");
  });

  it("give the free space of each folder that exists, and a device's limit", async () => {
    await serve();
    const text = await (await page("metrics")).text();
    const samples = [...text.matchAll(/^swarmkeep_disk_\w+\{(.*)\} (\d+)$/gm)];
    expect(samples.map(([, labels]) => labels)).to.deep.equal(Array(2).fill('role="device",folder="tls"'));
    const { bavail, bsize } = await statfs(folder);
    // Other processes write to this disk too.
    expect(Math.round(Number(samples[0]?.[2]) / (bavail * bsize))).to.equal(1);
    expect(Number(samples[1]?.[2])).to.equal(8 << 20);
  });

  withTool("promtool", "Prometheus", () => {
    it("are accepted by Prometheus", async () => {
      await serve();
      const text = await (await page("metrics")).text();
      expect(await run("promtool", ["check", "metrics"], text)).to.include({ code: 0, stderr: "" });
    });
  });
});
