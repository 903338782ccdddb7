import { isAccessError, type Producer, type ProducerOptions } from '@millrace/client'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { SourceConnector, SourceContext, SourceTask, TaskContext } from '../connector.ts'
import { producerOptions } from '../settings/client-options.ts'
import { SOURCE_KEYS, type SourceSettings } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import { type ConversionDeps, conversionDeps } from '../tasks/conversion-deps.ts'
import type { ErrorHandling } from '../tasks/error-handling.ts'
import { ExactlyOnceDelivery } from '../tasks/exactly-once.ts'
import { withGracePeriod } from '../tasks/grace-period.ts'
import { SourceConversion, type WriterHeader, writerHeader } from '../tasks/source-conversion.ts'
import { AtLeastOnceDelivery, type DeliveryDeps } from '../tasks/source-delivery.ts'
import { runSourceTask } from '../tasks/source-loop.ts'
import { compareTable } from '../verify/table-comparison.ts'
import { Topics } from '../verify/topics.ts'
import type { RunResources, TaskRunDeps } from './task-context.ts'
import { TopicCreation } from './topic-creation.ts'

/** The producer's default `buffer.memory`. It is enough for 40 MB/s even at 50 ms of latency. */
const BUFFER_BYTES = 2 << 20

/** The default for `transaction.timeout.ms`. */
const TRANSACTION_TIMEOUT_MS = 60_000

/** How long a comparison waits for the task to make progress, in addition to the interval of its offset commits. */
const COMPARISON_TIMEOUT_MS = 60_000

/** One run of a source task, which writes its records at least once or exactly once. */
export class SourceRun<Keys extends ConfigKeys> {
  private readonly deps: TaskRunDeps
  private readonly resources: RunResources
  private readonly context: TaskContext<ConfigOf<Keys>>
  private readonly settings: SourceSettings
  /** The error that stopped the task while it was waiting for its source. */
  private failure: { readonly error: unknown } | null = null
  /** Whether any error has occurred. Unlike `failure`, this includes errors during shutdown. */
  private hasFailed = false
  /** Set for a connector that can repair its topics. */
  private writer: WriterHeader | undefined

  constructor(deps: TaskRunDeps, resources: RunResources, context: TaskContext<ConfigOf<Keys>>) {
    this.deps = deps
    this.resources = resources
    this.context = context
    this.settings = validConfig(SOURCE_KEYS, context.properties)
  }

  /** Runs the task. `lastError` is the error that ended the previous run. */
  async run(connector: SourceConnector<Keys>, lastError: unknown): Promise<void> {
    const { client, config, offsets } = this.resources
    const { stopController, mayWrite, lost } = this.deps
    if (isAccessError(lastError)) await this.checkSchema(lastError as Error)
    if (connector.verifier !== undefined)
      this.writer = await writerHeader(this.createConversionDeps(), `${config['group.id']}/${this.deps.connector}`)
    // If the task was reassigned while it was loading, stop before its producer fences the new owner.
    if (!mayWrite()) return
    const isExact = this.writesExactlyOnce(connector)
    const options = producerOptions(config.properties, this.context.properties)
    const { transactionTimeoutMs = TRANSACTION_TIMEOUT_MS } = options
    const task = connector.createTask()
    const producer = this.producer(options, isExact ? transactionTimeoutMs : null)
    // Write offsets as the worker's user, because the connector's user may lack that permission.
    const offsetProducer = client.producer({ lingerMs: 0, mayWrite })
    const close = (timeoutMs: number): Promise<unknown> =>
      Promise.all([producer, offsetProducer].map((writer) => writer.close({ timeoutMs })))
    const { signal } = stopController
    // When the task is stopped or lost, check whether it may still write. If not, close its producers without flushing.
    //
    // The check is deferred to a microtask because `mayWrite` has a side effect: it can remove tasks from this worker.
    // That is unsafe in the middle of a task restart, which is when the signal may fire.
    const check = (): void => queueMicrotask(() => void (mayWrite() || close(0)))
    signal.addEventListener('abort', check, { once: true })
    lost.addEventListener('abort', check, { once: true })
    try {
      // Run an empty transaction before reading the offsets. This fences the previous task's producer, and ends any
      // transaction that it left open.
      if (isExact) await producer.transaction(() => undefined)
      await offsets.readToEnd()
      const deps = { ...this.deliveryDeps(connector, task), producer, offsetProducer }
      const { 'transaction.boundary': boundary, 'transaction.boundary.interval.ms': intervalMs } = this.settings
      const wantedMs = intervalMs ?? config['offset.flush.interval.ms']
      // Commit well within the transaction timeout, after which the cluster would abort the transaction.
      const options = { boundary, intervalMs: Math.min(wantedMs, transactionTimeoutMs / 2) }
      const delivery = isExact ? new ExactlyOnceDelivery(deps, options) : new AtLeastOnceDelivery(deps)
      const graceMs = config['task.shutdown.graceful.timeout.ms']
      await runSourceTask({
        task,
        context: this.sourceContext(connector, deps.errors, () => delivery.flush()),
        delivery,
        graceMs,
        started: this.deps.started,
      })
    } finally {
      stopController.abort()
      await close(config['offset.flush.timeout.ms'])
      lost.removeEventListener('abort', check)
    }
    if (this.failure !== null) throw this.failure.error
  }

