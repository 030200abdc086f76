/** Changes the identity that a client presents to custodians. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type ClientSettings, changeClientSettings, userOf } from "./client-settings.js";
import type { KeyFolder } from "./key-folder.js";

/**
 * Configures a client to use keys as a device, as an Ethereum account or, if neither is given, under its own TLS pin.
 * Takes effect when the folder is next opened.
 * @returns the id by which key policies name the user
 * @throws SwarmkeepError `client-owns-keys`, `device-files`, `folder-locked`
 */
export function identifyAs(folder: KeyFolder, { device, account }: ClientSettings): Promise<Uint8Array> {
  const { identity } = folder;
  return folder.alone(async () => {
    const { id } = userOf(identity, { device, account });
    for (const { name, record, pending } of equalBytes(id, identity.pin) ? [] : await folder.all()) {
      const customer = (record ?? pending?.record)?.plan.customer;
      if (customer !== undefined && equalBytes(customer, identity.pin)) throw ownsKeys(name);
    }
    await changeClientSettings(folder.path, { device, account });
    return id;
  });
}

function ownsKeys(name: string): SwarmkeepError {
  return new SwarmkeepError(`this client has created the key ${name}, and could not manage it as another user`, {
    kind: "usage",
    code: "client-owns-keys",
    advice: "Create another client for the device or the account: `swarmkeep keys init --data <folder>`.",
    details: { name },
  });
}
