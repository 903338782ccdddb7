import { Draw } from '@millrace/base'
import type { Client, ConsumedRecord, GroupConsumer, RebalanceEvent, TopicPartition } from '@millrace/client'
import { Handler, ProgramError } from './handler.ts'
import { Leases } from './leases.ts'
import { type Log, nameOf } from './logs.ts'
import { type Call, GROUP, type MemberPlan, REBALANCE_MS, RESULTS, SESSION_MS } from './plan.ts'
import type { Stage } from './stage.ts'
import { WatchedProcess } from './watched-process.ts'

/** Short, so that a run need not wait long for a silent broker. */
export const TIMEOUTS = { connectTimeoutMs: 1_000, requestTimeoutMs: 2_000, metadataMaxAgeMs: 5_000 }
const CLOSE_MS = 30_000

/** One process of a member of the group, with one consumer. */
export class Member {
  readonly process: WatchedProcess
  /** Whether a fault may have kept it from its coordinator. */
  isDisturbed: boolean
  private readonly stage: Stage
  private readonly plan: MemberPlan
  private readonly draw: Draw
  private readonly leases: Leases
  private readonly handler: Handler
  private readonly client: Client
  private readonly consumer: GroupConsumer
  private closing: { readonly sinceMs: number; readonly untilMs: number } | null = null
  private hasJoined = false
  private isSeeking = false

  constructor(stage: Stage, plan: MemberPlan, name: string) {
    const { bench, bootstrap } = stage
    this.stage = stage
    this.plan = plan
    this.isDisturbed = plan.errorsPer1000 > 0
    const draw = (this.draw = new Draw(bench.random.fork(`program ${name}`)))
    const process = (this.process = new WatchedProcess({
      bench,
      bootstrap,
      epochMs: stage.epochMs,
      host: plan.name,
      name,
      errorsPer1000: () => (stage.phase === 'steps' ? plan.errorsPer1000 : 0),
      tell: (text) => this.tell(text),
      connecting: () => undefined,
    }))
    const leases = (this.leases = new Leases(stage, plan, process))
    this.handler = new Handler({ stage, plan, draw, process, leases, call: (what) => this.call(what) })
    this.client = process.client(TIMEOUTS)
    this.consumer = this.newConsumer()
    void process.run(() => this.live())
  }

  /** Never rejects. */
  async call(what: Call): Promise<void> {
    if (what === 'close') return this.close(this.draw.pick([CLOSE_MS, CLOSE_MS, 2_500, 2_500, 0]))
    if (what === 'commit') return this.commit()
    const logs = this.stage.logs.living.filter(({ place }) => this.leases.has(place))
    if (logs.length === 0 || this.closing !== null) return
    const inHand = logs.filter((log) => [...this.handler.current].some((one) => one.log === log))
    const log = this.draw.pick(inHand.length > 0 && this.draw.chance(70) ? inHand : logs)
    if (what === 'seek') return this.seek(log)
    this.pause(log.place, true)
    this.process.after(this.draw.around(700), () => this.isHeld(log.place) || this.pause(log.place, false))
  }

  /** The process exits when the consumer is closed. */
  close(timeoutMs: number = CLOSE_MS): void {
    const nowMs = this.process.now()
    const { sinceMs = nowMs, untilMs = Number.POSITIVE_INFINITY } = this.closing ?? {}
    this.tell(`closes within ${timeoutMs} ms`)
    this.closing = { sinceMs, untilMs: Math.min(untilMs, nowMs + timeoutMs) }
    void this.consumer.close({ timeoutMs }).then(() => this.end(false))
  }

  /** Pauses or resumes the partitions of an obstacle, when that begins or ends. */
  followObstacle(): void {
    if (this.stage.plan.obstacle !== 'paused') return
    for (const place of this.consumer.assignment)
      if (this.stage.obstructed.has(nameOf(place))) this.pause(place, this.isHeld(place))
  }

