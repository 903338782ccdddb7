import { ErrorCode, isObject } from '@millrace/base'
import { type Admin, KafkaError, type NewOffset, type TopicPartition } from '@millrace/client'
import type { SourceConnector } from '../connector.ts'
import { anyJson } from '../converters/json-values.ts'
import type { SourceMap } from '../record.ts'
import { sinkGroupId } from '../settings/client-options.ts'
import { mapKey } from '../settings/map-key.ts'
import type { StoredConnector } from '../state/config-store.ts'
import { requireConnector, requirePlugin } from './connector-routes.ts'
import { asObject } from './request-properties.ts'
import { RestError } from './rest-error.ts'
import type { RouteDeps } from './route-deps.ts'
import type { RestWorker } from './rest-worker.ts'

interface RequestedOffset {
  readonly partition: SourceMap
  readonly offset: SourceMap | null
}

/** Shows, changes and resets the offsets of connectors. */
export function addOffsetRoutes({ server, worker, rest }: RouteDeps): void {
  server.get('/connectors/:name/offsets', async (request, reply) => {
    const stored = requireConnector(worker, request)
    const { kind } = await requirePlugin(worker, stored.config)
    const offsets = kind === 'sink' ? await sinkOffsets(worker, stored) : await sourceOffsets(worker, stored)
    // Serialize the response here, because Fastify cannot handle integers beyond JavaScript's safe range.
    return reply.type('application/json').send(anyJson({ offsets }))
  })
  server.patch(
    '/connectors/:name/offsets',
    rest.onLeader(async (request) => {
      const stored = requireConnector(worker, request)
      const offsets = parseOffsets(request.body)
      const connector = await requirePlugin(worker, stored.config)
      await hasEnded(worker, stored)
      if (connector.kind === 'sink') await alterSink(worker, stored, offsets)
      else await alterSource(worker, { name: stored.name, connector }, offsets)
      // Programs match on the words "altered successfully".
      return { message: 'Offsets altered successfully' }
    }),
  )
  server.delete(
    '/connectors/:name/offsets',
    rest.onLeader(async (request) => {
      const stored = requireConnector(worker, request)
      const connector = await requirePlugin(worker, stored.config)
      await hasEnded(worker, stored)
      if (connector.kind === 'sink') await resetSink(worker, stored)
      else await alterSource(worker, { name: stored.name, connector })
      // Programs match on the words "reset successfully".
      return { message: 'Offsets reset successfully' }
    }),
  )
}

/**
 * Requires a stopped connector, and waits for its tasks to end. A running task's commits would overwrite the new
 * offsets.
 */
async function hasEnded(
  { assignments }: RestWorker,
  { name, target, tasks, committedAt }: StoredConnector,
): Promise<void> {
  if (target !== 'STOPPED' || tasks.length > 0)
    throw new RestError(
      400,
      // Programs match on the words "STOPPED state".
      `Offsets can change only in the STOPPED state. First send PUT /connectors/${name}/stop.`,
    )
  await assignments.everyoneHasSeen(committedAt + 1)
}

function parseOffsets(body: unknown): readonly RequestedOffset[] {
  const { offsets } = asObject(body) as { readonly offsets?: readonly Partial<RequestedOffset>[] }
  if (!Array.isArray(offsets) || offsets.length === 0)
    throw new RestError(400, 'To alter offsets, list at least one under "offsets"')
  return (offsets as readonly (Partial<RequestedOffset> | null)[]).map((entry) => {
    const { partition, offset = null } = entry ?? {}
    if (!isObject(partition))
      throw new RestError(400, 'Each of the offsets needs a "partition", which is a JSON object')
    if (offset !== null && !isObject(offset))
      throw new RestError(400, 'An "offset" must be a JSON object, or null to reset the partition')
    return { partition, offset }
  })
}

async function sourceOffsets({ offsets }: RestWorker, { name }: StoredConnector): Promise<readonly object[]> {
  await offsets.readToEnd()
  return offsets.all(name).map(({ sourcePartition: partition, sourceOffset: offset }) => ({ partition, offset }))
}

