// Builds the text of confirmation prompts: what deleting a topic or its records would lose, and who uses the topic.
import {
  durationText,
  estimateRecords,
  isDeliveryTopic,
  MillraceError,
  namedCommand,
  pluralize,
  restoreCount,
  scheduleTarget,
  scheduleTopic,
  toChunks,
} from '@millrace/base'
import type { Admin, Client, RecordDeletion, TopicMetadata } from '@millrace/client'
import { DELETE_PROTECTION, parseBoolean } from '@millrace/settings'
import { boundaryOffsets } from './boundary-offsets.ts'
import { orUnknown } from './confirm.ts'

const LIMITS = { timeoutMs: 5_000 }
const GROUPS_PER_REQUEST = 50
/** How many partitions are sampled to find a topic's producers. */
const SAMPLED_PARTITIONS = 50

/** The effects of deleting a topic. Rejects if it is protected. */
export async function topicDeletionEffects(client: Client, topic: TopicMetadata): Promise<readonly string[]> {
  const { admin } = client
  const { name, partitions } = topic
  await rejectProtected(admin, name)
  const all = partitions.map(({ partition }) => ({ topic: name, partition }))
  const ends = await boundaryOffsets(admin, all, 'latest').catch(() => null)
  const deletions = ends?.map(({ partition, offset }) => ({ topic: name, partition, before: offset })) ?? []
  const parts = await Promise.all([
    orUnknown(
      'Its records',
      ends === null ? Promise.reject(new Error('a partition is unavailable.')) : countRecords(admin, name, deletions),
    ),
    orUnknown('Its scheduled records', countScheduled(client, name)),
    orUnknown('Its groups', describeReaders(admin, name, deletions)),
    orUnknown('Its producers', describeWriters(admin, topic)),
  ])
  const ofBrokers =
    topic.internal && !isDeliveryTopic(name) ? ['It is an internal topic, which the cluster itself uses.'] : []
  return [`Topic ${name} will be deleted, with the offsets that groups have in it.`, ...ofBrokers, ...parts.flat()]
}

/** The effects of deleting the oldest records of a topic. Rejects if it is protected. */
export async function recordDeletionEffects(
  admin: Admin,
  topic: string,
  deletions: readonly RecordDeletion[],
): Promise<readonly string[]> {
  await rejectProtected(admin, topic)
  const readers = await orUnknown('Its groups', describeReaders(admin, topic, deletions))
  return [...(await countRecords(admin, topic, deletions)), ...readers]
}

/** Rejects if the topic was deleted and recreated, for example while the confirmation prompt was open. */
export async function requireSameTopic(admin: Admin, { name, topicId }: TopicMetadata): Promise<void> {
  if ((await admin.describeTopic(name)).topicId === topicId) return
  throw new MillraceError('REQUEST_REFUSED', `Topic ${name} was recreated meanwhile. Nothing was changed.`, {
    fix: 'Run the command again to see what the new topic would lose.',
  })
}

/**
 * Rejects if the topic is protected from deletion. The error explains how to lift the protection. If the user cannot
 * read the topic's settings, we proceed and rely on the cluster to enforce the protection.
 */
export async function rejectProtected(admin: Admin, name: string): Promise<void> {
  const topic = scheduleTarget(name) ?? name
  if (!(await isProtected(admin, topic))) return
  throw new MillraceError('REQUEST_REFUSED', `Topic ${topic} has ${DELETE_PROTECTION}=true.`, {
    fix: `If you mean to delete its records, first run: ${namedCommand('topic alter', topic, `--config ${DELETE_PROTECTION}=false`)}`,
  })
}

/** Whether a topic has delete protection, as far as this user may know. */
async function isProtected(admin: Admin, topic: string): Promise<boolean> {
  const configs = await admin.topicConfigs(topic).catch(() => [])
  return configs.some(({ name, value }) => name === DELETE_PROTECTION && parseBoolean(value ?? ''))
}

