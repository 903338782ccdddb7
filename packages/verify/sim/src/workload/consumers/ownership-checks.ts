import type { ConsumedRecord, RebalanceEvent, TopicPartition } from '@millrace/client'
import { GroupTraffic } from './group-traffic.ts'
import { type Log, nameOf } from './logs.ts'
import { BATCH_BYTES, type MemberPlan } from './plan.ts'
import { RetainedBytes } from './retained-bytes.ts'
import type { ConsumersContext } from './context.ts'
import type { WatchedProcess } from './watched-process.ts'

/**
 * The tolerance for session expiry. Requests take time to reach the coordinator, so a session really ends slightly
 * later than the member assumes.
 */
const SLACK_MS = 500
/**
 * A consumer must not start another handler once the current event loop turn has lasted this long, because long turns
 * delay heartbeats.
 */
const MAX_TURN_MS = 2_000
/**
 * The consumer's memory limit as a multiple of `prefetchBytes`. It may additionally hold one whole batch from each
 * broker.
 */
const BUDGETS = 3
/**
 * Even if a close times out, it must have committed the records that were handled at least this long before the
 * timeout.
 */
const COMMITTED_MS = 1_500

/** An uninterrupted read of a partition. A seek or a recreated topic starts a new run. */
interface Run {
  /** The target offset of the seek, or null once a record has been delivered. */
  sought: number | null
  /** Offsets below this may be committed already. */
  readonly repeatsBelow: number
  /** The offsets that were delivered but have not been handled yet. */
  readonly open: Set<number>
  readonly handled: { readonly log: Log; readonly offset: number; readonly atMs: number }[]
}

/** The program's view of a partition assigned to it. */
interface OwnedPartition {
  run: Run
  /** When the last pause ended, or Infinity during a pause. */
  pausedUntilMs: number
  ended: { readonly how: 'revoked' | 'lost'; readonly atMs: number } | null
}

/** How a consumer has ended. */
export interface Closing {
  readonly sinceMs: number
  /** Whether the close timed out, and whether the consumer stopped because of an error. */
  readonly isLate: boolean
  readonly hasFailed: boolean
  /** Whether half of the close timeout has passed, after which the consumer starts no more handlers. */
  readonly isDrainOver: boolean
}

/**
 * Checks that a consumer's deliveries and commits are consistent with its rebalance callbacks and with the
 * application's calls.
 */
export class OwnershipChecks {
  private readonly context: ConsumersContext
  private readonly plan: MemberPlan
  private readonly process: WatchedProcess
  private readonly traffic: GroupTraffic
  private readonly retained: RetainedBytes
  private readonly partitions = new Map<string, OwnedPartition>()

  constructor(context: ConsumersContext, plan: MemberPlan, process: WatchedProcess) {
    this.context = context
    this.plan = plan
    this.process = process
    this.traffic = new GroupTraffic(process, context.logs)
    this.retained = new RetainedBytes(process, context.logs)
  }

  has(topicPartition: TopicPartition): boolean {
    return this.partitions.get(nameOf(topicPartition))?.ended === null
  }

  rebalanced({ assigned, revoked, reason }: RebalanceEvent): void {
    this.end(revoked, reason === 'fenced' ? 'lost' : 'revoked')
    for (const topicPartition of assigned)
      this.partitions.set(nameOf(topicPartition), { run: newRun(), pausedUntilMs: -1, ended: null })
  }

  end(partitions: readonly TopicPartition[], how: 'revoked' | 'lost'): void {
    for (const topicPartition of partitions)
      this.change(topicPartition, (owned) => (owned.ended = { how, atMs: owned.ended?.atMs ?? this.process.now() }))
  }

  paused(topicPartition: TopicPartition, isPaused: boolean): void {
    this.change(topicPartition, (owned) => {
      owned.pausedUntilMs = isPaused ? Number.POSITIVE_INFINITY : Math.min(owned.pausedUntilMs, this.process.now())
    })
  }

  recreated(topicPartition: TopicPartition): void {
    this.change(topicPartition, (owned) => (owned.run = newRun()))
  }