/** Applies the requested changes, or removes all offsets if there is no list. */
async function alterSource(
  { offsets: store }: RestWorker,
  { name, connector }: { readonly name: string; readonly connector: SourceConnector },
  requested?: readonly RequestedOffset[],
): Promise<void> {
  const changes = (requested ?? []).map(({ partition, offset }) => ({
    sourcePartition: partition,
    sourceOffset: offset,
  }))
  for (const { sourcePartition, sourceOffset } of changes)
    try {
      if (sourceOffset !== null) connector.checkPosition?.({ sourcePartition, sourceOffset })
    } catch (error) {
      throw new RestError(400, (error as Error).message)
    }
  // Catch up first, because another worker may have just written offsets.
  await store.readToEnd()
  const stored = store.all(name)
  const removals = stored.map(({ sourcePartition }) => ({ sourcePartition, sourceOffset: null }))
  const removed = new Set(changes.flatMap((change) => (change.sourceOffset ? [] : mapKey(change.sourcePartition))))
  const isReset = requested === undefined || stored.every(({ sourcePartition }) => removed.has(mapKey(sourcePartition)))
  const kept = isReset && stored.length > 0 ? (connector.offsetsAfterReset?.(stored) ?? []) : []
  const all = [...(isReset ? removals : []), ...kept, ...changes]
  const last = new Map(all.map((change) => [mapKey(change.sourcePartition), change]))
  if (last.size > 0) await store.topic.write(store.toRecords(name, [...last.values()]))
}

/** Runs an admin operation on a sink's consumer group, with that connector's credentials. */
async function withGroup<T>(
  worker: RestWorker,
  stored: StoredConnector,
  use: (groups: Admin['groups'], group: string) => Promise<T>,
): Promise<T> {
  const properties = await worker.effectiveConfig(stored.config)
  await using connection = await worker.connections.open(await requirePlugin(worker, stored.config), properties)
  return await use(connection.clients.admin.admin.groups, sinkGroupId(stored.name, properties))
}

async function sinkOffsets(worker: RestWorker, stored: StoredConnector): Promise<readonly object[]> {
  const committed = await withGroup(worker, stored, (groups, group) => groups.offsets(group))
  return committed.map(({ topic, partition, offset }) => ({
    partition: { kafka_partition: partition, kafka_topic: topic },
    offset: { kafka_offset: offset },
  }))
}

async function alterSink(
  worker: RestWorker,
  stored: StoredConnector,
  given: readonly RequestedOffset[],
): Promise<void> {
  const offsets = given.map((entry) => ({
    ...parseTopicPartition(entry.partition),
    offset: entry.offset === null ? null : parseOffset(entry.offset),
  }))
  const changed = offsets.filter((entry): entry is NewOffset => entry.offset !== null)
  const removed = offsets.filter(({ offset }) => offset === null).map(({ topic, partition }) => ({ topic, partition }))
  await withGroup(worker, stored, async (groups, group) => {
    if (changed.length > 0) await groups.alterOffsets(group, changed)
    if (removed.length > 0) await groups.deleteOffsets(group, removed)
  }).catch((error: unknown) => {
    throw withMembers(error, stored.name)
  })
  await worker.configs.putReset(stored.name)
}

async function resetSink(worker: RestWorker, stored: StoredConnector): Promise<void> {
  await withGroup(worker, stored, (groups, group) => groups.delete(group)).catch((error: unknown) => {
    if (!(error instanceof KafkaError && error.code === ErrorCode.GROUP_ID_NOT_FOUND))
      throw withMembers(error, stored.name)
  })
  await worker.configs.putReset(stored.name)
}

const HAS_MEMBERS: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.NON_EMPTY_GROUP,
  ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC,
])

function withMembers(error: unknown, name: string): unknown {
  if (!(error instanceof KafkaError && HAS_MEMBERS.has(error.code))) return error
  return new RestError(
    500,
    `The offsets of connector ${name} cannot change while its consumer group has members. Check that the connector is still stopped, and retry when its tasks have ended.`,
  )
}

function parseTopicPartition({ kafka_topic: topic, kafka_partition: partition }: SourceMap): TopicPartition {
  const number = Number(partition)
  if (typeof topic === 'string' && partition !== undefined && Number.isSafeInteger(number) && number >= 0)
    return { topic, partition: number }
  throw new RestError(400, "Each partition of a sink needs 'kafka_topic' and 'kafka_partition'")
}

function parseOffset({ kafka_offset: offset }: SourceMap): number {
  if (offset === undefined)
    throw new RestError(400, "Each offset of a sink needs 'kafka_offset'. To reset the partition, send null.")
  const number = Number(offset)
  if (Number.isSafeInteger(number) && number >= 0) return number
  throw new RestError(400, `kafka_offset is '${String(offset)}', which is not a valid offset. Use an integer.`)
}
