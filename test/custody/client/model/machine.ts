/** The machine of a custodian, which can crash, and be restored from a backup. */
import { once } from "node:events";
import { cp, rm } from "node:fs/promises";
import { type Server, createServer } from "node:net";
import { join } from "node:path";

import type { Target } from "../../../../src/custody/core/mandate.js";
import { parseEndpoint } from "../../../../src/base/net/endpoint.js";
import type { CustodianServer } from "../custodian-servers.js";

export class Machine {
  readonly server: CustodianServer;
  /** Whether it has lost changes, by a restoration or while it was away for long. */
  isOutdated = false;
  /** Holds the port while the custodian is stopped, so that no other program gets it. */
  #placeholder: Server | undefined;
  #hasBackup = false;

  constructor(server: CustodianServer) {
    this.server = server;
  }

  get target(): Target {
    return { pin: this.server.identity.pin, endpoint: this.server.endpoint };
  }

  get isRunning(): boolean {
    return this.#placeholder === undefined;
  }

  async crash(): Promise<void> {
    await this.server.stop();
    const { host, port } = parseEndpoint(this.server.endpoint);
    this.#placeholder = createServer((socket) => socket.destroy()).listen(port, host);
    await once(this.#placeholder, "listening");
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.server.start();
  }

  async backUp(): Promise<void> {
    await replace(this.#backup, this.#data);
    this.#hasBackup = true;
  }

  /** Without a backup, it begins with an empty disk. */
  async restore(): Promise<void> {
    await this.stop();
    await (this.#hasBackup ? replace(this.#data, this.#backup) : rm(this.#data, { recursive: true }));
    await this.server.start();
  }

  async stop(): Promise<void> {
    await this.server.stop();
    if (this.#placeholder !== undefined) await once(this.#placeholder.close(), "close");
    this.#placeholder = undefined;
  }

  get #data(): string {
    return join(this.server.folder, "custody");
  }

  get #backup(): string {
    return `${this.server.folder}.backup`;
  }
}

async function replace(path: string, source: string): Promise<void> {
  await rm(path, { recursive: true, force: true });
  await cp(source, path, { recursive: true });
}
