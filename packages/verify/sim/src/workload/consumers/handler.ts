import type { Draw } from '@millrace/base'
import type { ConsumedRecord, Format, HandlerContext } from '@millrace/client'
import type { OwnershipChecks } from './ownership-checks.ts'
import { nameOf, type Schema, type Written } from './logs.ts'
import type { Call, MemberPlan, Mischief } from './plan.ts'
import type { ConsumersContext } from './context.ts'
import type { WatchedProcess } from './watched-process.ts'

/** The time it takes to handle one record of a busy partition. */
const BUSY_MS = 200
const POLL_INTERVAL_MS = 200

/** An error that a program throws on purpose. */
export class ProgramError extends Error {
  readonly retriable: boolean

  constructor(message: string, { retriable }: { readonly retriable: boolean }) {
    super(message)
    this.retriable = retriable
  }
}

export interface HandlerDeps {
  readonly context: ConsumersContext
  readonly plan: MemberPlan
  readonly draw: Draw
  readonly process: WatchedProcess
  readonly ownership: OwnershipChecks
  /** Calls the given method of the consumer. */
  readonly call: (what: Call) => Promise<void>
}

/** The record handler of a member's program. */
export class Handler {
  /** The records that are being handled. */
  readonly current = new Set<Written>()
  hasBegun = false
  /** The time at which the handler last threw an error. */
  failedMs = 0
  private readonly deps: HandlerDeps
  private isStuck = false

  constructor(deps: HandlerDeps) {
    this.deps = deps
  }

  /** Handles the records, and runs `last` as the final step. `context` is undefined in a consumer loop. */
  async handle(records: readonly ConsumedRecord[], context?: HandlerContext, last?: () => unknown): Promise<void> {
    const { context: stage, plan, ownership, process } = this.deps
    const written = records.map(({ value }) => stage.logs.of(value))
    const handled = records.map((record) => ownership.handOut(record))
    this.hasBegun = true
    for (const entry of written) this.current.add(entry)
    try {
      if (stage.phase === 'steps') await this.misbehave(records, context?.signal)
      else if (stage.phase === 'obstacle') await this.block(records, context?.signal)
      await last?.()
      for (const entry of written) entry.outcome = 'handled'
      for (const done of handled) done()
    } catch (error) {
      this.failedMs = process.now()
      const isLast = (context?.attempt ?? 1) >= plan.attempts || (error as Partial<ProgramError>).retriable === false
      if (plan.hasDeadLetters && isLast)
        for (const entry of written) if (entry.outcome === 'none') entry.outcome = 'given-up'
      throw error
    } finally {
      for (const entry of written) this.current.delete(entry)
    }
  }

  /**
   * Returns a value format that imitates a schema registry deserializer: it must load a record's schema first, and then
   * returns the bytes unchanged.
   */
  format(): Format<Uint8Array> {
    const { context, draw, process } = this.deps
    const known = new Set<Schema>(['cached'])
    const load = async (schema: Schema): Promise<void> => {
      await process.sleep(draw.pick([1, 10, 300]))
      const isAway =
        context.phase === 'steps'
          ? this.hasBegun && draw.chance(50)
          : context.phase === 'obstacle' && schema === 'withheld'
      if (isAway) throw new ProgramError('the registry is away', { retriable: true })
      if (schema === 'unknown') throw new ProgramError('there is no such schema', { retriable: false })
      known.add(schema)
    }
    return {
      encode: (value) => value,
      decode: (bytes) => bytes,
      prepareDecode: (bytes) => {
        const { schema } = context.logs.of(bytes)
        return known.has(schema) ? undefined : load(schema)
      },
    }
  }

  private async misbehave(records: readonly ConsumedRecord[], signal: AbortSignal | undefined): Promise<void> {
    const { plan, draw, process } = this.deps
    if (plan.mischief.length > 0 && draw.chance(plan.mischiefPercent))
      await this.mischief(draw.pick(plan.mischief), records[0] as ConsumedRecord, signal)
    // Block the event loop only if the handler has not awaited anything yet. The consumer controls when handlers start,
    // but not when they resume, so it could not stop several resumed handlers from blocking the same turn.
    else if (plan.blocks) return process.block(plan.workMs)
    if (plan.workMs > 0) await process.sleep(draw.around(plan.workMs))
  }

  private async mischief(what: Mischief, record: ConsumedRecord, signal: AbortSignal | undefined): Promise<void> {
    const { context, draw, process, call } = this.deps
    context.trace(process.name, `${what} in the handler of ${nameOf(record)}@${record.offset}`)
    if (what === 'throw') throw new ProgramError('the handler fails', { retriable: draw.chance(70) })
    if (what !== 'hang') return call(what)
    if (draw.chance(25)) process.after(draw.around(300), () => void call('close'))
    const untilMs = process.now() + draw.pick([1_000, 4_000, 12_000])
    await this.hang(() => context.phase === 'steps' && process.now() < untilMs, draw.chance(50) ? signal : undefined)
  }

  private async block(records: readonly ConsumedRecord[], signal: AbortSignal | undefined): Promise<void> {
    const { context, process } = this.deps
    const count = records.filter((record) => context.obstructed.has(nameOf(record))).length
    const { blocker } = context.plan
    if (count === 0) return
    if (blocker === 'busy') await process.sleep(Math.min(1_000, count * BUSY_MS))
    if (blocker === 'retried') {
      await process.sleep(BUSY_MS)
      throw new ProgramError('the handler always fails', { retriable: true })
    }
    if (blocker !== 'stuck' || this.isStuck) return
    this.isStuck = true
    await this.hang(() => context.phase === 'obstacle', signal).finally(() => (this.isStuck = false))
  }

  private async hang(goesOn: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    while (goesOn()) {
      await this.deps.process.sleep(POLL_INTERVAL_MS)
      signal?.throwIfAborted()
    }
  }
}
