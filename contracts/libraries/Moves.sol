// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Limits that several contracts observe in the transaction of a move
library Moves {
    /// @dev Besides the committee, the move compares this many candidates with the predecessor, at up to 90,000 gas
    /// each, so that the transaction stays below 2^24 gas (EIP-7825).
    uint256 internal constant CANDIDATES_COMPARED = 64;
}
