// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {IAdopter} from "./IAdoption.sol";
import {IRootSuccession} from "./IRootSuccession.sol";

/// @title The trust anchor of a mesh: root CA key, genesis, contracts and parameters
/// @notice Deployed first. All other contracts of the mesh receive its address, and ask it for those deployed later.
/// The root CA signs the genesis off the ledger, and anyone may submit it, once.
interface ITrustAnchor is IAdopter, IRootSuccession {
    /// @notice The other contracts of the mesh.
    struct Contracts {
        address registry;
        address ceremony;
        address groupKeys;
        address fleets;
        address revocations;
        address rotation;
    }

    /// @notice Parameters of a mesh, fixed at genesis.
    /// @param committeeSize Seats of the committee, 4 to 32.
    /// @param admission 0: permissioned, the swarm admits candidates. 1: open, any account that stakes is a candidate;
    /// requires 31 seats or more.
    /// @param slashBps Part of the stake that an offence costs, in basis points, 1 to 10000.
    /// @param minimumStake Lowest stake at registration, in wei; above 0.
    /// @param phaseSeconds Length of a phase in the first attempt of a key ceremony.
    /// @param unbondingSeconds Time from exit to withdrawal; more than 4 phases, the lifetime of a head and a probation
    /// together.
    /// @param tickSeconds Interval of the ticks at which the swarm reads the ledger.
    /// @param headSeconds Interval of scheduled revocation list heads; a multiple of `tickSeconds`.
    /// @param headLifetimeSeconds How long a head is fresh; at least `headSeconds`.
    /// @param finalityBlocks Blocks after which a block counts as final; 0 for the chain's own `finalized` tag.
    /// @param certificatePeriodSeconds Period of a device's certificate quota.
    /// @param recoverySeconds How long a recovery of lost keys waits for the swarm to cancel it, and the shortest time
    /// for which a committee stays a witness ({IGroupKeys-Witness}).
    /// @param epochSeconds Time in office after which the next committee is drawn; 0 for no rotation.
    /// @param probationSeconds Length of a probation, after which the office can revert to the previous committee.
    /// @param probationHeads The head that ends a probation, counted in scheduled heads since the committee took
    /// office.
    /// @param probesPerEpoch How often a member of the committee probes all candidates in an epoch; 0 for no
    /// measurement.
    /// @param rewardBps Part of the reward pool that an epoch pays out, in basis points, 0 to 10000; 0 for no rewards.
    struct Parameters {
        uint8 committeeSize;
        uint8 admission;
        uint16 slashBps;
        uint96 minimumStake;
        uint32 phaseSeconds;
        uint32 unbondingSeconds;
        uint32 tickSeconds;
        uint32 headSeconds;
        uint32 headLifetimeSeconds;
        uint32 finalityBlocks;
        uint32 certificatePeriodSeconds;
        uint32 recoverySeconds;
        uint32 epochSeconds;
        uint32 probationSeconds;
        uint8 probationHeads;
        uint8 probesPerEpoch;
        uint16 rewardBps;
    }

    /// @notice A candidate for the committee.
    /// @param account The validator's account.
    /// @param operator Hash that identifies the validator's operator; one candidate per operator.
    struct Member {
        address account;
        bytes32 operator;
    }

    /// @notice The registrar of a tenant, and its first grant.
    /// @param account The registrar's account.
    /// @param scopes 1 to 8 scopes that limit its fleets.
    /// @param indexes Number of devices that it may register.
    /// @param candidates Number of these that may be candidates for the committee.
    /// @param expiry Unix time until which it may register them.
    struct Registrar {
        address account;
        string[] scopes;
        uint64 indexes;
        uint8 candidates;
        uint64 expiry;
    }

    /// @notice The genesis of a mesh. The first `committeeSize` of `members` are invited to the first committee; the
    /// others are reserves, in this order.
    struct Genesis {
        bytes32 meshId;
        Contracts contracts;
        Parameters parameters;
        Member[] members;
        Registrar[] registrars;
    }

    /// @notice The anchor that the mesh moves to, possibly on another chain.
    struct Successor {
        uint256 chainId;
        address anchor;
        bytes32 meshId;
        uint64 expiry;
    }

