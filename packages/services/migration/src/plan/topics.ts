import {
  isDeliveryTopic,
  isQueueDeadLetterTopic,
  isRetryTopic,
  ownerOf,
  scheduleTarget,
  ZERO_UUID,
} from '@millrace/base'
import type { Acl, BatchPosition, BatchReader, Client } from '@millrace/client'
import { MALFORMED, wholeBatchBytes } from '@millrace/records'
import { parseBoolean, type Properties } from '@millrace/settings'
import { deniedTopics } from '../authorization.ts'
import { type Translated, translate } from '../follow/topic-settings.ts'
import type { ChosenTopics } from '../move/choose-topics.ts'
import { movedTopics, type TopicWithSettings, toValueMap } from '../move/moved-topics.ts'
import { copyName } from '../move/related-topics.ts'
import { isCopyOf, type StartOptions } from '../move/start.ts'
import { noteForNames, attentionNote, blockingNote, type PlanNote } from './notes.ts'

/**
 * The fetch size for sampling records: one default-sized producer batch plus its header. A small size limits the load
 * on large clusters.
 */
const USUAL_BATCH_BYTES = 20_000
/** How many empty responses to tolerate. Each takes half a second. */
const MAX_EMPTY_READS = 20
/** The settings that enable tiered storage in Apache Kafka, Confluent Platform and Redpanda. */
const TIERING = ['remote.storage.enable', 'confluent.tier.enable', 'redpanda.remote.read']

type Format = 'current' | 'old' | 'unknown'

export function checkSelection({ topics, unknown, denied, leftOut }: ChosenTopics): readonly PlanNote[] {
  const fix = 'Correct the names, or the file of --from.'
  return [
    ...[...denied.values()].map((message) => blockingNote(`The source denies access: ${message}`)),
    ...noteForNames(
      unknown.filter((name) => !denied.has(name)),
      (list) => blockingNote(`The source has no topic ${list}.`, fix),
    ),
    ...(topics.length + unknown.length === 0 ? [blockingNote('The source has no topics.', fix)] : []),
    ...noteForNames(leftOut, (list) =>
      attentionNote(
        `These topics are skipped, because their names begin with __ or _confluent: ${list}.`,
        "If applications such as MSK Connect or ksqlDB keep their state there, choose them by such a name: '*' '_confluent-ksql*'",
      ),
    ),
    ...noteForNames(
      topics.filter(({ topicId }) => topicId === ZERO_UUID).map(({ name }) => name),
      (list) =>
        attentionNote(
          `These topics have no ids, so a copy may mistake another topic with the same name for its source: ${list}.`,
          'Do not delete them during the migration, or raise inter.broker.protocol.version of the source to 2.8.',
        ),
    ),
  ]
}

export async function takenNames(
  target: Client,
  topics: readonly TopicWithSettings[],
  { prefix = '', clusterId }: Pick<StartOptions, 'prefix'> & { readonly clusterId: string },
): Promise<readonly PlanNote[]> {
  const own = new Set((await target.admin.listTopics()).map(({ name }) => name))
  const copies = new Map((await movedTopics(target)).map((mirror) => [mirror.name, mirror]))
  const taken = topics.flatMap((candidate) => {
    const name = copyName(candidate.name, prefix)
    return own.has(name) && !isCopyOf(copies.get(name), candidate, clusterId) ? name : []
  })
  const { retries = [], others = [] } = Object.groupBy(taken, (name) =>
    isRetryTopic(ownerOf(name) ?? name) ? 'retries' : 'others',
  )
  return [
    ...noteForNames(others, (list) =>
      blockingNote(
        `Other topics have these names here: ${list}.`,
        'Delete them, or give the copies a prefix: --prefix old.',
      ),
    ),
    ...noteForNames(retries, (list) =>
      attentionNote(
        `Groups of this cluster use these topics, so the retries of the source are not copied: ${list}.`,
        'Delete them, or let the retries at the source finish before the promotion.',
      ),
    ),
  ]
}

/**
 * Reports the schedule and retry topics that belong to the migration. The topic listing omits topics that the user may
 * not describe, so their names are taken from the source's ACLs.
 */
export async function checkDelayedDelivery(
  source: Client,
  topics: readonly TopicWithSettings[],
  acls: readonly Acl[],
): Promise<readonly PlanNote[]> {
  const names = new Set(topics.map(({ name }) => name))
  const granted = new Set(acls.flatMap((acl) => (acl.resourceType === 'topic' ? acl.resourceName : [])))
  const unlisted = [...granted].filter(
    (name) => !names.has(name) && (isRetryTopic(name) || names.has(scheduleTarget(name) ?? '')),
  )
  return [
    ...noteForNames(
      [...names].filter((name) => isDeliveryTopic(name) && !isQueueDeadLetterTopic(name)),
      (list) =>
        attentionNote(
          `These topics of delayed delivery are copied and promoted with their topics and groups: ${list}.`,
          'Stop the scheduler of the source before the promotion.',
        ),
    ),
    ...noteForNames([...(await deniedTopics(source, unlisted)).keys()], (list) =>
      attentionNote(
        `The source hides these topics from its user, so records that wait in them would not be copied: ${list}.`,
        'Give it Read and DescribeConfigs on them.',
      ),
    ),
  ]
}

