// Finds the topic changes that destroy data or reroute keys, and estimates their impact. A risk is reported even for an
// empty topic, which may have records a moment later.
import { durationText, estimateRecords, type OffsetSpan, pluralize, restoreCount, sizeText } from '@millrace/base'
import type { Admin, ConfigEntry, TopicMetadata, TopicPartition } from '@millrace/client'
import { TOPIC_KEYS } from '@millrace/settings'
import { describeLogDirs } from '../../cluster-view.ts'
import type { StepRisk } from '../resource.ts'
import type { FieldChange } from '../types.ts'

interface OffsetRange extends TopicPartition, OffsetSpan {}

/** For each partition, the first offset that a change does not affect; NaN if it is unknown. */
type Cutoff = (admin: Admin, ranges: readonly OffsetRange[]) => Promise<readonly number[]>

const ALL: Cutoff = async (_, ranges) => ranges.map(({ end }) => end)

const REMOTE_ONLY: Cutoff = async (admin, ranges) =>
  (await admin.partitionOffsets(ranges.map(toPartition), 'earliest-local')).map((offset) => offset ?? Number.NaN)

function olderThan(ms: number): Cutoff {
  return async (admin, ranges) => {
    const offsets = await admin.partitionOffsets(ranges.map(toPartition), { timestamp: Math.max(0, Date.now() - ms) })
    return ranges.map(({ end }, at) => offsets[at] ?? end)
  }
}

/** Estimates where a size limit would cut each partition, assuming that all records have the average on-disk size. */
function beyondSize(limit: number, { isTiered }: { readonly isTiered: boolean }): Cutoff {
  return async (admin, ranges) => {
    const replicas = (await describeLogDirs(admin))
      .flatMap((logDir) => logDir.replicas)
      .filter(({ topic }) => topic === ranges[0]?.topic)
    const sizes = new Map(replicas.sort((a, b) => a.bytes - b.bytes).map(({ partition, bytes }) => [partition, bytes]))
    const localStarts = isTiered ? await REMOTE_ONLY(admin, ranges) : []
    return ranges.map((range, at) => {
      if (range.start === range.end) return range.end
      const local = estimateRecords([{ ...range, start: localStarts[at] ?? range.start }])
      const kept = Math.floor((limit * local) / (sizes.get(range.partition) ?? Number.NaN))
      // Only the distance from the start is used, so the gaps of restores are left out.
      return range.start + estimateRecords([range]) - kept
    })
  }
}

function toPartition({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}

function dataLoss({ name, partitions }: TopicMetadata, message: string, cutoff: Cutoff): StepRisk {
  return {
    type: 'data-loss',
    message,
    async count({ admin }) {
      const all = partitions.map(({ partition }) => ({ topic: name, partition }))
      const [starts, ends] = await Promise.all([
        admin.partitionOffsets(all, 'earliest'),
        admin.partitionOffsets(all, 'latest'),
      ])
      const ranges = all.map((topicPartition, at) => ({
        ...topicPartition,
        start: starts[at] ?? Number.NaN,
        end: ends[at] ?? Number.NaN,
        restores: restoreCount({ partitions }),
      }))
      const kept = await cutoff(admin, ranges)
      const records = estimateRecords(ranges.map((range, at) => ({ ...range, end: kept[at] as number })))
      return Number.isNaN(records) ? null : records
    },
  }
}

/**
 * Returns the risk of deleting a topic. Millrace also deletes the topic's schedule topic, but Apache Kafka does not. A
 * Millrace cluster is recognized by the schedule topic being marked as internal.
 */
export function deletionRisk(topic: TopicMetadata, schedule: TopicMetadata | undefined): StepRisk {
  const scheduled = schedule?.internal === true ? ', and so are those scheduled for it' : ''
  return dataLoss(topic, `all its records are deleted${scheduled}`, ALL)
}

/** The risk of adding partitions. The fraction of keys that keep their partition is gcd(from, to) / to. */
export function routingRisk({ name, partitions: { length: from } }: TopicMetadata, to: number): StepRisk {
  const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b))
  const percent = Math.round(100 * (1 - gcd(from, to) / to))
  return {
    type: 'routing',
    message: `about ${percent}% of the keys move to another partition, so their new records can be read before their old ones`,
    details: async ({ applications }) =>
      (await applications.affectedByAddedPartitions(name)).map(({ message }) => message),
  }
}

