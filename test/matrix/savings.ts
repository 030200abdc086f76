/** Saves processor time in a campaign's process, for good. */
import { AbiCoder, AbstractProvider, Interface } from "ethers";

import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { DEVICE_KDF } from "../../src/ca/client/provisioning/keystore.js";
import { INTERFACES } from "../../src/ledger/contracts.js";
import { startFastCryptography } from "../fast-cryptography.js";
import { IS_LONG_RUN } from "../long-run.js";
import { cached, keyOfValues, skipDiskSynchronisation } from "../savings.js";

/** Many commands read the ledger's whole history, and would spend a third of their time in these pure functions. */
function decodeOnce(): void {
  for (const contract of Object.values(INTERFACES))
    contract.decodeEventLog = cached(
      contract.decodeEventLog.bind(contract),
      (...[, data, topics]) => `${topics} ${data}`,
    );
  const [coder, { prototype }] = [AbiCoder.defaultAbiCoder(), Interface];
  coder.encode = cached(coder.encode.bind(coder), keyOfValues);
  prototype.decodeFunctionResult = cached(
    prototype.decodeFunctionResult,
    (fragment, data) => `${typeof fragment === "string" ? fragment : fragment.format("full")} ${data}`,
  );
}

/** The code of a contract never changes, and each command would fetch and parse it. */
function fetchCodeOnce(): void {
  const [codes, { getCode }] = [new Map<unknown, string>(), AbstractProvider.prototype];
  AbstractProvider.prototype.getCode = async function (address, block) {
    if (block !== undefined) return getCode.call(this, address, block);
    const code = codes.get(address) ?? (await getCode.call(this, address));
    if (code !== "0x") codes.set(address, code);
    return code;
  };
}

export async function saveTime(): Promise<void> {
  if (!IS_LONG_RUN) {
    // Devices have no --fast-keystore, and hashing the passphrase would take most of each command's time.
    Object.assign(DEVICE_KDF, LIGHT_KDF);
    startFastCryptography();
  }
  decodeOnce();
  fetchCodeOnce();
  await skipDiskSynchronisation();
}
