/** Measures the library on the emulator, against the simulated mesh. bench/methods.ts describes each figure. */
import { execFileSync } from "node:child_process";

import { expect } from "chai";

import { AUDIENCE, CHALLENGE, P256_DEVICE } from "../../../scripts/tooling/docs/vectors/device-objects.js";
import { certificate, presentation, serialOf } from "../../../scripts/tooling/docs/vectors/device-objects.js";
import { DAY, FIRST, SECOND, type Signer, seed } from "../../../scripts/tooling/docs/vectors/keys.js";
import { message } from "../../../scripts/tooling/docs/vectors/messages.js";
import { DEVICE, LISTED, listing, tokenWith } from "../../../scripts/tooling/docs/vectors/tokens.js";
import { CROSS_1, CROSS_2 } from "../../../scripts/tooling/docs/vectors/trust-objects.js";
import { bundle, committeeAt, succession } from "../../../scripts/tooling/docs/vectors/trust-objects.js";
import type { Driver, Result } from "../driver.js";
import { SimulatedMesh } from "../simulated-mesh.js";
import { firmware } from "./firmware.js";
import { type Cost, Probe } from "./probe.js";

/** PSA_ALG_ECDSA(PSA_ALG_SHA_256) */
const ECDSA = 0x06_00_06_09;
export const TOKEN: string = tokenWith(listing(LISTED.p256));
export const LISTED_SECRET: Uint8Array = seed("listed device");
const NEIGHBOUR = DEVICE.index + 1;

/** Makes a call until it has its result, and expects success. */
export async function accepted(call: Driver, ...words: Parameters<Driver>): Promise<Result> {
  let result = await call(...words);
  while (result.code === "again") result = await call(...words);
  expect(result.code, words[0]).to.equal("accepted");
  return result;
}

/** Returns the bytes of flash and of static RAM of the library's share, and the symbols that it needs from the SDK. */
export async function librarySize(): Promise<{ flash: number; data: number; needs: string[] }> {
  const image = await firmware("share");
  const tool = (name: string, ...words: string[]): string[] =>
    execFileSync(`arm-none-eabi-${name}`, [...words, image], { encoding: "utf8" })
      .trim()
      .split("\n");
  const [text = NaN, data = NaN, bss = NaN] = (tool("size")[1] ?? "").trim().split(/\s+/).map(Number);
  return { flash: text + data, data: data + bss, needs: tool("nm", "--undefined-only", "--just-symbols") };
}

const millions = (costs: readonly Cost[]): number => costs.reduce((sum, one) => sum + one.instructions, 0) / 1e6;

export async function chipFigures(): Promise<Record<string, number>> {
  const probe = new Probe(await firmware("probe"));
  const { call, costs } = probe;
  const mesh = new SimulatedMesh(call);
  const certificateBy = (signer: Signer): Uint8Array =>
    certificate({ notBefore: mesh.now, index: NEIGHBOUR, scope: DEVICE.scope, device: P256_DEVICE, signer });
  const shown = (signer = FIRST.ed25519): Uint8Array =>
    presentation({ certificate: certificateBy(signer), proof: mesh.proof(), answer: { device: P256_DEVICE } });
  const verify = (bytes: Uint8Array) =>
    accepted(call, "verify-presentation", mesh.milliseconds, AUDIENCE, CHALLENGE, bytes);
  try {
    await accepted(call, "import", ECDSA, LISTED_SECRET, false);
    await accepted(call, "port");
    const [workArea = NaN] = (await accepted(call, "open", false)).numbers;
    await accepted(call, "join", TOKEN);
    expect(await mesh.run()).to.equal("ok");
    const join = millions(costs);

    // The chip has just fetched its own proof, under the same head.
    let from = costs.length;
    await verify(shown());
    const neighbour = millions(costs.slice(from));
    await verify(shown(FIRST.bls));
    await accepted(call, "present", CHALLENGE, AUDIENCE);
    await accepted(call, "sign-message", mesh.milliseconds, AUDIENCE, "21.5");
    const signed = { certificate: certificateBy(FIRST.bls), proof: mesh.proof(), signedAt: mesh.now };
    const reading = message({ ...signed, audience: AUDIENCE, device: P256_DEVICE, serial: serialOf(NEIGHBOUR) });
    await accepted(call, "verify-message", mesh.milliseconds, AUDIENCE, reading);

    // From the call that makes the request to the last call for the bundles of f + 1 members, which follow each renewal.
    let bundles: number[] = [];
    mesh.relay = ({ path }, honest) => {
      if (path === "/v1/certificate") [from, bundles] = [costs.length - 1, []];
      if (path.startsWith("/v1/bundle")) bundles.push(costs.length);
      return honest();
    };
    expect(await mesh.run((2 * DAY) / 3)).to.equal("ok");
    expect(mesh.issued.size).to.equal(2);
    expect(bundles).to.have.length(2);
    const end = costs.findIndex(({ command }, at) => at > Math.max(...bundles) && command === "next");
    const renewal = millions(costs.slice(from, end + 1));

    const [since, list] = [mesh.now, committeeAt(SECOND, mesh.now)];
    Object.assign(mesh, { keys: SECOND, cross: CROSS_2, former: { keys: FIRST, since } });
    mesh.bundle = bundle({ crosses: [CROSS_1, CROSS_2], list, successions: [succession(FIRST, SECOND, since)] });
    expect(await mesh.run(DAY / 5)).to.equal("ok");
    expect((await accepted(call, "identity")).numbers[0]).to.equal(SECOND.generation);

    const { flash, data } = await librarySize();
    return {
      chipFlashKilobytes: flash / 1000,
      chipRamKilobytes: (Math.max(...costs.map(({ stack }) => stack)) + workArea + data) / 1000,
      chipRenewalMillionInstructions: renewal,
      chipNeighbourMillionInstructions: neighbour,
      chipJoinMillionInstructions: join,
      chipLongestCallMillionInstructions: Math.max(...costs.map(({ instructions }) => instructions)) / 1e6,
      chipPsaHeapKilobytes: probe.emulator.memory.heap / 1000,
    };
  } finally {
    probe.emulator.powerOff();
  }
}