  private newConsumer(): GroupConsumer {
    const { stage, plan, leases, handler } = this
    const { protocol, assignor, from, topics } = stage.plan
    const { commit, commitIntervalMs, prefetchBytes } = plan
    const onUndecodable = ({ value }: ConsumedRecord): void => {
      stage.count('record that cannot be decoded')
      stage.logs.of(value).outcome = 'handled'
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
      onRecreated: (place) => leases.recreated(place),
      onRevoke: async (places) => {
        this.tell(`onRevoke of [${places.map(nameOf).join()}]`)
        leases.end(places, 'revoked')
        if (commit === 'manual') await this.consumer.commit().catch((error: unknown) => this.refused('commit', error))
      },
    })
  }

  private rebalanced(event: RebalanceEvent): void {
    const { assigned, revoked, reason } = event
    this.tell(`${reason}: gets [${assigned.map(nameOf).join()}], gives up [${revoked.map(nameOf).join()}]`)
    if (reason === 'fenced') this.stage.count('member fenced')
    this.hasJoined = true
    this.leases.rebalanced(event)
    for (const place of assigned) if (this.isHeld(place)) this.pause(place, true)
  }

  private async live(): Promise<void> {
    const { stage, plan, process, handler } = this
    if (plan.commit === 'manual')
      process.every(plan.commitIntervalMs, () => void (handler.current.size > 0 || this.commit()))
    const failure = await this.read().then(
      () => null,
      (error: unknown) => ({ error }),
    )
    if (process.life.over) return
    this.tell(`its reading ends${failure === null ? '' : `: ${String(failure.error)}`}`)
    // It is unknown whether this error is retriable, so a transaction reports it.
    const isUnknown = plan.reads === 'transactions' && String(failure?.error).includes('unknown server error')
    const hasReason = this.closing !== null || failure?.error instanceof ProgramError || isUnknown
    // A consumer that has never reached its group may take that for a mistake in the program.
    if (!hasReason && (this.hasJoined || !this.isDisturbed))
      stage.broken('partition-progress', `${process.name} has stopped reading by itself: ${String(failure?.error)}`)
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
    if (process.life.over) return
    const isLate = closing !== null && process.now() >= closing.untilMs
    if (!this.isDisturbed && this.plan.reads !== 'transactions')
      this.leases.closed({
        sinceMs: closing?.sinceMs ?? handler.failedMs,
        isLate,
        hasFailed: hasFailed || handler.failedMs > 0,
      })
    this.isDisturbed = true
    await this.client.close({ timeoutMs: 1_000 })
    process.kill()
  }

  private async commit(): Promise<void> {
    const { reads } = this.plan
    if (reads === 'transactions') return
    // With this call a consumer loop declares its current records handled.
    if (reads !== 'run') for (const one of this.handler.current) one.outcome = 'handled'
    await this.consumer.commit().catch((error: unknown) => this.refused('commit', error))
  }

  private isHeld(place: TopicPartition): boolean {
    const { phase, plan, obstructed } = this.stage
    return phase === 'obstacle' && plan.obstacle === 'paused' && obstructed.has(nameOf(place))
  }

  private pause(place: TopicPartition, isPaused: boolean): void {
    if (!this.leases.has(place)) return
    this.tell(`${isPaused ? 'pauses' : 'resumes'} ${nameOf(place)}`)
    try {
      if (isPaused) this.consumer.pause(place)
      else this.consumer.resume(place)
      this.leases.paused(place, isPaused)
    } catch (error) {
      this.refused(isPaused ? 'pause' : 'resume', error)
    }
  }

  /** Mostly goes back. The group need not handle what the program skips. */
  private async seek(log: Log): Promise<void> {
    const { stage, draw } = this
    if (this.isSeeking || log.start === null) return
    // An offset would also apply to a new topic of this name.
    const isSafe = stage.plan.steps.every((step) => step.do !== 'recreate')
    const near = Math.min(log.firstOpen, log.reached) - draw.between(-2, 8)
    const offset = isSafe ? Math.max(log.start, Math.min(near, log.reached)) : 0
    this.tell(`seeks ${log.name}@${offset}`)
    log.start = Math.max(log.start, offset)
    stage.logs.sought.add(log.name)
    const sought = this.leases.seeking(log)
    this.isSeeking = true
    await this.consumer.seek(log.place, { offset }).then(sought, (error: unknown) => this.refused('seek', error))
    this.isSeeking = false
  }

  /** The partition may be on its way to another member. */
  private refused(what: string, error: unknown): void {
    this.tell(`its ${what} fails: ${String(error)}`)
  }

  private tell(text: string): void {
    this.stage.tell(this.process.name, text)
  }
}
