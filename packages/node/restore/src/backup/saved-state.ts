import {
  appendTo,
  isInternalTopic,
  OFFSETS_TOPIC,
  SCHEMAS_TOPIC,
  type Steps,
  toChunks,
  type Uuid,
} from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import { BatchError, type Client, type NewOffset } from '@millrace/client'
import { type ClusterImage, type PartitionImage, partitionIdKey, type TopicImage } from '@millrace/metadata'
import { type ConfigKey, mergeLayers, type Properties, TOPIC_KEYS, topicConfigValue } from '@millrace/settings'
import type { Bucket, SavedGroupOffset, SavedOffset, SavedSchema, SavedState } from '@millrace/tiering'

const PARTITIONS_PER_CALL = 1000
const GROUPS_PER_CALL = 50
const ROWS_PER_STEP = 5000
const RETENTION = ['retention.ms', 'retention.bytes', 'cleanup.policy']

interface StateSource {
  readonly broker: BrokerContext
  readonly client: Client
  readonly bucket: Pick<Bucket, 'runInTurns'>
}

/** Returns the value of a setting for topics that do not override it. */
export function topicDefault(name: string, image: ClusterImage, properties: Properties): string {
  const defaults = mergeLayers(image.configs({ kind: 'broker', name: '' }), properties)
  return topicConfigValue(TOPIC_KEYS.get(name) as ConfigKey, new Map(), defaults).value
}

/**
 * Reads the cluster state that is not part of the metadata: group offsets, log end offsets and schemas. Any part that
 * cannot be read is copied from the previous state (`before`), with its original timestamp.
 */
export async function readState(source: StateSource, before: SavedState): Promise<Omit<SavedState, 'takenMs'>> {
  const { image, config } = source.broker
  const [groups, ends, schemas] = await Promise.all([
    readGroups(source, before),
    readEnds(source, before),
    readSchemas(source).catch(() => ({ schemas: before.schemas, schemasMs: before.schemasMs })),
  ])
  return {
    ...groups,
    ...schemas,
    ends,
    retention: Object.fromEntries(RETENTION.map((name) => [name, topicDefault(name, image, config.properties)])),
  }
}

async function readEnds({ broker, client, bucket }: StateSource, before: SavedState): Promise<readonly SavedOffset[]> {
  const known = await bucket.runInTurns(groupInSteps(before.ends, partitionIdKey))
  const topics = [...broker.image.topics.values()].filter(({ name }) => !isInternalTopic(name))
  const ends: SavedOffset[] = []
  for (const chunk of toChunks(allPartitions(topics), PARTITIONS_PER_CALL)) {
    const readMs = broker.world.clock.wallMs()
    // Query each leader separately, so that one unresponsive leader does not fail the lookup for all the others.
    const each = Array.from(Map.groupBy(chunk, ({ leader }) => leader).values(), async (led) => {
      const found = await client.admin
        .partitionOffsets(
          led.map(({ topic, partition }) => ({ topic, partition })),
          'latest',
        )
        .catch(() => [])
      return led.flatMap(({ topicId, partition }, at) => {
        const offset = found[at] ?? null
        return offset === null
          ? (known.get(partitionIdKey({ topicId, partition })) ?? [])
          : [{ topicId, partition, offset, readMs }]
      })
    })
    ends.push(...(await Promise.all(each)).flat())
  }
  return ends
}

function* allPartitions(topics: readonly TopicImage[]): Iterable<PartitionImage> {
  for (const { partitions } of topics) yield* partitions
}

/**
 * Reads the offsets of all groups. A group that is missing from the listing may still exist, because the listing
 * silently omits the groups of an unavailable coordinator. A previously saved group is therefore dropped only when its
 * coordinator confirms that the group has no offsets.
 */
