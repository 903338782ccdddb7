import { MillraceError, isRetriable } from '@millrace/base'
import { type ConsumedRecord, isAccessError } from '@millrace/client'
import { lateTopic, type SubTopology, type Topology } from '../../graph/topology.ts'
import type { StepError } from '../../task/step-error.ts'
import type { OutputRecord } from '../../task/task-options.ts'
import { RefusedError } from '../../task/topic-limits.ts'
import { deadLetter } from './dead-letter.ts'
import type { RunSettings } from '../options.ts'
import type { WrittenTopics } from '../commit/written-topics.ts'
import type { World } from '../world.ts'

export interface FailureDeps {
  readonly world: World
  readonly topology: Pick<Topology, 'name'>
  readonly subTopology: SubTopology
  readonly settings: Pick<RunSettings, 'onError' | 'log'>
  readonly written: WrittenTopics
  readonly send: (record: OutputRecord) => void
}

/** Applies `onError` to the errors of records, windows and timers. */
export class Failures {
  private readonly deps: FailureDeps
  /** Whether a record was dropped or changed since the last commit because of the limits of a topic. */
  private dependsOnLimits = false
  /**
   * The input records for which a dead letter has been written. One input record can fail several times, for example
   * after `flatMap`. It must get only one dead letter, or a redrive would process the record several times.
   */
  private readonly deadLettered = new WeakSet<ConsumedRecord>()
  private readonly lateSteps = new Set<string>()

  constructor(deps: FailureDeps) {
    this.deps = deps
  }

  /** Applies `onError` to an error, and throws if the task has to stop. */
  handle(error: StepError): void {
    const { settings, subTopology } = this.deps
    const { onError, log } = settings
    const { cause, step, input } = error
    // Bypass `onError` for errors that are not the record's fault: unreadable state, or a schema registry that is
    // unavailable when a result is encoded.
    if (cause instanceof MillraceError && cause.code === 'IO_FAILED') throw cause
    if (isRetriable(cause) && subTopology.sinks.some(({ name }) => name === step)) throw cause
    // Bypass `onError` for authentication and authorization errors too, in any step.
    if (isAccessError(cause)) throw cause
    if (onError === 'fail') throw error
    log.warn({ error }, onError === 'skip' ? 'record skipped' : 'record sent to the dead letter topic')
    if (cause instanceof RefusedError) this.dependsOnLimits = true
    if (onError === 'skip' || (input !== null && this.deadLettered.has(input))) return
    this.write(onError.deadLetter, error)
    if (input !== null) this.deadLettered.add(input)
  }

  /** Keeps a late record, in the form of a dead letter. */
  keepLate(error: StepError): void {
    const topic = lateTopic(this.deps.topology.name)
    // One warning for each step is enough, because the metrics count the records.
    if (!this.lateSteps.has(error.step))
      this.deps.settings.log.warn({ step: error.step }, `late records are written to ${topic}: raise the option late`)
    this.lateSteps.add(error.step)
    this.write(topic, error)
  }

  private write(topic: string, error: StepError): void {
    const { world, written, send } = this.deps
    const { record, isChanged } = deadLetter(error, { topic, limits: written.limits(topic), now: world.wallMs() })
    if (isChanged) this.dependsOnLimits = true
    send({ ...record, topic })
  }

  /**
   * Called before a commit. If any records failed because they exceeded a topic's limits, rereads those limits, and
   * rejects if they have changed. The task then reprocesses the records, which the topic may now accept.
   */
  async confirm(): Promise<void> {
    if (!this.dependsOnLimits) return
    this.dependsOnLimits = false
    if (await this.deps.written.read())
      throw new MillraceError('REQUEST_REFUSED', 'the settings of a topic that the task writes have changed', {
        retriable: true,
        fix: 'The task resumes from its last commit.',
      })
  }
}
