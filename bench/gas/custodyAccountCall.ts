/** A transfer from an account whose owner is a custody key, with its BLS signature: the complete transaction. */
import { network } from "hardhat";

import { CustodyAccountSigner, deployCustodyAccount } from "../../src/custody/ethereum/account-signer.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import type { GasFigure } from "../figure.js";

const secret = new Uint8Array(32).fill(7);

export const custodyAccountCall: GasFigure = {
  operation: "custodyAccountCall",
  goal: 205_000,
  best: undefined,
  source: undefined,

  async measure() {
    const { ethers } = await network.create();
    const [payer] = await ethers.getSigners();
    if (payer === undefined) throw new Error("the network has no accounts");
    const owner = {
      publicKey: blstBls.publicKey(secret),
      sign: async (message: Uint8Array) => blstBls.sign(secret, message),
    };
    const account = await deployCustodyAccount(owner, payer);
    await payer.sendTransaction({ to: account, value: 10n });
    const signer = new CustodyAccountSigner({ account, owner, payer });
    // The first transaction also pays for the storage of the counter.
    await (await signer.sendTransaction({ to: payer, value: 1n })).wait();
    const receipt = await (await signer.sendTransaction({ to: payer, value: 1n })).wait();
    return Number(receipt?.gasUsed);
  },
};
