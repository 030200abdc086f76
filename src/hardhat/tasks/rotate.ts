/** `hardhat swarm rotate` */
import { meshAction } from "./mesh-action.js";

export default meshAction(async (mesh) => {
  console.log("Ending the epoch, and waiting for the next committee ...");
  const committee = await mesh.rotate();
  const { epoch, joined, left } = committee;
  const same = joined.length + left.length === 0 ? " The random draw chose the same members." : "";
  console.log(`The committee of epoch ${epoch} is in office, with new shares of the same keys.${same}\n`);
  console.log(`joined  ${joined.join(", ") || "nobody"}`);
  console.log(`left    ${left.join(", ") || "nobody"}`);
  console.log(`page    ${mesh.link(`/epochs/${epoch}`)}`);
  return committee;
});
