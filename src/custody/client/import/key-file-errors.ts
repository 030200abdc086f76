/** Errors for key files that cannot be imported. They never quote secret content. */
import { SwarmkeepError } from "../../../base/runtime/errors.js";

/** The file has a key that custodians cannot hold. @param what such as "an RSA key" */
export function unsupportedKey(what: string): SwarmkeepError {
  return new SwarmkeepError(
    `the file has ${what}, and only Ed25519, X25519, P-256 and secp256k1 keys can be imported`,
    {
      kind: "usage",
      code: "key-unsupported",
      advice:
        "Create a new key with `swarmkeep keys create`, have its public key accepted wherever the old one is, and then remove the old one.",
    },
  );
}

/** The key may be importable after a format conversion. @param command the shell command that converts the file */
export function convertibleKey(what: string, command: string): SwarmkeepError {
  return new SwarmkeepError(`the file has ${what}`, {
    kind: "usage",
    code: "key-format",
    advice: `Convert it: ${command}`,
  });
}

export function publicKeyGiven(): SwarmkeepError {
  return new SwarmkeepError("the file has a public key", {
    kind: "usage",
    code: "key-public",
    advice: "Give the file with the private key, which usually has the same name without .pub.",
  });
}

export function unreadableKey(problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the key cannot be read: ${problem}`, {
    kind: "refused",
    code: "key-unreadable",
    advice:
      "Give the file as OpenSSH, OpenSSL or age-keygen wrote it; `ssh-keygen -y -f FILE` or `openssl pkey -in FILE -noout` checks it.",
    cause,
  });
}

export function wrongKeyPassphrase(): SwarmkeepError {
  return new SwarmkeepError("the passphrase does not open the key's file", {
    kind: "refused",
    code: "wrong-key-passphrase",
    advice: "Give the passphrase of that file with --key-passphrase-file, not that of the data folder.",
  });
}
