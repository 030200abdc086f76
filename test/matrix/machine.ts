/** Prepares this process for a campaign: a passphrase and a token. */
import { execFileSync } from "node:child_process";
import { setMaxListeners } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { PASSPHRASE } from "../e2e/waiting.js";
import { TOKEN } from "./gnutls.js";

const PIN = "2468";

export function prepareMachine(folder: string): void {
  const [settings, tokens] = [join(folder, "softhsm2.conf"), join(folder, "tokens")];
  for (const name of Object.keys(process.env)) if (/^SWARMKEEP_(?!BACKUP_)/.test(name)) delete process.env[name];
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
  setMaxListeners(100);
}
