/** Wraps `connection.ignition.deploy`, which Ignition's plugins for ethers and for viem both provide. */
import type { DeploymentParameters, IgnitionModule } from "@nomicfoundation/ignition-core";
import type { NetworkHooks } from "hardhat/types/hooks";

import { usesMesh, withAnchor } from "./parameters.js";

interface IgnitionHelper {
  deploy(
    module: IgnitionModule,
    options?: { readonly parameters?: DeploymentParameters | string; readonly deploymentId?: string },
  ): Promise<unknown>;
}

export default async (): Promise<Partial<NetworkHooks>> => ({
  async newConnection(context, next) {
    const connection = await next(context);
    const { ignition } = connection as { readonly ignition?: IgnitionHelper };
    if (ignition === undefined) return connection;
    const deploy = ignition.deploy.bind(ignition);
    ignition.deploy = async (module, options) => {
      if (!usesMesh(module)) return deploy(module, options);
      const { readDeploymentParameters } = await import("@nomicfoundation/hardhat-ignition/helpers");
      const { forgetPreviousNode } = await import("./journal.js");
      const given = options?.parameters ?? {};
      const parameters = await withAnchor(
        typeof given === "string" ? await readDeploymentParameters(given) : given,
        connection.swarmkeep.getAnchor,
      );
      await forgetPreviousNode(connection, context.config.paths, options?.deploymentId);
      return deploy(module, { ...options, parameters });
    };
    return connection;
  },
});
