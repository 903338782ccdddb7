import type { SourceContext, SourceTask } from '../connector.ts'
import type { SourcePosition, SourceRecord, SourceRemoval } from '../record.ts'
import { withGracePeriod, LateError } from './grace-period.ts'
import { withRetries } from './retry.ts'

export type SourceItem = SourceRecord | SourcePosition | SourceRemoval

export function isRecord(item: SourceItem): item is SourceRecord {
  return 'topic' in item
}

/** Writes the records of a source task. */
export interface Delivery {
  /**
   * Accepts the result of `poll`. Resolves when there is room for more, and rejects if a record could not be written.
   */
  deliver(items: readonly SourceItem[]): Promise<void>
  /** Resolves when everything that was delivered is written and committed, or has failed. */
  finish(): Promise<void>
}

export interface SourceLoop<Config> {
  readonly task: SourceTask<Config>
  readonly context: SourceContext<Config>
  readonly delivery: Delivery
  /** How long `start` or `poll` may keep running after the signal is aborted. `stop` then gets the same time. */
  readonly graceMs: number
  /** Called once when the task has started. */
  readonly started?: () => void
}

/**
 * Runs a source task until its signal is aborted. Rejects if the task fails. The task's `stop` is called in either
 * case.
 */
export async function runSourceTask<Config>(loop: SourceLoop<Config>): Promise<void> {
  const { task, context, delivery, graceMs } = loop
  try {
    await withGracePeriod(() => task.start?.(context), { signal: context.signal, graceMs })
    loop.started?.()
    await pollUntilAborted(loop)
    await delivery.finish()
  } catch (error) {
    // Commit the records that were written before the error, so that they are not read again.
    await delivery.finish().catch(() => undefined)
    if (!context.signal.aborted) throw error
    context.log.warn({ error }, 'task did not stop cleanly')
  } finally {
    await stop(loop)
  }
}

/** Stops the task with a time limit, so that a hung task cannot keep its successor from starting. */
async function stop<Config>({ task, context, graceMs }: SourceLoop<Config>): Promise<void> {
  await withGracePeriod(() => task.stop?.(), { signal: AbortSignal.abort(), graceMs }).catch((error: unknown) => {
    if (!(error instanceof LateError)) throw error
    context.log.warn({ afterMs: graceMs }, 'task did not stop in time and was abandoned')
  })
}

async function pollUntilAborted<Config>({ task, context, delivery, graceMs }: SourceLoop<Config>): Promise<void> {
  const { signal } = context
  const failed = (error: Error, backoffMs: number): void =>
    context.status(`waiting ${Math.ceil(backoffMs / 1000)} s after an error: ${error.message}`)
  while (!signal.aborted) {
    const polling = withGracePeriod(() => withRetries(() => task.poll(), { signal, failed }), { signal, graceMs })
    const items = await polling.catch((error: unknown) => {
      if (signal.aborted) return []
      throw error
    })
    if (items.length > 0) await delivery.deliver(items)
  }
}
