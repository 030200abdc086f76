/** A software TPM for the systemd and the commands of a container. Its state is outside the container's disk. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { type Server, connect, createServer } from "node:net";
import { join } from "node:path";

import { SoftwareTpm } from "../../src/demo/software-tpm.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { guarded } from "../e2e/processes.js";
import { eventually } from "../e2e/waiting.js";
import type { Container } from "./container.js";

/** Without this variable, systemd opens /dev/tpmrm0. */
const VARIABLE = "SYSTEMD_TPM2_DEVICE";
const SOCKETS = "/run/software-tpm";
const ADDRESS = `swtpm:path=${SOCKETS}/tpm`;
const STARTUP = 0x144;
/** TPM2_FlushContext for each of swtpm's three slots for sessions. */
const FLUSHES = [0, 1, 2].map((slot) => Buffer.from(`80010000000e000001650200000${slot}`, "hex"));

async function ask(path: string, command: Buffer): Promise<Buffer> {
  const socket = connect(path);
  socket.write(command);
  const [answer] = await once(socket, "data").finally(() => socket.destroy());
  return answer as Buffer;
}

/**
 * Relays commands to swtpm. systemd leaves a session open, which /dev/tpmrm0 would flush when the device is closed. Each
 * use begins with TPM2_Startup, so the relay flushes then.
 */
export function relayTo(path: string): Server {
  const relay = async (command: Buffer): Promise<Buffer> => {
    if (command.readUInt32BE(6) === STARTUP) for (const flush of FLUSHES) await ask(path, flush);
    return ask(path, command);
  };
  return createServer((client) => {
    client.on("error", () => client.destroy());
    client.once(
      "data",
      (command: Buffer) => void relay(command).then(client.end.bind(client), client.destroy.bind(client)),
    );
  });
}

/**
 * Points the container's commands and its device agent at its TPM. Only root and the group `tss` can use it, as udev
 * arranges for /dev/tpmrm0. That group comes with tpm2-tools.
 */
export async function offerTpmToAgent(container: Container): Promise<void> {
  container.variables["TPM2TOOLS_TCTI"] = ADDRESS;
  await container.run(`chgrp -R tss ${SOCKETS}; chmod 750 ${SOCKETS}; chmod 660 ${SOCKETS}/*
    printf '[Service]\\nEnvironment=TPM2TOOLS_TCTI=${ADDRESS}\\n' |
      install -D -m 644 /dev/stdin /etc/systemd/system/swarmkeep-device.service.d/software-tpm.conf
    systemctl daemon-reload`);
}

export class ContainerTpm {
  readonly #process: ChildProcess;
  readonly #relay: Server;

  private constructor(process: ChildProcess, relay: Server) {
    this.#process = process;
    this.#relay = relay;
  }

  /**
   * Gives the container a new TPM from its next boot on.
   * @param manufacturer folder of the authority that certifies the TPM, whose certificate is `authority.pem` there
   */
  static async attach(container: Container, manufacturer?: string): Promise<ContainerTpm> {
    const [folder, sockets] = [await scratchFolder(), await scratchFolder()];
    const state = manufacturer === undefined ? folder : (await SoftwareTpm.create(folder, manufacturer)).state;
    const [server, control] = [join(state, "socket"), join(sockets, "tpm.ctrl")];
    const channels = [`--server=type=unixio,path=${server}`, `--ctrl=type=unixio,path=${control}`];
    const options = ["--tpm2", `--tpmstate=dir=${state}`, "--flags=not-need-init,startup-clear", ...channels];
    const process = spawn("swtpm", ["socket", ...options], { stdio: "ignore" });
    guarded(process);
    await eventually("swtpm listens", async () => (existsSync(server) && existsSync(control)) || undefined);
    const relay = relayTo(server).listen(join(sockets, "tpm"));
    await once(relay, "listening");
    container.options.push(`--bind=${sockets}:${SOCKETS}`, `--setenv=${VARIABLE}=${ADDRESS}`);
    container.variables[VARIABLE] = ADDRESS;
    return new ContainerTpm(process, relay);
  }

  async stop(): Promise<void> {
    this.#relay.close();
    if (this.#process.kill()) await once(this.#process, "exit");
  }
}
