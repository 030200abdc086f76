// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IGroupKeys} from "../interfaces/IGroupKeys.sol";

/// @title Former committees that may still declare the group keys compromised
/// @notice A thief of the group keys can give every seat to its own candidates, so the committee in office cannot be
/// the only one that may declare the theft. The committee that was in office before such a change is recorded as a
/// witness.
/// @dev A committee is recorded at most once in a period, and its record lasts two. So the record that precedes a
/// thief's first change lasts at least one period after that change, and two records are enough however many changes
/// follow.
library Witnesses {
    struct Records {
        IGroupKeys.Witness[2] slots;
    }

    uint256 private constant PERIODS = 2;

    /// @notice Whether the newest record is at least `period` seconds old.
    function isDue(Records storage records, uint256 period) internal view returns (bool) {
        uint256 newest = records.slots[_older(records) ^ 1].time;
        return newest == 0 || block.timestamp >= newest + period;
    }

    /// @notice Replaces the older record.
    function add(Records storage records, IGroupKeys.Witness memory witness) internal {
        records.slots[_older(records)] = witness;
    }

    /// @notice Ends both records.
    function clear(Records storage records) internal {
        (records.slots[0].time, records.slots[1].time) = (0, 0);
    }

    /// @notice The records that have not ended, oldest first.
    function valid(Records storage records, uint256 period) internal view returns (IGroupKeys.Witness[] memory found) {
        uint256 older = _older(records);
        uint256 count = 0;
        for (uint256 i = 0; i < 2; i++) {
            uint256 time = records.slots[i].time;
            if (time != 0 && block.timestamp < endOf(time, period)) count++;
        }
        found = new IGroupKeys.Witness[](count);
        if (count == 2) found[0] = records.slots[older];
        if (count != 0) found[count - 1] = records.slots[older ^ 1];
    }

    /// @notice Unix time at which a record of `time` ends.
    function endOf(uint256 time, uint256 period) internal pure returns (uint64) {
        return uint64(time + PERIODS * period);
    }

    function _older(Records storage records) private view returns (uint256) {
        return records.slots[0].time <= records.slots[1].time ? 0 : 1;
    }
}
