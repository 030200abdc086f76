// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IGroupKeys} from "./IGroupKeys.sol";
import {IMeshContract} from "./IMeshContract.sol";

/// @title Functions of contracts that act on statements signed by the swarm
/// @notice An ordered statement has a number, which must increase. An order-free statement is valid until its expiry,
/// and can be used once.
interface ISwarmStatements is IMeshContract {
    /// @notice The swarm did not sign `digest`, the EIP-712 digest of the statement: a quorum of the committee in
    /// office must sign it, with keys that are not declared stolen.
    error InvalidSwarmSignature(bytes32 digest);
    /// @notice The statement was valid until `expiry`: ask the swarm for a new one.
    error StatementExpired(uint64 expiry, uint256 time);
    /// @notice The statement with this digest was already used.
    error StatementUsed(bytes32 digest);

    /// @notice Whether the order-free statement with this EIP-712 digest was used.
    function statementUsed(bytes32 digest) external view returns (bool);
}

/// @title Functions of contracts that receive the address of the group keys at deployment
interface ISwarmGoverned is ISwarmStatements {
    /// @notice The group keys that verify the swarm's signatures. The genesis names the same contract.
    function groupKeys() external view returns (IGroupKeys);
}
