/** The steps of `joinDevice`, for which the command has further options. */
import { hasCode } from "../../base/runtime/errors.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import { shellWord } from "../../base/statements/shell.js";
import { quotedText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { storedProvisioning } from "../../ca/client/provisioning/early-delivery.js";
import type { JoinToken } from "../../ca/client/provisioning/join-token.js";
import { hasRoot } from "../../ca/core/bundle.js";
import { type Certificate, decodeCertificate } from "../../ca/core/certificate.js";
import { placeOfKey } from "../machine/key-place.js";
import { keyNotInTpm } from "../machine/tpm-keystore.js";
import { type OpenedDevice, openWithChoices } from "../open.js";
import type { AgentOptions } from "../agent-interface.js";
import { readDeviceFiles } from "../store.js";
import { type KeyChoice, keepNewerPins, prepareFolder } from "./join-folder.js";
import type { JoinOptions, JoinResult } from "./join-types.js";
import { certificateDigest, saveUsedTokens, tokenDigest, usedTokens } from "./used-tokens.js";

export interface JoinSteps extends JoinOptions, KeyChoice {
  readonly passphrase: () => Promise<string>;
  /** Called with the fingerprint of recovered keys, once the device has accepted them. */
  readonly onRecovery?: (fingerprint: Uint8Array) => Promise<unknown>;
  /** For tests. */
  readonly replaced?: Partial<AgentOptions>;
}

export async function joinWith(path: string, token: JoinToken, steps: JoinSteps): Promise<JoinResult> {
  const { serialNumber } = token;
  // A repetition takes no lock, so that it succeeds beside a running agent.
  const current = (await storedProvisioning(path)) && (await readDeviceFiles(path)).certificate;
  if (current !== undefined && (await usedTokens(path, current))?.includes(tokenDigest(token))) {
    const certificate = decodeCertificate(current);
    if (steps.tpm === true && (await placeOfKey(path, certificate.key)).place !== "tpm") throw keyNotInTpm("--tpm");
    return { serialNumber, certificate, isChanged: false };
  }
  const passphrase = await steps.passphrase();
  await prepareFolder(path, passphrase, token, steps);
  const device = await openWithChoices(path, passphrase, steps, steps.replaced);
  try {
    await device.choices.beginJoin();
    const certificate = await enrol(path, device, token, steps);
    await device.keepEvidence();
    return { serialNumber, certificate, isChanged: true };
  } catch (error) {
    await device.choices.failEnrolment(error, current !== undefined);
    throw error;
  } finally {
    await device.agent.close();
  }
}

async function enrol(
  path: string,
  { agent, keystore }: OpenedDevice,
  token: JoinToken,
  { validators = [], signal, onRecovery }: JoinSteps,
): Promise<Certificate> {
  const { provisioning, code } = token;
  const recovered = await agent.followToken(
    { ...provisioning, validators: [...validators, ...provisioning.validators] },
    signal,
  );
  if (recovered !== undefined) await onRecovery?.(recovered);
  const { bundle, certificate: before } = await readDeviceFiles(path);
  // A stored bundle without the pinned later root would not load.
  if (hasRoot(bundle as Uint8Array, provisioning.laterRoot ?? provisioning.rootFingerprint))
    await keepNewerPins(path, agent.provisioning, token);
  const used = (await usedTokens(path, before)) ?? [];
  await keystore.keepCode?.(code?.characters);
  await saveUsedTokens(path, { used, pending: { token: tokenDigest(token), certificate: certificateDigest(before) } });
  const certificate = await agent.enrol(signal && { signal }).catch(async (error: unknown) => {
    const refusal = refusalOf(token, error, agent.now());
    if (refusal === undefined) throw error;
    await keystore.keepCode?.(undefined);
    await saveUsedTokens(path, { used });
    throw refusal;
  });
  await saveUsedTokens(path, { used: [...used, tokenDigest(token)] });
  return certificate;
}

/**
 * Explains why validators have refused a code.
 * @param now the agent's time. Validators check a request's time before its code, so a wrong clock is corrected by now
 */
function refusalOf({ code, serialNumber }: JoinToken, error: unknown, now: number): SwarmkeepError | undefined {
  const serial = quotedText(serialNumber);
  const reissue = `\`swarmkeep fleet add <name> --reissue serial:${shellWord(serialNumber)} --out <file>\``;
  if (hasCode(error, "code-used")) {
    return refused(
      "join-token-used",
      `the join token of ${serial} was already used`,
      `The registrar issues a new one with ${reissue}. If a stranger may have used it, the device needs \`swarmkeep fleet replace\` first.`,
    );
  }
  if (code === null || !hasCode(error, "wrong-code")) return undefined;
  if (now >= code.expires) {
    return refused(
      "join-token-expired",
      `the join token of ${serial} expired at ${when(code.expires)}`,
      `The registrar issues a new one with ${reissue}.`,
    );
  }
  return refused(
    "join-token-cancelled",
    `the join token of ${serial} was cancelled: the validators no longer have its code`,
    `Use the device's newest token. The registrar issues a new one with ${reissue}.`,
  );
}
