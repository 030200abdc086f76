/** Scenario: examples/mqtt/device.ts as a process, with mosquitto and the test mesh on loopback. */
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { encodeJoinToken } from "../../src/ca/client/provisioning/join-token.js";
import { writeTlsFolder } from "../../src/device/tls/tls-folder.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { PASSPHRASE, makeDevice } from "../device/device-fixture.js";
import { tokenWithCode } from "../device/joining/tokens.js";
import { type TlsMesh, startTlsMesh } from "../device/tls-mesh.js";
import { withTool } from "../tools.js";
import { Programs } from "./tls-programs.js";
import { eventually } from "./waiting.js";

const EXAMPLE = fileURLToPath(new URL("../../examples/mqtt/device.ts", import.meta.url));
const [BROKER, SCOPE] = [513, "geo:u33d"];
/** Long enough for a start on a busy machine, and for the test mesh's quota to last minutes. */
const LIFETIME_SECONDS = 24;
const PUBLICATION = /Received PUBLISH from (257\.\w+\.swarm\.internal) .*'devices\/\1\/uptime'/;

describe("the MQTT device in TypeScript", () => {
  withTool("mosquitto_pub", "mosquitto", () => {
    const [brokers, devices] = [new Programs(), new Programs()];
    let world: TlsMesh;
    let [home, files] = ["", ""];
    let broker: Awaited<ReturnType<Programs["mosquitto"]>>;

    const start = (scope = SCOPE) => devices.node([EXAMPLE, `mqtts://127.0.0.1:${broker.port}`, scope], home);

    beforeEach(async () => {
      [world, home, files] = [await startTlsMesh(), await scratchFolder(), await scratchFolder()];
      const { agent, keystore } = await makeDevice(world.mesh, { base: BROKER - 1 });
      await agent.adoptBundle(world.mesh.bundle);
      await agent.enrol();
      await writeTlsFolder({ agent, keystore, folder: files, intervalSeconds: 30 }).finally(() => agent.close());
      broker = await brokers.mosquitto(files, true, [SCOPE]);

      const token = tokenWithCode(world.mesh);
      const provisioning = { ...token.provisioning, lifetimeSeconds: LIFETIME_SECONDS };
      writeFileSync(join(home, "token"), encodeJoinToken({ ...token, provisioning }));
      writeFileSync(join(home, "passphrase"), `${PASSPHRASE}\n`);
    });
    afterEach(() => Promise.all([devices.stop(), brokers.stop(), world.close()]));
    after(removeScratchFolders);

    it("publishes, reconnects with its renewed certificate, stops cleanly, and starts again", async () => {
      const device = start();
      await broker.until(PUBLICATION);
      const { validTo } = new X509Certificate(readFileSync(join(home, "data", "certificate.pem")));
      await device.until(/renewed/);
      await brokers.stop();
      // From now on, a broker refuses the first certificate.
      await eventually("it has expired", async () => Date.now() > Date.parse(validTo) + 1_000 || undefined);
      broker = await brokers.mosquitto(files, true, [SCOPE], broker.port);
      await broker.until(PUBLICATION);

      expect(await device.stop("SIGINT")).to.equal(0);
      await broker.until(/Received DISCONNECT from 257\./);
      const again = start();
      await again.until(/publishing to/);
      expect(await again.stop("SIGTERM")).to.equal(0);
    });

    it("refuses a broker of another scope, leaves a revoked one, and stops while it is disconnected", async () => {
      const misled = start("geo:u9");
      expect(await misled.until(/not within geo:u9/)).not.to.contain("publishing");
      expect(await misled.stop("SIGINT")).to.equal(0);

      const device = start();
      await broker.until(PUBLICATION);
      world.mesh.revoked.add(BROKER);
      world.mesh.headNumber += 1;
      await device.until(/publishing to[^]*revoked/i);
      expect(await device.stop("SIGINT")).to.equal(0);
    });
  });
});
