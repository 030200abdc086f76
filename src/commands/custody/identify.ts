/** `keys identify`: configures a client to use keys as a device of the mesh or as an Ethereum account. */
import { resolve } from "node:path";

import { type Command, Option } from "commander";
import { getAddress } from "ethers";

import { toHex0x } from "../../base/encoding/hex.js";
import { describeUser, expectValidGrant, grantText } from "../../custody/core/users.js";
import { type ClientSettings, expectGrantFor, userOf } from "../../custody/client/client-settings.js";
import { identifyAs } from "../../custody/client/identify.js";
import { KEYS_ROLE, openKeys } from "../../custody/client/key-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { action, parseHex } from "../../terminal/command.js";
import { missing } from "../shared/options.js";
import { parseTime } from "../../base/statements/time.js";

interface IdentifyOptions {
  readonly tlsFolder?: string;
  readonly account?: string;
  readonly until?: string;
  readonly accountSignature?: string;
  readonly own?: boolean;
}

export function registerIdentify(group: Command): void {
  group
    .command("identify")
    .description("use keys as a device or an account, which policies can name; without options, show the user")
    .addOption(
      new Option("--tls-folder <folder>", "folder to which `device run` writes its TLS files").conflicts([
        "account",
        "own",
      ]),
    )
    .addOption(new Option("--account <address>", "account that signs a grant for this client").conflicts("own"))
    .option("--until <date>", "end of the grant in UTC, within a year: 2027-05-31")
    .option("--account-signature <hex>", "the account's signature; without it, prints the text to sign")
    .option("--own", "use keys under this client's own pin again")
    .action(
      action<IdentifyOptions>(async (context, { tlsFolder, account, until, accountSignature: signature, own }) => {
        const path = context.dataFolder(KEYS_ROLE);
        const folder = await openKeys(path, await context.passphrase(path));
        const { pin } = folder.identity;
        const now = Math.floor(Date.now() / 1_000);
        let user: Pick<ClientSettings, "device" | "account"> | undefined = own === true ? {} : undefined;
        if (tlsFolder !== undefined) user = { device: resolve(tlsFolder) };
        if (account !== undefined) {
          const address = getAddress(toHex0x(parseHex(account, "--account", 20)));
          const grant = { address, until: parseDate(until ?? missing("--until")) };
          expectValidGrant(grant, now);
          if (signature === undefined) {
            const text = grantText(pin, grant.until);
            const next =
              "Have the account sign this line (personal_sign), and add --account-signature to the same command.";
            return context.print({ account: address, text }, `${text}\n${next}`);
          }
          const signed = { ...grant, signature: toHex0x(parseHex(signature, "--account-signature", 65)) };
          expectGrantFor(pin, signed, now);
          user = { account: signed };
        }
        const id = user === undefined ? userOf(folder.identity, folder.settings).id : await identifyAs(folder, user);
        context.print({ user: describeUser(id) });
      }),
    );
}

/** Seconds since 1970. @throws SwarmkeepError `bad-time` */
function parseDate(text: string): number {
  const time = /^\d{4}-\d\d-\d\d$/.test(text) ? parseTime(text) : undefined;
  if (time !== undefined) return time;
  throw new SwarmkeepError(`--until must be a date, not ${JSON.stringify(text.slice(0, 80))}`, {
    kind: "usage",
    code: "bad-time",
    advice: "Write it as 2027-05-31.",
  });
}
