// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {ILateAdoption} from "../interfaces/IAdoption.sol";
import {IGroupKeys} from "../interfaces/IGroupKeys.sol";
import {ITrustAnchor} from "../interfaces/ITrustAnchor.sol";
import {Quorum} from "./Quorum.sol";
import {Seats} from "./Seats.sol";

/// @title Counts the members that confirm an item of {ILateAdoption}
library Confirmations {
    using Seats for uint40;

    /// @dev Seats are counted for each epoch, because the next committee has other members at the same seats.
    struct Tally {
        mapping(uint64 epoch => mapping(bytes32 item => uint40 seats)) seats;
    }

    /// @dev The sender of one call, and whether the call has confirmed an item for the first time.
    struct Voter {
        uint64 epoch;
        uint256 seat;
        uint256 needed;
        bool hasVoted;
    }

    /// @notice Reverts unless the sender is a member in office, and confirmations are open. Stolen or retired keys can
    /// still write at the predecessor, so seats of their thief must not carry its writes over.
    function voterOf(ITrustAnchor anchor, IGroupKeys groupKeys) internal view returns (Voter memory voter) {
        voter.seat = groupKeys.seatOf(msg.sender);
        if (voter.seat == 0) revert ILateAdoption.NotMember(msg.sender);
        uint256 until = groupKeys.move().time + 2 * uint256(anchor.predecessor().parameters().unbondingSeconds);
        if (block.timestamp > until || groupKeys.areKeysDisabled()) revert ILateAdoption.ConfirmationsClosed(until);
        (voter.epoch, voter.needed) = (groupKeys.epoch(), Quorum.threshold(groupKeys.seats()));
    }

    /// @notice Adds the voter's confirmation.
    /// @return isComplete True for the confirmation with which the item has t, as many as could sign for the swarm.
    function confirm(Tally storage tally, Voter memory voter, bytes32 item) internal returns (bool isComplete) {
        uint40 seats = tally.seats[voter.epoch][item];
        if (seats.has(voter.seat)) return false;

        voter.hasVoted = true;
        tally.seats[voter.epoch][item] = seats.with(voter.seat);
        return seats.count() + 1 == voter.needed;
    }

    /// @notice Reverts if the call changed nothing, so that a duplicate transaction fails at gas estimation.
    function requireVoted(Voter memory voter) internal pure {
        if (!voter.hasVoted) revert ILateAdoption.NothingToConfirm();
    }
}
