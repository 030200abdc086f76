import { overrideTask } from "hardhat/config";
import type { HardhatPlugin } from "hardhat/types/plugins";
import type { TaskOverrideActionFunction } from "hardhat/types/tasks";

/** Wraps a task of Hardhat or of another plugin, such as "ignition deploy". */
export function override(
  name: string,
  action: TaskOverrideActionFunction,
): NonNullable<HardhatPlugin["tasks"]>[number] {
  return overrideTask(name.split(" "))
    .setAction(async () => ({ default: action }))
    .build();
}
