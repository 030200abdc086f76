/** Adds `swarmkeep` to each network connection. Its code is imported by the first call. */
import type { NetworkHooks } from "hardhat/types/hooks";

import type { ConnectedMesh } from "./connected-mesh.js";

export default async (): Promise<Partial<NetworkHooks>> => ({
  async newConnection(context, next) {
    const connection = await next(context);
    let loading: Promise<ConnectedMesh> | undefined;
    const load = (): Promise<ConnectedMesh> =>
      (loading ??= import("./connected-mesh.js").then(
        ({ ConnectedMesh }) => new ConnectedMesh(connection, context.config.swarmkeep.folder),
      ));
    connection.swarmkeep = {
      getAnchor: async () => (await (await load()).addresses()).anchor as `0x${string}`,
      getAddresses: async () => (await load()).addresses(),
      getContracts: async () => (await load()).contracts(),
      openLocalMesh: async () => (await load()).openLocal(),
      deployTestMesh: async (options) => (await load()).deployFixture(options),
    };
    return connection;
  },
});
