/**
 * Hardhat Ignition's engine, and the module of a mesh that it deploys. The build bundles this file with the packages that it needs, which
 * take 30 MB if they are installed.
 */
export { deploy } from "@nomicfoundation/ignition-core";
export { default as module } from "../../../deploy/modules/Mesh.js";
