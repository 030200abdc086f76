/**
 * Selects the keys that the SSH agent offers. Servers abort a login after a few unknown keys, and any host to which the
 * agent is forwarded can sign with every offered key. So transit API keys, which otherwise need a token, are offered
 * only if the user names them.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Logger } from "../../base/runtime/log.js";
import { decodeText } from "../../base/statements/text.js";
import { type KeyAccess, storedRecord, usableRecord } from "../client/custody-keys.js";
import { presentKeys } from "../client/deleted-keys.js";
import { signMessage, sshKeyOf } from "../client/signatures.js";
import type { KeyRecord } from "../core/record.js";
import { type SshCertificate, SshReader, readSshCertificate } from "../core/ssh-format.js";
import { TransitKeys } from "../vault/keys.js";
import { transitNames } from "../vault/serving.js";
import type { AgentIdentity, AgentKeys } from "./agent-requests.js";

const MAXIMUM_CERTIFICATE_BYTES = 65_536;

export interface Offer {
  /** Names of keys, in the order in which clients try them. */
  readonly names?: readonly string[] | undefined;
  /** Paths of files as `ssh-keygen -s` writes them. */
  readonly certificates?: readonly string[] | undefined;
  readonly log: Logger;
}

/**
 * Returns the keys and certificates that the agent offers, with the function that signs through custodians.
 * @throws SwarmkeepError `key-unknown`, `ssh-kind`, `ssh-certificate`, and file system errors
 */
export async function offeredKeys(access: KeyAccess, { names, certificates = [], log }: Offer): Promise<AgentKeys> {
  const { folder, custodians } = access;
  for (const name of names ?? []) expectSshKey(name, await storedRecord(folder, name));
  const keys = (): Promise<AgentIdentity[]> => (names === undefined ? ownKeys(access) : namedKeys(access, names));
  for (const path of certificates) await certificateIn(path, await keys());
  return {
    async identities() {
      const plain = await keys();
      const certified: AgentIdentity[] = [];
      for (const path of certificates) {
        try {
          const { validBefore, ...identity } = await certificateIn(path, plain);
          if (validBefore > Date.now() / 1_000) certified.push(identity);
          else log.warn({ path }, "this certificate has expired, and is not offered");
        } catch (error) {
          log.warn({ error }, "a certificate is not offered");
        }
      }
      return [...certified, ...plain];
    },
    sign: async ({ name }, message, signal) =>
      signMessage(custodians, await usableRecord(folder, name), message, signal),
  };
}

function expectSshKey(name: string, record: KeyRecord): void {
  if (sshKeyOf(record) !== undefined) return;
  throw new SwarmkeepError(`SSH cannot use the key ${name}, which is of the kind ${record.plan.kind}`, {
    kind: "usage",
    code: "ssh-kind",
    advice: "Name a key of the kind ed25519 or p256.",
    details: { name },
  });
}

async function sshKeys(access: KeyAccess): Promise<AgentIdentity[]> {
  return (await presentKeys(access, "noted")).flatMap(({ name, record }) => {
    const key = record && sshKeyOf(record);
    return key === undefined ? [] : [{ name, key }];
  });
}

async function ownKeys(access: KeyAccess): Promise<AgentIdentity[]> {
  const [keys, transit] = [await sshKeys(access), await transitNames(access.folder)];
  return keys.filter(({ name }) => !transit.has(name));
}

/** Resolves key names to identities. A transit key's name selects its latest version. */
async function namedKeys(access: KeyAccess, names: readonly string[]): Promise<AgentIdentity[]> {
  const [keys, transit] = [await sshKeys(access), new TransitKeys(access, undefined)];
  const found: AgentIdentity[] = [];
  for (const name of new Set(names)) {
    // One key whose record is outdated must not hide the others.
    const record = (await transit.find(name).catch(() => undefined))?.record;
    const current = record && sshKeyOf(record);
    found.push(...keys.filter(({ key }) => current !== undefined && equalBytes(key, current)).slice(0, 1));
  }
  return found;
}

/**
 * Reads an SSH certificate file, and finds the offered key that it certifies.
 * @throws SwarmkeepError `ssh-certificate`, and file system errors
 */
async function certificateIn(path: string, keys: readonly AgentIdentity[]): Promise<AgentIdentity & SshCertificate> {
  const [, encoded = ""] = decodeText(await readLimited(path, MAXIMUM_CERTIFICATE_BYTES))
    .trim()
    .split(/\s+/);
  const certificate = Uint8Array.from(Buffer.from(encoded, "base64"));
  let content: SshCertificate | undefined;
  try {
    content = readSshCertificate(new SshReader(certificate));
  } catch {
    // A malformed certificate leaves `content` undefined, which is reported below.
  }
  const owner = keys.find(({ key }) => content !== undefined && equalBytes(key, content.key));
  if (content !== undefined && owner !== undefined) return { ...owner, ...content, certificate };
  const problem = content === undefined ? "is not an SSH certificate" : "certifies none of the keys that are offered";
  throw new SwarmkeepError(`${path} ${problem}`, {
    kind: "usage",
    code: "ssh-certificate",
    advice: "Give the file NAME-cert.pub that `ssh-keygen -s` has written for a line of `swarmkeep keys list`.",
    details: { path },
  });
}
