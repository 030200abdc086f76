import { readFileSync } from "node:fs";

import { expect } from "chai";
import { AbiCoder, ErrorFragment, ZeroHash } from "ethers";

import { LedgerError } from "../../src/ledger/errors.js";
import { view } from "../../src/explorer/views/transactions/server.js";

/** Returns the explorer's reason if the node refuses to repeat the call with these details. */
async function reasonAfter(details: { readonly message: string; readonly data?: string }): Promise<unknown> {
  const send = async (method: string): Promise<unknown> => {
    if (method === "eth_call") throw new LedgerError("rpc", details.message, details);
    return { blockNumber: "0x9" };
  };
  const route = view.routes.find(({ path }) => path.endsWith("/reason"));
  const answer = await route?.answer({ endpoint: { send } } as never, { hex: () => ZeroHash } as never);
  return (answer as { reason: string }).reason;
}

describe("the reason of a failed transaction", () => {
  it("shows the contract's revert reason for a failed transaction", async () => {
    const data = `0x08c379a0${AbiCoder.defaultAbiCoder().encode(["string"], ["too late"]).slice(2)}`;
    expect(await reasonAfter({ message: "execution reverted", data })).to.match(/: too late$/);
    expect(await reasonAfter({ message: "execution reverted" })).to.match(/: no reason given$/);
  });

  it("names each error that the library DeviceMessages raises in a user's contract", async () => {
    const source = readFileSync("contracts/libraries/DeviceMessages.sol", "utf8");
    const errors = (source.match(/error \w+\([^)]*\)/g) ?? []).map((text) => ErrorFragment.from(text));
    expect(errors).to.have.length.above(7);
    for (const { name, selector, inputs } of errors) {
      const data = selector + "00".repeat(32 * inputs.length);
      expect(await reasonAfter({ message: "execution reverted", data })).to.contain(`(${name})`);
    }
  });

  it("shows undecodable revert data as an unknown error", async () => {
    for (const data of ["0x01", "0x08c379a0", "0x12345678"]) {
      expect(await reasonAfter({ message: "execution reverted", data })).to.contain(`: unknown error ${data}`);
    }
  });

  it("explains that a failed transaction cannot be replayed if the node has pruned its state", async () => {
    const message = `historical state ${ZeroHash.slice(2)} is not available`;
    expect(await reasonAfter({ message })).to.equal(`the node cannot repeat it: ${message}`);
  });
});
