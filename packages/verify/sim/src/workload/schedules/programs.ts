import type { Draw } from '@millrace/base'
import type { Client, Producer, SendError, Transaction } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import { type Change, type Content, type ScheduleLedger, SERIAL_HEADER } from './ledger.ts'
import { MAX_MESSAGE_BYTES, type SchedulesPlan, TARGET, TARGET_PARTITIONS } from './plan.ts'

/**
 * The minimum delay for records that must never become due during a run. If one is delivered, a broker has trusted a
 * clock that is far ahead.
 */
export const DISTANT_MS = 3_600_000
const PRODUCER = { lingerMs: 0, requestTimeoutMs: 2_000, deliveryTimeoutMs: 5_000 }
const TRANSACTION_TIMEOUT_MS = 3_000
/**
 * The minimum number of tasks in a run. It ensures that the run does some work even if the fault phase ends before the
 * topics have been created.
 */
const MIN_TASKS = 10
const MAX_RUNNING_TASKS = 20
const MAX_CHANGES_OF_ID = 4
/** Many due times are rounded to multiples of this, so that records from different calls are due together. */
const GRID_MS = 500

export interface ProgramsDeps {
  readonly plan: SchedulesPlan
  readonly process: ClientProcess
  readonly ledger: ScheduleLedger
  readonly draw: Draw
  readonly trace: (text: string) => void
}

/** A planned `send` or `cancel`. `content` is evaluated when the call is made, and returns null for a cancellation. */
interface Call {
  readonly id: string
  readonly content: () => Content | null
}

type Sender = Pick<Transaction, 'send' | 'cancel'>

/** Schedules, replaces and cancels records with the real client, directly and in transactions. */
export class SchedulingPrograms {
  private readonly deps: ProgramsDeps
  private readonly client: Client
  private readonly producer: Producer
  /** The transactional IDs without an open transaction. */
  private readonly idle: { readonly name: string; readonly producer: Producer }[]
  private ids = 0
  private isStopping = false

  constructor(deps: ProgramsDeps) {
    this.deps = deps
    this.client = deps.process.client(TIMEOUTS)
    this.producer = this.client.producer(PRODUCER)
    this.idle = ['first', 'second'].map((name) => ({
      name,
      producer: this.client.producer({
        ...PRODUCER,
        transactionalId: name,
        transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
      }),
    }))
  }

  /** Resolves after `stop`, when every call has ended. */
  async run(): Promise<void> {
    const { plan, process, draw } = this.deps
    const running = new Set<Promise<unknown>>()
    for (let tasks = 0; !this.isStopping || tasks < MIN_TASKS; tasks++) {
      const kind = draw.weighted({ changeOneId: 65, scheduleTie: 20, replaceAcrossDueTime: 15 })
      const task: Promise<unknown> = this[kind]().then(() => running.delete(task))
      running.add(task)
      await process.sleep(draw.between(1, 2 * plan.pauseMs))
      if (running.size >= MAX_RUNNING_TASKS) await Promise.race(running)
    }
    await Promise.all(running)
  }

  stop(): void {
    this.isStopping = true
  }

  /** Schedules several records with the same key and due time. */
  private async scheduleTie(): Promise<void> {
    const { draw } = this.deps
    const shared = { dueMs: this.drawDueMs(), key: this.drawKey(), partition: null }
    const content = (): Content => ({ ...this.drawContent(), ...shared })
    await this.write(Array.from({ length: draw.between(2, 8) }, () => ({ id: this.newId(), content })))
  }

  /** Schedules a record, and may replace or cancel it several times, mostly at about its due time. */
  private async changeOneId(): Promise<void> {
    const { process, draw } = this.deps
    const id = this.newId()
    let dueMs = 0
    for (let count = 0; count < MAX_CHANGES_OF_ID; count++) {
      const cancels = count > 0 && draw.chance(40)
      const [change] = await this.write([{ id, content: () => (cancels ? null : this.drawContent()) }])
      // Stop after an unknown outcome, because that write could still arrive after the next one.
      if (change === undefined || change.outcome === 'unknown' || this.isStopping || draw.chance(35)) return
      if (change.outcome === 'acknowledged') dueMs = change.content?.dueMs ?? 0
      const spreadMs = draw.pick([3, 10, 40, 300])
      const waitMs = dueMs - process.wallMs() + draw.between(-spreadMs, Math.ceil(spreadMs / 2))
      await process.sleep(waitMs < 0 || waitMs > DISTANT_MS / 2 ? draw.between(0, 300) : waitMs)
    }
  }

  /**
   * Replaces a record in a transaction that stays open past the record's due time, so that the scheduler reads the
   * original before the replacement is visible.
   */
  private async replaceAcrossDueTime(): Promise<void> {
    const { process, draw } = this.deps
    const id = this.newId()
    const dueMs = process.wallMs() + draw.between(100, 400)
    const { outcome } = await this.writeDirectly({ id, content: () => ({ ...this.drawContent(), dueMs }) })
    await process.sleep(Math.max(0, dueMs - process.wallMs() - draw.between(10, 60)))
    if (outcome === 'acknowledged')
      await this.write([{ id, content: () => this.drawContent() }], dueMs + draw.between(1, 100))
  }

