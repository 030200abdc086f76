/**
 * Program: makes the keys `first` and `second` in the token `lamp` with each given PIN in turn. It prints the outcomes
 * and the number of logins that the token refused, and exits as a command would after the last error.
 * SoftHSM never locks, so FINAL_TRY adds the flag with which other tokens announce that. KILLED ends the program
 * right after a login. With RIVAL, two programs wait for each other, and their logins take as long as on hardware.
 */
import { appendFileSync, statSync } from "node:fs";

import { exitCode } from "../../../src/base/runtime/errors.js";
import { createTokenSigner } from "../../../src/base/runtime/pkcs11.js";

interface Binding {
  C_Login: (...given: unknown[]) => void;
  C_GetTokenInfo: (slot: Buffer) => { flags: number };
}
const [name, module = "", ...pins] = ["pkcs11js", ...process.argv.slice(2)];
const { default: loaded } = (await import(name)) as {
  default: { PKCS11: { prototype: Binding }; CKF_USER_PIN_FINAL_TRY: number };
};
const { C_Login, C_GetTokenInfo } = loaded.PKCS11.prototype;
const block = (milliseconds: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
let refused = 0;
loaded.PKCS11.prototype.C_Login = function (...given) {
  if (process.env["RIVAL"]) block(300);
  try {
    C_Login.apply(this, given);
  } catch (error) {
    refused++;
    throw error;
  } finally {
    if (process.env["KILLED"]) process.kill(process.pid, "SIGKILL");
  }
};
loaded.PKCS11.prototype.C_GetTokenInfo = function (slot) {
  const info = C_GetTokenInfo.call(this, slot);
  return process.env["FINAL_TRY"] ? { ...info, flags: info.flags | loaded.CKF_USER_PIN_FINAL_TRY } : info;
};

if (process.env["RIVAL"]) {
  appendFileSync("rivals", "x");
  while (statSync("rivals").size % 2 === 1) block(5);
}
const outcomes: string[] = [];
for (const pin of pins) {
  try {
    for (const key of ["first", "second"]) await createTokenSigner({ module, token: "lamp", key }, pin, "P-256");
    outcomes.push("opened");
  } catch (error) {
    outcomes.push((error as { code: string }).code);
    process.exitCode = exitCode(error);
  }
}
process.stdout.write(`${outcomes.join(" ")}, ${refused} refused`);
