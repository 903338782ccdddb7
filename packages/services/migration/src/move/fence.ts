// An idle producer cannot be detected, so a promotion makes the source reject its next record. Kafka has no read-only
// topics, and not every cluster has ACLs, but no batch fits into a size limit of 0.
import { isDeliveryTopic } from '@millrace/base'
import type { Client, ConfigChanges } from '@millrace/client'
import { topicSettings } from '../clusters.ts'
import { FENCE, SIZE_LIMIT } from '../follow/topic-settings.ts'
import { type MovedTopic, toValueMap } from './moved-topics.ts'

/** Makes the sources of the topics reject all records, and returns the problem if that fails. */
export function fenceSource(
  { admin }: Client,
  topics: readonly MovedTopic[],
  { validateOnly = false } = {},
): Promise<readonly string[]> {
  const changes = Array.from(sizeLimits(topics).keys(), (name) => limited(name, FENCE))
  return admin.configs.alter(changes, { validateOnly }).then(
    () => [],
    ({ message }: Error) => [`the source cannot be closed to producers: ${message} To leave it open: --without-fence`],
  )
}

/** Gives the fenced sources the size limit of their mirror topics again, and returns the problem if that fails. */
export async function unfenceSource(source: Client, topics: readonly MovedTopic[]): Promise<readonly string[]> {
  const limits = sizeLimits(topics)
  const settings = await topicSettings(source, [...limits.keys()])
  const changes = [...limits].flatMap(([name, limit], at) => {
    const own = settings[at] ?? []
    return own instanceof Error || toValueMap(own).get(SIZE_LIMIT) !== FENCE ? [] : limited(name, String(limit))
  })
  return source.admin.configs.alter(changes).then(
    () => [],
    ({ message }: Error) => [`the source still rejects records, because ${SIZE_LIMIT} is ${FENCE}: ${message}`],
  )
}

/** Omits schedule topics, which check the limit of their target topic, and retry topics, which consumers write. */
function sizeLimits(topics: readonly MovedTopic[]): ReadonlyMap<string, number> {
  return new Map(topics.filter(({ source }) => !isDeliveryTopic(source)).map((one) => [one.source, one.maxBatchBytes]))
}

function limited(name: string, limit: string): ConfigChanges {
  return { type: 'topic', name, changes: { [SIZE_LIMIT]: limit } }
}
