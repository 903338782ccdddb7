// Finds companion topics, such as schedule and retry topics, which migrate with the topic or group that they belong to.
import { companionFor, isRetryTopic, ownerOf } from '@millrace/base'
import { type Client, retryTopic } from '@millrace/client'
import { outcomes } from '../clusters.ts'
import { copyableGroups, findShareGroups } from '../follow/groups.ts'

/**
 * Returns the name of a topic's mirror. Retry topics are not prefixed, because they are named after groups, which keep
 * their names.
 */
export function copyName(name: string, prefix: string): string {
  const parent = ownerOf(name)
  if (parent !== null) return companionFor(name, copyName(parent, prefix))
  return isRetryTopic(name) ? name : prefix + name
}

/**
 * The retry topics among `names` whose groups read one of `topics` in this cluster, or whose offsets cannot be read.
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
 * Returns the chosen topics, plus those in `all` that must migrate with them. The groups of `client`'s cluster
 * determine the retry topics, and `nameThere` returns a topic's name in that cluster.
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
 * Returns the topics in `names` whose parent topic is in `topics`, a map from each parent to its counterparts in the
 * other cluster.
 */
export function childTopics(
  names: readonly string[],
  topics: ReadonlyMap<string, readonly string[]>,
): readonly TopicPair[] {
  return names.flatMap((name) =>
    (topics.get(ownerOf(name) ?? '') ?? []).map((parent) => ({ name, counterpart: companionFor(name, parent) })),
  )
}

/** Returns the companion topics in this cluster of the given topics, and of the groups that read them. */
export async function relatedPairs(
  client: Client,
  topics: ReadonlyMap<string, readonly string[]>,
): Promise<readonly TopicPair[]> {
  const names = (await client.admin.listTopics()).map(({ name }) => name)
  const retries = await findRetryTopics(client, names, [...topics.keys()])
  const parents = new Map([...topics, ...retries.map((name) => [name, [name]] as const)])
  return [...retries.map((name) => ({ name, counterpart: name })), ...childTopics(names, parents)]
}
