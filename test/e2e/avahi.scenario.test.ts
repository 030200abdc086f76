/** Avahi as the other side of DNS-SD, on a host of its own with a private D-Bus. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { startNeighbourServer } from "../../src/device/nearby/neighbour-server.js";
import { openDevice } from "../../src/device/open.js";
import { type Link, linksOf } from "../../src/base/net/mdns/links.js";
import { meshKey } from "../../src/base/net/mdns/service.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { announceValidator } from "../../src/daemon/announcing.js";
import { meshId } from "../ca/core/fixtures.js";
import { PASSPHRASE, makeDevice } from "../device/device-fixture.js";
import { startTlsMesh } from "../device/tls-mesh.js";
import type { Host } from "./network/host.js";
import { describeInNamespace } from "./network/own-namespace.js";
import { type Running, Segments, addressOf } from "./network/segments.js";
import { noSlowNetwork } from "./network/slow-network.js";

const DAEMON = "/usr/sbin/avahi-daemon";
const PROGRAMS = [DAEMON, "/usr/bin/avahi-browse", "/usr/bin/avahi-publish", "/usr/bin/dbus-daemon"];
const TYPE = "_swarmkeep._tcp";
const HERE = addressOf(1, 1);

let network: Segments;
let host: Host;
const closers: (() => unknown)[] = [];

const bus = (): string => `unix:path=${join(network.folder, "bus")}`;
const onHost = (...command: string[]): Running => network.start(host, command, { DBUS_SYSTEM_BUS_ADDRESS: bus() });

async function startAvahi(): Promise<void> {
  const [busFile, avahiFile] = [join(network.folder, "bus.conf"), join(network.folder, "avahi.conf")];
  const policy = '<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>';
  await writeFile(
    busFile,
    `<busconfig><listen>${bus()}</listen><policy context="default">${policy}</policy></busconfig>`,
  );
  await writeFile(avahiFile, "[server]\nhost-name=other\nuse-ipv6=no\nallow-interfaces=lan1\n");
  await onHost("dbus-daemon", "--nofork", "--print-address", `--config-file=${busFile}`).says(/^unix:/);
  // With a /run of its own, for its pid file and its socket.
  const daemon = `mount -t tmpfs none /run && exec ${DAEMON} --no-drop-root --no-chroot --no-rlimits -f "$0"`;
  await onHost("unshare", "--mount", "sh", "-c", daemon, avahiFile).says(/Server startup complete/);
}

describeInNamespace({
  title: "Avahi",
  file: import.meta.url,
  obstacle: async () =>
    PROGRAMS.every(existsSync) ? noSlowNetwork() : "avahi-daemon, avahi-utils or dbus is not installed",
  hooks() {
    before(async () => {
      network = await Segments.open();
      await network.add(1, [1]);
      host = await network.add(2, [1]);
    });
    after(async () => {
      for (const close of closers.reverse()) await close();
      await network?.close();
    });
  },
  tests: {
    "avahi-browse finds the service type, resolves a validator, and removes it when it stops": async () => {
      const settings = { listen: "0.0.0.0:7443", endpoint: "v1.example:443", scope: "geo:u33", announce: ["all"] };
      const server = { host: "0.0.0.0", port: 7443 };
      const withdraw = await announceValidator(settings, { meshId, server, log: silentLogger });
      closers.push(withdraw);
      // Started later, it has missed the announcements and has to ask.
      await startAvahi();
      const browser = onHost("avahi-browse", "--all", "--resolve", "--parsable");
      const [, link, , name, type, , target, address, port, text] = (await browser.says(/^=/)).split(";");
      expect([link, type, address, port]).to.deep.equal(["lan1", TYPE, HERE, "7443"]);
      expect(`${name} ${target}`).to.match(/^validator-([0-9a-f]{16}) swarmkeep-\1\.local$/);
      const strings = ["txtvers=1", `mesh=${meshKey(meshId)}`, "role=validator", "endpoint=v1.example:443"];
      expect(text?.split(" ")).to.have.members(strings.map((string) => `"${string}"`));
      await withdraw();
      await browser.says(new RegExp(`^-;lan1;IPv4;${name}`));
    },

    "a device enrols by way of a service that avahi-publish announces": async () => {
      const tls = await startTlsMesh();
      closers.push(() => tls.close());
      const [handover, relay] = [
        { answer: async () => tls.mesh.bundle },
        { connect: () => Promise.reject(new Error("no relay")) },
      ];
      const server = await startNeighbourServer({ link: linksOf(["lan1"])[0] as Link, port: 0, handover, relay });
      closers.push(() => server.close());
      await onHost("avahi-publish", "--address", "--no-reverse", "hall.local", HERE).says(/^Established/);
      const text = [`mesh=${meshKey(meshId)}`, "role=validator"];
      const service = ["--service", "--host=hall.local", "Validator in hall 3", TYPE, String(server.port), ...text];
      await onHost("avahi-publish", ...service).says(/^Established/);

      const made = await makeDevice(tls.mesh);
      await made.agent.close();
      const { agent } = await openDevice(made.path, PASSPHRASE, { discover: ["lan1"] });
      closers.push(() => agent.close());
      expect((await agent.enrol()).index).to.equal(257);
    },
  },
});
