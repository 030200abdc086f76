// Inputs for the README's program: a mesh's trust bundle, and a device's recorded answer to a challenge.
import { readFileSync } from "node:fs";

const read = (name) => JSON.parse(readFileSync(new URL(`../docs/examples/${name}.json`, import.meta.url), "utf8"));
const [mesh, answer] = [read("bundle"), read("presentation")];

export const rootFingerprint = mesh.rootFingerprint;
export const bundle = Buffer.from(mesh.bundle, "hex");
export const challenge = Buffer.from(answer.challenge, "hex");
export const presentation = Buffer.from(answer.bls, "hex");
/** The time of the recording, in seconds since 1970. */
export const now = answer.now;
