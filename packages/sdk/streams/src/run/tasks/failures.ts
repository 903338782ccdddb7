import { getOrInsert, MillraceError, isRetriable } from '@millrace/base'
import { type ConsumedRecord, isAccessError } from '@millrace/client'
import { lateTopic, type SubTopology, type Topology } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import { planRedelivery, redeliveryHeader, withoutRedelivery } from '../../task/redelivery-plan.ts'
import type { StepError } from '../../task/step-error.ts'
import type { OutputRecord } from '../../task/task-options.ts'
import { RefusedError } from '../../task/topic-limits.ts'
import { deadLetter, type DeadLetterTopic } from './dead-letter.ts'
import type { RunSettings } from '../options.ts'
import type { WrittenTopics } from '../commit/written-topics.ts'
import type { World } from '../world.ts'

export interface FailureDeps {
  readonly world: World
  readonly topology: Topology
  readonly partition: number
  readonly subTopology: SubTopology
  readonly settings: Pick<RunSettings, 'onError' | 'log'>
  readonly written: WrittenTopics
  readonly send: (record: OutputRecord) => void
}

type WayBack = Pick<DeadLetterTopic, 'sentBackWith' | 'origin'>

/** Applies `onError` to the errors of records, windows and timers. */
export class Failures {
  private readonly deps: FailureDeps
  /** Whether a record was dropped or changed since the last commit because of the limits of a topic. */
  private dependsOnLimits = false
  /**
   * For each input record, how often it has failed, and whether it has a dead letter that is sent back as it is. It must
   * get only one of these, or a redrive would process the record several times.
   */
  private readonly failed = new WeakMap<ConsumedRecord, { count: number; isWhole: boolean }>()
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
    if (onError === 'skip') return
    const failed = input === null ? { count: 0, isWhole: false } : getOrInsert(this.failed, input, () => ({ count: 0, isWhole: false }))
    const plan = planRedelivery(this.deps.topology, subTopology, error)
    if (failed.isWhole && plan === 'as it is') return
    failed.isWhole ||= plan === 'as it is'
    this.write(onError.deadLetter, error, this.describeWayBack(error, plan === null || plan === 'as it is' ? plan : { ...plan, failure: ++failed.count }))
  }

  private describeWayBack({ step, input }: StepError, plan: ReturnType<typeof planRedelivery>): WayBack {
    const { subTopology, partition } = this.deps
    const own = withoutRedelivery(input?.headers ?? [])
    // A record that was sent back, and has not reached its step, still has the same way to go.
    const isUndelivered = own.length < (input?.headers.length ?? 0) && subTopology.sources.some(({ name }) => name === step)
    if (isUndelivered) return {}
    if (plan === 'as it is') return { sentBackWith: own }
    const header = plan && orNothing(() => redeliveryHeader(plan)).value
    const internal = subTopology.sources.find(({ role }) => role === 'repartition')
    if (header === null || (input === null && internal === undefined)) return { sentBackWith: null }
    return { sentBackWith: [...own, header], origin: internal && { topic: internal.topic, partition } }
  }

  /** Keeps a late record, in the form of a dead letter. */
  keepLate(error: StepError): void {
    const topic = lateTopic(this.deps.topology.name)
    // One warning for each step is enough, because the metrics count the records.
    if (!this.lateSteps.has(error.step))
      this.deps.settings.log.warn({ step: error.step }, `late records are written to ${topic}: raise the option late`)
    this.lateSteps.add(error.step)
    // It would only be late again, after the earlier steps had counted it twice.
    this.write(topic, error, { sentBackWith: null })
  }

  private write(topic: string, error: StepError, wayBack: WayBack): void {
    const { world, written, send } = this.deps
    const { record, isChanged } = deadLetter(error, { topic, limits: written.limits(topic), now: world.wallMs(), ...wayBack })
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
