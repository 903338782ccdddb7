import type { Random } from '@millrace/base'
import type { PartitionInput, PartitionState, createPartition } from '@millrace/replication'
import { ModelLog, ModelNode, type ModelMessage, type NodeEvents } from '@millrace/replication/model'
import type { EventLoop } from '../event-loop.ts'
import { chance } from '../chance.ts'
import type { Observed } from './checks.ts'
import type { Version } from './controller.ts'

/** What a broker needs from the simulation. */
export interface BrokerDeps extends Pick<NodeEvents, 'quarantined' | 'missingAtLeader' | 'failedWaiters'> {
  readonly loop: EventLoop
  readonly fsync: boolean
  readonly lagTimeMaxUs: number
  readonly create: typeof createPartition
  send(broker: SimBroker, message: ModelMessage): void
  alter(broker: SimBroker, alter: Parameters<NodeEvents['alter']>[0]): void
  truncating(broker: SimBroker, to: number): void
  stepped(broker: SimBroker, input: PartitionInput): void
}

interface Waiter {
  readonly epoch: number
  readonly endOffset: number
}

/** A broker. Its disk outlives its processes. */
export class SimBroker implements Observed {
  readonly id: number
  incarnation = 0
  up = false
  node: ModelNode | null = null
  directory = 1
  unaccounted = false
  seen: PartitionState | null = null
  /** The broker epoch, or -1 until this process's registration appears in the metadata. */
  brokerEpoch = -1
  imageIndex = 0
  /** The ID of the stream to the controller, which changes on each reconnect. */
  controlStream = 0
  /** The broker epoch of this process; -1 before it is registered. */
  registeredEpoch = -1
  pausedUntilUs = 0
  readonly unanswered = new Set<number>()
  acked = 0
  /** The end of the records that this broker has acknowledged with acks=1, by leader epoch. */
  readonly acksOneEnds = new Map<number, number>()
  private readonly deferred: (() => void)[] = []
  private disk = new ModelLog()
  private checkpoint = 0
  private syncing = false
  private waiters: Waiter[] = []
  private readonly deps: BrokerDeps
  readonly random: Random

  constructor(id: number, deps: BrokerDeps, random: Random) {
    this.id = id
    this.deps = deps
    this.random = random
  }

  get log(): ModelLog {
    return this.node?.log ?? this.disk
  }

  get quarantined(): boolean {
    return this.node?.quarantined ?? false
  }

  start(): void {
    this.up = true
    this.incarnation += 1
    this.brokerEpoch = -1
    this.registeredEpoch = -1
    this.imageIndex = 0
    this.unanswered.clear()
  }

  /** Calls `run` now, or when the broker's pause ends. It is dropped if the process exits first. */
  act(run: () => void): void {
    const { incarnation } = this
    const guarded = (): void => {
      if (this.up && this.incarnation === incarnation) run()
    }
    if (this.deps.loop.nowUs < this.pausedUntilUs) this.deferred.push(guarded)
    else guarded()
  }

  pause(untilUs: number): void {
    this.pausedUntilUs = untilUs
    this.deps.loop.at(untilUs, () => {
      if (this.deps.loop.nowUs < this.pausedUntilUs) return
      for (const run of this.deferred.splice(0)) run()
    })
  }

  /**
   * Crashes the process. `keep` is the number of unsynced log changes that survive. Pass Infinity for a crash without a
   * power loss.
   */
  crash(keep: number): void {
    this.disk = this.log.reopen(keep)
    this.up = false
    this.node = null
    this.pausedUntilUs = 0
    this.deferred.length = 0
    this.waiters = []
    this.syncing = false
  }

  wipe(): void {
    this.disk = new ModelLog()
    this.directory += 1
    this.checkpoint = 0
  }

  /**
   * Applies metadata. The state machine is created as soon as the metadata contains the registration of this process.
   */
  image(version: Version): void {
    this.imageIndex = version.index
    if (this.registeredEpoch === -1 || version.index < this.registeredEpoch) return
    if (this.node === null) this.open()
    this.seen = version.state
    this.node?.metadata(version.state, version.brokers)
    this.leadOn(version.state)
    this.after()
  }

