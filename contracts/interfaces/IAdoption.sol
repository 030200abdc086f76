// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title A contract that takes part in a move (docs/protocol/ledger.md, section 1.9)
interface IAdopter {
    /// @notice Copies the last values from the predecessor, and ends copying. It is called only in the transaction of
    /// {IGroupKeys-takeOver}, and reverts while records are missing. Afterwards no view reads a value that can
    /// change at the predecessor, because retired keys and former registrars can still write there.
    function closeAdoption() external;
}

/// @title Functions of contracts that copy records of their predecessor when a mesh moves
/// @notice Copying starts once the swarm has named this deployment as the successor, and ends when it takes over the
/// office ({IGroupKeys-takeOver}). Any account may copy, in parts that fit into a transaction. The first part fixes how
/// much is copied, so that later writes at the predecessor cannot delay the move.
interface IAdoption is IAdopter {
    /// @notice The mesh does not move here: the predecessor's anchor names another successor or none, the copies here
    /// are of an earlier naming, or there is no predecessor.
    error NotSuccessor();
    /// @notice The mesh has already moved here: nothing more can be copied.
    error MoveOver();
    /// @notice The mesh has not moved here yet: use the predecessor's contracts until {IGroupKeys-takeOver} has
    /// succeeded here.
    error MovePending();
    /// @notice `adopter` has copied `next` of `end` records: call its adoption functions until all are copied.
    error AdoptionIncomplete(address adopter, uint256 next, uint256 end);

    /// @notice Progress of copying: `next` of `end` records are copied. Both are 0 before the first part.
    function adoption() external view returns (uint64 next, uint64 end);
}

/// @title Functions of contracts that copy, after a move, changes that the predecessor accepted before it
/// @notice The predecessor does not store when a change was made; only its events show that. So a change is copied
/// only when t members in office have each sent it. A change that cannot be undone is also compared with the
/// predecessor.
interface ILateAdoption {
    /// @notice `account` has no seat in the committee in office, so it cannot confirm a change.
    error NotMember(address account);
    /// @notice Changes from before the move are copied only until `until`, and not while the group keys are disabled:
    /// repeat the change at these contracts.
    error ConfirmationsClosed(uint256 until);
    /// @notice The caller has already confirmed all of these changes.
    error NothingToConfirm();

    /// @notice Seats of the committee in office that have confirmed a change, with the bit `1 << seat`.
    /// @param item keccak256 of the change's ABI encoding.
    function confirmations(bytes32 item) external view returns (uint40 seats);
}
