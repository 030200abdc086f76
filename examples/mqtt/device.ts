// A device that joins by token, and publishes to an MQTT broker over mutual TLS until it is stopped. See README.md.
import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import { TLSSocket } from "node:tls";

import mqtt from "mqtt";
import { DeviceTls, joinDevice, openDevice } from "swarmkeep/device";

const [url, brokerScope] = process.argv.slice(2);
if (!url?.startsWith("mqtts://") || !brokerScope) throw new Error("usage: device.ts mqtts://HOST:PORT BROKER_SCOPE");
const passphrase = readFileSync("passphrase", "utf8").trim();
const report = (error: unknown): void => console.error(String(error));

await joinDevice("data", passphrase, readFileSync("token", "utf8")); // changes nothing at later starts
const { agent, keystore } = await openDevice("data", passphrase);
const tls = await DeviceTls.open({ agent, keystore, onError: report });
const topic = `devices/${tls.names.commonName}/uptime`;

// Each connection shows the newest certificate, and checks the broker against the newest revocation list.
const client = mqtt.connect(url, tls.reconnectOptions(brokerScope)).on("error", report);
client.on("connect", () => {
  if (client.stream instanceof TLSSocket) tls.watch(client.stream); // disconnects if the broker is revoked
  console.log(`publishing to ${topic}`);
});
const timer = setInterval(() => client.connected && client.publish(topic, String(uptime())), 1_000);

const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stop.abort());
await Promise.all([
  agent.keepCertified(stop.signal, (news) => (news.event === "failed" ? report(news.error) : console.log("renewed"))),
  tls.keepFresh(stop.signal),
]);
clearInterval(timer);
await client.endAsync(!client.connected);
await agent.close();