/** Returns the value that applies once the topic's override is removed, or null if the broker does not report it. */
function inheritedValue(entry: ConfigEntry | undefined): string | null {
  const key = TOPIC_KEYS.get(entry?.name ?? '')
  const inherited = entry?.synonyms?.find(({ source, value }) => source !== 'topic' && value !== null)
  if (inherited === undefined) return key?.brokerKeys.length === 0 ? key.default : null
  const factor = key?.brokerKeys.find(({ name }) => name === inherited.name)?.factor ?? 1
  return factor === 1 ? inherited.value : String(Number(inherited.value) * factor)
}

/** The effective values of the settings that remove records. */
function retention(setting: (key: string) => string | null | undefined) {
  const has = (key: string, word: string): boolean => setting(key)?.toLowerCase().includes(word) === true
  const limit = (key: string, policy: string): number => {
    const value = Number(setting(key) ?? -1)
    return has('cleanup.policy', policy) && value >= 0 ? value : Infinity
  }
  return {
    ms: limit('retention.ms', 'delete'),
    bytes: limit('retention.bytes', 'delete'),
    compactionLagMs: limit('min.compaction.lag.ms', 'compact'),
    tombstoneMs: limit('delete.retention.ms', 'compact'),
    isCompacted: has('cleanup.policy', 'compact'),
    isTiered: has('remote.storage.enable', 'true'),
    isBackedUp: !has('backup.enable', 'false'),
    isUnclean: has('unclean.leader.election.enable', 'true'),
  }
}

export function settingRisks(
  topic: TopicMetadata,
  entries: readonly ConfigEntry[],
  fields: readonly FieldChange[],
): readonly StepRisk[] {
  const current = new Map(entries.map((entry) => [entry.name, entry]))
  const changed = new Map(fields.map(({ name, to }) => [name, to ?? inheritedValue(current.get(name))]))
  const unknown = new Set<string>()
  const before = retention((key) => current.get(key)?.value)
  const after = retention((key) => {
    if (changed.get(key) === null) unknown.add(key)
    return changed.get(key) ?? current.get(key)?.value
  })
  const risks = Array.from(unknown, (key) =>
    dataLoss(topic, `the brokers do not report the default of ${key}, so any record may be deleted`, ALL),
  )
  if (after.ms < before.ms)
    risks.push(dataLoss(topic, `records older than ${durationText(after.ms)} are deleted`, olderThan(after.ms)))
  if (after.bytes < before.bytes)
    risks.push(
      dataLoss(
        topic,
        `records beyond ${sizeText(after.bytes)} per partition are deleted`,
        beyondSize(after.bytes, before),
      ),
    )
  if ((after.isCompacted && !before.isCompacted) || after.compactionLagMs < before.compactionLagMs)
    risks.push(dataLoss(topic, 'compaction keeps only the latest record of each key in the topic', ALL))
  else if (after.tombstoneMs < before.tombstoneMs)
    risks.push({ type: 'data-loss', message: `tombstones older than ${durationText(after.tombstoneMs)} are deleted` })
  if (before.isTiered && !after.isTiered)
    risks.push(dataLoss(topic, 'records that are only in the bucket are deleted', REMOTE_ONLY))
  if (after.isUnclean && !before.isUnclean)
    risks.push({ type: 'data-loss', message: 'a replica without all acknowledged records can become the leader' })
  if (before.isBackedUp && !after.isBackedUp)
    risks.push({ type: 'data-loss', message: 'new restore points omit its untiered records' })
  return risks
}

interface TopicChange {
  /** The new settings. Null restores the default. */
  readonly changes: Readonly<Record<string, string | null>>
  readonly partitions?: number | undefined
}

/**
 * Describes each risk of changing one topic as a sentence fragment, for callers without a cluster file. Rejects if the
 * partition count is invalid. `counts` adds how many records are affected now.
 */
export async function describeTopicRisks(
  admin: Admin,
  name: string,
  { changes, partitions }: TopicChange,
  { counts = true }: { readonly counts?: boolean } = {},
): Promise<readonly string[]> {
  const topic = await admin.describeTopic(name)
  const fields = Object.entries(changes).map(([key, to]) => ({ name: key, from: null, to }))
  const [entries = []] =
    fields.length === 0 ? [] : await admin.configs.describe([{ type: 'topic', name }], { synonyms: true })
  const risks = [...settingRisks(topic, entries, fields)]
  if (partitions !== undefined && partitions !== topic.partitions.length) {
    await admin.createPartitions(name, partitions, { validateOnly: true })
    risks.push(routingRisk(topic, partitions))
  }
  if (!counts) return risks.map(({ message }) => message)
  return Promise.all(
    risks.map(async (risk) => {
      const records = (await risk.count?.({ admin }).catch(() => null)) ?? null
      return records === null ? risk.message : `${risk.message} (about ${pluralize(records, 'record')} now)`
    }),
  )
}