    /// @notice The root CA's signature over the genesis of a successor, with the signed values that differ from one
    /// successor to another.
    struct SignedGenesis {
        bytes32 contractsHash;
        bytes32 parametersHash;
        bytes32 r;
        bytes32 s;
    }

    /// @notice The mesh has begun, at the time and block of this event.
    event GenesisAccepted(bytes32 indexed meshId, Contracts contracts, Parameters parameters);

    /// @notice The root CA certified the group keys of a generation. The event has everything that a device must fetch.
    /// @param certificate The cross-certificate, X.509 DER.
    event KeysCertified(uint64 indexed generation, bytes32 indexed certificateHash, bytes certificate);

    /// @notice The swarm named the successor of this anchor.
    event SuccessorNamed(uint256 chainId, address indexed anchor, bytes32 indexed meshId);

    /// @notice The root CA and the swarm ended the mesh. `beneficiary` may claim the rest of the reward pool.
    event Dissolved(address indexed beneficiary);

    /// @notice `predecessor` is not an anchor of this mesh with an accepted genesis: give the one in office, or zero
    /// for a new mesh.
    error InvalidPredecessor(address predecessor);
    /// @notice (`x`, `y`) is not a point of P-256: give the coordinates of the root CA's public key.
    error InvalidRootKey(bytes32 x, bytes32 y);
    /// @notice The signature is not the root CA's over `digest`: sign that digest, and normalise s to the lower half.
    error InvalidRootSignature(bytes32 digest);
    /// @notice The mesh has already begun.
    error GenesisAlreadyAccepted(uint64 start);
    /// @notice The mesh has not begun: submit the genesis first.
    error GenesisMissing();
    /// @notice The genesis is for another mesh.
    error WrongMesh(bytes32 actual, bytes32 expected);
    /// @notice The parameter `parameter` cannot have the value `value`: {Parameters} has the limits.
    error InvalidParameter(string parameter, uint256 value);
    /// @notice A genesis for `seats` seats has at least as many members and at most `most`, not `members`.
    error InvalidMemberCount(uint256 members, uint256 seats, uint256 most);
    /// @notice The contract at `account` is not one of this mesh: deploy it with this anchor and the contracts that
    /// this genesis names, and name each once.
    error NotOfThisMesh(address account);
    /// @notice Generation `generation` has no group keys to certify: the last one is `last`.
    error UnknownGeneration(uint64 generation, uint64 last);
    /// @notice The swarm has already named a successor, which has taken over or is on another chain.
    error SuccessorAlreadyNamed(address anchor);
    /// @notice The successor must not be this anchor or the zero address.
    error InvalidSuccessor(uint256 chainId, address anchor);
    /// @notice Only a naming by contracts of release 1 can be renewed: deploy other contracts, and name those.
    error NamingNotRenewable();
    /// @notice The beneficiary of a dissolution is the zero address: name an account that can claim the reward pool.
    error InvalidBeneficiary();

    /// @notice Begins the mesh, once. Anyone may submit the root CA's signature over the Genesis statement. Checks
    /// everything that the ledger can see, and passes members and registrars to their contracts. If the mesh comes from
    /// a predecessor, both lists must be empty, and ticks and certificate periods unchanged.
    /// @param r First half of an ECDSA P-256 signature over SHA-256 of the 32-byte EIP-712 digest; s is at most N / 2.
    function submitGenesis(Genesis calldata genesis, bytes32 r, bytes32 s) external;

    /// @notice Publishes the root CA's certificate for the group keys of a generation.
    /// @param certificate X.509 DER. The statement KeyCertification signs its keccak256.
    function certifyKeys(uint64 generation, bytes calldata certificate, bytes32 r, bytes32 s) external;

    /// @notice Names the anchor that the mesh will move to, authorised by a single-use statement of the swarm. The
    /// choice is final once the successor has taken over. Until then it lapses when the group keys are replaced and,
    /// for a move on this chain, at its expiry or after 7 days. A key generation that has named a successor on another
    /// chain cannot name a different successor.
    function nameSuccessor(Successor calldata next, BLS12381.G2Point calldata signature) external;

    /// @notice Reverts unless records may be copied from the predecessor, and binds this anchor to the present naming.
    /// Every function that copies calls it. Anyone may call it, as anyone may copy.
    function permitCopy() external;

