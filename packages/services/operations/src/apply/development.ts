import { listText, pluralize } from '@millrace/base'
import type { ClusterFile, TopicSpec } from './file/cluster-file.ts'
import type { Target } from './target.ts'

const TIERING = /^(remote\.|local\.retention\.)/

/** With the option `development`, reduces a file that was written for production to what a small cluster can do. */
export async function fitToCluster(
  { admin, options }: Target,
  file: ClusterFile,
): Promise<{ readonly file: ClusterFile; readonly warnings: readonly string[] }> {
  if (!options.development) return { file, warnings: [] }
  const { brokers } = await admin.describeCluster({ includeFenced: true })
  const settings = await admin.brokerConfigs(brokers.find(({ fenced }) => !fenced)?.id ?? 0)
  const hasBucket = settings.some(
    ({ name, value, source }) => name === 'remote.log.storage.url' && source !== 'default' && value !== '',
  )
  const warnings = new Set<string>()

  const limit = (replicas: number): number => {
    if (replicas > brokers.length)
      warnings.add(`Replicas are limited to the cluster's ${pluralize(brokers.length, 'broker')}.`)
    return Math.min(replicas, brokers.length)
  }
  const fitTopic = (topic: TopicSpec): TopicSpec => {
    const configs = new Map(topic.configs)
    for (const [key, { value, at }] of configs) {
      if (key === 'min.insync.replicas' && value !== null) configs.set(key, { value: String(limit(Number(value))), at })
      if (hasBucket || !TIERING.test(key)) continue
      configs.delete(key)
      warnings.add('The settings of tiered storage are skipped, because the cluster has no bucket.')
    }
    return {
      ...topic,
      configs,
      ...(topic.replicationFactor !== undefined && { replicationFactor: limit(topic.replicationFactor) }),
    }
  }

  const topics = new Map(Array.from(file.topics.declared, ([name, topic]) => [name, fitTopic(topic)]))
  const users = new Map([...file.users.declared].filter(([, { password }]) => password.read() !== null))
  const skipped = [...file.users.declared.keys()].filter((name) => !users.has(name))
  if (skipped.length > 0) warnings.add(`Users whose password is missing are skipped: ${listText(skipped)}.`)
  return {
    file: {
      ...file,
      owns: [],
      topics: { ...file.topics, declared: topics },
      users: { ...file.users, declared: users },
    },
    warnings: [...warnings],
  }
}
