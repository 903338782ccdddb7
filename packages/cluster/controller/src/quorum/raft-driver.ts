import {
  assert,
  type DiskWatchdog,
  type Done,
  type Entry,
  type IoError,
  LIMITS,
  type RaftWrite,
  type Uuid,
  type VoterId,
} from '@millrace/base'
import {
  createRaft,
  includesVoter,
  sameVoter,
  voterKey,
  type LogPosition,
  type RaftInput,
  type RaftMachine,
  type RaftMessage,
  type RaftOutput,
  type RaftSend,
  type RaftStatus,
  type RaftView,
  type VoterAddress,
} from '@millrace/raft'
import { Applier } from './applier.ts'
import { Confirmations } from './confirmations.ts'
import { testDisks } from './disk-test.ts'
import { conflictEvent } from './lost-logs.ts'
import type { MemberStore } from './member-store.ts'
import { watchMetadataDisk } from './metadata-disk.ts'
import type { SnapshotFiles, SnapshotId } from './snapshot-files.ts'
import { snapshotVoterSet, type Snapshot } from './snapshot-format.ts'
import type { SnapshotSource } from './snapshot-fetcher.ts'
import { SnapshotWriter } from './snapshot-writer.ts'
import { Ticker } from './ticker.ts'
import type { ChangeOutcome, Leadership, QuorumListener, VoterRequest } from './types.ts'
import { VoterChanges, type VoterChangesDeps } from './voter-changes.ts'
import { votersCodec } from './voters-codec.ts'
import { raftConfig } from './raft-config.ts'

/** The maximum number of messages that may wait for a write. */
const MAX_HELD = 10_000
/** The largest entry. It must fit into one message between nodes. */
const MAX_PROPOSAL_BYTES = 15 * 1024 * 1024
/** The number of election timeouts between two attempts to transfer the leadership. */
const TRANSFER_RETRY_TIMEOUTS = 5

export interface RaftDriverDeps extends Omit<VoterChangesDeps, 'machine'> {
  readonly listener: QuorumListener
  readonly self: VoterId
  readonly clusterId: Uuid
  readonly store: MemberStore
  readonly files: SnapshotFiles
  /** Sends a message, which is lost if the peer is not connected. */
  send(to: VoterId, message: RaftMessage): void
  /** Called when `isLogCurrent` becomes true. */
  logBecameCurrent(): void
  /** Called when `isLeader` becomes true. */
  becameLeader(): void
  /** Called when the voters or their addresses may have changed. */
  votersChanged(): void
  /** Sets the snapshot to fetch, or null if none is needed. */
  wantSnapshot(source: SnapshotSource | null): void
  /** Whether Raft ticks must be held back, so that this node does not start an election. */
  waits(): boolean
  failed(error: IoError): void
}

/**
 * Drives this node's Raft state machine. Inputs are applied immediately. At the end of the event loop turn, the output
 * becomes one write and one batch of messages. Messages that depend on the write wait for it.
 */
export class RaftDriver {
  readonly #deps: RaftDriverDeps
  readonly #machine: RaftMachine
  readonly #applier: Applier
  readonly #snapshots: SnapshotWriter
  readonly #changes: VoterChanges
  readonly #confirmations: Confirmations
  readonly #ticker: Ticker
  readonly #disk: DiskWatchdog
  #held: RaftSend[] = []
  #flushing = false
  #stopped = false
  #output: RaftOutput | null = null
  #reported: Leadership = { kind: 'other', term: -1, leader: null }
  readonly #learners = new Map<string, VoterId>()
  /** The role that was last logged: true for voter, false for observer. */
  #loggedAsVoter: boolean | null = null
  /** The commit index in the leader's last append. Our own commit index is lower while we are missing entries. */
  #leaderCommitIndex = Number.POSITIVE_INFINITY
  #hasCaughtUp = false
  #wasLogCurrent = false
  #nextTransferUs = -Infinity

