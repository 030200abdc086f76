// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Classes} from "./Classes.sol";
import {SumTree} from "./SumTree.sol";

/// @title Weight of a candidate in the draw: stake x measured quality x reputation
/// @notice Same as `src/base/statements/weight.ts`. Low quality takes at most half of a weight, low reputation a
/// quarter. Neither can be bought, and neither raises a weight above that of the stake.
library CandidateWeight {
    /// @dev Weight of the minimum stake with the best quality and reputation.
    uint256 internal constant UNITS = 1_000;
    /// @dev Factors are in 256ths.
    uint256 private constant ONE = 256;
    uint256 private constant LEAST_QUALITY = 128;
    uint256 private constant LEAST_REPUTATION = 192;

    /// @notice floor(units x quality factor x reputation factor), where units = 1,000 x stake / minimumStake, at most
    /// {SumTree-MAXIMUM_WEIGHT}. Candidates that are not eligible have a stake of zero, which gives a weight of zero.
    /// @param quality Class from 0 to 15: factor (128 + floor(128 x class / 15)) / 256.
    /// @param score Class from 0 to 15: factor (192 + floor(64 x class / 15)) / 256.
    function weightOf(
        uint256 stake,
        uint256 minimumStake,
        uint256 quality,
        uint256 score
    ) internal pure returns (uint256 weight) {
        uint256 units = (UNITS * stake) / minimumStake;
        if (units > SumTree.MAXIMUM_WEIGHT) units = SumTree.MAXIMUM_WEIGHT;
        uint256 qualityFactor = LEAST_QUALITY + ((ONE - LEAST_QUALITY) * quality) / Classes.BEST;
        uint256 reputationFactor = LEAST_REPUTATION + ((ONE - LEAST_REPUTATION) * score) / Classes.BEST;
        return (units * qualityFactor * reputationFactor) / (ONE * ONE);
    }
}
