/** `cert verify` and `message verify` run the published vectors. Commands always have a clock. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mock } from "node:test";

import { bytesToHex } from "@noble/hashes/utils.js";

import { MAXIMUM_BUNDLE_LENGTH } from "../../../src/ca/core/bundle.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import {
  BUNDLES,
  type BundleCase,
  MEMORIES,
  MESSAGES,
  type MessageCase,
  PRESENTATIONS,
  type PresentationCase,
  UPDATES,
  type VerifierCase,
  expectResults,
  expectSequences,
} from "./file.js";

const hasClock = ({ now }: BundleCase): boolean => now !== null;

async function fileWith(folder: string, name: string, bytes: Uint8Array): Promise<string> {
  // In hexadecimal digits, the longest bundles exceed the limit for a file.
  await writeFile(join(folder, name), bytes.length > 50_000 ? bytes : bytesToHex(bytes));
  return join(folder, name);
}

/** Runs a command as the verifier whose state is in `folder`, and returns its result. */
async function command(folder: string, one: BundleCase, words: readonly string[]): Promise<string> {
  const trust = ["--bundle", await fileWith(folder, "bundle", one.bundle), "--root", bytesToHex(one.rootFingerprint)];
  const state = ["--memory", join(folder, "heads.json"), "--data", join(folder, "no-device")];
  const offline = words[1] === "verify" ? ["--offline"] : [];
  const clock = mock.method(Date, "now", () => 1000 * (one.now as number));
  try {
    const { code, stderr } = await swarmkeepInProcess([...words, ...trust, ...state, ...offline, "--json"]);
    return code === 0 ? "accepted" : (JSON.parse(stderr) as { error: { code: string } }).error.code;
  } finally {
    clock.mock.restore();
  }
}

function requirements({ audience, scope, scopeRule, graceSeconds }: VerifierCase): string[] {
  const optional = [
    ...(scopeRule === "equal" ? ["--exact-scope"] : []),
    ...(graceSeconds ? ["--grace", `${graceSeconds}s`] : []),
  ];
  return ["--audience", audience, "--scope", scope, ...optional];
}

async function verifyPresentation(folder: string, one: PresentationCase): Promise<string> {
  const file = await fileWith(folder, "presentation", one.presentation);
  return command(folder, one, ["cert", "verify", file, "--challenge", bytesToHex(one.challenge), ...requirements(one)]);
}

async function verifyMessage(folder: string, one: MessageCase): Promise<string> {
  const file = await fileWith(folder, "message", one.message);
  const times = [
    "--received-at",
    new Date(1000 * one.receivedAt).toISOString(),
    "--max-age",
    `${one.maximumAgeSeconds}s`,
  ];
  const proof = one.proof === null ? [] : ["--proof", await fileWith(folder, "proof", one.proof)];
  return command(folder, one, ["message", "verify", file, ...times, ...proof, ...requirements(one)]);
}

/** Returns what the command says of the bundle. It has accepted the bundle if it goes on to ask for the challenge. */
async function verifyBundle(folder: string, one: BundleCase): Promise<string> {
  const shown = PRESENTATIONS[0] as PresentationCase;
  const result = await command(folder, one, ["cert", "verify", await fileWith(folder, "shown", shown.presentation)]);
  return result === "option-missing" ? "accepted" : result;
}

function recover(folder: string, one: BundleCase, fingerprint: Uint8Array): Promise<string> {
  return command(folder, one, ["cert", "recover", "--fingerprint", bytesToHex(fingerprint)]);
}

describe("the vectors, in the commands", () => {
  after(removeScratchFolders);

  it("bundles", () => {
    // Without a device's folder, the commands pin only the root. They refuse an oversized file unread.
    const cases = BUNDLES.filter(
      (one) => hasClock(one) && one.bundle.length <= MAXIMUM_BUNDLE_LENGTH && one.name !== "another pinned mesh",
    );
    return expectResults(cases, async (one) => verifyBundle(await scratchFolder(), one));
  });

  it("updates of a verifier that pins only the root", () =>
    expectSequences(
      UPDATES.filter(([first]) => first?.groupKeys === null && first.laterRoot === null),
      async () => {
        const folder = await scratchFolder();
        return (step) => (step.recovered === null ? verifyBundle(folder, step) : recover(folder, step, step.recovered));
      },
    ));

  it("presentations", () =>
    expectResults(PRESENTATIONS.filter(hasClock), async (one) => verifyPresentation(await scratchFolder(), one)));

  it("messages", () => expectResults(MESSAGES, async (one) => verifyMessage(await scratchFolder(), one)));

  it("memories", () =>
    expectSequences(
      MEMORIES.filter((steps) => steps.every(hasClock)),
      async () => {
        const folder = await scratchFolder();
        return async (step) => {
          if (step.recovered !== undefined) await recover(folder, step, step.recovered);
          return "message" in step ? verifyMessage(folder, step) : verifyPresentation(folder, step);
        };
      },
    ));
});
