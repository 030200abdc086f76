// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Functions of contracts that copy records of their predecessor when a mesh moves (docs/protocol/ledger.md,
/// section 3.9)
/// @notice Copying starts once the swarm has named this deployment as the successor, and ends when it takes over the
/// office ({IGroupKeys-takeOver}). Any account may copy, in parts that fit into a transaction. The first part fixes how
/// much is copied, so that later writes at the predecessor cannot delay the move. Revocations, holds, restrictions of
/// shard maps and jail terms can be copied after the move too.
interface IAdoption {
    /// @notice The mesh does not move here: the predecessor's anchor names another successor or none, or there is no
    /// predecessor.
    error NotSuccessor();
    /// @notice The mesh has already moved here: nothing more can be copied.
    error MoveOver();
    /// @notice The mesh has not moved here yet: use the predecessor's contracts until {IGroupKeys-takeOver} has
    /// succeeded here.
    error MovePending();
    /// @notice `adopter` has copied `next` of `end` records: call its adoption functions until all are copied.
    error AdoptionIncomplete(address adopter, uint256 next, uint256 end);

    /// @notice Ends copying. Only {IGroupKeys} may call it, in the transaction of the move. Reverts while records are
    /// missing.
    function closeAdoption() external;

    /// @notice Progress of copying: `next` of `end` records are copied. Both are 0 before the first part.
    function adoption() external view returns (uint64 next, uint64 end);
}
