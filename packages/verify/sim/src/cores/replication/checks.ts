import { Violation } from '@millrace/history-checker'
import type { PartitionInput, PartitionState } from '@millrace/replication'
import type { ModelLog, ModelNode, ModelRecord } from '@millrace/replication/model'

/** The state of a broker that the checks inspect, whether or not it is running. */
export interface Observed {
  readonly id: number
  readonly incarnation: number
  readonly node: ModelNode | null
  /** The broker's current log. If the broker is down, this is the log that it will find when it restarts. */
  readonly log: ModelLog
  /** Whether the disk has lost acknowledged records and the controller does not know it yet. */
  readonly unaccounted: boolean
  /** The last metadata that the state machine received. */
  readonly seen: PartitionState | null
}

/** The name under which violations are reported. */
export const REPLICATION = 'replication core'

/** The last known state of a process. */
interface Last {
  readonly incarnation: number
  readonly who: string
  epoch: number
  /** The high watermark, or -1 before the first step. */
  highWatermark: number
}

interface Leadership {
  /**
   * Whether this leader epoch was still the partition's current epoch when the broker began to lead. If not, a newer
   * leader may already have committed records that this broker lacks.
   */
  readonly timely: boolean
  readonly incarnation: string
  highWatermark: number
  readonly committedBefore: number
}

/**
 * The invariants of replication. They are checked only when something changes: when a high watermark moves, a log is
 * truncated, the controller decides, or a replica starts to lead.
 */
export class Checks {
  /**
   * The committed records: all records that have ever been below a leader's high watermark. Consumers and producers
   * rely on these records not being lost.
   */
  readonly committed: ModelRecord[] = []
  /** The offset below which records were deleted by request. */
  deletedBelow = 0
  readonly counts = { commits: 0, truncations: 0, elections: 0 }
  private uncleanEpoch = -1
  private readonly leaderships = new Map<number, Leadership>()
  private readonly last = new Map<number, Last>()
  private readonly fsync: boolean
  private readonly brokers: () => readonly Observed[]
  private readonly state: () => PartitionState

  constructor(fsync: boolean, brokers: () => readonly Observed[], state: () => PartitionState) {
    this.fsync = fsync
    this.brokers = brokers
    this.state = state
  }

  /** Checks a broker's invariants. Call it after each step of the broker's state machine. */
  stepped(broker: Observed, input: PartitionInput): void {
    const { machine } = broker.node as ModelNode
    const { leaderEpoch, highWatermark } = machine
    const last = this.lastOf(broker)
    const { who } = last
    if (leaderEpoch < last.epoch) fail(`the leader epoch of ${who} went back from ${last.epoch} to ${leaderEpoch}`)
    last.epoch = leaderEpoch
    if (highWatermark > broker.log.endOffset)
      fail(`the high watermark of ${who} is ${highWatermark}, above the end of its log at ${broker.log.endOffset}`)
    const known = last.highWatermark < 0 ? highWatermark : last.highWatermark
    last.highWatermark = highWatermark
    if (machine.role === 'leader') this.checkLeader(broker, who, Math.min(known, highWatermark))
    else if (input.kind === 'fromLeader') this.checkFollower(broker, who)
  }

  private lastOf({ id, incarnation }: Observed): Last {
    const known = this.last.get(id)
    if (known?.incarnation === incarnation) return known
    const fresh = { incarnation, who: `${id}#${incarnation}`, epoch: -1, highWatermark: -1 }
    this.last.set(id, fresh)
    return fresh
  }

  private checkLeader(broker: Observed, who: string, known: number): void {
    const { machine } = broker.node as ModelNode
    let checkLeader = this.leaderships.get(machine.leaderEpoch)
    if (checkLeader === undefined) {
      const timely = machine.leaderEpoch === this.state().leaderEpoch
      if (machine.leaderEpoch === this.uncleanEpoch) this.lossAccepted(broker.log)
      if (this.uncleanEpoch >= 0 && machine.leaderEpoch >= this.uncleanEpoch) this.adopt(broker.log, known)
      const committedBefore = this.committed.length
      checkLeader = { timely, incarnation: who, highWatermark: Math.min(known, committedBefore), committedBefore }
      this.leaderships.set(machine.leaderEpoch, checkLeader)
      this.counts.elections += 1
      if (timely && machine.leaderEpoch >= this.uncleanEpoch)
        this.checkHasCommitted(broker, 0, () => `starts to lead epoch ${machine.leaderEpoch}`)
    }
    if (checkLeader.incarnation !== who)
      fail(`leader epoch ${machine.leaderEpoch} has two leaders, ${checkLeader.incarnation} and ${who}`)
    if (machine.highWatermark < checkLeader.highWatermark) fail(`the high watermark of leader ${who} went back`)
    if (
      checkLeader.timely &&
      machine.leaderEpoch > this.uncleanEpoch &&
      machine.highWatermark < checkLeader.committedBefore
    )
      if (machine.canServeLatest) fail(`leader ${who} returns a latest offset below the committed records`)
    if (machine.highWatermark > checkLeader.highWatermark && machine.leaderEpoch >= this.uncleanEpoch)
      this.checkAdvance(broker, who, checkLeader.highWatermark)
    checkLeader.highWatermark = machine.highWatermark
  }

