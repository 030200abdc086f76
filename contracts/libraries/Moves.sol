// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Limits that several contracts observe in the transaction of a move
library Moves {
    /// @dev Besides the committee, the move compares this many candidates with the predecessor, at up to 70,000 gas
    /// each. It is the largest number of members of a genesis.
    uint256 internal constant CANDIDATES_COMPARED = 128;
}
