import { exponentialBackoff, getOrInsert, type Timer } from '@millrace/base'
import type { Damage, LogIntegrity, PartitionLog, RepairFailure } from '@millrace/storage'
import type { SavedCopies } from '@millrace/tiering'
import type { Backups } from '../backup/backups.ts'
import type { BrokerEnv } from '../env.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import type { RemoteReads } from '../tiering/remote-reads.ts'
import { bucketDonor, pointDonor } from './bucket-donor.ts'
import type { Peers } from './peers.ts'
import type { KnownErasures } from '../erasure/known-erasures.ts'

const RETRY_US = { first: 250_000, max: 10_000_000 }
/** The next attempt waits at least this many times as long as the failed repairs of the last one took. */
const REST_FACTOR = 4
/** A log's first attempts, and those that an operator waits for, go before those of logs whose damage remains. */
export const URGENT_ATTEMPTS = 4
/** A leader with damage looks for a successor this often. */
const OFFER_US = 10_000_000
const TICK_US = 250_000
const RECENT_REPAIRS = 20
const STUCK =
  'a damaged segment cannot be repaired yet, and reads of its damaged records fail: start the other replicas, and run "millrace topic verify" for the next steps'

/** The repair of one log, which lasts until it has no damage left. */
interface Repair {
  readonly log: PartitionLog
  readonly directory: object
  readonly integrity: LogIntegrity
  isRunning: boolean
  attempts: number
  dueUs: number
  /** When a leader next looks for a successor. */
  offerUs: number
  /** Why the last attempt has left damage, and how many attempts have ended that way. */
  failure: RepairFailure | null
  failures: number
  seekIntact: (() => void) | null
}

interface Failure extends RepairFailure {
  readonly damage: Damage
}

export interface RepairedSegment extends Omit<Damage, 'reason'> {
  readonly topic: string
  readonly partition: number
  readonly atUs: number
}

export interface RepairsDeps {
  readonly slots: ReplicaSlots
  readonly peers: Peers
  readonly remote: RemoteReads | null
  readonly backups: Pick<Backups, 'savedCopies'> | null
  readonly erasures: KnownErasures
}

/**
 * Repairs damaged segments from other replicas or the bucket, one log per directory at a time. A damaged replica stays
 * in service and in the ISR, because it may hold the only intact copy of other records.
 */
export class Repairs {
  /** The latest repairs, oldest first. */
  readonly recent: RepairedSegment[] = []
  private readonly env: BrokerEnv
  private readonly slots: ReplicaSlots
  private readonly peers: Peers
  private readonly remote: RemoteReads | null
  private readonly backups: RepairsDeps['backups']
  private readonly erasures: KnownErasures
  private readonly repairs = new Map<PartitionLog, Repair>()
  private readonly counts = new WeakMap<PartitionLog, number>()
  private timer: Timer | null = null
  private isStopped = false

  constructor(env: BrokerEnv, { slots, peers, remote, backups, erasures }: RepairsDeps) {
    this.erasures = erasures
    this.env = env
    this.slots = slots
    this.peers = peers
    this.remote = remote
    this.backups = backups
  }

  get damaged(): readonly (Damage & { readonly topic: string; readonly partition: number })[] {
    return [...this.repairs.values()].flatMap(({ log: { topic, partition }, integrity }) =>
      integrity.damage.map((damage) => ({ topic, partition, ...damage })),
    )
  }

  /** Returns the state of a log's repair, or undefined if it needs none. */
  of(log: PartitionLog): Readonly<Pick<Repair, 'failure' | 'failures'>> | undefined {
    return this.repairs.get(log)
  }

  countRepaired(log: PartitionLog): number {
    return this.counts.get(log) ?? 0
  }

  /** Called when a segment of the log is suspect or damaged. */
  request({ log, directory }: Pick<BrokerReplica, 'log' | 'directory'>): void {
    // A disk that damages a log again may not keep the repaired segment either.
    const offerUs = this.countRepaired(log) > 0 ? 0 : this.env.world.clock.monotonicUs() + OFFER_US
    const initial = { isRunning: false, attempts: 0, dueUs: 0, offerUs, failure: null, failures: 0, seekIntact: null }
    getOrInsert(this.repairs, log, () => ({ log, directory, integrity: directory.logs.integrity(log), ...initial }))
    this.schedule(0)
  }

