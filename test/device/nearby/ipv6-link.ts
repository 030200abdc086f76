/** Announces a server on the interface `lan`, and prints what a browser finds there. Runs in a network namespace. */
import { browse } from "../../../src/base/net/mdns/browser.js";
import { linksOf } from "../../../src/base/net/mdns/links.js";
import { Responder } from "../../../src/base/net/mdns/responder.js";

const meshId = new Uint8Array(32);
for (const link of linksOf(["lan"])) {
  const responder = await Responder.open(link, { meshId, role: "validator", port: 7400 });
  for (const { local } of await browse(link, meshId)) console.log(local);
  await responder.close();
}
