import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Properties, SinkConnector, TaskContext } from '../connector.ts'
import { consumerOptions, sinkGroupId, maxPollRecords, producerOptions } from '../settings/client-options.ts'
import { SINK_KEYS, type SinkSettings } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import { conversionDeps } from '../tasks/conversion-deps.ts'
import { DeadLetters } from '../tasks/dead-letters.ts'
import { watchHiddenTopics } from '../tasks/hidden-topics.ts'
import { SinkConversion } from '../tasks/sink-conversion.ts'
import { SinkLoop, type SinkSubscription } from '../tasks/sink-loop.ts'
import { denialFor } from '../topics.ts'
import { javaRegex } from '../transforms/java-regex.ts'
import type { RunResources, TaskRunDeps } from './task-context.ts'

const MAX_PREFETCH_BYTES = 32 << 20

/** One run of a sink task. It consumes the topics and delivers their records to the task. */
export class SinkRun<Keys extends ConfigKeys> {
  private readonly deps: TaskRunDeps
  private readonly resources: RunResources
  private readonly context: TaskContext<ConfigOf<Keys>>
  private readonly settings: SinkSettings

  constructor(deps: TaskRunDeps, resources: RunResources, context: TaskContext<ConfigOf<Keys>>) {
    this.deps = deps
    this.resources = resources
    this.context = context
    this.settings = validConfig(SINK_KEYS, context.properties)
  }

  async run(connector: SinkConnector<Keys>): Promise<void> {
    const { connector: name, task, stopController, counts, log, started, usedTopic } = this.deps
    const { signal } = stopController
    const { clients, config, registries, secrets } = this.resources
    const { context, settings } = this
    const { properties } = context
    await this.checkTopics()
    const conversion = conversionDeps({ log, signal, counts }, settings, {
      properties,
      worker: config.properties,
      registries,
    })
    const producer = clients.producer.producer(producerOptions(config.properties, properties))
    const deadLetters = new DeadLetters({ connector: name, task, client: clients.admin, producer, settings, secrets })
    const loop = new SinkLoop({
      client: clients.consumer,
      context,
      deadLetters,
      task: connector.createTask(),
      abort: () => stopController.abort(),
      conversion: new SinkConversion({ ...conversion, deadLetters }),
      reading: {
        ...sinkSubscription(name, properties, config),
        prefetchBytes: Math.min(MAX_PREFETCH_BYTES, context.bufferBytes),
      },
      lastReset: this.resources.configs.lastReset(name),
      flushIntervalMs: config['offset.flush.interval.ms'],
      graceMs: config['task.shutdown.graceful.timeout.ms'],
      maxPollRecords: maxPollRecords(config.properties, properties),
      used: usedTopic,
      started,
      stored: (records) => void (counts.records += records),
    })
    this.watchPattern()
    try {
      await loop.run()
    } finally {
      await producer.close()
    }
  }

  /**
   * Throws if the user may not describe one of the sink's topics. Without this check, the consumer would silently
   * assume that the topic does not exist yet.
   */
  private async checkTopics(): Promise<void> {
    const { admin } = this.resources.clients.consumer
    for (const topic of this.settings.topics) {
      // Ignore other errors: the consumer itself reports an invalid name, and waits for an unresponsive cluster.
      const denial = await denialFor(admin, topic, this.deps.stopController.signal).catch(() => null)
      if (denial !== null) throw denial.needing('read')
    }
  }

  private watchPattern(): void {
    const { clients, config, statuses } = this.resources
    const [pattern] = subscribedTopics(this.settings)
    if (!(pattern instanceof RegExp)) return
    void watchHiddenTopics({
      admin: clients.consumer.admin,
      pattern,
      used: () => statuses.topicsOf(this.deps.connector),
      context: this.context,
      intervalMs: config['metadata.max.age.ms'],
    })
  }
}

export function sinkSubscription(
  connector: string,
  properties: Properties,
  config: RunResources['config'],
): SinkSubscription {
  return {
    // Use the classic protocol. With the newer one, brokers would keep a killed worker's partitions for 45 s.
    protocol: 'classic',
    onOutOfRange: 'earliest',
    sessionTimeoutMs: config['session.timeout.ms'],
    ...consumerOptions(config.properties, properties),
    group: sinkGroupId(connector, properties),
    topics: subscribedTopics(validConfig(SINK_KEYS, properties)),
  }
}

function subscribedTopics(settings: SinkSettings): readonly (string | RegExp)[] {
  return settings['topics.regex'] === '' ? settings.topics : [javaRegex(settings['topics.regex'], 'topics.regex')]
}
