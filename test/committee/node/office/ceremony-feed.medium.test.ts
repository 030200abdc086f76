/** The events of a real ceremony in the format of the engine. */
import { expect } from "chai";
import { hexlify } from "ethers";

import { CeremonyFeed } from "../../../../src/committee/node/office/ceremony-feed.js";
import type { MeshAddresses } from "../../../../src/ledger/contracts.js";
import { openEndpoints } from "../../../../src/ledger/endpoints/group.js";
import { Places, addressesOf } from "../../../../src/ledger/places.js";
import { eventDecoder, type LedgerEvent } from "../../../../src/ledger/events.js";
import { Projection, type CeremonyEvent } from "../../../../src/ledger/projection.js";
import { LedgerSource } from "../../../../src/ledger/source.js";
import type { CeremonyEvent as EngineEvent } from "../../../../src/committee/core/ceremony/events.js";
import { deployMesh, type CeremonyMesh } from "../../../contracts/ceremony-fixture.js";
import { CHAIN_ID, endpointOf } from "../../../ledger/support/chain.js";
import { failure } from "../../../ledger/support/failure.js";
import { Proxy } from "../../../ledger/support/proxy.js";
import { PRUNED } from "../../../ledger/support/pruning.js";
import { serve, type Served } from "../../../ledger/support/serve.js";

describe("ceremony feed", () => {
  let mesh: CeremonyMesh;
  let served: Served;
  let proxy: Proxy;
  let source: LedgerSource;
  let addresses: MeshAddresses;
  let events: readonly CeremonyEvent[];

  before(async () => {
    mesh = await deployMesh(4);
    const derived = await mesh.runToAcknowledge();
    await mesh.acknowledge([1, 2, 3], derived.outcomeHash);
    const activation = mesh.sign(derived, [1, 2, 3]);
    await mesh.ceremony.activate(mesh.id, mesh.attempt, derived.outcome, activation);

    served = await serve(mesh.chain.provider);
    proxy = await new Proxy(served.url).start();
    const endpoint = endpointOf(proxy.url);
    source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
    addresses = await addressesOf(await mesh.anchor.getAddress(), endpoint.provider);
    const logs = await source.logs(Object.values(addresses), 0, (await source.finalised()).number);
    const projection = new Projection();
    for (const event of logs.map(eventDecoder(addresses)) as LedgerEvent[]) projection.apply(event);
    events = projection.ceremonies.get(mesh.id) ?? [];
    expect(projection.office?.edKey).to.equal(derived.outcome.edKey);
  });

  after(async () => {
    source.close();
    await proxy.stop();
    await served.close();
  });

  async function translated(from = source): Promise<EngineEvent[]> {
    const feed = new CeremonyFeed(from, { places: Places.of(addresses), meshId: mesh.meshId });
    const list: EngineEvent[] = [];
    for (const event of events) list.push(await feed.translate(event));
    return list;
  }

  it("returns each event in order, and dealings with their bytes", async () => {
    const list = await translated();
    const once = list.map(({ name }) => name).filter((name, index, names) => name !== names[index - 1]);
    const phases = ["CeremonyStarted", "Invited", "Accepted", "Seated", "Dealt", "Dealings", "Closed"];
    expect(once).to.deep.equal([...phases, "Acknowledged", "Activated"]);
    for (const event of list) {
      if (event.name !== "Dealt") continue;
      expect(hexlify(event.dealing)).to.equal(hexlify(mesh.dealings.get(event.dealer) ?? "0x"));
    }
    expect(list.find(({ name }) => name === "CeremonyStarted")).to.include({
      kind: "generation",
      seats: 4,
      threshold: 3,
    });
    const closed = list.find((event) => event.name === "Closed");
    expect(closed?.name === "Closed" && closed.counted).to.deep.equal([1, 2, 3]);
  });

  it("refuses a dealing that does not match the event", async () => {
    proxy.lie = ({ method }, result) => {
      if (method !== "eth_getTransactionByHash") return result;
      const { input, ...rest } = result as { input: string };
      const at = input.length - 300;
      return { ...rest, input: input.slice(0, at) + (input[at] === "0" ? "1" : "0") + input.slice(at + 1) };
    };
    expect((await failure(translated())).code).to.equal("bad-proof");
    proxy.lie = (_call, result) => result;
  });

  for (const [part, offset, length] of [
    ["one-time key", 0, 96],
    ["proof", 128, 32],
  ] as const) {
    it(`takes no dealing with another ${part} from an endpoint that pretends to have pruned it`, async () => {
      const [own, other] = [1, 2].map((seat) =>
        hexlify(mesh.dealings.get(seat)?.subarray(offset, offset + length) ?? "0x").slice(2),
      ) as [string, string];
      const liar = await new Proxy(served.url).start();
      // It refuses the transaction and its block, so that the reader gives up on a quorum.
      liar.refuse = () => (liar.calls.length <= 2 ? PRUNED : undefined);
      liar.lie = (_call, result) => JSON.parse(JSON.stringify(result).replace(own, other)) as unknown;
      const group = openEndpoints({ rpc: [liar.url, proxy.url], chainId: CHAIN_ID });
      const both = new LedgerSource({ endpoints: [group], ownNode: false, finalityBlocks: 0 });
      try {
        const first = (await translated(both)).find((event) => event.name === "Dealt");
        expect(hexlify(first?.dealing ?? "0x")).to.equal(hexlify(mesh.dealings.get(1) ?? "0x"));
      } finally {
        both.close();
        await liar.stop();
      }
    });
  }
});