  /** Records the start of a seek. Call the returned function with the offset when the seek succeeds. */
  seeking(log: Log): (offset: number) => void {
    const owned = this.partitions.get(log.name) as OwnedPartition
    owned.run = newRun(null, Number.POSITIVE_INFINITY)
    return (offset) => (owned.run = newRun(offset, log.reached))
  }

  /** Checks the delivery of a record. Call the returned function when the record has been handled. */
  handOut(record: ConsumedRecord): () => void {
    const { context, process } = this
    const { offset } = record
    const { log } = context.logs.of(record.value)
    const owned = this.partitions.get(log.name)
    const what = `${process.name} gets ${log.name}@${offset}`
    const problem = this.findProblem(owned, log, offset)
    if (problem !== null) context.fail('handed-out-without-lease', `${what}, but ${problem}`)
    if (process.turnMs > MAX_TURN_MS)
      context.fail('partition-progress', `${what} after ${process.turnMs} ms without a turn of the event loop`)
    const bytes = this.retained.handedOut(log, offset)
    if (bytes > BUDGETS * this.plan.prefetchBytes + context.bootstrap.length * BATCH_BYTES)
      context.fail('prefetch-budget', `${what}, which it kept among ${bytes} bytes, not ${this.plan.prefetchBytes}`)
    log.start ??= offset
    log.reached = Math.max(log.reached, offset + 1)
    const run = owned?.run ?? newRun()
    run.sought = null
    run.open.add(offset)
    return () => {
      run.open.delete(offset)
      run.handled.push({ log, offset, atMs: process.now() })
    }
  }

  /**
   * Checks that a closed consumer committed every record that it handled, so that none is redelivered. Applies only if
   * the consumer could reach its coordinator.
   */
  closed({ sinceMs, isLate, hasFailed, isDrainOver }: Closing): void {
    const { context, plan, process, traffic } = this
    if (traffic.wasRemoved || (isLate && plan.commit === 'manual')) return
    const untilMs = process.now() - (isLate ? COMMITTED_MS : 0)
    for (const { run, pausedUntilMs, ended } of this.partitions.values()) {
      if (ended !== null && (ended.how === 'lost' || ended.atMs < sinceMs)) continue
      // With `orderBy: 'key'`, records can finish out of offset order, and the consumer cannot commit past an
      // unfinished record. Skip the check if such a record may remain.
      if (plan.orderBy === 'key' && (isDrainOver || hasFailed || pausedUntilMs >= sinceMs || run.open.size > 0))
        continue
      const due = run.handled.filter((record) => record.atMs <= untilMs && record.offset >= run.repeatsBelow)
      const repeated = due.find(({ log, offset }) => !log.isDeleted && offset >= (traffic.stored.get(log) ?? 0))
      if (due.length > 0) context.count('close after handled records')
      if (repeated === undefined) continue
      const what = `${repeated.log.name}@${repeated.offset}`
      context.fail('clean-close', `${process.name} has handled ${what}, and is closed without having committed it`)
    }
  }

  private findProblem(owned: OwnedPartition | undefined, log: Log, offset: number): string | null {
    if (owned === undefined) return 'the partition was not assigned to it'
    if (owned.ended !== null) return `the partition was ${owned.ended.how}`
    if (owned.pausedUntilMs === Number.POSITIVE_INFINITY) return 'it has paused the partition'
    const { overdueMs } = this.traffic
    if (overdueMs > SLACK_MS) return `its session has been over for ${Math.round(overdueMs)} ms`
    const { sought } = owned.run
    // Skip the check for transactions, which rewind on abort, and for ordering by key, which reorders records.
    if (sought === null || this.plan.reads === 'transactions' || this.plan.orderBy === 'key') return null
    const handed = log.due.filter(({ schema }) => schema !== 'unknown' || !this.plan.loadsFormat)
    const isNext = offset >= sought && !handed.some((other) => other.offset >= sought && other.offset < offset)
    return isNext ? null : `it has sought offset ${sought}`
  }

  private change(topicPartition: TopicPartition, change: (owned: OwnedPartition) => unknown): void {
    const owned = this.partitions.get(nameOf(topicPartition))
    if (owned !== undefined) change(owned)
  }
}

function newRun(sought: number | null = null, repeatsBelow = 0): Run {
  return { sought, repeatsBelow, open: new Set(), handled: [] }
}
