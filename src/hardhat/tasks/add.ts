/** `hardhat swarm add` */
import { relative } from "node:path";

import { shellWord } from "../../base/statements/shell.js";
import { visibleText } from "../../base/statements/text.js";
import { meshAction } from "./mesh-action.js";

export default meshAction<{ name: string; fleet: string | undefined }>(async (mesh, { name, fleet }) => {
  const device = await mesh.addDevice(name, fleet);
  const how = device.isNew ? "has joined" : "had already joined";
  console.log(`${visibleText(name)} ${how} as device ${device.index}, with a certificate for ${device.scope}.\n`);
  console.log(`page    ${mesh.link(`/devices/${device.index}`)}`);
  console.log(`folder  ${relative(".", device.folder)}`);
  console.log(`revoke  npx hardhat swarm revoke ${shellWord(`index:${device.index}`)}`);
  return device;
});
