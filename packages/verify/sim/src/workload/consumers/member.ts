import { Draw } from '@millrace/base'
import type { Client, ConsumedRecord, GroupConsumer, RebalanceEvent, TopicPartition } from '@millrace/client'
import { checkAbandonedIds } from './abandoned-ids.ts'
import { Handler, ProgramError } from './handler.ts'
import { OwnershipChecks } from './ownership-checks.ts'
import { type Log, nameOf } from './logs.ts'
import { type Call, GROUP, type MemberPlan, REBALANCE_MS, RESULTS, SESSION_MS } from './plan.ts'
import type { ConsumersContext } from './context.ts'
import { WatchedProcess } from './watched-process.ts'

/** Short timeouts, so that an unresponsive broker does not delay the run for long. */
export const TIMEOUTS = { connectTimeoutMs: 1_000, requestTimeoutMs: 2_000, metadataMaxAgeMs: 5_000 }
const CLOSE_MS = 30_000

/** One process of a member of the group, with one consumer. */
export class Member {
  readonly process: WatchedProcess
  /** Whether a fault may have prevented the member from reaching its coordinator. */
  isDisturbed: boolean
  private readonly context: ConsumersContext
  private readonly plan: MemberPlan
  private readonly draw: Draw
  private readonly ownership: OwnershipChecks
  private readonly handler: Handler
  private readonly client: Client
  private readonly consumer: GroupConsumer
  private closing: { readonly sinceMs: number; readonly untilMs: number } | null = null
  private drainUntilMs = Number.POSITIVE_INFINITY
  private hasJoined = false
  private isSeeking = false

  constructor(context: ConsumersContext, plan: MemberPlan, name: string) {
    const { env, bootstrap } = context
    this.context = context
    this.plan = plan
    this.isDisturbed = plan.errorsPer1000 > 0
    const draw = (this.draw = new Draw(env.random.fork(`program ${name}`)))
    const process = (this.process = new WatchedProcess({
      env,
      bootstrap,
      epochMs: context.epochMs,
      host: plan.name,
      name,
      errorsPer1000: () => (context.phase === 'steps' ? plan.errorsPer1000 : 0),
      trace: (text) => this.trace(text),
      connecting: () => undefined,
    }))
    const ownership = (this.ownership = new OwnershipChecks(context, plan, process))
    this.handler = new Handler({ context, plan, draw, process, ownership, call: (what) => this.call(what) })
    checkAbandonedIds(process, context)
    this.client = process.client(TIMEOUTS)
    this.consumer = this.newConsumer()
    void process.run(() => this.live())
  }

  /** Calls the given method of the consumer. Never rejects. */
  async call(what: Call): Promise<void> {
    if (what === 'close') return this.close(this.draw.pick([CLOSE_MS, CLOSE_MS, 2_500, 2_500, 0]))
    if (what === 'commit') return this.commit()
    const logs = this.context.logs.living.filter(({ topicPartition }) => this.ownership.has(topicPartition))
    if (logs.length === 0 || this.closing !== null) return
    const inHand = logs.filter((log) => [...this.handler.current].some((record) => record.log === log))
    const log = this.draw.pick(inHand.length > 0 && this.draw.chance(70) ? inHand : logs)
    if (what === 'seek') return this.seek(log)
    this.pause(log.topicPartition, true)
    this.process.after(
      this.draw.around(700),
      () => this.isHeld(log.topicPartition) || this.pause(log.topicPartition, false),
    )
  }

  /** Closes the consumer, and then exits the process. */
  close(timeoutMs: number = CLOSE_MS): void {
    const nowMs = this.process.now()
    const { sinceMs = nowMs, untilMs = Number.POSITIVE_INFINITY } = this.closing ?? {}
    this.trace(`closes within ${timeoutMs} ms`)
    this.closing = { sinceMs, untilMs: Math.min(untilMs, nowMs + timeoutMs) }
    this.drainUntilMs = Math.min(this.drainUntilMs, nowMs + timeoutMs / 2)
    void this.consumer.close({ timeoutMs }).then(() => this.end(false))
  }

  /** If the plan blocks partitions by pausing them, pauses or resumes those partitions to match the current phase. */
  followBlocker(): void {
    if (this.context.plan.blocker !== 'paused') return
    for (const topicPartition of this.consumer.assignment)
      if (this.context.obstructed.has(nameOf(topicPartition))) this.pause(topicPartition, this.isHeld(topicPartition))
  }

  private newConsumer(): GroupConsumer {
    const { context, plan, ownership, handler } = this
    const { protocol, assignor, from, topics } = context.plan
    const { commit, commitIntervalMs, prefetchBytes } = plan
    const onUndecodable = ({ value }: ConsumedRecord): void => {
      context.count('record that cannot be decoded')
      context.logs.of(value).outcome = 'handled'
    }
    return this.client.consumer({
      group: GROUP,
      topics: topics.map(({ name }) => name),
      protocol,
      assignor,
      from,
      commit,
      commitIntervalMs,
      prefetchBytes,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      ...(plan.loadsFormat ? { value: handler.format(), onUndecodable } : {}),
      onRebalance: (event) => this.rebalanced(event),
      onRecreated: (topicPartition) => ownership.recreated(topicPartition),
      onRevoke: async (partitions) => {
        this.trace(`onRevoke of [${partitions.map(nameOf).join()}]`)
        ownership.end(partitions, 'revoked')
        if (commit === 'manual') await this.consumer.commit().catch((error: unknown) => this.refused('commit', error))
      },
    })
  }

