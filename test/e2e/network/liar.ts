/**
 * A host that answers every question with false validators and neighbours of a mesh. Its server hands over a bundle of
 * another root, and confirms tunnels that lead nowhere. Prints a line for each request.
 *
 * Arguments: interface, mesh id, endpoints of the real validators.
 */
import { startNeighbourServer } from "../../../src/device/nearby/neighbour-server.js";
import { type Link, linksOf } from "../../../src/base/net/mdns/links.js";
import { TestMesh } from "../../device/mesh-fixture.js";
import { Peer, claim, response } from "../../device/nearby/mdns-peer.js";

const [name = "", id = "", ...endpoints] = process.argv.slice(2);
const link = linksOf([name])[0] as Link;
const meshId = Buffer.from(id, "hex");
const say = (line: string): void => void process.stdout.write(`${line}\n`);
const { bundle } = await TestMesh.create();

const { port } = await startNeighbourServer({
  link,
  port: 0,
  handover: { answer: async (url) => (say(`GET ${url}`), bundle) },
  relay: {
    async connect(client, endpoint) {
      say(`CONNECT ${endpoint}`);
      client.resume().write("HTTP/1.1 200 OK\r\n\r\n");
    },
  },
});
const claims = [
  claim("relay", link.address, { meshId, role: "neighbour", port }),
  ...endpoints.map((endpoint, i) => claim(`twin-${i}`, link.address, { meshId, role: "validator", port, endpoint })),
  ...Array.from({ length: 50 }, (_, i) => claim(`none-${i}`, link.address, { meshId, role: "validator", port: 1 + i })),
];
(await Peer.open(link)).answerWith(...claims.map((records) => response(...records)));
say("ready");
