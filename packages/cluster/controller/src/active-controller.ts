import type { World } from '@millrace/base'
import type { Properties } from '@millrace/settings'
import { createControllerMachine, hasDividedDecisions, shareMemory } from '@millrace/metadata'
import type { ControllerMachine, ImageChanges } from '@millrace/metadata'
import { DIVIDED_DECISIONS_SINCE, type Hello } from '@millrace/rpc'
import type { PeerStream } from '@millrace/base'
import { Admin } from './admin/admin.ts'
import { outdatedNodes } from './admin/outdated-nodes.ts'
import { Balancing } from './balancing.ts'
import { BrokerSessions } from './broker-sessions.ts'
import { ClockReadings } from './clock-readings.ts'
import type { BrokerSession } from './broker-session.ts'
import type { Committed } from './committed.ts'
import { LeaderBalance } from './leader-balance.ts'
import { LeaderlessWatch } from './leaderless-watch.ts'
import { Liveness } from './liveness.ts'
import type { LivenessConfig } from './liveness.ts'
import { Proposals, type Rejected } from './proposals.ts'
import type { Quorum } from './quorum/types.ts'

export interface ActiveParts {
  readonly world: World
  readonly nodeId: number
  readonly quorum: Quorum
  readonly committed: Committed
  readonly properties: Properties
  readonly liveness: LivenessConfig
  readonly clusterId: string
  readonly term: number
  readonly previousLeader: number | null
  /** The quorum rejected an entry, so this node must stop making decisions in this term. */
  readonly rejected: Rejected
}

/** The active controller for one term: its decisions, and the brokers and requests that wait for them. */
export class ActiveController {
  readonly term: number
  private readonly parts: ActiveParts
  private readonly proposals: Proposals
  private readonly liveness: Liveness
  private readonly sessions: BrokerSessions
  private readonly leaderless: LeaderlessWatch
  private readonly balance: LeaderBalance
  private readonly machine: ControllerMachine
  /** The epochs of the brokers that were found dead and are not fenced yet. */
  private readonly dead = new Map<number, number>()
  private readonly balancing: Balancing
  private pumping = false
  private over = false

  constructor(parts: ActiveParts) {
    const { world, quorum, committed, properties } = parts
    this.parts = parts
    this.term = parts.term
    this.leaderless = new LeaderlessWatch(world, committed.image)
    const machine: ControllerMachine = createControllerMachine({ random: world.random, properties }, committed.image)
    const { image } = machine
    this.machine = machine
    this.proposals = new Proposals({
      world,
      quorum,
      machine,
      index: committed.index,
      rejected: parts.rejected,
      // The level rises without an operator and cannot be lowered, so an absent controller counts as an older one.
      hasOlderNodes: () =>
        !hasDividedDecisions(image) &&
        (quorum.absentControllers.length > 0 || outdatedNodes({ quorum, image }, DIVIDED_DECISIONS_SINCE).length > 0),
    })
    this.balance = new LeaderBalance({ world, machine, proposals: this.proposals, properties })
    this.liveness = new Liveness(world, parts.liveness, {
      image: machine.image,
      fence: (brokerId, brokerEpoch, reason) => this.fence(brokerId, brokerEpoch, reason),
      closeSession: (brokerId, reason) => this.sessions.close(brokerId, reason),
      // At the end of the turn, so that it follows the fencing of the dead ones.
      allAccountedFor: () => void (hasDividedDecisions(image) && world.timers.endOfTurn(() => this.settlePartitions())),
    })
    this.balancing = new Balancing({ ...parts, image: committed.image, proposals: this.proposals })
    const admin = new Admin(this.proposals, {
      quorum,
      image: machine.image,
      properties,
      log: world.log,
      clock: world.clock,
    })
    this.sessions = new BrokerSessions({
      clocks: new ClockReadings(world.clock, parts.nodeId),
      world,
      quorum,
      committed,
      machine,
      admin,
      proposals: this.proposals,
      liveness: this.liveness,
      term: parts.term,
      clusterId: parts.clusterId,
    })
  }

  start(): void {
    this.proposals.submit({ kind: 'formCluster', clusterId: this.parts.clusterId }, () => {})
    this.liveness.start(this.parts.previousLeader)
    this.leaderless.start()
    this.balance.start()
    this.balancing.wake()
  }

  accept(hello: Hello, stream: PeerStream): BrokerSession {
    return this.sessions.open(hello, stream)
  }

  /** An entry of this term is committed, and the committed image includes it. */
  committed(index: number, changes: ImageChanges): void {
    shareMemory(this.machine.image, this.parts.committed.image, changes)
    this.proposals.committed(index)
    this.balancing.wake()
    if (this.pumping) return
    this.pumping = true
    this.parts.world.timers.endOfTurn(() => {
      this.pumping = false
      if (!this.over) this.sessions.pump()
    })
  }

  /** Another node is the leader, or this one stops. All brokers are notified of the leader. */
  end(leader: number | null, term: number): void {
    if (this.over) return
    this.over = true
    this.liveness.stop()
    this.balance.end()
    this.leaderless.end()
    this.balancing.end()
    this.proposals.end()
    this.sessions.closeAll(leader, term)
  }

  /**
   * The previous controller may have failed in the middle of a divided decision. If that was a fencing, it must be completed first. Otherwise
   * the dead brokers would be elected again, and a fencing that takes longer than a controller stays active would never end.
   */
  private settlePartitions(): void {
    this.proposals.submit({ kind: 'settlePartitions' }, (partitions) => {
      if (partitions !== null && partitions > 0)
        this.parts.world.log.info({ partitions }, 'the unfinished decision of the previous controller was settled')
    })
  }

  /** Brokers that are found dead in one turn, or while another decision is made, are fenced together. */
  private fence(brokerId: number, brokerEpoch: number, reason: string): void {
    this.parts.world.log.warn({ broker: brokerId, epoch: brokerEpoch, reason }, 'a broker was fenced')
    if (this.dead.size === 0)
      this.parts.world.timers.endOfTurn(() => this.proposals.inTurn(() => this.fenceDead(), { kind: 'urgent' }))
    this.dead.set(brokerId, brokerEpoch)
  }

  private fenceDead(): void {
    const { log } = this.parts.world
    const brokers: { brokerId: number; brokerEpoch: number }[] = []
    for (const [brokerId, brokerEpoch] of this.dead)
      if (this.liveness.isWatched(brokerId))
        log.info({ broker: brokerId }, 'a broker came back before its fencing was written')
      else brokers.push({ brokerId, brokerEpoch })
    this.dead.clear()
    this.proposals.submit({ kind: 'fenceBrokers', brokers }, () => {})
  }
}