/** Reports topics with an old record format, by reading the first batch of each partition. */
export async function oldFormats(source: Client, topics: readonly TopicWithSettings[]): Promise<readonly PlanNote[]> {
  const reader = source.batchReader(USUAL_BATCH_BYTES)
  try {
    const topicPartitions = topics.flatMap(({ name, topicId, partitions }) =>
      partitions.map(({ partition }) => ({ topic: name, topicId, partition })),
    )
    const starts = await source.admin.partitionOffsets(topicPartitions, 'earliest')
    const compacted = new Set(
      topics.filter(({ settings }) => isCompacted(toValueMap(settings))).map(({ name }) => name),
    )
    const formats = await Promise.all(
      topicPartitions.map((topicPartition, at) =>
        formatAt(reader, { ...topicPartition, offset: starts[at] ?? 0 }, compacted.has(topicPartition.topic)),
      ),
    )
    const having = (format: Format): string[] => [
      ...new Set(topicPartitions.filter((_, at) => formats[at] === format).map(({ topic }) => topic)),
    ]
    return [
      ...noteForNames(having('old'), (list) =>
        blockingNote(
          `These topics have records from before Kafka 0.11, which cannot be copied as they are: ${list}.`,
          'Copy them with a consumer and a producer.',
        ),
      ),
      ...noteForNames(having('unknown'), (list) =>
        attentionNote(
          `The source did not send the first records of these topics in time, so their format is unknown: ${list}.`,
          'Check the remote storage of the source, and repeat the plan.',
        ),
      ),
    ]
  } catch (error) {
    return [attentionNote(`The first records could not be read: ${(error as Error).message}`)]
  } finally {
    reader.close()
  }
}

/**
 * Detects the record format at a position. A fetch that returns no records is retried, because other partitions may
 * have filled the response, or the source may still be downloading remote records.
 */
async function formatAt(reader: BatchReader, position: BatchPosition, mayBeEmptied: boolean): Promise<Format> {
  for (let empty = 0; empty < MAX_EMPTY_READS;) {
    const { bytes, wasFirst, highWatermark } = await reader.read(position)
    if (bytes.length > 0) return wholeBatchBytes(bytes, 0) === MALFORMED ? 'old' : 'current'
    if (highWatermark <= position.offset || (wasFirst && mayBeEmptied)) return 'current'
    if (wasFirst) empty++
  }
  return 'unknown'
}

/**
 * Returns notes about topic settings that affect the migration. `seconds` is the estimated copy time, and `here` holds
 * the settings of one broker of this cluster.
 */
export function checkSettings(
  topics: readonly TopicWithSettings[],
  { seconds, here }: { readonly seconds: number; readonly here: Properties },
): readonly PlanNote[] {
  const all = topics.map(({ name, settings }) => ({ name, values: toValueMap(settings), ...translate(settings) }))
  const having = (test: (values: Properties) => boolean): string[] =>
    all.filter(({ values }) => test(values)).map(({ name }) => name)
  return [
    ...checkUnsupported(all),
    ...noteForNames(having(isTiered), (list) =>
      attentionNote(
        `These topics use tiered storage, which their copies cannot use before the promotion: ${list}. All their records are copied to the disks here, but unless the source is Millrace, the size and the time of this plan count only those on its disks.`,
        'Add the size of their remote data, and check that the disks here have room for their whole retention. After the promotion, set remote.storage.enable=true.',
      ),
    ),
    ...noteForNames(
      having((values) => losesDeletions(values, seconds)),
      (list) =>
        attentionNote(
          `The copy may take longer than these compacted topics keep tombstones, so deleted keys could stay: ${list}.`,
          'Raise their delete.retention.ms at the source until the copy is in step.',
        ),
    ),
    ...noteForNames(
      having((values) => isLessSafe(values, here)),
      (list) =>
        attentionNote(
          `These topics keep their min.insync.replicas and unclean.leader.election.enable, which are less safe than the defaults of this cluster: ${list}.`,
          'To change them, do so after the promotion.',
        ),
    ),
  ]
}

function checkUnsupported(all: readonly (Translated & { readonly name: string })[]): readonly PlanNote[] {
  const ignored = new Set(all.flatMap((translated) => translated.ignored).filter((name) => !TIERING.includes(name)))
  const replaced = all.flatMap(({ name, replaced: texts }) => texts.map((text) => ({ name, text })))
  return [
    // List all ignored settings without abbreviating, because there are few and each may matter.
    ...(ignored.size === 0 ? [] : [attentionNote(`These settings have no effect here: ${[...ignored].join(', ')}.`)]),
    ...[...Map.groupBy(replaced, ({ text }) => text)].flatMap(([text, topics]) =>
      noteForNames(
        topics.map(({ name }) => name),
        (list) => attentionNote(`This cluster does not accept a value of ${list}: ${text}.`),
      ),
    ),
  ]
}

function isCompacted(values: Properties): boolean {
  return (values.get('cleanup.policy') ?? '').includes('compact')
}

function isTiered(values: Properties): boolean {
  return TIERING.some((name) => parseBoolean(values.get(name) ?? ''))
}

/** Whether copying may outlast the retention of tombstones, in which case the mirror would keep deleted keys. */
function losesDeletions(values: Properties, seconds: number): boolean {
  return isCompacted(values) && Number(values.get('delete.retention.ms') ?? Infinity) < 2_000 * seconds
}

function isLessSafe(values: Properties, here: Properties): boolean {
  const isUnclean = (of: Properties): boolean => parseBoolean(of.get('unclean.leader.election.enable') ?? '')
  const inSync = (of: Properties): number => Number(of.get('min.insync.replicas'))
  return inSync(values) < inSync(here) || (isUnclean(values) && !isUnclean(here))
}
