import { toChunks } from '@millrace/base'
import type { ConfigChange, ConfigEntry } from '@millrace/client'
import { DELETE_PROTECTION } from '@millrace/settings'
import { type Clusters, outcomes, topicSettings } from '../clusters.ts'
import { copyNewTopics } from './new-topics.ts'
import { isOfTopic, SIZE_LIMIT, translate } from './topic-settings.ts'

/** The maximum number of topics per request. */
const CHUNK_SIZE = 500

/**
 * Copies settings, partition counts and related topics from the source. One topic's failure does not block the others;
 * all failures are returned.
 */
export async function copySettings({ source, target, topics }: Clusters): Promise<readonly string[]> {
  const [theirs, own] = await Promise.all([source.admin.listTopics(), target.admin.listTopics()])
  const counts = new Map(own.map(({ name, partitions }) => [name, partitions.length]))
  const pairs = theirs.flatMap(({ name, partitions }) => {
    const copies = (topics.get(name) ?? []).filter((copy) => counts.has(copy))
    return copies.map((copy) => ({ name, copy, count: partitions.length }))
  })
  const problems: string[] = []
  for (const some of toChunks(pairs, CHUNK_SIZE)) problems.push(...(await alterSettings({ source, target }, some)))
  for (const { copy, count } of pairs)
    if (count > (counts.get(copy) ?? 0))
      await target.admin
        .createPartitions(copy, count)
        .catch((error: Error) => problems.push(`topic ${copy}: ${error.message}`))
  return [...problems, ...(await copyNewTopics({ source, target, topics }, { theirs, own }))]
}

async function alterSettings(
  { source, target }: Pick<Clusters, 'source' | 'target'>,
  pairs: readonly { readonly name: string; readonly copy: string }[],
): Promise<readonly string[]> {
  const [names, copies] = [pairs.map(({ name }) => name), pairs.map(({ copy }) => copy)]
  const [theirs, own] = await Promise.all([topicSettings(source, names), topicSettings(target, copies)])
  const problems: string[] = []
  const changed = pairs.flatMap(({ copy }, at) => {
    const [wanted, present] = [theirs[at] ?? [], own[at] ?? []]
    const failure = [wanted, present].find((outcome) => outcome instanceof Error)
    if (failure !== undefined) problems.push(`topic ${copy}: ${failure.message}`)
    if (wanted instanceof Error || present instanceof Error) return []
    const changes = settingChanges(wanted, present)
    return Object.keys(changes).length === 0 ? [] : [{ type: 'topic' as const, name: copy, changes }]
  })
  if (changed.length === 0) return problems
  const results = await outcomes(target.admin.configs.alter(changed).then(() => []))
  const refused = results.flatMap((outcome, at) =>
    outcome instanceof Error ? [`topic ${changed[at]?.name}: ${outcome.message}`] : [],
  )
  return [...problems, ...refused]
}

/**
 * Returns the changes that give a topic the `wanted` settings, omitting those that this cluster does not know or would
 * reject.
 */
export function settingChanges(
  wanted: readonly ConfigEntry[],
  present: readonly ConfigEntry[],
): Readonly<Record<string, ConfigChange>> {
  const known = new Set(present.map(({ name }) => name))
  const given = translate(wanted).settings
  const own = new Map(present.flatMap((entry) => (isOfTopic(entry) ? [[entry.name, entry.value] as const] : [])))
  return Object.fromEntries([
    ...[...given].filter(([name, value]) => known.has(name) && own.get(name) !== value),
    // Remove the overrides that the source lacks, except delete protection. A mirror may be protected even if its
    // source is not, since Apache Kafka has no such setting. The size limit of a fenced source is unknown.
    ...[...own.keys()]
      .filter((name) => !given.has(name) && name !== DELETE_PROTECTION && name !== SIZE_LIMIT)
      .map((name) => [name, null] as const),
  ])
}