  constructor(deps: RaftDriverDeps) {
    this.#deps = deps
    const codec = votersCodec(deps.clusterId)
    const { heartbeatMs } = deps.config
    const tickMs = Math.max(5, Math.min(50, Math.floor(heartbeatMs / 2)))
    this.#ticker = new Ticker(deps.world, tickMs * 1000, () => this.#tick())
    this.#machine = createRaft(raftConfig(deps, tickMs), deps.store.raftStart())
    this.#confirmations = new Confirmations(this.#machine)
    const { world, config } = deps
    this.#disk = watchMetadataDisk(world, config.directory, {
      isBlocked: () => deps.store.log.waitsForSpace,
      probe: () => this.#write({ token: 0 }),
      changed: (stalled) => this.step({ kind: 'disk', stalled }),
    })
    this.#changes = new VoterChanges({
      world,
      config,
      machine: this.#machine,
      initialVoters: deps.initialVoters,
      connected: () => deps.connected(),
      addressOf: (id) => deps.addressOf(id),
    })
    this.#applier = new Applier({
      timers: world.timers,
      log: deps.store.log,
      codec,
      listener: deps.listener,
      progressed: () => this.#applied(),
      failed: (error) => deps.failed(error),
    })
    this.#snapshots = new SnapshotWriter({
      ...deps,
      applier: this.#applier,
      disk: this.#disk,
      saved: (point) => this.step({ kind: 'snapshotReady', ...point }),
    })
  }

  get status(): RaftStatus {
    return this.#machine.status()
  }

  get view(): RaftView {
    return this.#machine.view
  }

  get diskStalled(): boolean {
    return this.#disk.stalled
  }

  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp
  }

  /**
   * Whether this node is the leader or has every entry that the leader has committed, including the newest voter set.
   */
  get isLogCurrent(): boolean {
    const { role, leader, term, commitIndex, votersIndex } = this.view
    if (leader === null || commitIndex < votersIndex || this.view.termAt(commitIndex) !== term) return false
    return role === 'leader' || commitIndex >= this.#leaderCommitIndex
  }

  /** Whether this node is the leader and the listener was notified of it. */
  get isLeader(): boolean {
    return this.#reported.kind === 'leader' && this.#output?.role === 'leader'
  }

  /** The nodes that should be voters according to the log. Empty if the log has no such list yet. */
  get controllers(): readonly VoterAddress[] {
    return this.#machine.view.addresses
  }

  changeVoters(request: VoterRequest, done: (outcome: ChangeOutcome) => void): void {
    if (this.#stopped || !this.isLeader) return done('not-leader')
    this.#changes.request(request, done)
    this.#schedule()
  }

  testDisks(done: (voters: readonly number[] | null) => void): void {
    testDisks(this, this.#deps.world.timers, (voters) => {
      if (!this.#stopped) done(voters)
    })
  }

  transferLeadership(isEligible: (id: number) => boolean): void {
    const { world, config } = this.#deps
    const nowUs = world.clock.monotonicUs()
    if (!this.isLeader || nowUs < this.#nextTransferUs) return
    const to = this.status.peers.find(
      ({ peer, voter, active, caughtUp, impaired }) => voter && active && caughtUp && !impaired && isEligible(peer.id),
    )?.peer
    if (to === undefined) return
    this.#nextTransferUs = nowUs + TRANSFER_RETRY_TIMEOUTS * config.electionTimeoutMs * 1000
    world.log.info({ to: to.id }, `transferring the leadership of the controller quorum to node ${to.id}`)
    this.step({ kind: 'transferLeadership', to })
  }

  start(): void {
    const snapshot = this.#deps.store.takeSnapshot()
    if (snapshot !== null) this.#applier.restore(snapshot)
    this.#schedule()
  }

  step(input: RaftInput): void {
    if (this.#stopped) return
    this.#machine.step(input)
    if (input.kind === 'message' && input.message.kind === 'append' && input.message.term === this.view.term)
      this.#leaderCommitIndex = input.message.commitIndex
    this.#schedule()
  }

  /**
   * Proposes an entry and returns its position. Returns null if this node is not the leader or has too many uncommitted
   * bytes.
   */
  propose(payload: Uint8Array): LogPosition | null {
    assert(
      payload.length <= MAX_PROPOSAL_BYTES,
      `an entry of ${payload.length} bytes is too large; the limit is ${MAX_PROPOSAL_BYTES}`,
    )
    if (this.#stopped || !this.isLeader) return null
    const result = this.#machine.propose(payload)
    if (typeof result === 'string') return null
    this.#schedule()
    return result
  }

  confirm(done: () => void): void {
    if (this.#stopped || !this.isLeader) return
    this.#confirmations.request(done)
    this.#schedule()
  }

  /** Stops the driver. No callbacks run afterwards. */
  stop(): void {
    this.#stopped = true
    this.#ticker.cancel()
    this.#disk.end()
    this.#applier.stop()
    this.#snapshots.stop()
  }

  /** Called when members connect or disconnect. Members outside the voter set replicate the log as learners. */
  membersChanged(): void {
    const { voters, peers } = this.#machine.status()
    // Keep replicating to removed voters as learners while they are connected, so that they receive the log entry that
    // removes them.
    for (const { peer, voter } of peers) if (!voter) this.#learners.set(voterKey(peer), peer)
    const others = this.#deps.connected().filter((peer) => !voters.some((voter) => sameVoter(voter, peer)))
    const wanted = new Map(others.map((peer) => [voterKey(peer), peer]))
    for (const [key, learner] of this.#learners)
      if (!wanted.has(key)) {
        this.#learners.delete(key)
        this.step({ kind: 'learner', learner, present: false })
      }
    for (const [key, learner] of wanted)
      if (!this.#learners.has(key)) {
        this.#learners.set(key, learner)
        this.step({ kind: 'learner', learner, present: true })
      }
  }

  /**
   * Replaces the state and the log with a fetched snapshot. Does nothing if this node has meanwhile become the leader
   * or applied everything that the snapshot covers.
   */
  install(snapshot: Snapshot): void {
    this.#snapshots.whenIdle(() => {
      if (this.#stopped || this.#machine.status().role === 'leader' || snapshot.index <= this.#applier.index) return
      const { index, term } = snapshot
      this.#deps.files.adopted(snapshot)
      this.#applier.restore(snapshot)
      this.step({ kind: 'snapshotInstalled', index, term, voterSet: snapshotVoterSet(snapshot) })
    })
  }

  replaceSnapshot(point: SnapshotId, reason: string): void {
    this.#snapshots.replace(point, reason)
  }

  #schedule(): void {
    if (this.#flushing) return
    this.#flushing = true
    this.#deps.world.timers.endOfTurn(() => {
      this.#flushing = false
      if (!this.#stopped) this.#flush()
    })
  }

  #flush(): void {
    const before = this.#output
    const output = this.#machine.ready()
    this.#output = output
    if (output.write !== null) this.#write(output.write)
    this.#changes.progressed(output)
    this.#reportLostLeadership(output)
    for (const send of output.send)
      if (send.after === 0) this.#deps.send(send.to, send.message)
      else this.#sendLater(send)
    for (const read of output.read) this.#read(read)
    this.#applier.commitTo(output.commitIndex)
    this.#reportLeadership()
    this.#checkCaughtUp()
    this.#confirmations.progressed()
    this.#deps.wantSnapshot(wanted(output))
    if (before?.voters !== output.voters) {
      this.#deps.votersChanged()
      this.membersChanged()
    }
    const { isLogCurrent } = this
    if (isLogCurrent && !this.#wasLogCurrent) this.#deps.logBecameCurrent()
    this.#wasLogCurrent = isLogCurrent
    if (output.conflict !== null && output.conflict !== before?.conflict)
      this.#deps.world.log.error({ ...output.conflict }, conflictEvent(this.#deps.config.directory))
    this.#keepTicking()
  }

  /**
   * Holds a message until the write that it depends on completes. The queue is bounded, because a disk can stall for
   * days. Raft resends dropped messages.
   */
  #sendLater(send: RaftSend): void {
    if (this.#held.length >= MAX_HELD) this.#held.shift()
    this.#held.push(send)
  }

  /**
   * Writes to the log, then sends the messages that were waiting for this write. Each write is identified by a token.
   * Disk probes use token 0, which the Raft machine never assigns.
   */
  #write(write: RaftWrite): void {
    const { token, ...change } = write
    const run = (done: Done<void>): void => this.#deps.store.log.write(change, done)
    this.#disk.run({ path: this.#deps.config.directory, isCommit: true, run }, (error) => {
      if (this.#stopped) return
      // After a failed write the content of the disk is unknown, so nothing more may be written.
      if (error !== null) return this.#deps.failed(error)
      const free = this.#held.filter(({ after }) => after <= token)
      if (free.length > 0) this.#held = this.#held.filter(({ after }) => after > token)
      for (const { to, message } of free) this.#deps.send(to, message)
      this.step({ kind: 'persisted', token })
    })
  }

  #read({ request, from, to }: { readonly request: number; readonly from: number; readonly to: number }): void {
    const run = (done: Done<readonly Entry[]>): void =>
      this.#deps.store.log.read(from, to, LIMITS.raftAppendBytes, done)
    this.#disk.run({ path: this.#deps.config.directory, run }, (error, entries) => {
      if (this.#stopped) return
      if (error !== null) return this.#deps.failed(error)
      this.step({ kind: 'entries', request, entries })
    })
  }

  /** Tells the listener about lost leadership. This must happen before another leader's entries are applied. */
  #reportLostLeadership(output: RaftOutput): void {
    const last = this.#reported
    if (output.role === 'leader' && last.kind === 'leader' && last.term === output.term) return
    const leader = output.role === 'leader' ? null : (output.leader?.id ?? null)
    if (last.kind === 'other' && last.term === output.term && last.leader === leader) return
    this.#report({ kind: 'other', term: output.term, leader })
  }

  /**
   * Tells the listener that this node is the leader, but only once an entry of the new term has been applied. The
   * listener has then seen all entries from earlier terms.
   */
  #reportLeadership(): void {
    const output = this.#output
    if (output === null || output.role !== 'leader' || this.#applier.term !== output.term) return
    if (this.#reported.kind === 'leader') return
    // Record the controller addresses before any metadata of this term, so that brokers are never sent outdated
    // addresses.
    if (output.voters.length > 1 && this.#changes.tick()) this.#schedule()
    this.#report({ kind: 'leader', term: output.term })
    this.#deps.becameLeader()
  }

  #report(leadership: Leadership): void {
    this.#reported = leadership
    this.#deps.world.log.info({ ...leadership, role: leadership.kind }, leadershipEvent(leadership))
    this.#deps.listener.leadership(leadership)
  }

  #applied(): void {
    if (this.#stopped) return
    this.#reportLeadership()
    this.#reportMembership()
    this.#checkCaughtUp()
    if (this.view.leader !== null && this.#applier.term === this.view.term) this.#deps.store.caughtUp()
    this.#snapshots.takeIfDue()
  }

  /**
   * Checks whether this node has caught up with the leader. We wait for an entry of the current term to be applied,
   * because a new leader's commit index is not reliable until it has committed such an entry.
   */
  #checkCaughtUp(): void {
    const { index, term, isLoading } = this.#applier
    if (this.#hasCaughtUp || isLoading || term !== this.view.term) return
    this.#hasCaughtUp = this.isLeader || index >= this.#leaderCommitIndex
  }

  #reportMembership(): void {
    const { world, self } = this.#deps
    const isVoter = includesVoter(this.#applier.voterSet.voters, self)
    if (isVoter === this.#loggedAsVoter) return
    this.#loggedAsVoter = isVoter
    const event = isVoter
      ? 'this node is a voter of the controller quorum'
      : 'this node is an observer of the controller quorum: it has the metadata log, but no vote'
    world.log.info({ directoryId: self.directoryId }, event)
  }

  /**
   * Schedules the next Raft tick. A leader with no other voters or learners has no timeouts to track, so it needs no
   * ticks.
   */
  #keepTicking(): void {
    const { role, voters } = this.#output as RaftOutput
    const lone = role === 'leader' && voters.length === 1 && this.#learners.size === 0 && !this.#changes.isPending
    if (!lone && !this.#stopped) this.#ticker.request()
  }

  #tick(): void {
    if (this.#stopped) return
    if (this.#deps.waits()) return this.#ticker.request()
    this.step({ kind: 'tick' })
    if (this.isLeader && this.#changes.tick()) this.#schedule()
  }
}

function wanted({ fetchSnapshot }: RaftOutput): SnapshotSource | null {
  if (fetchSnapshot === null) return null
  return { from: fetchSnapshot.from.id, index: fetchSnapshot.index, term: fetchSnapshot.term }
}

function leadershipEvent(leadership: Leadership): string {
  if (leadership.kind === 'leader') return 'this node is the leader of the controller quorum'
  const { leader } = leadership
  return leader === null
    ? 'the controller quorum is electing a leader'
    : `node ${leader} is the leader of the controller quorum`
}
