// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IERC5267} from "@openzeppelin/contracts/interfaces/IERC5267.sol";

import {ITrustAnchor} from "./ITrustAnchor.sol";

/// @title Functions of every contract of a mesh: its anchor and its EIP-712 domain
/// @notice The domain has the name `Swarmkeep`, version `1`, the chain id, this contract, and the mesh id as salt, so
/// that a statement is valid on one mesh, chain and contract only. {eip712Domain} (ERC-5267) describes it to wallets.
/// After a move, the anchor, registry and revocation list keep their domains from the mesh's first deployment, because
/// devices have stored those domains. Statements for one deployment only use the contract's own domain
/// (docs/protocol/statements.md, section 2.1).
interface IMeshContract is IERC5267 {
    /// @notice The mesh is dissolved, or has moved to other contracts: these contracts no longer accept the call.
    error MeshClosed();
    /// @notice Only `expected` may call this, not `caller`.
    error WrongCaller(address caller, address expected);

    /// @notice The anchor of the mesh. The anchor returns itself.
    function anchor() external view returns (ITrustAnchor);
    /// @notice The EIP-712 domain separator of {eip712Domain}.
    function domainSeparator() external view returns (bytes32);
}