/**
 * Estimates the record count from offsets. It is an upper bound, because offsets include transaction markers and
 * compacted records.
 */
async function countRecords(
  admin: Admin,
  topic: string,
  deletions: readonly RecordDeletion[],
): Promise<readonly string[]> {
  const starts = await boundaryOffsets(
    admin,
    deletions.map(({ partition }) => ({ topic, partition })),
    'earliest',
  )
  const restores = restoreCount(await admin.describeTopic(topic))
  const records = estimateRecords(
    deletions.map(({ before }, at) => ({ start: starts[at]?.offset ?? 0, end: before, restores })),
  )
  return [
    `Up to ${pluralize(records, 'record')} in ${pluralize(deletions.length, 'partition')} of ${topic} will be deleted.`,
  ]
}

/**
 * Describes the scheduled records that would be deleted with the topic. They are stored in a separate schedule topic,
 * which Millrace deletes too but Kafka does not. Only Millrace marks schedule topics as internal, so that flag tells us
 * whether the records would be deleted.
 *
 * We list all topics, because requesting the schedule topic by name would auto-create it.
 */
async function countScheduled(client: Client, topic: string): Promise<readonly string[]> {
  const topics = await client.admin.listTopics(LIMITS)
  if (!topics.some(({ name, internal }) => internal && name === scheduleTopic(topic))) return []
  const { ScheduleReader } = await import('@millrace/scheduler')
  using reader = await ScheduleReader.open(client, topic, LIMITS)
  const { waiting } = reader.summary(Date.now())
  if (reader.unread !== null) return ['Its scheduled records will not be delivered.']
  return waiting === 0 ? [] : [`${pluralize(waiting, 'scheduled record')} will not be delivered.`]
}

/** Describes the groups that consume the topic or have offsets in it, and how many unread records each would lose. */
async function describeReaders(
  admin: Admin,
  topic: string,
  deletions: readonly RecordDeletion[],
): Promise<readonly string[]> {
  const ends = new Map(deletions.map(({ partition, before }) => [partition, before]))
  const restores = restoreCount(await admin.describeTopic(topic, LIMITS))
  const lines: string[] = []
  for (const [isShare, listed] of Map.groupBy(await admin.groups.list(LIMITS), ({ type }) => type === 'share'))
    for (const ids of toChunks(
      listed.map(({ groupId }) => groupId),
      GROUPS_PER_REQUEST,
    )) {
      const [groups, offsets] = await Promise.all([
        admin.groups.describe(ids, { ...LIMITS, subscriptions: true }),
        (isShare ? admin.shareGroups : admin.groups).offsetsOfAll(ids, LIMITS),
      ])
      for (const [at, { groupId, members }] of groups.entries()) {
        const own = [...(offsets[at] ?? [])].filter((offset) => offset.topic === topic)
        if (own.length === 0 && !members.some(({ subscription }) => subscription?.includes(topic))) continue
        const unread = estimateRecords(
          own.map(({ partition, offset }) => ({ start: offset, end: ends.get(partition) ?? 0, restores })),
        )
        const lost = unread === 0 ? '' : `, and has not read up to ${pluralize(unread, 'record')} of these`
        lines.push(`Group ${groupId} (${pluralize(members.length, 'member')}) reads the topic${lost}.`)
      }
    }
  return lines
}

/**
 * Reports when a producer last wrote to the topic. Brokers track only idempotent producers, but that covers most
 * clients with default settings.
 */
async function describeWriters(admin: Admin, { name, partitions }: TopicMetadata): Promise<readonly string[]> {
  const sampled = partitions.slice(0, SAMPLED_PARTITIONS)
  const producers = (await Promise.all(sampled.map(({ partition }) => admin.producers(name, partition, LIMITS)))).flat()
  const lastMs = producers.reduce((latest, { lastTimestamp }) => Math.max(latest, lastTimestamp), -1)
  return lastMs < 0 ? [] : [`A producer wrote to it ${durationText(Math.max(0, Date.now() - lastMs))} ago.`]
}
