import type { ConfigChange, ConfigEntry } from '@millrace/client'
import { topicConfigProblem, topicConfigsProblem } from '@millrace/settings'
import { type Clusters, outcomes } from '../clusters.ts'

/** Settings of the copy itself, and those that name brokers while replicas move. Each cluster has its own. */
const OWN = /^mirror\.|\.replication\.throttled\.replicas$/
/** What decides which records stay and which are accepted. After the promotion the brokers here would else delete what those of the source have kept. */
const KEEPING: ReadonlySet<string> = new Set([
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'max.message.bytes',
  'message.timestamp.type',
  'message.timestamp.before.max.ms',
  'message.timestamp.after.max.ms',
])
/** The same for compacted topics only. */
const COMPACTING: ReadonlySet<string> = new Set([
  'min.compaction.lag.ms',
  'max.compaction.lag.ms',
  'delete.retention.ms',
])
/** Topics in one request. */
const AT_ONCE = 500

/** Gives copies the settings and the number of partitions that their topics have at the source. Returns what has failed: one topic does not hold up the others. */
export async function copySettings({ source, target, topics }: Clusters): Promise<readonly string[]> {
  const [theirs, own] = await Promise.all([source.admin.listTopics(), target.admin.listTopics()])
  const counts = new Map(own.map(({ name, partitions }) => [name, partitions.length]))
  const pairs = theirs.flatMap(({ name, partitions }) => {
    const copies = (topics.get(name) ?? []).filter((copy) => counts.has(copy))
    return copies.map((copy) => ({ name, copy, count: partitions.length }))
  })
  const problems: string[] = []
  for (let from = 0; from < pairs.length; from += AT_ONCE)
    problems.push(...(await alterSettings({ source, target }, pairs.slice(from, from + AT_ONCE))))
  for (const { copy, count } of pairs)
    if (count > (counts.get(copy) ?? 0))
      await target.admin
        .createPartitions(copy, count)
        .catch((error: Error) => problems.push(`topic ${copy}: ${error.message}`))
  return problems
}

async function alterSettings(
  { source, target }: Pick<Clusters, 'source' | 'target'>,
  pairs: readonly { readonly name: string; readonly copy: string }[],
): Promise<readonly string[]> {
  const settingsIn = ({ admin }: typeof source, names: readonly string[]): Promise<readonly Settings[]> =>
    outcomes(
      admin.configs.describe(
        names.map((name) => ({ type: 'topic', name })),
        { documentation: false },
      ),
    )
  const [theirs, own] = await Promise.all([
    settingsIn(
      source,
      pairs.map(({ name }) => name),
    ),
    settingsIn(
      target,
      pairs.map(({ copy }) => copy),
    ),
  ])
  const problems: string[] = []
  const changed = pairs.flatMap(({ copy }, at) => {
    const [wanted, present] = [theirs[at] ?? [], own[at] ?? []]
    const failure = [wanted, present].find((one) => one instanceof Error)
    if (failure !== undefined) problems.push(`topic ${copy}: ${failure.message}`)
    if (wanted instanceof Error || present instanceof Error) return []
    const changes = settingChanges(wanted, present)
    return Object.keys(changes).length === 0 ? [] : [{ type: 'topic' as const, name: copy, changes }]
  })
  if (changed.length === 0) return problems
  const results = await outcomes(target.admin.configs.alter(changed).then(() => []))
  const refused = results.flatMap((one, at) =>
    one instanceof Error ? [`topic ${changed[at]?.name}: ${one.message}`] : [],
  )
  return [...problems, ...refused]
}

type Settings = readonly ConfigEntry[] | Error

/** What has to change so that a topic has the settings of another one. What this cluster does not know or refuses is left out. */
export function settingChanges(
  wanted: readonly ConfigEntry[],
  present: readonly ConfigEntry[],
): Readonly<Record<string, ConfigChange>> {
  const known = new Set(present.map(({ name }) => name))
  const given = settingsOf(wanted)
  const own = new Map(present.flatMap((one) => (isOfTopic(one) ? [[one.name, one.value] as const] : [])))
  return Object.fromEntries([
    ...[...given].filter(([name, value]) => known.has(name) && own.get(name) !== value && isAccepted(name, value)),
    ...[...own.keys()].filter((name) => !given.has(name)).map((name) => [name, null] as const),
  ])
}

/** Whether a topic here can have this setting. Other products have some that mean nothing here, and tiered storage stays at the source. */
export function isAccepted(name: string, value: string): boolean {
  return topicConfigProblem(name, value) === null && topicConfigsProblem(new Map([[name, value]]), new Map()) === null
}

/**
 * The settings of the topic itself, and those that keep records, wherever they come from: Kafka calls a retention that `log.retention.hours` gives a default.
 * Others that brokers give it may differ between clusters.
 */
export function settingsOf(entries: readonly ConfigEntry[]): ReadonlyMap<string, string> {
  const isCompacted = entries.some(
    ({ name, value }) => name === 'cleanup.policy' && value?.includes('compact') === true,
  )
  return new Map(
    entries.flatMap((one) => {
      const isSet = isOfTopic(one) || KEEPING.has(one.name) || (isCompacted && COMPACTING.has(one.name))
      return isSet && one.value !== null ? [[one.name, one.value] as const] : []
    }),
  )
}

function isOfTopic({ name, value, source }: ConfigEntry): boolean {
  return source === 'topic' && value !== null && !OWN.test(name)
}