async function readGroups(source: StateSource, before: SavedState): Promise<Pick<SavedState, 'offsets' | 'groupsMs'>> {
  const { broker, client, bucket } = source
  const startedMs = broker.world.clock.wallMs()
  const homes = broker.image.topicByName(OFFSETS_TOPIC)?.partitions
  // Return early if `__consumer_offsets` does not exist, because querying a group would create that topic.
  if (homes === undefined) return { offsets: [], groupsMs: startedMs }
  const known = await bucket.runInTurns(groupInSteps(before.offsets, ({ group }) => group))
  const listed = await client.admin.groups.list().catch(() => null)
  const shareGroups = new Map(Array.from(known, ([group, rows]) => [group, rows[0]?.isShare === true]))
  for (const { groupId, type } of listed ?? []) shareGroups.set(groupId, type === 'share')
  const offsets: SavedGroupOffset[] = []
  let isComplete = listed !== null && homes.every(({ leader }) => leader !== -1)
  for (const [isShare, groups] of Map.groupBy(shareGroups.keys(), (group) => shareGroups.get(group) === true))
    for (const chunk of toChunks(groups, GROUPS_PER_CALL)) {
      const found = await fetchOffsets(source, { groups: chunk, isShare })
      isComplete &&= found.size === chunk.length
      for (const group of chunk) for (const row of found.get(group) ?? known.get(group) ?? []) offsets.push(row)
    }
  return { offsets, groupsMs: isComplete ? startedMs : before.groupsMs }
}

/** Fetches the groups' offsets, omitting groups that cannot be read. */
async function fetchOffsets(
  { broker, client }: StateSource,
  { groups, isShare }: { readonly groups: readonly string[]; readonly isShare: boolean },
): Promise<ReadonlyMap<string, readonly SavedGroupOffset[]>> {
  const readMs = broker.world.clock.wallMs()
  const asked = groups.filter((group) => broker.groups.coordinatorPartition(group)?.leader !== -1)
  const outcomes: readonly (readonly NewOffset[] | Error)[] = await (
    isShare ? client.admin.shareGroups : client.admin.groups
  )
    .offsetsOfAll(asked)
    .catch((error: unknown) =>
      error instanceof BatchError ? (error.outcomes as readonly (NewOffset[] | Error)[]) : [],
    )
  const found = new Map<string, readonly SavedGroupOffset[]>()
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome instanceof Error) continue
    const group = asked[at] as string
    const rows = outcome.flatMap(({ topic, partition, offset, metadata = '' }) => {
      const topicId: Uuid | undefined = broker.image.topicByName(topic)?.id
      return topicId === undefined ? [] : [{ group, isShare, topicId, partition, offset, metadata, readMs }]
    })
    found.set(group, rows)
  }
  return found
}

async function readSchemas({ broker, client }: StateSource): Promise<Pick<SavedState, 'schemas' | 'schemasMs'>> {
  const schemasMs = broker.world.clock.wallMs()
  const schemas: SavedSchema[] = []
  if (broker.image.topicByName(SCHEMAS_TOPIC) === null) return { schemas, schemasMs }
  const textOf = (bytes: Uint8Array | null): string | null =>
    bytes === null ? null : Buffer.from(bytes).toString('base64')
  const consumer = client.consumer({ assign: [{ topic: SCHEMAS_TOPIC, partition: 0 }], until: 'end', maxWaitMs: 0 })
  try {
    for await (const records of consumer.batches())
      for (const { key, value } of records) schemas.push({ key: textOf(key), value: textOf(value) })
  } finally {
    consumer.close()
  }
  return { schemas, schemasMs }
}

/** Like `Map.groupBy`, but yields between steps. */
export function* groupInSteps<T>(
  rows: readonly T[],
  keyOf: (row: T) => string,
): Steps<ReadonlyMap<string, readonly T[]>> {
  const groups = new Map<string, T[]>()
  for (const [at, row] of rows.entries()) {
    const key = keyOf(row)
    appendTo(groups, key, row)
    if ((at + 1) % ROWS_PER_STEP === 0) yield
  }
  return groups
}
