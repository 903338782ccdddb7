import { ErrorCode } from '@millrace/base'
import { KafkaError, type TopicMetadata } from '@millrace/client'
import { withOriginalReplicas } from '@millrace/client/internal'
import type { Clusters } from '../clusters.ts'
import { readClusterId } from '../move/identity.ts'
import { withSettings } from '../move/moved-topics.ts'
import { childTopics, findRetryTopics, type TopicPair } from '../move/related-topics.ts'
import { createCopies } from '../move/start.ts'

/** The topics of both clusters. */
interface Listings {
  readonly theirs: readonly TopicMetadata[]
  readonly own: readonly TopicMetadata[]
}

/**
 * Creates the missing mirrors of schedule and retry topics, and returns the failures. The source creates these topics
 * on first use, possibly long after the migration began. Without a mirror, their records would be lost in a failover.
 */
export async function copyNewTopics(clusters: Clusters, { theirs, own }: Listings): Promise<readonly string[]> {
  const { source, topics } = clusters
  const taken = new Set(own.map(({ name }) => name))
  const names = theirs.map(({ name }) => name)
  const free = names.filter((name) => !taken.has(name))
  const retries = await findRetryTopics(source, free, [...topics.keys()])
  const pairs = retries.map((name) => ({ name, counterpart: name }))
  const failures = await create(clusters, theirs, pairs)
  const created = retries.filter((name) => !failures.has(name))
  const parents = new Map([...topics, ...created.map((name) => [name, [name]] as const)])
  const children = childTopics(names, parents).filter(({ counterpart }) => !taken.has(counterpart))
  return [...failures, ...(await create(clusters, theirs, children))]
    .filter(([, error]) => !(error instanceof KafkaError && error.code === ErrorCode.TOPIC_ALREADY_EXISTS))
    .map(([name, { message }]) => `topic ${name}: ${message}`)
}

async function create(
  { source, target }: Clusters,
  theirs: readonly TopicMetadata[],
  pairs: readonly TopicPair[],
): Promise<ReadonlyMap<string, Error>> {
  if (pairs.length === 0) return new Map()
  const byName = Map.groupBy(pairs, ({ name }) => name)
  const wanted = theirs.filter(({ name }) => byName.has(name))
  const copies = (await withSettings(source, await withOriginalReplicas(source.admin, wanted))).flatMap((topic) =>
    (byName.get(topic.name) ?? []).map(({ counterpart }) => ({ topic, name: counterpart })),
  )
  return createCopies(target, copies, await readClusterId(source))
}
