/** `holder init | run`: a gateway-class device that keeps shards for devices of its fleet. */
import { resolve } from "node:path";

import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { formatEndpoint } from "../../base/net/endpoint.js";
import { openDataFolder } from "../../base/runtime/data-folder.js";
import { createLogger } from "../../base/runtime/log.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { runUntilStopped } from "../../base/runtime/signals.js";
import {
  DEFAULT_QUOTA_BYTES,
  HOLDER_ROLE,
  type HolderSettings,
  checkedSettings,
  initialiseHolder,
  openHolder,
  readHolderSettings,
} from "../../daemon/holder-folder.js";
import { startHolder } from "../../daemon/holder.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { action } from "../../terminal/command.js";
import {
  type IpfsOptions,
  type KeystoreOptions,
  addressesOf,
  customerOption,
  customersOf,
  fastKeystore,
  ipfsSettings,
  keystoreCost,
  networkNews,
  settingsBefore,
  withIpfsOptions,
} from "../shared/options.js";

interface InitOptions extends KeystoreOptions, IpfsOptions {
  readonly listen?: string;
  readonly endpoint?: string;
  readonly capacity?: string;
  readonly customer?: readonly string[];
  readonly region?: string;
  readonly attestation?: string;
}

/** Describes one of the command groups (`holder`, `custodian`) that run this daemon. */
export interface HolderKind {
  /** Name of the group of commands. */
  readonly name: string;
  /** The opening words of the help text for `run`. */
  readonly serves: string;
  /** Throws if the settings in the folder at `path` do not suit this command group. */
  expect?(path: string, settings: HolderSettings): void;
}

export function register(group: Command): void {
  registerHolder(group, { name: "holder", serves: "serve shards" });
}

export function registerHolder(group: Command, { name, serves, expect }: HolderKind): void {
  withIpfsOptions(
    group
      .command("init")
      .description(
        `create the TLS key and the settings of a ${name}; a second run keeps the key, and the settings that are not given`,
      )
      .option("--listen <host:port>", "address to listen on; required in the first run")
      .option("--endpoint <host:port>", "public address, for the ledger (default: the listening address)")
      .option("--capacity <bytes>", `maximum size of the stored shards (default: ${DEFAULT_QUOTA_BYTES})`)
      .addOption(customerOption())
      .option("--region <name>", "where it is, so that clients can spread the shares of a key")
      .option(
        "--attestation <file>",
        "custodian.voucher of `device run --vouch-for`, or a record of `attest`, for clients that choose custodians",
      ),
  )
    .addOption(fastKeystore())
    .action(
      action<InitOptions>(async (context, options) => {
        const path = context.dataFolder(HOLDER_ROLE);
        const before = await settingsBefore(() => readHolderSettings(path));
        const { capacity, customer, region = before?.region, attestation = before?.attestation } = options;
        const settings = checkedSettings({
          ...before,
          ...addressesOf(options, before),
          quotaBytes:
            capacity === undefined ? (before?.quotaBytes ?? DEFAULT_QUOTA_BYTES) : parseCount(capacity, "--capacity"),
          ...ipfsSettings(options, before?.ipfs),
          ...customersOf(customer),
          ...(region === undefined ? {} : { region }),
          ...(attestation === undefined ? {} : { attestation: resolve(attestation) }),
        });
        expect?.(path, settings);
        const { endpoint } = settings;
        const passphrase = await context.passphrase(path);
        const folder = await openDataFolder(path, HOLDER_ROLE);
        try {
          const news = networkNews(options);
          const { pin } = await initialiseHolder(
            folder,
            passphrase,
            settings,
            keystoreCost(options),
            options.ipfsNetwork,
          );
          context.print(
            { folder: folder.path, endpoint, pin: toHex0x(pin) },
            [
              `pin          ${toHex0x(pin)}`,
              ...news,
              settings.customers === undefined || settings.customers.length === 0
                ? `next         the fleet's registrar: swarmkeep shards offer --device index:<index> --pin ${toHex0x(pin)} --endpoint ${endpoint}`
                : `next         ${context.next("custodian run --mesh <file>")}; then each customer: swarmkeep keys create ... --custodian ${toHex0x(pin)}@${endpoint}`,
            ].join("\n"),
          );
        } finally {
          await folder.close();
        }
      }),
    );

  group
    .command("run")
    .description(`${serves} until stopped with SIGINT or SIGTERM; logs go to standard error as JSON`)
    .requiredOption("--mesh <file>", "the mesh file (mesh.json)")
    .option("--side-port <port>", "loopback port of /health and /metrics, which has the free disk space")
    .action(
      action<{ readonly mesh: string; readonly sidePort?: string }>(async (context, options) => {
        const sidePort =
          options.sidePort === undefined ? undefined : parseCount(options.sidePort, "--side-port", 65_535, 1);
        const mesh = await readMeshFile(options.mesh);
        const folder = await openDataFolder(context.dataFolder(HOLDER_ROLE), HOLDER_ROLE);
        try {
          expect?.(folder.path, await readHolderSettings(folder.path));
          const opened = await openHolder(folder, await context.passphrase(folder.path));
          const log = createLogger({ name: HOLDER_ROLE });
          const holder = await startHolder({ folder, ...opened, mesh, log, sidePort });
          const { host, port } = holder.server;
          context.print({ ready: true, pin: toHex0x(opened.identity.pin), listening: formatEndpoint({ host, port }) });
          await runUntilStopped(holder);
        } finally {
          await folder.close();
        }
      }),
    );
}
