import { buildModule } from "@nomicfoundation/hardhat-ignition/modules";
import Swarmkeep from "swarmkeep/ignition";

export default buildModule("Readings", (m) => {
  const { anchor } = m.useModule(Swarmkeep);
  const scope = m.getParameter("scope", "grp:local/meters");
  return { readings: m.contract("Readings", [anchor, scope]) };
});
