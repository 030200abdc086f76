/**
 * An SSH agent (draft-ietf-sshm-ssh-agent) on a Unix socket, whose keys are in custody: it lists them and signs with them, and refuses
 * all other requests. SSH clients need no setting but SSH_AUTH_SOCK.
 */
import { chmod, lstat, rm } from "node:fs/promises";
import { type Server, type Socket, connect, createServer } from "node:net";

import { concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { SSH_ED25519, SshReader, sshPublicKey, sshString } from "../core/ssh-format.js";
import { PRIVATE_FILE } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "../../base/runtime/errors.js";
import type { Logger } from "../../base/runtime/log.js";

/** Numbers of messages, section 6.1. */
const AGENT = { failure: 5, requestIdentities: 11, identities: 12, signRequest: 13, signature: 14 } as const;
/** OpenSSH's own limit. */
const MAXIMUM_REQUEST = 256 * 1024;
const MAXIMUM_CONNECTIONS = 64;
const IDLE_MILLISECONDS = 600_000;

export interface AgentKey {
  readonly name: string;
  /** 32 bytes. */
  readonly publicKey: Uint8Array;
}

export interface SshAgentOptions {
  readonly path: string;
  /** Called for each request, so that new keys are available immediately. */
  keys(): Promise<readonly AgentKey[]>;
  /** 64 bytes. */
  sign(key: AgentKey, message: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
  readonly log: Logger;
}

export interface RunningAgent {
  readonly path: string;
  stop(): Promise<void>;
}

/** @throws SwarmkeepError `agent-running`, `bad-socket`, and those of files */
export async function startSshAgent(options: SshAgentOptions): Promise<RunningAgent> {
  const { path, log } = options;
  // sun_path of Linux has 108 bytes, that of other systems 104.
  if (Buffer.byteLength(path) > 103) {
    throw new SwarmkeepError(`the path of a socket has at most 103 bytes: ${path}`, {
      kind: "usage",
      code: "bad-socket",
      advice: "Name a shorter path with --socket.",
      details: { path },
    });
  }
  await expectFree(path);
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    open.add(socket);
    socket.once("close", () => open.delete(socket));
    serve(socket, options);
  });
  server.maxConnections = MAXIMUM_CONNECTIONS;
  await listen(server, path);
  server.on("error", (error) => log.error({ error }, "the agent's socket failed"));
  return {
    path,
    async stop() {
      const closed = new Promise((resolve) => server.close(resolve));
      for (const socket of open) socket.destroy();
      await closed;
    },
  };
}

/** Removes a socket that a killed agent has left. @throws SwarmkeepError `agent-running`, `bad-socket` */
async function expectFree(path: string): Promise<void> {
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined) return;
  if (!found.isSocket()) {
    throw new SwarmkeepError(`${path} exists, and is not a socket`, {
      kind: "usage",
      code: "bad-socket",
      advice: "Name another path with --socket.",
      details: { path },
    });
  }
  const code = await new Promise<string | undefined>((resolve) => {
    const socket = connect(path);
    socket.once("connect", () => resolve(undefined));
    socket.once("error", (error) => resolve(systemCode(error) ?? "failed"));
    socket.once("connect", () => socket.destroy());
  });
  if (code === "ECONNREFUSED") await rm(path, { force: true });
  if (code !== undefined) return;
  throw new SwarmkeepError(`another agent listens on ${path}`, {
    kind: "environment",
    code: "agent-running",
    advice: "Use that one, stop it, or name another path with --socket.",
    details: { path },
  });
}

async function listen(server: Server, path: string): Promise<void> {
  // Other users must not be able to connect before the mode is changed.
  const before = process.umask(0o177);
  try {
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(path, () => {
        server.off("error", reject);
        resolve();
      });
    });
    await chmod(path, PRIVATE_FILE);
  } catch (error) {
    throw fileError(path, error);
  } finally {
    process.umask(before);
  }
}

/** Answers the requests of one connection in order. */
function serve(socket: Socket, options: SshAgentOptions): void {
  const gone = new AbortController();
  let received = Buffer.alloc(0);
  let isWorking = false;
  const next = async (): Promise<void> => {
    if (isWorking || received.length < 4) return;
    const length = received.readUInt32BE(0);
    if (length === 0 || length > MAXIMUM_REQUEST) {
      options.log.warn({ length }, "disconnected a client that sent a message of invalid length");
      socket.destroy();
      return;
    }
    if (received.length < 4 + length) return;
    const request = Uint8Array.from(received.subarray(4, 4 + length));
    received = received.subarray(4 + length);
    isWorking = true;
    socket.pause();
    const response = await answer(request, options, gone.signal);
    if (!socket.destroyed) socket.write(sshString(response));
    isWorking = false;
    socket.resume();
    await next();
  };
  socket.setTimeout(IDLE_MILLISECONDS, () => socket.destroy());
  socket.on("data", (part) => {
    received = Buffer.concat([received, part]);
    void next();
  });
  socket.on("error", () => socket.destroy());
  socket.once("close", () => gone.abort(new Error("the client disconnected")));
}

/** Returns the answer to one request. Logs the reason of a failure, which the protocol cannot transmit. */
async function answer(request: Uint8Array, options: SshAgentOptions, signal: AbortSignal): Promise<Uint8Array> {
  const { log } = options;
  try {
    const reader = new SshReader(request);
    const type = reader.byte();
    if (type === AGENT.requestIdentities) {
      const keys = await options.keys();
      const rows = keys.flatMap(({ name, publicKey }) => [sshString(sshPublicKey(publicKey)), sshString(name)]);
      return concatBytes(Uint8Array.of(AGENT.identities), toBytes(keys.length, 4), ...rows);
    }
    if (type === AGENT.signRequest) {
      const [blob, message] = [reader.string(), reader.string()];
      const key = (await options.keys()).find(({ publicKey }) => equalBytes(sshPublicKey(publicKey), blob));
      if (key !== undefined) {
        const signature = await options.sign(key, message, signal);
        const signed = concatBytes(sshString(SSH_ED25519), sshString(signature));
        log.info({ key: key.name }, "signed");
        return concatBytes(Uint8Array.of(AGENT.signature), sshString(signed));
      }
      log.warn("refused a signature by an unknown key");
    }
  } catch (error) {
    log.warn({ error }, "refused");
  }
  return Uint8Array.of(AGENT.failure);
}
