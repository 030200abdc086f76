/** Anonymous credentials on the ledger: the key of a committee, and a presentation that admits a new account. */
import { network } from "hardhat";

import { withCredentials } from "../../test/contracts/credentials-fixture.js";
import { gasOf } from "../../test/contracts/mesh.js";
import { Dealer } from "../../test/attestation/anonymous/dealer.js";
import type { GasFigure } from "../figure.js";

export const presentationOnChain: GasFigure = {
  operation: "presentationOnChain",
  goal: 350_000,
  best: undefined,
  source: undefined,
  async measure() {
    const { mesh, counter, period, setKey, present } = await withCredentials(await network.create());
    const [dealer, account] = [new Dealer(), mesh.registrar.address];
    await setKey(dealer);
    return Number(await gasOf(counter.admit(account, present(dealer.held({ period }), account))));
  },
};

export const setCredentialKey: GasFigure = {
  operation: "setCredentialKey",
  goal: undefined,
  best: undefined,
  source: undefined,
  async measure() {
    const { setKey } = await withCredentials(await network.create());
    await setKey(new Dealer());
    return Number(await gasOf(setKey(new Dealer(), { number: 2 })));
  },
};