  /** Makes the next attempts follow quickly, because an operator waits for their outcome. */
  hurry(log: PartitionLog): void {
    const repair = this.repairs.get(log)
    if (repair !== undefined) repair.dueUs = repair.attempts = 0
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  private schedule(delayUs: number): void {
    if (!this.isStopped && this.repairs.size > 0) this.timer ??= this.env.world.timers.after(delayUs, () => this.tick())
  }

  private tick(): void {
    this.timer = null
    for (const log of this.repairs.keys()) {
      const slot = this.slots.get(log.topicId, log.partition)
      if (slot?.found?.log !== log || slot.phase !== 'serving') this.repairs.delete(log)
    }
    const rank = ({ attempts }: Repair): number => Number(attempts >= URGENT_ATTEMPTS)
    const all = [...this.repairs.values()].sort((a, b) => rank(a) - rank(b) || a.dueUs - b.dueUs)
    const busy = new Set(all.filter(({ isRunning }) => isRunning).map(({ directory }) => directory))
    for (const repair of all) {
      repair.seekIntact?.()
      this.offerLeadership(repair)
      if (busy.has(repair.directory) || repair.dueUs > this.env.world.clock.monotonicUs()) continue
      this.attempt(repair)
      busy.add(repair.directory)
    }
    this.schedule(TICK_US)
  }

  private attempt(repair: Repair): void {
    const { clock } = this.env.world
    const failures: Failure[] = []
    const copies = this.backups?.savedCopies() ?? null
    let restUs = 0
    const next = ([damage, ...rest]: readonly Damage[]): void => {
      const replica = this.slots.withLog(repair.log)
      const beganUs = clock.monotonicUs()
      if (damage !== undefined && replica !== null)
        return this.repairSegment(repair, { replica, damage, copies }, (failure) => {
          if (failure !== null) {
            failures.push({ ...failure, damage })
            restUs += REST_FACTOR * (clock.monotonicUs() - beganUs)
          }
          this.env.world.timers.after(0, () => next(rest))
        })
      repair.dueUs = clock.monotonicUs() + Math.max(exponentialBackoff(RETRY_US, repair.attempts++), restUs)
      repair.isRunning = false
      this.conclude(repair, failures)
    }
    repair.isRunning = true
    repair.integrity.confirm(() => next(repair.integrity.damage))
  }

  private repairSegment(
    repair: Repair,
    { replica, damage, copies }: { replica: BrokerReplica; damage: Damage; copies: SavedCopies | null },
    done: (failure: RepairFailure | null) => void,
  ): void {
    const { world, counters } = this.env
    const { topic, partition, log } = replica
    // Each attempt begins with another donor, because the batches of one may fit where those of another do not.
    const donors = [...this.peers.donors(log, repair.failures)]
    if (this.remote !== null) donors.push(bucketDonor(this.remote, replica))
    if (copies !== null) donors.push(pointDonor(copies, replica))
    const erasing = donors.map((donor) => this.erasures.erasing(donor, log))
    repair.integrity.repair(damage, erasing, (failure) => {
      if (failure !== null) return done(failure)
      const { offset, below, reason } = damage
      counters.repairedSegments++
      this.counts.set(log, this.countRepaired(log) + 1)
      if (this.recent.push({ topic, partition, offset, below, atUs: world.clock.monotonicUs() }) > RECENT_REPAIRS)
        this.recent.shift()
      world.log.warn({ topic, partition, offset, reason }, 'a damaged segment was repaired; check the disk')
      done(null)
    })
  }

  private conclude(repair: Repair, failures: readonly Failure[]): void {
    const { log, integrity } = repair
    if (integrity.suspects.length === 0) return void this.repairs.delete(log)
    const failure = failures.find(({ kind }) => kind === 'mismatch') ?? failures[0]
    const replica = this.slots.withLog(log)
    if (failure === undefined || replica === null) return
    const { damage } = failure
    const { topic, partition } = log
    if (failure.kind !== 'busy' && failure.kind !== repair.failure?.kind)
      this.env.world.log.error(
        { topic, partition, offset: damage.offset, reason: `${damage.reason}; ${failure.reason}` },
        STUCK,
      )
    repair.failure = failure
    repair.failures++
    // If no donor's batches fit, the whole log is copied again, but only once another replica has proved to be intact.
    if (failure.kind === 'mismatch' && repair.failures >= replica.image.replicas.length)
      repair.seekIntact ??= this.peers.intactSearch(log, () => {
        if (this.repairs.get(log) === repair && this.slots.withLog(log) !== null) integrity.quarantine(damage.reason)
      })
    const blocking = failures.find((each) => this.blocksCommits(replica, each))
    if (blocking !== undefined) integrity.quarantine(blocking.damage.reason)
    else if (failure.kind !== 'busy') repair.offerUs = 0
  }

  /** Whether a leader has lost the only copy of uncommitted records. In-sync followers could never get past them. */
  private blocksCommits({ log, machine }: BrokerReplica, { missing }: RepairFailure): boolean {
    const offset = missing?.offset ?? -1
    const isUncommitted = machine.role === 'leader' && machine.canServeLatest && offset >= machine.highWatermark
    return isUncommitted && this.peers.inSync(log).length > 0
  }

  /**
   * Lets another replica lead if it can serve what this leader cannot. A successor that needs a repair itself would
   * hand the leadership back, so it is chosen only if this repair has failed.
   */
  private offerLeadership(repair: Repair): void {
    const { log, integrity, failure, failures } = repair
    const nowUs = this.env.world.clock.monotonicUs()
    const replica = this.slots.withLog(log)
    if (nowUs < repair.offerUs || replica?.machine.role !== 'leader') return
    repair.offerUs = nowUs + OFFER_US
    const { damage, suspects } = integrity
    // The segments take turns, because a failing disk may have damaged thousands.
    const { offset, below } = damage[failures % damage.length] ?? { offset: suspects[0], below: log.endOffset }
    if (offset === undefined) return
    const hasFailed = failure !== null && failure.kind !== 'busy'
    for (const successor of this.peers.inSync(log))
      this.peers.mayServe(
        log,
        successor,
        { from: Math.max(offset, log.logStart), below, maxBytes: 1 },
        (needsRepair) => {
          if (replica.machine.role === 'leader' && (hasFailed || !needsRepair))
            replica.step({ kind: 'handOver', successor })
        },
      )
  }
}
