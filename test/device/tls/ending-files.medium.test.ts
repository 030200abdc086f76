import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { parsePem } from "../../../src/base/encoding/pem.js";
import { splitList } from "../../../src/ca/core/x509/list-changes.js";
import { runOnce } from "../../../src/device/run-once.js";
import { watchEndingFiles } from "../../../src/device/tls/ending-files.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { makeDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";

describe("TLS files that are not renewed", () => {
  after(removeScratchFolders);

  it("cause warnings in the last quarter of their lifetimes, without any request", async () => {
    const mesh = await TestMesh.create();
    const device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    const [folder, stop] = [await scratchFolder(), new AbortController()];
    await runOnce({ ...device, folder, intervalSeconds: 30 }, stop.signal).finally(() => device.agent.close());
    const text = (name: string) => readFile(join(folder, name), "utf8");
    const ends = {
      "tls.crt": Date.parse(new X509Certificate(await text("tls.crt")).validTo) / 1000,
      "crl.pem": splitList(parsePem(await text("crl.pem"))[0]!.der).expires,
    };
    const start = device.agent.now();
    let now = start;
    async function sleep(milliseconds: number): Promise<void> {
      now += milliseconds / 1000;
      if (now > Math.max(...Object.values(ends))) stop.abort();
    }
    const warnings: { message: string; time: number }[] = [];
    const onWarning = ({ message }: Error) => warnings.push({ message, time: now });
    const clock = { now: () => 1000 * now, sleep };
    await watchEndingFiles({ agent: { now: () => now } as never, folder, clock, onWarning }, stop.signal);
    for (const [name, end] of Object.entries(ends)) {
      const own = warnings.filter(({ message }) => message.includes(`${name} has not been renewed`));
      expect(own.length, name).to.be.within(1, 20);
      expect((end - own[0]!.time) / (end - start), name).to.be.within(0.24, 0.32);
    }
  });
});