  private rebalanced(event: RebalanceEvent): void {
    const { assigned, revoked, reason } = event
    this.trace(`${reason}: gets [${assigned.map(nameOf).join()}], gives up [${revoked.map(nameOf).join()}]`)
    if (reason === 'fenced') this.context.count('member fenced')
    this.hasJoined = true
    this.ownership.rebalanced(event)
    for (const topicPartition of assigned) if (this.isHeld(topicPartition)) this.pause(topicPartition, true)
  }

  private async live(): Promise<void> {
    const { context, plan, process, handler } = this
    if (plan.commit === 'manual')
      process.every(plan.commitIntervalMs, () => void (handler.current.size > 0 || this.commit()))
    const failure = await this.read().then(
      () => null,
      (error: unknown) => ({ error }),
    )
    if (process.incarnation.over) return
    this.trace(`its reading ends${failure === null ? '' : `: ${String(failure.error)}`}`)
    // Tolerate a transactional consumer that stops with UNKNOWN_SERVER_ERROR, because the client cannot tell whether
    // that error is retriable.
    const isUnknown = plan.reads === 'transactions' && String(failure?.error).includes('unknown server error')
    const hasReason = this.closing !== null || failure?.error instanceof ProgramError || isUnknown
    // Also tolerate a stop if faults kept the consumer from ever joining the group. The client reports that to the
    // application as an error.
    if (!hasReason && (this.hasJoined || !this.isDisturbed))
      context.fail('partition-progress', `${process.name} has stopped reading by itself: ${String(failure?.error)}`)
    await this.consumer.close()
    await this.end(failure !== null)
  }

  private async read(): Promise<void> {
    const { consumer, handler } = this
    const { reads, concurrency, orderBy, attempts, hasDeadLetters, name } = this.plan
    if (reads === 'records') for await (const record of consumer) await handler.handle([record])
    else if (reads === 'batches') for await (const records of consumer.batches()) await handler.handle(records)
    else if (reads === 'run') {
      const retry = { attempts, delayMs: 100, maxDelayMs: 2_000 }
      const options = { concurrency, orderBy, retry, ...(hasDeadLetters ? { deadLetter: RESULTS } : {}) }
      await consumer.run(options, (record, context) => handler.handle([record], context))
    } else {
      const options = { transactionalId: name, transactionTimeoutMs: 10_000, requestTimeoutMs: 2_000 }
      await consumer.runInTransactions(this.client.producer(options), (records, transaction, context) => {
        const results = records.map(({ value }) => ({ topic: RESULTS, value: value?.subarray(0, 8) ?? null }))
        return handler.handle(records, context, () => transaction.sendAll(results))
      })
    }
  }

  private async end(hasFailed: boolean): Promise<void> {
    const { process, handler, closing } = this
    if (process.incarnation.over) return
    const isLate = closing !== null && process.now() >= closing.untilMs
    if (!this.isDisturbed && this.plan.reads !== 'transactions')
      this.ownership.closed({
        sinceMs: closing?.sinceMs ?? handler.failedMs,
        isLate,
        isDrainOver: process.now() >= this.drainUntilMs,
        hasFailed: hasFailed || handler.failedMs > 0,
      })
    this.isDisturbed = true
    await this.client.close({ timeoutMs: 1_000 })
    process.kill()
  }

  private async commit(): Promise<void> {
    const { reads } = this.plan
    if (reads === 'transactions') return
    // In a consumer loop, `commit()` declares the current records handled.
    if (reads !== 'run') for (const record of this.handler.current) record.outcome = 'handled'
    await this.consumer.commit().catch((error: unknown) => this.refused('commit', error))
  }

  private isHeld(topicPartition: TopicPartition): boolean {
    const { phase, plan, obstructed } = this.context
    return phase === 'obstacle' && plan.blocker === 'paused' && obstructed.has(nameOf(topicPartition))
  }

  private pause(topicPartition: TopicPartition, isPaused: boolean): void {
    if (!this.ownership.has(topicPartition)) return
    this.trace(`${isPaused ? 'pauses' : 'resumes'} ${nameOf(topicPartition)}`)
    try {
      if (isPaused) this.consumer.pause(topicPartition)
      else this.consumer.resume(topicPartition)
      this.ownership.paused(topicPartition, isPaused)
    } catch (error) {
      this.refused(isPaused ? 'pause' : 'resume', error)
    }
  }

  /** Seeks, usually backwards. The group need not handle records that a forward seek skips. */
  private async seek(log: Log): Promise<void> {
    const { context, draw } = this
    if (this.isSeeking || log.start === null) return
    // If the topic may be recreated, seek to 0, because the offset could be applied to the new topic.
    const isSafe = context.plan.steps.every((step) => step.do !== 'recreate')
    const near = Math.min(log.firstOpen, log.reached) - draw.between(-2, 8)
    const offset = isSafe ? Math.max(log.start, Math.min(near, log.reached)) : 0
    this.trace(`seeks ${log.name}@${offset}`)
    log.start = Math.max(log.start, offset)
    context.logs.sought.add(log.name)
    const sought = this.ownership.seeking(log)
    this.isSeeking = true
    await this.consumer
      .seek(log.topicPartition, { offset })
      .then(sought, (error: unknown) => this.refused('seek', error))
    this.isSeeking = false
  }

  /** Traces a failed call. This is no violation, because the partition may be moving to another member. */
  private refused(what: string, error: unknown): void {
    this.trace(`its ${what} fails: ${String(error)}`)
  }

  private trace(text: string): void {
    this.context.trace(this.process.name, text)
  }
}