  /**
   * Makes the calls and waits for them. With `openUntilMs`, uses a transaction if possible and keeps it open until that
   * time. If the transaction cannot begin, no calls are made.
   */
  private async write(calls: readonly Call[], openUntilMs = 0): Promise<readonly Change[]> {
    const { plan, draw } = this.deps
    const transactional = openUntilMs > 0 || draw.chance(plan.transactionPercent) ? this.idle.shift() : undefined
    if (transactional === undefined) return Promise.all(calls.map((call) => this.writeDirectly(call)))
    const changes = await this.writeInTransaction(calls, transactional, openUntilMs)
    this.idle.push(transactional)
    return changes
  }

  private async writeDirectly({ id, content }: Call): Promise<Change> {
    const change = this.deps.ledger.begin({ id, producer: 'direct', content: content() })
    try {
      await this.send(this.producer, change)
      this.end(change, 'acknowledged')
    } catch (error) {
      this.end(change, (error as Partial<SendError>).maybeWritten === false ? 'failed' : 'unknown', error)
    }
    return change
  }

  private async writeInTransaction(
    calls: readonly Call[],
    { name, producer }: (typeof this.idle)[number],
    openUntilMs: number,
  ): Promise<readonly Change[]> {
    const { process, ledger, draw } = this.deps
    let changes: readonly Change[] = []
    try {
      await producer.transaction(async (transaction) => {
        changes = calls.map(({ id, content }) => ledger.begin({ id, producer: name, content: content() }))
        await Promise.all(changes.map((change) => this.send(transaction, change)))
        if (openUntilMs > process.wallMs()) await process.sleep(openUntilMs - process.wallMs())
        else if (draw.chance(40)) await process.sleep(draw.between(1, draw.pick([10, 200])))
        if (draw.chance(35)) throw new Error('the program aborts')
      })
      for (const change of changes) this.end(change, 'acknowledged')
    } catch (error) {
      const isUndecided = (error as { readonly maybeCommitted?: boolean }).maybeCommitted === true
      for (const change of changes) this.end(change, isUndecided ? 'unknown' : 'failed', error)
    }
    return changes
  }

  private send(sender: Sender, { id, serial, content }: Change): Promise<unknown> {
    const { process, draw } = this.deps
    if (content === null) return sender.cancel({ topic: TARGET, scheduleId: id })
    const { dueMs, key, value, partition, timestamp } = content
    const delayMs = dueMs - process.wallMs()
    return sender.send(
      {
        topic: TARGET,
        scheduleId: id,
        key,
        value,
        headers: { [SERIAL_HEADER]: String(serial) },
        ...(delayMs >= 0 && draw.chance(50) ? { deliverAfter: delayMs } : { deliverAt: dueMs }),
        ...(partition !== null && { partition }),
        ...(timestamp !== null && { timestamp }),
      },
      { compression: (value?.length ?? 0) > MAX_MESSAGE_BYTES ? 'gzip' : 'none' },
    )
  }

  private end(change: Change, outcome: Change['outcome'], error?: unknown): void {
    const { process, ledger, trace } = this.deps
    const { serial, id, content, producer } = change
    ledger.end(change, outcome)
    const what = content === null ? 'cancels' : `is due in ${content.dueMs - process.wallMs()} ms`
    trace(`change ${serial} of ${id} by ${producer} ${what}: ${outcome}${error instanceof Error ? `, ${error}` : ''}`)
  }

  private drawContent(): Content {
    const { draw } = this.deps
    const key = draw.chance(15) ? null : this.drawKey()
    // Sometimes use an oversized value. It passes the size limit while compressed, so it is rejected only if the target
    // topic decompresses it.
    const value = `value ${draw.between(0, 1e6)}`.padEnd(draw.chance(10) ? MAX_MESSAGE_BYTES + 1 : 0)
    return {
      dueMs: this.drawDueMs(),
      key,
      value: draw.chance(5) ? null : value,
      partition: draw.chance(15) ? draw.between(0, TARGET_PARTITIONS - 1) : null,
      // Use a timestamp in 1970, so that even a broker whose clock is far behind does not reject it as being in the
      // future.
      timestamp: draw.chance(10) ? draw.between(1, 1e6) : null,
    }
  }

  private drawDueMs(): number {
    const { process, draw } = this.deps
    const nowMs = process.wallMs()
    if (draw.chance(8)) return nowMs + DISTANT_MS * draw.pick([1, 24, 2_400])
    const dueMs = nowMs + draw.between(-50, draw.pick([200, 1_000, 2_000]))
    return draw.chance(70) ? Math.ceil(dueMs / GRID_MS) * GRID_MS : dueMs
  }

  private drawKey(): string {
    return `key-${this.deps.draw.between(1, 4)}`
  }

  private newId(): string {
    return `id-${++this.ids}`
  }
}
