import { expect } from "chai";

import type { Endpoint } from "../../../src/ledger/endpoint.js";
import { CHAINS, CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { expectDeployable } from "../../../src/operator/mesh/deployment-checks.js";
import { type MeshParameters, PUBLIC_PARAMETERS } from "../../../src/committee/client/parameters.js";
import type { SwarmkeepError } from "../../../src/base/runtime/errors.js";

const NEWEST = 10_000;

/** A node of Sepolia whose final block is `lag` blocks behind. */
function sepolia(lag: number): Endpoint {
  const numberOf = (tag: unknown): number =>
    tag === "latest" ? NEWEST : tag === "finalized" ? NEWEST - lag : Number(tag);
  const send = async (_method: string, [tag]: readonly unknown[] = []): Promise<unknown> => ({
    number: `0x${numberOf(tag).toString(16)}`,
    timestamp: `0x${(12 * numberOf(tag)).toString(16)}`,
  });
  return { chainId: CHAINS.sepolia.chainId, label: "a node", send } as unknown as Endpoint;
}

async function checked(lag: number, parameters: MeshParameters): Promise<Pick<SwarmkeepError, "code" | "message">> {
  return expectDeployable(sepolia(lag), { parameters, path: "mesh-parameters.json" }).then(
    () => ({ code: "deployable", message: "" }),
    (error: unknown) => error as SwarmkeepError,
  );
}

describe("a deployment on a known chain", () => {
  it("refuses to deploy with times that are too short for the chain's worst-case finality", async () => {
    for (const lag of [64, 95]) {
      expect((await checked(lag, CHAIN_PARAMETERS.sepolia)).code).to.equal("deployable");
      const { code, message } = await checked(lag, PUBLIC_PARAMETERS);
      expect(code).to.equal("bad-parameters");
      expect(message)
        .to.include("phaseSeconds is 600 but must be at least 2352")
        .and.to.include("headLifetimeSeconds is 1800 but must be at least 1806");
    }
  });

  it("refuses to deploy while the chain's finality is stalled", async () => {
    const { code, message } = await checked(250, CHAIN_PARAMETERS.sepolia);
    expect(code).to.equal("behind");
    expect(message).to.include("the newest final block of sepolia is 3000 s old, but normally at most 1152 s");
  });
});
