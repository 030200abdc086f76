/** Names of the Ignition module and of its parameter. Deployments' journals and users' parameter files contain them. */
export const MODULE_ID = "Swarmkeep";
export const ANCHOR_PARAMETER = "anchor";
