/**
 * The Unix socket of an SSH agent (RFC 9987) whose keys are in custody. SSH clients need no setting but SSH_AUTH_SOCK.
 */
import { chmod, lstat, rm } from "node:fs/promises";
import { type Server, type Socket, connect, createServer } from "node:net";

import { sshString } from "../core/ssh-format.js";
import { PRIVATE_FILE } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "../../base/runtime/errors.js";
import type { Logger } from "../../base/runtime/log.js";
import { type AgentKeys, AgentRequests } from "./agent-requests.js";

/** Maximum request size, the same as in OpenSSH. */
const MAXIMUM_REQUEST = 256 * 1024;
/**
 * Stays within the usual limit of 1,024 open files. Idle connections are not closed, since a forwarded agent may be
 * used only once a day.
 */
const MAXIMUM_CONNECTIONS = 512;

export interface SshAgentOptions extends AgentKeys {
  readonly path: string;
  readonly log: Logger;
}

export interface RunningAgent {
  readonly path: string;
  stop(): Promise<void>;
}

/**
 * Starts an SSH agent on a Unix socket that only this user can open.
 * @throws SwarmkeepError `agent-running`, `bad-socket`, and file system errors
 */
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
  const requests = new AgentRequests(options, log);
  const server = createServer((socket) => {
    open.add(socket);
    socket.once("close", () => open.delete(socket));
    serve(socket, requests, log);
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
function serve(socket: Socket, requests: AgentRequests, log: Logger): void {
  const gone = new AbortController();
  let received = Buffer.alloc(0);
  let isWorking = false;
  const next = async (): Promise<void> => {
    if (isWorking || received.length < 4 || socket.destroyed) return;
    const length = received.readUInt32BE(0);
    if (length === 0 || length > MAXIMUM_REQUEST) {
      log.warn({ length }, "disconnected a client that sent a message of invalid length");
      socket.destroy();
      return;
    }
    if (received.length < 4 + length) return;
    const request = Uint8Array.from(received.subarray(4, 4 + length));
    received = received.subarray(4 + length);
    isWorking = true;
    socket.pause();
    const response = await requests.answer(request, gone.signal);
    // Wait for the write, so that a client that stops reading cannot make responses pile up.
    await new Promise((written) => socket.write(sshString(response), written));
    isWorking = false;
    socket.resume();
    await next();
  };
  socket.on("data", (part: Buffer) => {
    received = Buffer.concat([received, part]);
    void next();
  });
  socket.on("error", () => socket.destroy());
  socket.once("close", () => gone.abort(new Error("the client disconnected")));
}
