// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";
import {ReentrancyGuardTransient} from "@openzeppelin/contracts/utils/ReentrancyGuardTransient.sol";

import {Adoption} from "./Adoption.sol";
import {Equivocations} from "./Equivocations.sol";
import {SwarmGoverned} from "./SwarmStatements.sol";
import {IAdopter, IAdoption} from "./interfaces/IAdoption.sol";
import {IFleetRegistry} from "./interfaces/IFleetRegistry.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IRevocationList} from "./interfaces/IRevocationList.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Endpoint} from "./libraries/Endpoint.sol";
import {Moves} from "./libraries/Moves.sol";
import {Quorum} from "./libraries/Quorum.sol";
import {Operators} from "./libraries/Operators.sol";
import {Scope} from "./libraries/Scope.sol";
import {Statements} from "./libraries/Statements.sol";
import {SumTree} from "./libraries/SumTree.sol";
import {TlsKey} from "./libraries/TlsKeys.sol";

/// @title Implements {IValidatorRegistry}
contract ValidatorRegistry is IValidatorRegistry, Equivocations, Adoption, ReentrancyGuardTransient {
    uint256 private constant BASIS_POINTS = 10_000;
    /// @dev A missing dealing costs this fraction of the penalty for a bad one, since an outage may be the cause.
    uint256 private constant MISSING_DEALING_DIVISOR = 20;
    /// @dev Base price of a transaction, and the lowest price of a byte of its data.
    uint256 private constant TRANSACTION_GAS = 21_000;
    uint256 private constant DATA_GAS = 4;
    /// @dev Length of a call with the longest evidence: selector, 16 words around two votes, and 6 words in each.
    uint256 private constant MAXIMUM_EVIDENCE = 4 + 32 * (16 + 2 * 6);

    /// @inheritdoc IValidatorRegistry
    mapping(bytes32 operator => address account) public candidateOf;

    mapping(address account => Validator validator) private _validators;
    /// @dev Both totals share a storage slot, so that slashing fits into a complaint's gas budget. The entire ether
    /// supply fits into 96 bits.
    uint128 private _totalStake;
    uint128 private _totalBurnt;
    mapping(bytes32 keyHash => bool taken) private _blsKeyTaken;
    mapping(bytes32 tlsPin => address account) private _tlsPinOwner;
    address[] private _candidates;
    /// @dev How many of the predecessor's candidates were processed, and how many existed when copying began.
    uint64 private _adopted;
    uint64 private _adoptionEnd;
    /// @dev End of a jail term imposed by this registry; used only if there is a predecessor. A jailed account is not
    /// slashed again, but a copied term must not give that protection: an offender could get itself jailed cheaply at
    /// the predecessor.
    mapping(address account => uint64 until) private _sentencedUntil;

    constructor(ITrustAnchor anchor_, IGroupKeys groupKeys_) SwarmGoverned(anchor_, groupKeys_) {}

    /// @inheritdoc IValidatorRegistry
    function acceptGenesis(ITrustAnchor.Member[] calldata members) external onlyAnchor {
        for (uint256 i = 0; i < members.length; i++) _admit(members[i].account, members[i].operator);
    }

    /// @inheritdoc IValidatorRegistry
    function adopt(uint256 count) external {
        _requireAdopting();
        IValidatorRegistry predecessor = IValidatorRegistry(_predecessor);
        if (_adoptionEnd == 0) _adoptionEnd = uint64(predecessor.candidateCount());
        uint64 next = _adopted;
        uint16[] memory positions = new uint16[](Math.min(count, _adoptionEnd - next));
        for (uint256 i = 0; i < positions.length; i++) positions[i] = uint16(next + i);

        _adopted = next + uint64(positions.length);
        address[] memory accounts = predecessor.candidatesAt(positions);
        for (uint256 i = 0; i < accounts.length; i++) _adoptCandidate(accounts[i], true);
    }

    /// @inheritdoc IValidatorRegistry
    function adoptAgain(address[] calldata accounts) external {
        _requireAdopting();

        for (uint256 i = 0; i < accounts.length; i++) _adoptCandidate(accounts[i], false);
    }

    /// @inheritdoc IAdopter
    function closeAdoption() external {
        _requireCaller(address(groupKeys));
        if (_adoptionEnd == 0 || _adopted < _adoptionEnd) {
            revert AdoptionIncomplete(address(this), _adopted, IValidatorRegistry(_predecessor).candidateCount());
        }

        address[] memory committee = groupKeys.committee();
        for (uint256 i = 0; i < committee.length; i++) _adoptCandidate(committee[i], true);
        uint256 compared = Math.min(_candidates.length, Moves.CANDIDATES_COMPARED);
        for (uint256 i = 0; i < compared; i++) _adoptCandidate(_candidates[i], false);
    }

    /// @inheritdoc IValidatorRegistry
    function acceptRecovery(ITrustAnchor.Member[] calldata members) external {
        _requireRecovery();

        for (uint256 i = 0; i < members.length; i++) {
            (address account, bytes32 operator) = (members[i].account, members[i].operator);
            Validator storage member = _validators[account];
            if (member.state != State.None) {
                if (!groupKeys.areKeysDisabled()) continue;
                // The thief may have made itself the registrar of a device, and could then hold it at any time.
                if (member.isDevice) _remove(account);
                if (member.operator != 0) continue;
            }
            if (operator == 0 || candidateOf[operator] != address(0) || Operators.isReserved(operator)) {
                operator = Operators.ofAccount(account);
            }
            if (member.state == State.None) _addCandidate(account, operator);
            else _reinstate(account, operator);
        }
    }

    /// @inheritdoc IValidatorRegistry
    function undoChanges(uint256 first, uint256 end) external {
        _requireRecovery();

        bool isOpen = _isOpen();
        for (uint256 position = first; position < end; position++) {
            address account = _candidates[position];
            Validator storage candidate = _validators[account];
            if (!isOpen) _remove(account);
            else if (candidate.operator == 0 && candidate.stake != 0) _reinstate(account, Operators.ofAccount(account));
        }
    }

    /// @inheritdoc IValidatorRegistry
    function admit(address account, bytes32 operator, uint64 expiry, BLS12381.G2Point calldata signature) external {
        _consumeChange(_ownDigest(Statements.admission(account, operator, expiry)), expiry, signature);

        _admit(account, operator);
    }

    /// @inheritdoc IValidatorRegistry
    function remove(address account, address replacement, uint64 expiry, BLS12381.G2Point calldata signature) external {
        _consumeChange(_ownDigest(Statements.removal(account, replacement, expiry)), expiry, signature);

        bytes32 operator = _remove(account);
        if (operator == 0) revert NotCandidate(account);
        if (replacement != address(0)) _admit(replacement, operator);
    }

    /// @inheritdoc IValidatorRegistry
    function admitDevice(
        IFleetRegistry.Batch calldata batch,
        uint64 index,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external {
        // Use the mesh's original EIP-712 domain, because the device combines the signature and knows only that domain.
        // The statement is valid in every deployment, but only for the account that it names.
        bytes32 digest = _digest(Statements.deviceAdmission(msg.sender, index, expiry));
        // Only that account can use it at the predecessor, so nobody else can block it here.
        if (_predecessor != address(0) && SwarmGoverned(_predecessor).statementUsed(digest)) {
            revert StatementUsed(digest);
        }
        _consumeChange(digest, expiry, signature);
        IFleetRegistry(anchor.fleets()).takeCandidate(batch, index);

        _addCandidate(msg.sender, Operators.ofDevice(index)).isDevice = true;
    }

    /// @inheritdoc IValidatorRegistry
    function register(Registration calldata registration) external payable {
        if (_validators[msg.sender].state == State.None && _isOpen()) {
            // Further candidates could never be drawn, and would stake for nothing.
            if (_candidates.length >= SumTree.CAPACITY) revert TooManyCandidates(SumTree.CAPACITY);
            _addCandidate(msg.sender, keccak256(abi.encode(msg.sender)));
        }
        Validator storage self = _requireState(State.Admitted);
        uint256 minimum = anchor.minimumStake();
        if (msg.value < minimum || msg.value > type(uint96).max) revert InvalidStake(msg.value, minimum);
        bytes32 keyHash = _takeBlsKey(registration.blsKey, registration.possession);
        bytes32 tlsPin = registration.tlsKey.pin();
        _takeTlsPin(tlsPin, registration.tlsKey);

        self.state = State.Active;
        self.stake = uint96(msg.value);
        self.blsKeyHash = keyHash;
        self.tlsPin = tlsPin;
        _setEndpoint(self, registration.endpoint, registration.scope);
        _totalStake += uint128(msg.value);
        emit ValidatorRegistered(
            msg.sender,
            registration.blsKey,
            tlsPin,
            registration.endpoint,
            registration.scope,
            msg.value
        );
    }

    /// @inheritdoc IValidatorRegistry
    function update(TlsKey calldata tlsKey, string calldata endpoint, string calldata scope) external {
        Validator storage self = _validators[msg.sender];
        // An exiting member may still be in office: it must stay reachable, and able to replace a stolen key.
        if (self.state != State.Exiting) _requireState(State.Active);
        bytes32 tlsPin = tlsKey.pin();

        if (tlsPin != self.tlsPin) {
            _takeTlsPin(tlsPin, tlsKey);
            _recordReplacement(self.tlsPin);
            self.tlsPin = tlsPin;
        }
        _setEndpoint(self, endpoint, scope);
        emit ValidatorUpdated(msg.sender, tlsPin, endpoint, scope);
    }

    /// @inheritdoc IValidatorRegistry
    function addStake() external payable {
        Validator storage self = _requireState(State.Active);
        uint256 stake = self.stake + msg.value;
        if (msg.value == 0 || stake > type(uint96).max) revert InvalidStake(msg.value, 1);

        self.stake = uint96(stake);
        _totalStake += uint128(msg.value);
        emit StakeAdded(msg.sender, msg.value, stake);
    }

    /// @inheritdoc IValidatorRegistry
    function exit() external {
        _requireState(State.Active);

        _exit(msg.sender);
    }

    /// @inheritdoc IValidatorRegistry
    function withdraw() external nonReentrant {
        Validator storage self = _requireState(State.Exiting);
        if (groupKeys.isBound(msg.sender)) revert InOffice(msg.sender);
        // The account still had a seat when it exited. Start unbonding now, because evidence against it stays valid for
        // up to one unbonding period.
        if (self.withdrawable == 0) return _startUnbonding(msg.sender);
        if (block.timestamp < self.withdrawable) revert StillBonded(self.withdrawable, block.timestamp);

        uint256 amount = self.stake;
        self.state = State.Exited;
        self.stake = 0;
        _totalStake -= uint128(amount);
        // The operator may return with another account and new keys.
        delete candidateOf[self.operator];
        emit StakeWithdrawn(msg.sender, amount);

        (bool success, ) = msg.sender.call{value: amount}("");
        if (!success) revert TransferFailed(msg.sender, amount);
    }

    /// @inheritdoc IValidatorRegistry
    function slash(address account, Offence offence) external onlyCeremony returns (uint256 burnt) {
        // Members stop their validators when the mesh has left these contracts, but any account can advance a ceremony.
        if (offence == Offence.MissingDealing && anchor.isClosed()) return 0;
        return _slash(account, offence);
    }

    /// @inheritdoc IValidatorRegistry
    function reportEquivocation(Equivocation calldata shown) external nonReentrant returns (uint256 burnt) {
        uint256 gasBefore = gasleft();
        address account = _tlsPinOwner[_judge(shown)];
        uint64 jailedUntil = _predecessor == address(0) ? _validators[account].jailedUntil : _sentencedUntil[account];
        if (block.timestamp <= jailedUntil) revert AlreadyJailed(account, jailedUntil);
        uint256 lost = account == address(0) ? 0 : _slash(account, Offence.Equivocation);
        if (lost == 0) revert NothingAtStake(account);
        uint64 until = uint64(block.timestamp) + anchor.parameters().unbondingSeconds;
        if (_predecessor != address(0)) _sentencedUntil[account] = until;
        _jail(account, until);

        // Refund the reporter's gas at the base fee, which the chain burns, so that an offender gains nothing by
        // reporting itself. The minimum of 1 makes gas estimation, where the base fee is 0, take the same path.
        // Contracts get no refund for calldata: it costs them almost nothing, and they can report many times in one
        // transaction.
        uint256 gasSpent = gasBefore - gasleft();
        if (msg.sender == tx.origin && msg.sender.code.length == 0) {
            gasSpent += TRANSACTION_GAS + DATA_GAS * Math.min(msg.data.length, MAXIMUM_EVIDENCE);
        }
        uint256 share = Math.min(lost, gasSpent * Math.max(block.basefee, 1));
        _totalBurnt -= uint128(share);
        (bool success, ) = msg.sender.call{value: share}("");
        if (!success) revert TransferFailed(msg.sender, share);
        emit ReporterPaid(msg.sender, share);
        return lost - share;
    }

    /// @inheritdoc IValidatorRegistry
    function unjail() external {
        Validator storage self = _requireState(State.Active);
        uint64 until = self.jailedUntil;
        if (until == 0 || block.timestamp < until) revert NotReleased(until, block.timestamp);

        self.jailedUntil = 0;
        emit Unjailed(msg.sender);
    }

    /// @inheritdoc IAdoption
    function adoption() external view returns (uint64 next, uint64 end) {
        return (_adopted, _adoptionEnd);
    }

    /// @inheritdoc IValidatorRegistry
    function eligibleAmong(address[] calldata accounts) external view returns (uint256 eligible) {
        uint256 minimumStake = anchor.minimumStake();
        for (uint256 i = 0; i < accounts.length; i++) if (_isEligible(accounts[i], minimumStake)) eligible |= 1 << i;
    }

    /// @inheritdoc IValidatorRegistry
    function stakeAt(uint256 position) external view returns (address account, uint256 stake) {
        account = _candidates[position];
        stake = _isEligible(account, anchor.minimumStake()) ? _validators[account].stake : 0;
    }

    /// @inheritdoc IValidatorRegistry
    function validator(address account) external view returns (Validator memory) {
        return _validators[account];
    }

    /// @inheritdoc IValidatorRegistry
    function tlsPinOwner(bytes32 tlsPin) external view returns (address) {
        return _tlsPinOwner[tlsPin];
    }

    /// @inheritdoc IValidatorRegistry
    function totalStake() external view returns (uint256) {
        return _totalStake;
    }

    /// @inheritdoc IValidatorRegistry
    function totalBurnt() external view returns (uint256) {
        return _totalBurnt;
    }

    /// @inheritdoc IValidatorRegistry
    function candidates() external view returns (address[] memory) {
        return _candidates;
    }

    /// @inheritdoc IValidatorRegistry
    function candidateCount() external view returns (uint256) {
        return _candidates.length;
    }

    /// @inheritdoc IValidatorRegistry
    function candidatesAt(uint16[] calldata positions) external view returns (address[] memory accounts) {
        accounts = new address[](positions.length);
        for (uint256 i = 0; i < positions.length; i++) accounts[i] = _candidates[positions[i]];
    }

    function _hasLastingDomain() internal pure override returns (bool) {
        return true;
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return otherAnchor.registry();
    }

    /// @dev Copies a candidate from the predecessor. For a candidate that is already known here, copies only a longer
    /// jail term and a removal.
    /// @param isListed True if the account was read from the predecessor, not supplied by the sender.
    function _adoptCandidate(address account, bool isListed) private {
        Validator memory known = IValidatorRegistry(_predecessor).validator(account);
        if (_validators[account].state != State.None) {
            // Skip expired jail terms: the account may already have called {unjail} here.
            if (known.jailedUntil > block.timestamp) _jail(account, known.jailedUntil);
            if (known.operator == 0) _remove(account);
            return;
        }
        bool isStaying = known.state == State.Admitted || known.state == State.Active;
        // Copy committee members even if they are exiting, because the move may need their stake.
        bool isCopied = (isListed && isStaying) || _isInFormerOffice(account);
        // A removed member has no operator.
        if (!isCopied || known.operator == 0 || candidateOf[known.operator] != address(0)) return;

        _addCandidate(account, known.operator).isDevice = known.isDevice;
        _jail(account, known.jailedUntil);
    }

    /// @dev Whether `account` is in the committee that moves here.
    function _isInFormerOffice(address account) private view returns (bool) {
        return SwarmGoverned(_predecessor).groupKeys().seatOf(account) != 0;
    }

    function _requireRecovery() private view {
        _requireCaller(groupKeys.recovery());
    }

    /// @dev Verifies a single-use statement that changes who may be drawn.
    function _consumeChange(bytes32 digest, uint64 expiry, BLS12381.G2Point calldata signature) private {
        _consumeDigest(digest, expiry, signature);
        groupKeys.recordWitness();
    }

    /// @dev Frees the account's operator, and makes the account exit.
    /// @return operator Zero, with nothing changed, if the account is unknown, has withdrawn or was removed before.
    function _remove(address account) private returns (bytes32 operator) {
        Validator storage removed = _validators[account];
        operator = removed.operator;
        if (operator == 0 || candidateOf[operator] != account) return 0;

        delete candidateOf[operator];
        // Clear the operator, so that this account's later withdrawal does not delete the replacement's `candidateOf`
        // entry.
        removed.operator = 0;
        if (removed.state == State.Active) _exit(account);
        else if (removed.state == State.Admitted) removed.state = State.Exited;
        emit ValidatorRemoved(account, operator);
    }

    /// @dev Undoes a removal. An account that still has its stake is active again, and any other may register.
    function _reinstate(address account, bytes32 operator) private {
        Validator storage member = _validators[account];
        member.state = member.state == State.Exiting ? State.Active : State.Admitted;
        (member.withdrawable, member.isDevice, member.operator) = (0, false, operator);
        candidateOf[operator] = account;
        emit ValidatorReinstated(account, operator);
    }

    /// @dev Jails `account` until `until`, unless it is already jailed for longer.
    function _jail(address account, uint64 until) private {
        if (until <= _validators[account].jailedUntil) return;
        _validators[account].jailedUntil = until;
        emit Jailed(account, until);
    }

    function _exit(address account) private {
        _validators[account].state = State.Exiting;
        if (groupKeys.isBound(account)) emit ExitStarted(account, 0);
        else _startUnbonding(account);
    }

    /// @dev Starts the unbonding period of an account that has no seat. No ceremony invites an exiting account.
    function _startUnbonding(address account) private {
        uint64 withdrawable = uint64(block.timestamp) + anchor.parameters().unbondingSeconds;
        _validators[account].withdrawable = withdrawable;
        emit ExitStarted(account, withdrawable);
    }

    /// @dev Counts the whole loss as burnt. {reportEquivocation} then subtracts the reporter's pay.
    function _slash(address account, Offence offence) private returns (uint256 lost) {
        Validator storage offender = _validators[account];
        uint256 stake = offender.stake;
        if (stake == 0) return 0;
        lost = (stake * anchor.parameters().slashBps) / BASIS_POINTS;
        if (offence == Offence.MissingDealing) lost /= MISSING_DEALING_DIVISOR;

        offender.stake = uint96(stake - lost);
        _totalStake -= uint128(lost);
        _totalBurnt += uint128(lost);
        emit Slashed(account, offence, lost, stake - lost);
    }

    function _admit(address account, bytes32 operator) private {
        if (account == address(0) || operator == 0 || Operators.isReserved(operator)) {
            revert InvalidMember(account, operator);
        }
        _addCandidate(account, operator);
    }

    function _addCandidate(address account, bytes32 operator) private returns (Validator storage candidate) {
        candidate = _validators[account];
        if (candidate.state != State.None) revert WrongState(account, candidate.state, State.None);
        if (candidateOf[operator] != address(0)) revert OperatorTaken(operator, candidateOf[operator]);

        candidate.state = State.Admitted;
        candidate.operator = operator;
        candidateOf[operator] = account;
        _candidates.push(account);
        emit ValidatorAdmitted(account, operator);
    }

    /// @dev Open admission starts after the first key generation: otherwise the fastest to stake would form the first
    /// committee.
    function _isOpen() private view returns (bool) {
        return anchor.parameters().admission == Quorum.OPEN_ADMISSION && groupKeys.epoch() != 0;
    }

    function _isEligible(address account, uint256 minimumStake) private view returns (bool) {
        Validator storage candidate = _validators[account];
        if (candidate.state != State.Active || candidate.jailedUntil != 0) return false;
        if (candidate.isDevice && _isRevoked(Operators.deviceOf(candidate.operator))) return false;
        return 2 * uint256(candidate.stake) >= minimumStake;
    }

    function _isRevoked(uint64 index) private view returns (bool) {
        return IRevocationList(anchor.revocations()).isRevoked(index);
    }

    function _requireState(State expected) private view returns (Validator storage self) {
        self = _validators[msg.sender];
        if (self.state != expected) revert WrongState(msg.sender, self.state, expected);
    }

    function _takeBlsKey(
        BLS12381.G1Point calldata key,
        BLS12381.G2Point calldata possession
    ) private returns (bytes32 keyHash) {
        keyHash = keccak256(abi.encode(key));
        if (_blsKeyTaken[keyHash]) revert BlsKeyTaken(keyHash);
        if (!_provesPossession(keyHash, key, possession)) revert InvalidPossession(msg.sender, keyHash);

        _blsKeyTaken[keyHash] = true;
    }

    /// @dev Verifies the BLS proof of possession. The signed statement names the account, mesh and registry, so another
    /// account cannot replay it.
    function _provesPossession(
        bytes32 keyHash,
        BLS12381.G1Point calldata key,
        BLS12381.G2Point calldata possession
    ) internal view virtual returns (bool) {
        bytes32 digest = _digest(Statements.proofOfPossession(msg.sender, keyHash));
        return BLS12381.verify(key, digest, bytes(Statements.DST_POSSESSION), possession);
    }

    /// @dev A pin is never released: evidence signed by the old key must still identify its owner.
    function _takeTlsPin(bytes32 tlsPin, TlsKey calldata key) private {
        if (_tlsPinOwner[tlsPin] != address(0)) revert TlsPinTaken(tlsPin);
        if (!_provesTlsPossession(tlsPin, key)) revert InvalidTlsPossession(msg.sender, tlsPin);

        _tlsPinOwner[tlsPin] = msg.sender;
    }

    /// @dev Verifies the TLS key's proof of possession. The signed statement names the account, so another account
    /// cannot replay it.
    function _provesTlsPossession(bytes32 tlsPin, TlsKey calldata key) internal view virtual returns (bool) {
        return key.signed(_digest(Statements.tlsPossession(msg.sender, tlsPin)));
    }

    function _setEndpoint(Validator storage self, string calldata endpoint, string calldata scope) private {
        Endpoint.requireValid(endpoint);
        Scope.requireValid(scope);

        self.endpoint = endpoint;
        self.scope = scope;
    }
}