  /**
   * Rechecks the record on which the last run failed, and rejects if the schema registry still denies access. Without
   * this check, each restart would write duplicates of the earlier, uncommitted records and then fail on the same
   * record.
   */
  private async checkSchema(lastError: Error): Promise<void> {
    const conversion = new SourceConversion(this.createConversionDeps())
    const denial = await withGracePeriod(() => conversion.recheck(lastError), {
      signal: this.deps.stopController.signal,
      graceMs: 0,
    })
    // If the error is unchanged, throw `lastError` itself. The caller recognizes that object, and so knows that the
    // task did not run.
    if (denial !== null) throw denial.message === lastError.message ? lastError : denial
  }

  private createConversionDeps(): ConversionDeps {
    const { stopController, counts, log } = this.deps
    const { config, registries } = this.resources
    return conversionDeps({ log, signal: stopController.signal, counts }, this.settings, {
      properties: this.context.properties,
      worker: config.properties,
      registries,
    })
  }

  private writesExactlyOnce(connector: SourceConnector<Keys>): boolean {
    const isOn = this.resources.config['exactly.once.source.support'] === 'enabled'
    const isExact = isOn && connector.exactlyOnce?.(this.context.config) === true
    if (isExact || this.settings['exactly.once.support'] !== 'required') return isExact
    const why = isOn ? 'the connector cannot' : 'exactly.once.source.support of this worker is not "enabled"'
    throw new Error(`exactly.once.support is "required", but ${why}.`)
  }

  /** Creates the task's producer. It is transactional unless `transactionTimeoutMs` is null. */
  private producer(options: ProducerOptions, transactionTimeoutMs: number | null): Producer {
    const { connector, task, mayWrite } = this.deps
    const { clients, config } = this.resources
    const transactionalId = `${config['group.id']}-${connector}-${task}`
    return clients.producer.producer({
      bufferBytes: BUFFER_BYTES,
      ...options,
      // Stop sending after a failure, so that buffered records are not written after the next task's newer ones.
      mayWrite: () => !this.hasFailed && mayWrite(),
      // Let a transactional producer keep sending after the task has failed, so that it can abort its transaction.
      ...(transactionTimeoutMs !== null && { transactionalId, transactionTimeoutMs, mayWrite }),
    })
  }

  private sourceContext(
    plugin: SourceConnector<Keys>,
    errors: ErrorHandling,
    flush: () => Promise<void>,
  ): SourceContext<ConfigOf<Keys>> {
    const { connector } = this.deps
    const { clients, config, offsets } = this.resources
    const own: Omit<SourceContext<unknown>, keyof TaskContext<unknown>> = {
      offset: async (partition) => offsets.get(connector, partition),
      offsets: async () => offsets.all(connector),
      reject: errors.rejectInput.bind(errors),
      compare: (table, options) =>
        compareTable(table, options, {
          openVerifier: (signal) => plugin.verifier?.({ ...this.context, ...own, signal }),
          openTopics: (session, named) => Topics.of({ session, clients }, named),
          conversion: { ...this.createConversionDeps(), writer: this.writer },
          foreignTopics: this.foreignTopics(),
          flush,
          timeoutMs: COMPARISON_TIMEOUT_MS + config['offset.flush.interval.ms'],
        }),
    }
    return Object.assign(Object.create(this.context) as TaskContext<ConfigOf<Keys>>, own)
  }

  /** Maps each topic of another source connector to its name. Only sources have offsets. */
  private foreignTopics(): ReadonlyMap<string, string> {
    const { configs, offsets, statuses } = this.resources
    const others = [...configs.names].filter((name) => name !== this.deps.connector && offsets.all(name).length > 0)
    return new Map(others.flatMap((name) => [...statuses.topicsOf(name)].map((topic) => [topic, name] as const)))
  }

  private deliveryDeps(
    plugin: SourceConnector<Keys>,
    task: SourceTask<ConfigOf<Keys>>,
  ): Omit<DeliveryDeps, 'producer' | 'offsetProducer'> {
    const { connector, stopController, counts, usedTopic, mayWrite } = this.deps
    const { signal } = stopController
    const { config, clients, offsets, budget } = this.resources
    const { properties } = this.context
    const conversion = this.createConversionDeps()
    const creation = new TopicCreation(properties, {
      client: clients.admin,
      isOn: config['topic.creation.enable'],
      used: usedTopic,
      isChangelog: (record) => plugin.isChangelog?.(record, this.context.config) === true,
    })
    return {
      connector,
      offsets,
      budget,
      errors: conversion.errors,
      conversion: new SourceConversion(conversion, this.writer && [this.writer]),
      signal,
      mayWrite,
      topic: (record, source) => creation.prepare(record, source),
      written: (records) => void (counts.records += records),
      committed: (positions) =>
        withGracePeriod(() => task.committed?.(positions), {
          signal,
          graceMs: config['task.shutdown.graceful.timeout.ms'],
        }),
      fail: (error) => this.fail(error),
      flushIntervalMs: config['offset.flush.interval.ms'],
      flushTimeoutMs: config['offset.flush.timeout.ms'],
    }
  }

  private fail(error: unknown): void {
    const { stopController } = this.deps
    this.hasFailed = true
    if (!stopController.signal.aborted) this.failure ??= { error }
    stopController.abort()
  }
}