  private checkAdvance(broker: Observed, who: string, from: number): void {
    const { machine } = broker.node as ModelNode
    const to = machine.highWatermark
    for (let offset = Math.max(from, this.deletedBelow); offset < to; offset++) {
      const record = broker.log.record(offset)
      const known = this.committed[offset]
      if (offset < this.committed.length) {
        if (!same(record, known))
          fail(`${who} commits ${show(record)} at offset ${offset}, where ${show(known)} was committed before`)
        continue
      }
      if (record === undefined) return fail(`${who} commits offset ${offset}, which its log lacks`)
      this.committed[offset] = record
      this.counts.commits += 1
      const { seen } = broker
      if (seen === null || seen.isr.length < seen.minInsyncReplicas)
        fail(`${who} commits offset ${offset}, although its ISR is smaller than min.insync.replicas`)
    }
    if (this.fsync && broker.log.syncedEnd < to)
      fail(`${who} commits records up to ${to}, but its disk has only those below ${broker.log.syncedEnd}`)
    const { isr, elr } = this.state()
    for (const member of this.brokers())
      if (isr.includes(member.id) || elr.includes(member.id))
        this.checkHasCommitted(
          member,
          from,
          () => `is in ${describeSets(this.state())} while ${who} commits records up to ${to}`,
        )
  }

  /**
   * Checks the StrongIsr invariant: every replica eligible for a clean election has all committed records. In fsync
   * mode, they must be on disk.
   */
  private checkHasCommitted(broker: Observed, from: number, why: () => string): void {
    if (broker.unaccounted) return
    const { log } = broker
    const { length } = this.committed
    if (log.endOffset < length)
      fail(
        `the log of broker ${broker.id} ends at ${log.endOffset}, but records up to ${length} are committed; it ${why()}`,
      )
    for (let offset = Math.max(from, this.deletedBelow, log.logStart); offset < length; offset++) {
      const known = this.committed[offset]
      const record = log.record(offset)
      if (!same(record, known))
        fail(
          `broker ${broker.id} has ${show(record)} at offset ${offset}, but ${show(known)} is committed; it ${why()}`,
        )
      if (this.fsync && !same(log.syncedRecord(offset), known))
        fail(`broker ${broker.id} does not have the committed record at offset ${offset} on disk; it ${why()}`)
    }
  }

  private checkFollower(broker: Observed, who: string): void {
    if (this.uncleanEpoch > 0) return
    const { highWatermark } = (broker.node as ModelNode).machine
    if (highWatermark > this.committed.length)
      fail(`the high watermark of follower ${who} is above the committed records`)
    const last = highWatermark - 1
    if (last < Math.max(this.deletedBelow, broker.log.logStart)) return
    if (!same(broker.log.record(last), this.committed[last]))
      fail(`follower ${who} has a record at offset ${last}, below its high watermark, that is not the committed one`)
  }

  /** Checks that truncating the log to `to` loses no committed record. Call it before the truncation. */
  truncating(broker: Observed, to: number): void {
    this.counts.truncations += 1
    const { isr, elr, leaderEpoch } = this.state()
    const promised = isr.includes(broker.id) || elr.includes(broker.id)
    // Skip the check if the replica has not seen the latest election and is in neither the ISR nor the ELR. Such a
    // replica may legitimately truncate its log to match the former leader.
    if ((broker.node as ModelNode).machine.leaderEpoch < leaderEpoch && !promised) return
    const end = Math.min(broker.log.endOffset, this.committed.length)
    for (let offset = Math.max(to, this.deletedBelow, broker.log.logStart); offset < end; offset++)
      if (same(broker.log.record(offset), this.committed[offset]))
        fail(`broker ${broker.id} truncates its log to ${to} and loses the committed record at offset ${offset}`)
  }

  decided(): void {
    const { isr, elr, replicas, leader } = this.state()
    if (isr.some((id) => !replicas.includes(id))) fail('the ISR contains a broker that is not a replica')
    if (elr.some((id) => isr.includes(id))) fail('a replica is in both ISR and ELR')
    if (leader !== -1 && !isr.includes(leader)) fail('the leader is not in the ISR')
    for (const broker of this.brokers())
      if (isr.includes(broker.id) || elr.includes(broker.id))
        this.checkHasCommitted(broker, 0, () => `is in ${describeSets(this.state())} by a decision of the controller`)
  }

  /**
   * Records an unclean election in `epoch`. The records that the new leader's log (`survivor`) lacks are accepted as
   * lost, and the leaders of earlier epochs are no longer checked.
   */
  uncleanElection(epoch: number, survivor: ModelLog): void {
    this.uncleanEpoch = epoch
    this.lossAccepted(survivor)
  }

  private lossAccepted(survivor: ModelLog): void {
    const holds = (offset: number): boolean =>
      same(survivor.record(offset), this.committed[offset]) &&
      (!this.fsync || same(survivor.syncedRecord(offset), this.committed[offset]))
    let kept = Math.min(this.deletedBelow, survivor.endOffset)
    while (kept < this.committed.length && holds(kept)) kept += 1
    this.committed.length = Math.min(kept, this.committed.length)
  }

  /**
   * An unclean election shortens `committed`. This extends it again from the new leader's log, up to the high
   * watermark.
   */
  private adopt(survivor: ModelLog, highWatermark: number): void {
    for (let offset = this.committed.length; offset < highWatermark; offset++)
      this.committed[offset] = survivor.record(offset) as ModelRecord
  }
}

function fail(what: string): never {
  throw new Violation(REPLICATION, what)
}

function describeSets({ isr, elr }: PartitionState): string {
  return `ISR ${isr.join(',')} or ELR ${elr.join(',')}`
}

function same(a: ModelRecord | undefined, b: ModelRecord | undefined): boolean {
  if (a === undefined || b === undefined) return false
  // Replicas share record objects, so identity is the fast path.
  return a === b || (a.epoch === b.epoch && a.value === b.value)
}

function show(record: ModelRecord | undefined): string {
  return record === undefined ? 'no record' : `record ${record.value} of epoch ${record.epoch}`
}
