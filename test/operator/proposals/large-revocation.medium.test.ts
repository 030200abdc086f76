import { expect } from "chai";

import { decodeError } from "../../../src/base/net/error-body.js";
import { REVOCATION } from "../../../src/operator/proposals/kinds/revocation.js";
import { swarmSignature } from "../../../src/operator/proposals/proposal-kind.js";
import { word } from "../../contracts/mesh.js";
import { World } from "./world.js";

describe("a proposal to revoke many devices", () => {
  const world = new World();
  before(async () => {
    await world.open(({ ethers }) => ethers.deployContract);
    await world.mesh.fleets.connect(world.mesh.registrar).appendBatch(2, word(12), 1_024, 512 * 256);
  });
  beforeEach(() => world.reopen());
  after(() => world.close());

  /** Returns the kind of the file for this many words, and the number of its statements. */
  async function proposed(words: number): Promise<unknown[]> {
    const proposal = (await world.propose(REVOCATION, { device: [`1024-${1_023 + 256 * words}`] })) as never;
    const { kind } = JSON.parse(REVOCATION.format(proposal)) as { kind: string };
    return [kind, 1 + (REVOCATION.proposed(proposal).further?.length ?? 0)];
  }

  it("keeps the released file and its statement of 512 words before the Amsterdam fork", async () => {
    expect(await proposed(512)).to.deep.equal(["swarmkeep-revocation/1", 1]);
  });

  it("asks again after a validator's rate limit", async () => {
    const validators = world.validators();
    const member = validators.client(validators.members[0] as never);
    let calls = 0;
    const request = (asked: never) =>
      ++calls === 1 ? Promise.reject(decodeError(429, 0, new Uint8Array())) : member.request(asked);
    const proposal = (await world.propose(REVOCATION, { device: ["1024"] })) as never;
    const limited = { ...validators, client: () => ({ request }) } as never;
    expect(await swarmSignature(limited, REVOCATION.proposed(proposal))).to.have.length(96);
  });

  it("has a statement for each 128 words of a revocation after the Amsterdam fork", async () => {
    const { endpoint } = world.ledger;
    const send = endpoint.send.bind(endpoint);
    endpoint.send = async (method, params, ...rest) => {
      const result = await send(method, params, ...rest);
      const isNewest = method === "eth_getBlockByNumber" && params?.[0] === "latest";
      return isNewest ? { ...(result as object), slotNumber: "0x1", gasLimit: "0xbebc200" } : result;
    };
    expect(await proposed(128)).to.deep.equal(["swarmkeep-revocation/1", 1]);
    expect(await proposed(512)).to.deep.equal(["swarmkeep-revocation/2", 4]);
    await world.decide(REVOCATION, { device: ["1024-34000"] });
    expect(await world.mesh.revocations.isRevoked(34_000)).to.equal(true);
  });
});
