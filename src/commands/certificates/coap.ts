/** `coap run | recover | build`: a gateway through which devices without TCP enrol and renew. */
import { type Command, Option } from "commander";

import { GATEWAY_ISSUERS, type GatewayIssuer } from "../../coap/est-coaps.js";
import { parseLimits } from "../../base/net/limit-settings.js";
import { DTLS_LIMIT_RANGES } from "../../coap/dtls/server.js";
import { GATEWAY_ROLE, openGatewayFolder } from "../../coap/folder.js";
import { startGateway } from "../../coap/gateway.js";
import { GATEWAY_BUNDLE, GatewayRoots } from "../../coap/gateway-roots.js";
import { buildDtlsProgram } from "../../coap/dtls/build.js";
import { formatEndpoint, parseEndpoint, parseListen } from "../../base/net/endpoint.js";
import { createLogger } from "../../base/runtime/log.js";
import { runUntilStopped } from "../../base/runtime/signals.js";
import { shellWord } from "../../base/statements/shell.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { collectValidator } from "../shared/options.js";
import { fingerprintOption, parseFingerprint, readObject } from "../shared/trust.js";

interface RunOptions {
  readonly listen: string;
  readonly validator: readonly string[];
  readonly limit?: readonly string[];
  readonly dtls?: string;
  readonly issuer: GatewayIssuer;
}

export function register(group: Command): void {
  group
    .command("run")
    .description("serve EST over CoAP and DTLS until stopped with SIGINT or SIGTERM; logs go to standard error as JSON")
    .requiredOption("--listen <host:port>", "UDP address to listen on; the standard port is 5684")
    .requiredOption("--validator <host:port>", "EST port of a validator; can be repeated", collectValidator)
    .option("--limit <name=number...>", "limits of sessions, handshakes and times, such as handshakesPerAddress=512")
    .option("--dtls <file>", "the program of `coap build`; by default it is compiled at each start")
    .addOption(
      new Option(
        "--issuer <name>",
        "issuer for devices that do not request one; p256 is experimental, fleet is each fleet's choice",
      )
        .choices(GATEWAY_ISSUERS)
        .default("ed25519"),
    )
    .action(action(run));

  group
    .command("recover")
    .description("accept the group keys of a recovery, while the gateway is stopped")
    .addOption(fingerprintOption())
    .requiredOption("--bundle <file>", "trust bundle with the new keys, from a validator's /v1/bundle?roots=1")
    .action(action(recover));

  group
    .command("build")
    .description("compile the gateway's DTLS program with mbed TLS, for machines without a C compiler")
    .requiredOption("--out <file>", "file for the program")
    .action(
      action<{ readonly out: string }>(async (context, { out }) => {
        await buildDtlsProgram(out);
        context.print(
          { file: out },
          `the DTLS program is in ${out}; next: swarmkeep coap run --dtls ${shellWord(out)} --listen <host:port> --validator <host:port>`,
        );
      }),
    );
}

async function recover(
  context: CommandContext,
  options: { readonly fingerprint: string; readonly bundle: string },
): Promise<void> {
  const recovered = parseFingerprint(options.fingerprint, "--fingerprint");
  const bundle = await readObject(options.bundle);
  const path = context.dataFolder(GATEWAY_ROLE);
  const folder = await openGatewayFolder(path, await context.passphrase(path));
  try {
    const roots = await GatewayRoots.open(folder, folder.folder.file(GATEWAY_BUNDLE));
    await roots.adopt(bundle, recovered);
    const generation = roots.trust?.generation;
    context.print({ generation }, `trusted      group keys of generation ${generation}`);
  } finally {
    await folder.close();
  }
}

async function run(context: CommandContext, options: RunOptions): Promise<void> {
  const listen = parseListen(options.listen);
  const validators = options.validator.map(parseEndpoint);
  const limits = parseLimits(options.limit ?? [], DTLS_LIMIT_RANGES);
  const path = context.dataFolder(GATEWAY_ROLE);
  const folder = await openGatewayFolder(path, await context.passphrase(path));
  try {
    const program = options.dtls ?? folder.folder.file("dtls");
    if (options.dtls === undefined) await buildDtlsProgram(program);
    const log = createLogger({ name: "coap" });
    const gateway = await startGateway({ folder, listen, validators, program, issuer: options.issuer, limits, log });
    // Install the signal handlers before printing "ready", so that an immediate signal stops the gateway cleanly.
    const running = runUntilStopped(gateway);
    context.print({ ready: true, gateway: folder.name, devices: folder.keys.size, listening: formatEndpoint(gateway) });
    await running;
  } finally {
    await folder.close();
  }
}
