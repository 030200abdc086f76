/** Prepares this process for a campaign: a passphrase, a token, and savings of processor time. */
import { execFileSync } from "node:child_process";
import { setMaxListeners } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { AbiCoder } from "ethers";

import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { DEVICE_KDF } from "../../src/ca/client/provisioning/keystore.js";
import { INTERFACES } from "../../src/ledger/contracts.js";
import { PASSPHRASE } from "../e2e/waiting.js";
import { TOKEN } from "./gnutls.js";

const PIN = "2468";

function cached<A extends unknown[], R>(compute: (...args: A) => R, keyOf: (...args: A) => string) {
  const results = new Map<string, R>();
  return (...args: A): R => {
    const key = keyOf(...args);
    if (!results.has(key)) results.set(key, compute(...args));
    return results.get(key) as R;
  };
}

export function prepareMachine(folder: string): void {
  const [settings, tokens] = [join(folder, "softhsm2.conf"), join(folder, "tokens")];
  for (const name of Object.keys(process.env)) if (name.startsWith("SWARMKEEP_")) delete process.env[name];
  Object.assign(process.env, {
    HOME: folder,
    SWARMKEEP_PASSPHRASE: PASSPHRASE,
    SWARMKEEP_PIN: PIN,
    GNUTLS_PIN: PIN,
    SOFTHSM2_CONF: settings,
  });
  mkdirSync(tokens, { recursive: true });
  writeFileSync(settings, `directories.tokendir = ${tokens}\nlog.level = ERROR\n`);
  execFileSync("softhsm2-util", ["--init-token", "--free", "--label", TOKEN.token, "--pin", PIN, "--so-pin", PIN]);
  // Devices have no --fast-keystore, and hashing the passphrase would take most of each command's time.
  Object.assign(DEVICE_KDF, LIGHT_KDF);
  // Many commands read the ledger's whole history, and would spend a third of their time in these pure functions.
  for (const contract of Object.values(INTERFACES))
    contract.decodeEventLog = cached(contract.decodeEventLog.bind(contract), (_, data, topics) => `${topics} ${data}`);
  const coder = AbiCoder.defaultAbiCoder();
  coder.encode = cached(coder.encode.bind(coder), (types, values) =>
    JSON.stringify([types, values], (_, value) => (typeof value === "bigint" ? `${value}n` : value)),
  );
  setMaxListeners(100);
}
