import type { Draw } from '@millrace/base'
import type { Client, ClientOptions, ProducerRecord } from '@millrace/client'
import { type Ledger, type Operation, type TopicPartition, Violation } from '@millrace/history-checker'
import type { Incarnation } from '@millrace/sim-world'
import type { WorkloadContext } from '../client.ts'
import { type NewValue, toRecords } from '../produce-batch.ts'
import type { TopicSpec } from '../shape.ts'
import { ClientProcess } from './client-process.ts'
import type { ProcessStep, ProgramPlan } from './plan.ts'

export interface ProgramDeps {
  readonly context: WorkloadContext
  /** The topics that the programs use. */
  readonly topics: readonly TopicSpec[]
  /** Callbacks that record the start and the outcome of an operation. */
  readonly begun: (operation: Operation) => void
  readonly ended: (operation: Operation) => void
  /** A separate simulated process for the events that must still run after the program's process is killed. */
  readonly incarnation: Incarnation
  readonly ledger: Ledger | null
  /** The values that each group has handled. */
  readonly handled: Map<string, Set<string>>
  /** Whether the faults have ended, so that handlers succeed and no more errors are injected into responses. */
  readonly isCalm: () => boolean
  /** Whether the members have handled everything and may end. */
  readonly isOver: () => boolean
  readonly trace: (who: string, text: string) => void
}

/** How long after its timeout a promise may still settle. */
const GRACE_MS = 250
/** The maximum number of connections that a process may open per second. Allows for a few per broker, plus retries. */
const MAX_CONNECTIONS = 60

type CloseStep = Extract<ProcessStep, { do: 'close' }>
/** A close that may take as long as the client needs. */
export const ORDERLY: Omit<CloseStep, 'do' | 'waitMs'> = { what: 'client', timeoutMs: null, again: false }

/** Builds the record for a value in the same way as the other clients: every third record has a key. */
export function recordFor(value: NewValue, { topic, partition }: TopicPartition): ProducerRecord {
  const [record] = toRecords([value], 0)
  return { topic, partition, key: record?.key ?? null, value: record?.value ?? null }
}

/** Runs the steps of a plan, starting a new process whenever the previous one has ended. */
export abstract class Program<P extends ProgramPlan = ProgramPlan> {
  isDone = false
  protected readonly plan: P
  protected readonly deps: ProgramDeps
  protected readonly draw: Draw
  protected process: ClientProcess | null = null
  protected client: Client | null = null
  private incarnations = 0

  constructor(deps: ProgramDeps, plan: P, draw: Draw) {
    this.deps = deps
    this.plan = plan
    this.draw = draw
  }

  start(): void {
    void this.work().catch((error: unknown) => this.throwInEvent(error))
  }

  /** Keeps working after the last step, until the run ends. */
  protected abstract runUntilEnd(): Promise<void>
  /** Creates the program's producer or consumer in a new process. */
  protected abstract begin(client: Client, process: ClientProcess): void
  /** The producer or the consumer. */
  protected abstract readonly part: { close(options?: { readonly timeoutMs?: number }): Promise<void> } | null
  /** How long a close without a timeout may take. */
  protected abstract readonly closeMs: number
  /**
   * Called when the process has exited. After a close, resolves once all promises of the producer or consumer have
   * settled.
   */
  protected abstract ended(how: 'closed' | 'killed'): Promise<void>

  protected abstract step(step: P['steps'][number]): Promise<void>

  protected get nowUs(): number {
    return this.deps.context.env.schedule.nowUs
  }

  protected get isQuiet(): boolean {
    return this.deps.context.quiet
  }

  protected trace(text: string): void {
    this.deps.trace(this.process?.name ?? this.plan.name, text)
  }

  protected pause(ms: number): Promise<void> {
    const { context, incarnation } = this.deps
    return new Promise(
      (resolve) => void context.env.schedule.post(Math.max(1, ms * 1_000), incarnation, () => resolve()),
    )
  }

  protected options(): Partial<ClientOptions> {
    return {}
  }

