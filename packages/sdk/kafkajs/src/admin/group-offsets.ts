// oxlint-disable typescript/no-unnecessary-type-conversion -- JavaScript programs omit flags, and pass numbers as strings
// Admin calls for a group's offsets. A reset looks up the start or end offset of each partition and commits that.
// KafkaJS commits the placeholder -2 or -1 instead, which consumers misread as "no committed offset".
import { ErrorCode } from '@millrace/base'
import type { Admin as NativeAdmin, NewOffset } from '@millrace/client'
import { isClientMetadata } from '@millrace/client/internal'
import { protocolError } from '../error-mapping.ts'
import { EARLIEST, fetchTopicOffsets, LATEST } from './records.ts'
import type { Request, Result } from './types.ts'
import { checkName, ensure, parseOffset } from './validation.ts'

export async function fetchOffsets(
  admin: NativeAdmin,
  { groupId, topics, resolveOffsets }: Request<'fetchOffsets'>,
): Promise<Result<'fetchOffsets'>> {
  checkName('groupId', groupId)
  ensure(!topics || Array.isArray(topics), 'The option topics is not an array')
  let offsets = await committedOffsets(admin, groupId, topics || [])
  if (resolveOffsets && offsets.length > 0) offsets = await commit(admin, groupId, offsets)
  return [...Map.groupBy(offsets, ({ topic }) => topic)].map(([topic, entries]) => ({
    topic,
    partitions: entries.map(({ partition, offset, metadata }) => ({
      partition,
      offset: String(offset),
      metadata: metadata && !isClientMetadata(metadata) ? metadata : null,
    })),
  }))
}

/** Returns an entry for every partition of `topics`, or all of the group's committed offsets if no topics are given. */
async function committedOffsets(
  admin: NativeAdmin,
  groupId: string,
  topics: readonly string[],
): Promise<readonly NewOffset[]> {
  const committed = await admin.groups.offsets(groupId, { raw: true })
  if (topics.length === 0) return committed
  const byPartition = new Map(committed.map((entry) => [`${entry.topic}/${entry.partition}`, entry]))
  return (await admin.describeTopics([...new Set(topics)])).flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition }) => byPartition.get(`${topic}/${partition}`) ?? { topic, partition, offset: LATEST }),
  )
}

export async function setOffsets(
  admin: NativeAdmin,
  { groupId, topic, partitions }: Request<'setOffsets'>,
): Promise<void> {
  checkName('groupId', groupId)
  checkName('topic', topic)
  ensure(Array.isArray(partitions) && partitions.length > 0, 'Invalid partitions')
  const targets = new Map(partitions.map(({ partition, offset }) => [partition, parseOffset(offset, EARLIEST)]))
  const existing = (await admin.describeTopic(topic)).partitions
  const offsets = [...targets].map(([partition, offset]) => {
    ensure(
      existing[partition],
      `Invalid partition ${partition}: topic ${topic} has partitions 0 to ${existing.length - 1}`,
    )
    return { topic, partition: Number(partition), offset }
  })
  // Resolve -2 to the log start, but keep -1, which `fetchOffsets` returns for "no committed offset". If -1 became the
  // log end, a script that saves and restores offsets would skip that partition's records.
  await commit(admin, groupId, offsets, [EARLIEST])
}

export async function resetOffsets(
  admin: NativeAdmin,
  { groupId, topic, earliest }: Request<'resetOffsets'>,
): Promise<void> {
  checkName('groupId', groupId)
  checkName('topic', topic)
  const { partitions } = await admin.describeTopic(topic)
  const offsets = partitions.map(({ partition }) => ({ topic, partition, offset: earliest ? EARLIEST : LATEST }))
  await commit(admin, groupId, offsets)
}

/**
 * Commits offsets for an empty group, and returns the committed offsets. Any offset listed in `placeholders` (-2 or -1)
 * is first replaced with the partition's start or end offset.
 */
async function commit(
  admin: NativeAdmin,
  groupId: string,
  offsets: readonly NewOffset[],
  placeholders = [EARLIEST, LATEST],
): Promise<readonly NewOffset[]> {
  const state = (await admin.groups.describe([groupId]))[0]?.state
  ensure(
    state === 'Empty' || state === 'Dead',
    // Programs match on the words "must have no running instances".
    `To change its offsets, the group must have no running instances, but it is ${state}`,
  )
  const topics = new Set(offsets.filter(({ offset }) => placeholders.includes(offset)).map(({ topic }) => topic))
  const ranges = new Map(
    await Promise.all([...topics].map(async (topic) => [topic, await fetchTopicOffsets(admin, topic)] as const)),
  )
  const resolved = offsets.map((entry) => {
    if (!placeholders.includes(entry.offset)) return entry
    const range = ranges.get(entry.topic)?.[entry.partition]
    if (range === undefined) throw protocolError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return { ...entry, offset: Number(entry.offset === EARLIEST ? range.low : range.high) }
  })
  await admin.groups.alterOffsets(groupId, resolved, { raw: true })
  return resolved
}
