import { getOrInsert, MillraceError, isRetriable } from '@millrace/base'
import { type ConsumedRecord, isAccessError, type RecordHeader } from '@millrace/client'
import { describe } from '../../graph/describe.ts'
import { ErasureScope } from '../../graph/erasure-scope.ts'
import { lateTopic, type SubTopology, type Topology } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import {
  planRedelivery,
  type Redelivery,
  redeliveryHeader,
  Undeliverable,
  withoutRedelivery,
} from '../../task/redelivery-plan.ts'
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
  readonly secret?: string | undefined
  readonly subTopology: SubTopology
  readonly settings: Pick<RunSettings, 'onError' | 'log'>
  readonly written: WrittenTopics
  readonly send: (record: OutputRecord) => void
}

type WayBack = Pick<DeadLetterTopic, 'sentBackWith' | 'origin'>

/** A dead letter takes further failures of its record until their headers are longer than this and than the record. */
const HEADER_BYTES = 16_384

/** Applies `onError` to the errors of records, windows and timers. */
export class Failures {
  private readonly deps: FailureDeps
  /** Whether a record was dropped or changed since the last commit because of the limits of a topic. */
  private dependsOnLimits = false
  /** The records with a dead letter that is sent back as it is. A second one would process the record twice. */
  private readonly whole = new WeakSet<ConsumedRecord>()
  /** How often each record has failed in a step that its dead letter names. */
  private readonly counts = new WeakMap<ConsumedRecord, number>()
  /** The last dead letter, which collects the steps at which its record continues. */
  private open:
    | { readonly error: StepError; readonly topic: string; readonly headers: RecordHeader[]; room: number }
    | undefined
  private readonly lateSteps = new Set<string>()
  private readonly keyTopics = new Map<string, readonly string[]>()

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
    const topic = onError.deadLetter
    // A record that was sent back, and has not reached its steps, still has the same way to go.
    if (cause instanceof Undeliverable) return this.write(topic, error, {})
    const plan = planRedelivery(this.deps.topology, subTopology, error)
    if (plan !== 'as it is') return this.redeliver(topic, error, plan)
    if (input === null || this.whole.has(input)) return
    this.whole.add(input)
    this.write(topic, error, { sentBackWith: withoutRedelivery(input.headers) })
  }

  private redeliver(topic: string, error: StepError, plan: Redelivery | null): void {
    const { input } = error
    const failure = (input ? (this.counts.get(input) ?? 0) : 0) + 1
    const { secret } = this.deps
    const header = plan && secret ? orNothing(() => redeliveryHeader({ ...plan, failure }, secret)).value : null
    if (header === null) return this.write(topic, error, { sentBackWith: null })
    if (input === null) {
      const internal = this.deps.subTopology.sources.find(({ role }) => role === 'repartition')
      const origin = internal && { topic: internal.topic, partition: this.deps.partition }
      return this.write(topic, error, { sentBackWith: origin ? [header] : null, origin })
    }
    this.counts.set(input, failure)
    if (this.open?.error.input !== input || this.open.room <= 0) this.flush()
    const room = Math.max(HEADER_BYTES, input.value?.length ?? 0)
    this.open ??= { error, topic, headers: [...withoutRedelivery(input.headers)], room }
    this.open.headers.push(header)
    this.open.room -= header.value?.length ?? 0
  }

  /** Writes the dead letter that is still collecting failures. */
  flush(): void {
    const { open } = this
    this.open = undefined
    if (open !== undefined) this.write(open.topic, open.error, { sentBackWith: open.headers })
  }

  /** Keeps a late record, in the form of a dead letter. */
  keepLate(error: StepError): void {
    const topic = lateTopic(this.deps.topology.name)
    const { step } = error
    // One warning for each step is enough, because the metrics count the records.
    if (!this.lateSteps.has(step)) {
      const isSource = this.deps.subTopology.sources.some(({ name }) => name === step)
      const advice = isSource ? 'their events are earlier than the option from' : 'raise the option late'
      this.deps.settings.log.warn({ step }, `late records are written to ${topic}: ${advice}`)
    }
    this.lateSteps.add(step)
    // It would only be late again, after the earlier steps had counted it twice.
    this.write(topic, error, { sentBackWith: null })
  }

  private write(topic: string, error: StepError, wayBack: WayBack): void {
    const { world, written, send } = this.deps
    this.flush()
    const { record, isChanged } = deadLetter(error, {
      topic,
      limits: written.limits(topic),
      now: world.wallMs(),
      keyTopics: error.input === null ? this.findKeyTopics(error.step) : [],
      ...wayBack,
    })
    if (isChanged) this.dependsOnLimits = true
    send({ ...record, topic })
  }

  /** Returns the task's topics whose keys reach a step unchanged. */
  private findKeyTopics(step: string): readonly string[] {
    const { topology, subTopology } = this.deps
    const reaches = (topic: string): boolean =>
      new ErasureScope(describe(topology), { topics: [topic] }).covered.some(({ name }) => name === step)
    return getOrInsert(this.keyTopics, step, () => subTopology.sources.map(({ topic }) => topic).filter(reaches))
  }

  /**
   * Called before a commit. If any records failed because they exceeded a topic's limits, rereads those limits, and
   * rejects if they have changed. The task then reprocesses the records, which the topic may now accept.
   */
  async confirm(): Promise<void> {
    this.flush()
    if (!this.dependsOnLimits) return
    this.dependsOnLimits = false
    if (await this.deps.written.read())
      throw new MillraceError('REQUEST_REFUSED', 'the settings of a topic that the task writes have changed', {
        retriable: true,
        fix: 'The task resumes from its last commit.',
      })
  }
}
