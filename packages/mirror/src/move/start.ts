import type { Client, NewTopic } from '@millrace/client'
import { firstProducerId, mirrorSourceText } from '@millrace/settings'
import { outcomes } from '../clusters.ts'
import { isAccepted, settingsOf } from '../follow/settings.ts'
import { chooseTopics } from './choose-topics.ts'
import { movedTopics, type TopicWithSettings, valuesOf } from './moved-topics.ts'

export interface StartOptions {
  /** Names or patterns such as `orders*`; none for all topics. */
  readonly topics: readonly string[]
  /** Is put before the names here. */
  readonly prefix?: string
}

/** What became of the topics, by their names here. */
export interface Started {
  readonly created: readonly string[]
  /** They are copied already, or were promoted. */
  readonly known: readonly string[]
  readonly refused: readonly { readonly topic: string; readonly problem: string }[]
}

/** More than a cluster gives in its life. */
const IDS_OF_A_CLUSTER = 2 ** 40
const TAKEN =
  'there is another topic with this name, or a copy of one that was deleted at the source: delete it, or give the copies a prefix'
const UNKNOWN = 'the source has no such topic, or it belongs to the cluster itself'
/** Topics in one request. */
const AT_ONCE = 200

/** Creates a copy for each topic. The brokers then begin to copy records, rules and quotas. It can be repeated: what is there already stays. */
export async function startMove(
  source: Client,
  target: Client,
  { topics, prefix = '' }: StartOptions,
): Promise<Started> {
  const { topics: chosen, unknown } = await chooseTopics(source, topics)
  const names = new Set((await target.admin.listTopics()).map(({ name }) => name))
  const missing = chosen.filter(({ name }) => !names.has(prefix + name))
  if (missing.length > 0) await raiseProducerIds(source, target)
  const failures = await create(target, missing, prefix)
  const created = new Set(missing.map(({ name }) => prefix + name).filter((name) => !failures.has(name)))
  // Only now: a second command may have created a copy meanwhile, or this one with a request whose answer was lost.
  const sources = new Map((await movedTopics(target)).map((one) => [one.name, `${one.sourceId}:${one.source}`]))
  const known: string[] = []
  const refused = unknown.map((topic) => ({ topic, problem: UNKNOWN }))
  for (const one of chosen) {
    const topic = prefix + one.name
    if (created.has(topic)) continue
    if (sources.get(topic) === mirrorSourceText(identity(one))) known.push(topic)
    else refused.push({ topic, problem: failures.get(topic) ?? TAKEN })
  }
  return { created: [...created], known, refused }
}

/** Returns why copies were not created, by their names. */
async function create(
  { admin }: Client,
  topics: readonly TopicWithSettings[],
  prefix: string,
): Promise<ReadonlyMap<string, string>> {
  // A broker that is down at this moment must not cost the copies a replica for ever.
  const { brokers } = await admin.describeCluster({ includeFenced: true })
  const failures = new Map<string, string>()
  for (let from = 0; from < topics.length; from += AT_ONCE) {
    const some = topics.slice(from, from + AT_ONCE).map((topic) => copyOf(topic, prefix, brokers.length))
    const results = await outcomes(admin.createTopics(some).then(() => []))
    for (const [at, { name }] of some.entries()) {
      const result = results[at]
      if (result instanceof Error) failures.set(name, result.message)
    }
  }
  return failures
}

function copyOf(topic: TopicWithSettings, prefix: string, brokers: number): NewTopic {
  const replicas = mostReplicas([topic])
  const accepted = [...settingsOf(topic.settings)].filter(([name, value]) => isAccepted(name, value))
  return {
    name: prefix + topic.name,
    partitions: topic.partitions.length,
    replicationFactor: Math.min(replicas, brokers),
    configs: { ...Object.fromEntries(accepted), 'mirror.source': mirrorSourceText(identity(topic)) },
  }
}

export function mostReplicas(topics: readonly TopicWithSettings[]): number {
  return topics.flatMap(({ partitions }) => partitions).reduce((most, one) => Math.max(most, one.replicas.length), 1)
}

function identity({ topicId, name }: TopicWithSettings): { readonly topicId: string; readonly topic: string } {
  return { topicId, topic: name }
}

/** A producer that moves without a restart keeps its id. So the ids of this cluster must begin above those that the source may give. */
async function raiseProducerIds(source: Client, target: Client): Promise<void> {
  const [theirs, own] = await Promise.all([firstIdOf(source), firstIdOf(target)])
  const first = theirs + IDS_OF_A_CLUSTER
  if (own < first)
    await target.admin.configs.alter([{ type: 'broker', changes: { 'producer.id.first': String(first) } }])
}

async function firstIdOf({ admin }: Client): Promise<number> {
  const [entries = []] = await admin.configs.describe([{ type: 'broker' }], { documentation: false })
  return firstProducerId(valuesOf(entries))
}
