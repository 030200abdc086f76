// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Ratings ("classes") from 0 (worst) to 15 (best), packed 4 bits each, least significant first
library Classes {
    uint256 internal constant BITS = 4;
    uint256 internal constant BEST = 15;
    /// @dev Number of classes in a word.
    uint256 internal constant IN_WORD = 64;

    /// @notice The class at `position`.
    function classAt(uint256 packed, uint256 position) internal pure returns (uint256) {
        return (packed >> (BITS * position)) & BEST;
    }

    /// @notice `packed` with `class` at `position`.
    function with(uint256 packed, uint256 position, uint256 class) internal pure returns (uint256) {
        uint256 shift = BITS * position;
        return (packed & ~(BEST << shift)) | (class << shift);
    }

    /// @notice The lower median at `position` over all reports except number `except` (an index beyond the reports
    /// excludes none); 0 if there are none. It is within the range of honest reports as long as dishonest ones are
    /// fewer than half.
    function median(uint256[] memory reports, uint256 position, uint256 except) internal pure returns (uint256 class) {
        unchecked {
            uint256 counted = 0;
            // Number of reports of each class, in lanes of 16 bits: there are at most 32 reports.
            uint256 histogram = 0;
            uint256 shift = BITS * position;
            for (uint256 i = 0; i < reports.length; i++) {
                if (i == except) continue;
                histogram += 1 << (((reports[i] >> shift) & BEST) << 4);
                counted++;
            }
            if (counted == 0) return 0;
            uint256 rank = (counted + 1) / 2;
            for (uint256 seen = 0; ; class++) {
                seen += (histogram >> (class << 4)) & 0xffff;
                if (seen >= rank) return class;
            }
        }
    }

    /// @notice `class` moved half of the way towards `measured`, by at least one step.
    function moved(uint256 class, uint256 measured) internal pure returns (uint256) {
        if (measured >= class) return class + (measured - class + 1) / 2;
        return class - (class - measured + 1) / 2;
    }
}
