/** An Ethereum account that signs, wherever its key is: in this process, in a token, or in custody. */
import type { BaseWallet, Signature } from "ethers";

import { fromHex0x } from "../base/encoding/hex.js";

/** An account that signs asynchronously, by requests to other machines. */
export interface RemoteAccount extends Pick<BaseWallet, "address" | "signTransaction"> {
  signDigest(digest: Uint8Array): Promise<Signature>;
}

export type Account = BaseWallet | RemoteAccount;

/** Signs 32 bytes: r | s | v, 65 bytes. */
export async function signAsAccount(account: Account, digest: Uint8Array): Promise<Uint8Array> {
  const signature = "signDigest" in account ? await account.signDigest(digest) : account.signingKey.sign(digest);
  return fromHex0x(signature.serialized);
}
