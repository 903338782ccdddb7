import { isDeliveryTopic } from '@millrace/base'
import { describeGroups } from '../admin/groups.ts'
import type { GroupDescription } from '../admin/types.ts'
import { type KafkaContext, Session } from '../session.ts'
import type { Offsets } from '../types.ts'
import { checkSelections, groupOptions, parseCommit, parseSeek, parseTopics, refuse } from './arguments.ts'
import { PartitionAssigners } from './assigners.ts'
import { type Cluster, createCluster } from './cluster.ts'
import { EVENTS } from './events.ts'
import { FailingMessages } from './failing-messages.ts'
import { Lifecycle } from './lifecycle.ts'
import type { Consumer, ConsumerConfig, TopicPartitionOffsetAndMetadata, TopicSelection } from './types.ts'

/**
 * Creates a consumer. Its methods do not use `this`, because tracing libraries replace the methods and applications
 * call them unbound.
 */
export function createConsumer(context: KafkaContext, given: ConsumerConfig): Consumer {
  const config = { ...given }
  const { group: groupId } = groupOptions(config)
  const { retry, metadataMaxAge, rackId, partitionAssigners = [PartitionAssigners.roundRobin] } = config
  const session = new Session(context, { role: 'consumer', events: EVENTS, retry, metadataMaxAge, rackId })
  const { logger } = session
  const cluster = createCluster(session, { create: config.allowAutoTopicCreation ?? true })
  const assigners = partitionAssigners.map((create) => create({ cluster, groupId, logger }))
  const subscriptions = new Map<string, 'earliest' | 'latest'>()
  const failing = new FailingMessages(session.world)
  const lifecycle = new Lifecycle({ session, config, assigners, failing, subscriptions })

  const control = (call: 'pause' | 'resume', topicPartitions: readonly TopicSelection[] = []): void => {
    checkSelections(call, topicPartitions)
    const { controls } = lifecycle.current
    logger.info(`${call === 'pause' ? 'Pausing' : 'Resuming'} fetching from ${topicPartitions.length} topics`, {
      topicPartitions,
    })
    for (const selection of topicPartitions) controls.apply(call, selection)
  }

  return {
    connect: () => session.connect(),
    disconnect: () => lifecycle.disconnect(),
    async subscribe(subscription) {
      // Programs match on the words "consumer is running".
      if (lifecycle.isRunning) refuse('The consumer is running. Call stop() before subscribe().')
      const wanted = parseTopics({ ...subscription })
      // Plain topic names are subscribed synchronously, because applications call `run` without awaiting `subscribe`.
      const topics = wanted.every((topic) => typeof topic === 'string') ? wanted : await expandPatterns(cluster, wanted)
      for (const topic of topics) subscriptions.set(topic, subscription.fromBeginning ? 'earliest' : 'latest')
      await cluster.addMultipleTargetTopics(topics)
    },
    run: (options) => lifecycle.run({ ...options }),
    stop: () => lifecycle.stop(),
    async commitOffsets(list = []) {
      const offsets = toOffsets(list)
      await lifecycle.current.commit(offsets)
    },
    seek(position) {
      const seek = parseSeek(position)
      lifecycle.current.controls.seek(seek)
    },
    pause: (topics) => control('pause', topics),
    resume: (topics) => control('resume', topics),
    paused: () => (lifecycle.isRunning ? lifecycle.current.paused() : []),
    describeGroup: () =>
      session.call(async ({ admin }) => (await describeGroups(admin, [groupId])).groups[0] as GroupDescription),
    on: session.emitter.on,
    events: EVENTS,
    logger: () => logger,
    health: () => lifecycle.health(),
    native: () => session.client,
  }
}

async function expandPatterns(cluster: Cluster, wanted: readonly (string | RegExp)[]): Promise<string[]> {
  const names = (await cluster.metadata()).topicMetadata
    .map(({ topic }) => topic)
    .filter((name) => !isDeliveryTopic(name))
  // Use `search`, because `test` depends on the `lastIndex` of a global regular expression.
  return wanted.flatMap((entry) =>
    typeof entry === 'string' ? entry : names.filter((name) => name.search(entry) >= 0),
  )
}

function toOffsets(list: readonly TopicPartitionOffsetAndMetadata[]): Offsets {
  const byTopic = Map.groupBy(list.map(parseCommit), ({ topic }) => topic)
  return {
    topics: Array.from(byTopic, ([topic, own]) => ({
      topic,
      partitions: own.map(({ partition, offset, metadata = null }) => ({
        partition,
        offset: String(offset),
        metadata,
      })),
    })),
  }
}
