// Finds companion topics, such as schedule and retry topics, which migrate with the topic or group that they belong to.
import { companionFor, isRetryTopic, ownerOf } from '@millrace/base'
import { type Client, retryTopic } from '@millrace/client'
import { outcomes } from '../clusters.ts'
import { copyableGroups, findShareGroups } from '../follow/groups.ts'

/**
 * Returns the name of a topic's mirror, which starts with `prefix`. A retry topic gets no prefix, because it is named
 * after its group, and groups are not renamed.
 */
export function copyName(name: string, prefix: string): string {
  const parent = ownerOf(name)
  if (parent !== null) return companionFor(name, copyName(parent, prefix))
  return isRetryTopic(name) ? name : prefix + name
}

/**
 * Filters `names` to the retry topics of groups that read any of `topics`. The groups are looked up with `client`. A
 * group whose offsets cannot be fetched is assumed to read those topics.
 */
export async function findRetryTopics(
  client: Client,
  names: readonly string[],
  topics: readonly string[],
): Promise<readonly string[]> {
  const candidates = new Set(names.filter(isRetryTopic))
  if (candidates.size === 0) return []
  const hasRetries = (group: string): boolean => candidates.has(retryTopic(group))
  const ids = (await copyableGroups(client)).map(({ groupId }) => groupId).filter(hasRetries)
  const offsets = ids.length === 0 ? [] : await outcomes(client.admin.groups.offsetsOfAll(ids))
  const read = new Set(topics)
  const readers = ids.filter((_, at) => {
    const all = offsets[at] ?? []
    return all instanceof Error || all.some(({ topic }) => read.has(topic))
  })
  const queues = (await findShareGroups(client, topics)).filter(hasRetries)
  return [...readers, ...queues].map(retryTopic)
}

interface Named {
  readonly name: string
}

/**
 * Returns the chosen topics, plus the topics in `all` that must migrate with them. Retry topics are found through the
 * groups in the cluster that `client` connects to. `nameThere` maps a topic to its name in that cluster.
 */
export async function withRelated<T extends Named>(
  client: Client,
  { all, chosen }: { readonly all: readonly T[]; readonly chosen: readonly T[] },
  nameThere: (topic: T) => string = ({ name }) => name,
): Promise<readonly T[]> {
  const root = (name: string): string => ownerOf(name) ?? name
  const roots = new Set(chosen.map(({ name }) => root(name)))
  const others = all.map(({ name }) => name).filter((name) => !roots.has(name))
  for (const name of await findRetryTopics(client, others, chosen.map(nameThere).map(root))) roots.add(name)
  return all.filter(({ name }) => roots.has(root(name)))
}

/** A topic of one cluster, and the name of its counterpart in the other. */
export interface TopicPair {
  readonly name: string
  readonly counterpart: string
}

/**
 * Finds the companions of the given topics, such as their schedule topics, among `names`. Pairs each companion with its
 * name in the other cluster. `topics` maps each given topic to its own names in that cluster.
 */
export function childTopics(
  names: readonly string[],
  topics: ReadonlyMap<string, readonly string[]>,
): readonly TopicPair[] {
  return names.flatMap((name) =>
    (topics.get(ownerOf(name) ?? '') ?? []).map((parent) => ({ name, counterpart: companionFor(name, parent) })),
  )
}

/**
 * Finds the topics in the cluster of `client` that belong with the given topics: their companion topics, and the retry
 * topics of the groups that read them.
 */
export async function relatedPairs(
  client: Client,
  topics: ReadonlyMap<string, readonly string[]>,
): Promise<readonly TopicPair[]> {
  const names = (await client.admin.listTopics()).map(({ name }) => name)
  const retries = await findRetryTopics(client, names, [...topics.keys()])
  const parents = new Map([...topics, ...retries.map((name) => [name, [name]] as const)])
  return [...retries.map((name) => ({ name, counterpart: name })), ...childTopics(names, parents)]
}
