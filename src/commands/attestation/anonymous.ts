/** `anonymous`: proofs that a machine satisfies an appraisal policy, which do not identify it (experimental). */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import {
  type AnonymousClaim,
  verifyAnonymousPresentation,
} from "../../attestation/core/anonymous/anonymous-presentation.js";
import type { AnonymousCredentials } from "../../device/attestation/anonymous.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { withDevice } from "../device/with-device.js";
import { withTrustOptions } from "../certificates/drl.js";
import {
  type CommandContext,
  action,
  asSwarmkeepError,
  describe,
  parseHex,
  renderError,
} from "../../terminal/command.js";
import { type TrustOptions, commandTrust, nowSeconds, readObject } from "../shared/trust.js";
import { readPolicyDigest } from "./policy-option.js";

interface SessionOptions {
  readonly sessionKey: string;
  readonly challenge?: string;
  readonly audience?: string;
}

interface PresentOptions extends SessionOptions {
  readonly contract?: string;
  readonly out?: string;
}

const SESSION_KEY = "the holder's new public key or its hash, 16 to 1,024 bytes";
const CHALLENGE = "the verifier's random bytes, 16 to 64";

export function register(group: Command): void {
  group
    .command("obtain")
    .description("obtain a credential for the current period, with this machine's attestation record")
    .option("--watch", "obtain the credential of each period in advance, until stopped")
    .action(action(obtain));
  group
    .command("present")
    .description("prove that this machine has a credential, without a connection")
    .requiredOption("--session-key <hex>", `${SESSION_KEY}; for a contract, a new account`)
    .option("--challenge <hex>", `${CHALLENGE}; for a contract 32, by default zeros`)
    .option("--audience <text>", "name of the verifier")
    .option("--contract <address>", "make the presentation for this contract on the mesh's chain")
    .option("--out <file>", "write the presentation to this file instead of printing it")
    .action(action(present));
  withTrustOptions(group.command("verify"))
    .description("verify a presentation offline; exits with 0 if some machine of the mesh satisfies the policy, else 4")
    .argument("<presentation>", "the presentation; - is the standard input")
    .requiredOption("--policy <file>", "the appraisal policy")
    .requiredOption("--session-key <hex>", SESSION_KEY)
    .requiredOption("--challenge <hex>", CHALLENGE)
    .option("--audience <text>", "name of this verifier")
    .action(action(verify));
}

async function obtain(context: CommandContext, { watch }: { readonly watch?: boolean }): Promise<void> {
  const tell = (claim: AnonymousClaim): void => {
    const { policy, notBefore, expires } = claim;
    context.print(
      { ...claim },
      `credential for policy ${bytesToHex(policy)} from ${when(notBefore)} to ${when(expires)}`,
    );
  };
  await withDevice(context, {}, async ({ agent }, signal) => {
    const credentials = await agent.anonymous();
    if (watch !== true) return tell(await credentials.obtain({ signal }));
    const kept = credentials.keepFresh(signal, (event) => {
      if (event.event === "obtained") tell(event.claim);
      else process.stderr.write(renderError(asSwarmkeepError(event.error), context.globals.json === true));
    });
    // An interruption is the normal end.
    await kept.catch((error: unknown) => (signal.aborted ? undefined : Promise.reject(error as Error)));
  });
}

/** Checks the options before the device is opened. */
function presenter(options: PresentOptions): (credentials: AnonymousCredentials) => Promise<Uint8Array> {
  const { contract, audience } = options;
  if (contract !== undefined && audience === undefined) {
    const session = {
      contract: parseHex(contract, "--contract", 20),
      account: parseHex(options.sessionKey, "--session-key", 20),
      challenge: options.challenge === undefined ? undefined : parseHex(options.challenge, "--challenge", 32),
    };
    return (credentials) => credentials.presentToContract(session);
  }
  if (contract === undefined && options.challenge !== undefined) {
    const session = sessionOf(options);
    return (credentials) => credentials.present(session);
  }
  const problem = contract === undefined ? "--challenge is missing" : "--audience and --contract contradict each other";
  throw new SwarmkeepError(problem, {
    kind: "usage",
    code: "bad-session",
    advice: "Give --challenge and possibly --audience for a verifier, or --contract for a contract.",
  });
}

function sessionOf({ sessionKey, challenge = "", audience }: SessionOptions) {
  return { audience, sessionKey: parseHex(sessionKey, "--session-key"), challenge: parseHex(challenge, "--challenge") };
}

async function present(context: CommandContext, options: PresentOptions): Promise<void> {
  const make = presenter(options);
  await withDevice(context, {}, async ({ agent }) => {
    const presentation = await make(await agent.anonymous());
    const { out, contract } = options;
    // Ethereum tools expect the prefix `0x` on a presentation for a contract.
    const digits = `${contract === undefined ? "" : "0x"}${bytesToHex(presentation)}`;
    if (out === undefined) return context.print({ presentation }, digits);
    await writeOutput(out, presentation, PUBLIC_FILE);
    context.print({ file: out, bytes: presentation.length }, `the presentation is in ${out}`);
  });
}

async function verify(
  context: CommandContext,
  options: SessionOptions & TrustOptions & { readonly policy: string },
  file?: string,
): Promise<void> {
  const policy = await readPolicyDigest(options.policy);
  const expected = { ...sessionOf(options), policy };
  const encoded = await readObject(file as string);
  const { trust, checks } = await commandTrust(context, options);
  const claim = verifyAnonymousPresentation(encoded, expected, trust, nowSeconds(), checks.bls);
  const facts = { ...claim, notBefore: when(claim.notBefore), expires: when(claim.expires) };
  context.print({ ...claim }, `accepted\n${describe(facts, "  ")}`);
}