    /// @notice Extends the time in which the mesh can move here from a release 1 predecessor, which can name a
    /// successor only once.
    /// @param signature The current group key's signature over the predecessor's Successor statement with this
    ///   `expiry`, which neither anchor has accepted before.
    function renewNaming(uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice Cancels a pending move and a waiting root key. Only {IGroupKeys} may call it, when the keys that have
    /// signed them are disabled or replaced.
    function cancelPendingChanges() external;

    /// @notice Ends the mesh for good: the group keys are disabled and cannot be replaced, seats no longer lock any
    /// stake, and the rest of the reward pool is owed to `beneficiary`. Anyone may submit the single-use statement
    /// Dissolution, which both the root CA and the swarm sign.
    /// @param r First half of the root CA's signature, as for {submitGenesis}.
    function dissolve(
        address beneficiary,
        uint64 expiry,
        bytes32 r,
        bytes32 s,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice The release of this deployment's contracts, 5. Contracts of release 1 do not have this function.
    function release() external view returns (uint256);
    /// @notice The anchor that the mesh moved from; zero if it began here.
    function predecessor() external view returns (ITrustAnchor);
    /// @notice Whether the predecessor names this anchor on this chain as the mesh's successor. Unless the move is
    /// complete, this becomes false when the Successor statement expires, 30 days after this anchor's deployment, or
    /// when the group keys of that time are replaced. Once copying has begun, no other naming counts.
    function isSuccessor() external view returns (bool);
    /// @notice Whether the mesh has moved to a successor whose genesis the root CA signed. Seats in this deployment
    /// then no longer lock any stake.
    function hasMovedOn() external view returns (bool);
    /// @notice The account that the dissolution named; zero unless the mesh is dissolved.
    function beneficiary() external view returns (address);
    /// @notice Whether the mesh is dissolved or has moved on.
    function isClosed() external view returns (bool);
    /// @notice keccak256(abi.encode(rootX, rootY, nonce)): identifies the mesh, and is the salt of every domain.
    function meshId() external view returns (bytes32);
    /// @notice The first P-256 key of the root CA, to which the mesh id commits. {currentRoot} has the one in force.
    function rootKey() external view returns (bytes32 x, bytes32 y);
    /// @notice Random value that distinguishes meshes with the same root CA.
    function nonce() external view returns (bytes32);
    /// @notice Unix time of the mesh's first genesis, from which ticks count; 0 before the genesis of this anchor.
    function start() external view returns (uint64);
    /// @notice The parameters of the genesis; all zero before it.
    function parameters() external view returns (Parameters memory);
    /// @notice The parameter `minimumStake`; 0 before genesis. This getter saves gas in registrations and weight
    /// updates.
    function minimumStake() external view returns (uint96);
    /// @notice Unix time of tick `number` (docs/protocol/ledger.md, section 1.7), before which its head or checkpoint
    /// cannot be posted.
    function tickTime(uint64 number) external view returns (uint256);
    /// @notice All contracts of the mesh; zero before genesis.
    function contracts() external view returns (Contracts memory);
    /// @notice The {IValidatorRegistry}; zero before genesis.
    function registry() external view returns (address);
    /// @notice The key ceremony; zero before genesis.
    function ceremony() external view returns (address);
    /// @notice The {IGroupKeys}; zero before genesis.
    function groupKeys() external view returns (address);
    /// @notice The {IFleetRegistry}; zero before genesis.
    function fleets() external view returns (address);
    /// @notice The {IRevocationList}; zero before genesis.
    function revocations() external view returns (address);
    /// @notice The {IRotation}; zero before genesis.
    function rotation() external view returns (address);
    /// @notice The successor that the swarm named; all zero if there is none, if the naming has ended, or if it names
    /// an anchor for this mesh and chain whose genesis the root CA has not signed.
    function successor() external view returns (Successor memory);
    /// @notice The root CA's signature for this anchor; all zero before the genesis, and if the mesh began here.
    function signedGenesis() external view returns (SignedGenesis memory);
    /// @notice keccak256 of the newest cross-certificate for a generation; zero if there is none. The
    /// event has the certificate. A move copies the hashes of the last 16 generations.
    function certificateHash(uint64 generation) external view returns (bytes32);
}
