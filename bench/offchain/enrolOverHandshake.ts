/**
 * Enrolment of a device, from no connection to the verified certificate on its disk, with five parts of seven
 * validators, relative to one TLS 1.3 handshake with one of them. Everything runs on this machine.
 */
import { openDevice } from "../../src/device/open.js";
import { openConnection } from "../../src/base/net/connection.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import type { OffchainFigure } from "../figure.js";
import { median, seconds } from "../ratio.js";
import { withLocalMesh } from "./local-mesh.js";
import { timeOf } from "./processor-time.js";

/** A device may have sixteen certificates in a period. */
const TURNS = 11;
const HANDSHAKES = 5;

export const enrolOverHandshake: OffchainFigure = {
  operation: "enrolOverHandshake",
  unit: "x one TLS 1.3 handshake: a certificate in both forms, that of X.509 by FROST",
  goal: 15,
  best: undefined,
  source: undefined,

  measure: () =>
    withLocalMesh(async ({ workspace, ...local }, { lamp }) => {
      await lamp.agent.close();
      const path = workspace.folder.file("devices", lamp.name);
      const [member] = (await local.validators()).members;
      if (member === undefined) throw new Error("the committee is empty");
      const endpoint = parseEndpoint(member.endpoint);
      const processorTime = timeOf(local.running.validators.map(({ pid }) => pid));
      const [ratios, work]: [number[], number[]] = [[], []];
      for (let turn = 0; turn < TURNS; turn++) {
        const handshakes: number[] = [];
        for (let i = 0; i < HANDSHAKES; i++) {
          handshakes.push(
            await seconds(async () => {
              const trust = { kind: "pin", pin: member.tlsPin } as const;
              (await openConnection(endpoint, trust, new AbortController().signal)).close();
            }),
          );
        }
        const { agent } = await openDevice(path, workspace.passphrase);
        let enrolment = 0;
        const milliseconds = await processorTime(async () => {
          enrolment = await seconds(async () => void (await agent.enrol()));
        });
        await agent.close();
        // The first turns are warm-up.
        if (turn < 3) continue;
        ratios.push(enrolment / median(handshakes));
        work.push(milliseconds / 1000 / median(handshakes));
      }
      return { enrolOverHandshake: median(ratios), enrolWorkOverHandshake: median(work) };
    }),
};

export const enrolWorkOverHandshake: OffchainFigure = {
  ...enrolOverHandshake,
  operation: "enrolWorkOverHandshake",
  goal: undefined,
  unit: "x the same handshake: the processor time of the device and all validators for it",
};
