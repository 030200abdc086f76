/** AnonymousCredentials with a key from a dealer, and a contract of another project that uses it. */
import { getBytes } from "ethers";

import { type HeldCredential, presentToContract } from "../../src/attestation/core/anonymous/anonymous-presentation.js";
import { credentialKeyHash } from "../../src/attestation/core/anonymous/credential.js";
import { setKeyData } from "../../src/attestation/ledger/anonymous-credentials.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { type Dealer, PERIOD_SECONDS, POLICY, random } from "../attestation/anonymous/dealer.js";
import { type Connection, GROUP_SECRET, openMesh } from "./mesh.js";

export const DEALINGS_HASH = new Uint8Array(32).fill(5);

export interface KeyTerms {
  readonly number?: number;
  /** Default: the current one. */
  readonly epoch?: bigint;
  readonly secret?: Uint8Array;
}

/** Deploys both contracts at the start of a period, without a key. */
export async function withCredentials(on: Connection) {
  const mesh = await openMesh(on);
  const credentials = await on.ethers.deployContract("AnonymousCredentials", [mesh.anchor, PERIOD_SECONDS]);
  const counter = await on.ethers.deployContract("AttestedCounter", [credentials, POLICY]);
  const period = Math.floor((await on.networkHelpers.time.latest()) / PERIOD_SECONDS) + 2;
  await on.networkHelpers.time.increaseTo(period * PERIOD_SECONDS);
  const session = { chainId: mesh.chainId, contract: getBytes(await counter.getAddress()) };
  return {
    mesh,
    credentials,
    counter,
    period,
    async setKey(dealer: Dealer, { number = 1, epoch, secret = GROUP_SECRET }: KeyTerms = {}, key = dealer.encodedKey) {
      const terms = { number, dealingsHash: DEALINGS_HASH };
      const values = {
        ...terms,
        epoch: epoch ?? (await mesh.groupKeys.epoch()),
        keyHash: credentialKeyHash(dealer.key),
      };
      const signature = blstBls.sign(secret, await mesh.digest(credentials, "CredentialKey", values));
      return mesh.stranger.sendTransaction({ to: credentials, data: setKeyData({ ...terms, key, signature }) });
    },
    present: (held: HeldCredential, account: string, changes = {}) =>
      presentToContract(held, { ...session, account: getBytes(account), ...changes }, random),
  };
}