  private open(): void {
    this.brokerEpoch = this.registeredEpoch
    // Recovery syncs the log, so all its records are durable.
    this.disk = new ModelLog(this.disk.snapshot)
    const { deps } = this
    this.node = new ModelNode({
      brokerId: this.id,
      brokerEpoch: this.brokerEpoch,
      flushMode: deps.fsync ? 'fsync' : 'pagecache',
      lagTimeMaxUs: deps.lagTimeMaxUs,
      random: this.random,
      log: this.disk,
      highWatermark: this.checkpoint,
      create: deps.create,
      events: {
        send: (message) => deps.send(this, message),
        alter: (alter) => {
          this.unanswered.add(alter.requestId)
          deps.alter(this, alter)
        },
        truncated: (to) => deps.truncating(this, to),
        quarantined: (reason) => deps.quarantined(reason),
        missingAtLeader: (records) => deps.missingAtLeader(records),
        failedWaiters: (epoch) => {
          this.waiters = this.waiters.filter((waiter) => waiter.epoch !== epoch)
        },
        stepped: (input) => {
          // If an unclean election has lowered the high watermark, lower its checkpoint immediately too.
          this.checkpoint = Math.min(this.checkpoint, this.node?.machine.highWatermark ?? 0)
          deps.stepped(this, input)
        },
      },
    })
  }

  /** Performs the side effects of a step: sends frames, starts syncs, and responds to producers. */
  after(): void {
    const { node } = this
    if (node === null) return
    if (node.machine.role === 'leader' && !chance(this.random, 20)) node.stream(1 + this.random.below(8))
    this.completeWaiters(node)
    if (node.log.dirty && !this.syncing) this.sync(node)
  }

  /** Carries waiting producers over to the next epoch if this broker was re-elected cleanly. */
  private leadOn({ leader, leaderEpoch, uncleanlyElected }: PartitionState): void {
    if (leader !== this.id || uncleanlyElected) return
    this.waiters = this.waiters.map(({ epoch, endOffset }) => ({
      epoch: epoch === leaderEpoch - 1 ? leaderEpoch : epoch,
      endOffset,
    }))
  }

  private completeWaiters(node: ModelNode): void {
    const { machine } = node
    const stale = this.waiters.some((waiter) => waiter.epoch !== machine.leaderEpoch || machine.role !== 'leader')
    if (stale) throw new Error(`broker ${this.id} lets a producer of an earlier epoch wait`)
    const open = this.waiters.filter((waiter) => waiter.endOffset > machine.highWatermark)
    this.acked += this.waiters.length - open.length
    this.waiters = open
  }

  private sync(node: ModelNode): void {
    this.syncing = true
    const { loop, fsync } = this.deps
    const slow = chance(this.random, 3) ? 400_000 : 0
    const done = node.log.beginSync()
    loop.after((fsync ? 500 : 300_000) + this.random.below(15_000) + slow, () =>
      this.act(() => {
        if (this.node !== node) return
        this.syncing = false
        const { endOffset, generation } = done()
        node.step({ kind: 'durable', endOffset, generation })
        this.after()
      }),
    )
  }

  produce(values: readonly string[], acksAll: boolean): void {
    const { node } = this
    if (node === null || node.machine.role !== 'leader') return
    if (acksAll && !node.machine.enoughReplicas) return
    if (acksAll) node.produce(values)
    const policy = acksAll ? 'commit' : node.produceAcksOne(values)
    if (policy === 'commit') this.waiters.push({ epoch: node.machine.leaderEpoch, endOffset: node.log.endOffset })
    if (policy === 'acknowledge') this.acksOneEnds.set(node.machine.leaderEpoch, node.log.endOffset)
    this.after()
  }

  step(input: PartitionInput): void {
    this.node?.step(input)
    this.after()
  }

  receive(from: number, brokerEpoch: number, message: ModelMessage): void {
    this.node?.receive(from, brokerEpoch, message)
    this.after()
  }

  writeCheckpoint(): void {
    if (this.node !== null) this.checkpoint = this.node.machine.durableHighWatermark
  }
}
