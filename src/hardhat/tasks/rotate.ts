/** `hardhat swarm rotate` */
import { meshAction } from "./mesh-action.js";

export default meshAction(async (mesh) => {
  console.log("Ending the epoch, and waiting for the next committee ...");
  const committee = await mesh.rotate();
  const { epoch, joined, left } = committee;
  console.log(`The committee of epoch ${epoch} is in office, with new shares of the same keys.\n`);
  console.log(`joined  ${joined.join(", ") || "nobody"}`);
  console.log(`left    ${left.join(", ") || "nobody"}`);
  console.log(`page    ${mesh.link(`/epochs/${epoch}`)}`);
  return committee;
});