  /** Returns the running process, starting one if necessary. */
  protected running(): ClientProcess {
    if (this.process !== null) return this.process
    const { name, errorsPer1000 } = this.plan
    const { context, isCalm, trace } = this.deps
    const own = `${name}.${++this.incarnations}`
    const recent: number[] = []
    const process = new ClientProcess({
      env: context.env,
      bootstrap: context.bootstrap,
      epochMs: context.epochMs,
      host: name,
      name: own,
      errorsPer1000: () => (isCalm() ? 0 : errorsPer1000),
      trace: (text) => trace(own, text),
      connecting: (to) => {
        recent.push(this.nowUs)
        while ((recent[0] ?? Infinity) < this.nowUs - 1_000_000) recent.shift()
        if (recent.length > MAX_CONNECTIONS)
          this.fail('too-many-connections', `${own} began ${recent.length} connections in a second, the last to ${to}`)
      },
    })
    this.process = process
    this.client = process.client(this.options())
    this.begin(this.client, process)
    return process
  }

  protected async processStep(step: ProcessStep): Promise<void> {
    const { process } = this
    if (process === null) return
    const { schedule } = this.deps.context.env
    if (step.do === 'close') return this.close(step)
    this.trace(step.do === 'stall' ? `is paused for ${step.forMs} ms` : step.do)
    if (step.do === 'break') process.disconnect()
    else if (step.do === 'kill') {
      process.kill()
      await this.forget('killed')
    } else {
      schedule.pause(process.incarnation)
      await this.pause(step.forMs)
      process.stalledMs += step.forMs
      if (!process.incarnation.over) schedule.resume(process.incarnation)
    }
  }

  /** Closes the process as the step specifies, and checks that no timer or socket stays open. */
  protected async close({ what, timeoutMs, again }: Omit<CloseStep, 'do' | 'waitMs'>): Promise<void> {
    const { process, client, part } = this
    if (process === null || client === null) return
    this.trace(`closes the ${what}${timeoutMs === null ? '' : ` within ${timeoutMs} ms`}`)
    const options = timeoutMs === null ? {} : { timeoutMs }
    const limitMs = timeoutMs ?? this.closeMs
    if (again && part !== null) void process.run(async () => part.close())
    const begunUs = this.nowUs
    if (what === 'part' && part !== null)
      await this.within(
        'its close',
        limitMs,
        process.run(() => part.close(options)),
      )
    // If the producer or consumer has already closed in time, `client.close` must finish at once. If not, give
    // `client.close` the full time limit, because it may still have to end an open transaction.
    const isDone = what === 'part' && this.nowUs - begunUs < limitMs * 1_000
    const left = isDone ? 0 : limitMs
    await this.within(
      'client.close',
      left,
      process.run(() => client.close(options)),
    )
    await this.forget('closed')
    await this.pause(20)
    if (process.left.length > 0)
      this.fail('left-open', `${process.name} still has after its close: ${process.left.join(', ')}`)
    process.kill()
  }

  /** Checks that a promise of the client settles within `limitMs`, not counting process pauses. */
  protected within<T>(what: string, limitMs: number, promise: Promise<T>): Promise<T> {
    const process = this.process as ClientProcess
    let stalledMs = process.stalledMs
    let isSettled = false
    const settled = (): void => void (isSettled = true)
    promise.then(settled, settled)
    const { context, incarnation } = this.deps
    const poll = (ms: number): void => {
      context.env.schedule.post(ms * 1_000, incarnation, () => {
        if (isSettled || process.incarnation.over) return
        const moreMs = process.stalledMs - stalledMs
        stalledMs = process.stalledMs
        if (moreMs > 0 || process.incarnation.paused) poll(moreMs + GRACE_MS)
        else this.fail('late-promise', `${what} of ${process.name} has not settled within ${limitMs} ms`)
      })
    }
    poll(limitMs + GRACE_MS)
    return promise
  }

  /** Ends the run with an invariant violation. */
  protected fail(invariant: string, detail: string): void {
    this.throwInEvent(new Violation(invariant, detail))
  }

  private throwInEvent(error: unknown): void {
    const { context, incarnation } = this.deps
    context.env.schedule.post(0, incarnation, () => {
      throw error
    })
  }

  private async forget(how: 'closed' | 'killed'): Promise<void> {
    await this.ended(how)
    this.process = null
    this.client = null
  }

  private async work(): Promise<void> {
    for (const step of this.plan.steps) {
      await this.pause(step.waitMs)
      if (this.deps.isCalm()) break
      await this.step(step)
    }
    await this.runUntilEnd()
    await this.close(ORDERLY)
    this.isDone = true
  }
}
