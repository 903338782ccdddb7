import { type Client, KafkaError } from '@millrace/client'
import { MALFORMED, wholeBatchBytes } from '@millrace/records'
import { isAccepted, settingsOf } from '../follow/settings.ts'
import { chooseTopics } from './choose-topics.ts'
import { movedTopics, type TopicWithSettings, valuesOf } from './moved-topics.ts'
import { mostReplicas, type StartOptions } from './start.ts'

/** What somebody should know before a move. */
export interface PlanNote {
  /** `blocks`: this topic, or the whole move, will not work. `attend`: it works, but needs attention. */
  readonly kind: 'blocks' | 'attend'
  readonly message: string
  readonly fix: string | null
}

export interface MovePlan {
  readonly topics: number
  readonly partitions: number
  /** Of one replica of each partition; null if the source does not tell. */
  readonly bytes: number | null
  /** How long the copy takes at the speed that was assumed. */
  readonly seconds: number | null
  readonly notes: readonly PlanNote[]
}

/** A careful guess for each broker here: what a small machine copied in tests beside other work. */
const BYTES_PER_SECOND = 30_000_000
const MOST_NAMED = 5
/** What producers send at once if nobody has told them otherwise, with its header. Of a large cluster not more should be read. */
const USUAL_BATCH_BYTES = 20_000

/** Finds out what will be copied, how long it takes, and what will not work. Changes nothing. */
export async function planMove(
  source: Client,
  target: Client,
  { topics: patterns, prefix = '' }: StartOptions,
): Promise<MovePlan> {
  const { topics, unknown } = await chooseTopics(source, patterns)
  const { brokers } = await target.admin.describeCluster({ includeFenced: true })
  const ids = Object.groupBy(brokers, ({ fenced }) => (fenced ? 'down' : 'up'))
  const bytes = await bytesOf(source, topics)
  const seconds = bytes === null ? null : Math.ceil(bytes / (BYTES_PER_SECOND * Math.max(1, brokers.length)))
  const notes = [
    ...withoutTopics(topics, unknown),
    ...(ids.down ?? []).map(({ id }) =>
      attend(`Broker ${id} is down, so its settings and disks were not looked at.`, 'Start it.'),
    ),
    ...(await withoutSource(
      target,
      (ids.up ?? []).map(({ id }) => id),
    )),
    ...(await takenNames(target, topics, prefix)),
    ...(await oldFormats(source, topics)),
    ...withoutRoom(bytes, await roomOf(target), topics),
    ...aboutSettings(topics, { seconds: seconds ?? 0, brokers: brokers.length }),
    ...(await aboutAccess(source, target)),
  ]
  const partitions = topics.reduce((sum, one) => sum + one.partitions.length, 0)
  return { topics: topics.length, partitions, bytes, seconds, notes }
}

function blocks(message: string, fix: string | null = null): PlanNote {
  return { kind: 'blocks', message, fix }
}

function attend(message: string, fix: string | null = null): PlanNote {
  return { kind: 'attend', message, fix }
}

function withoutTopics(topics: readonly TopicWithSettings[], unknown: readonly string[]): readonly PlanNote[] {
  if (topics.length > 0 && unknown.length === 0) return []
  const which = unknown.length === 0 ? 'topics' : `topic ${named(unknown)}`
  return [blocks(`The source has no ${which}.`, 'Correct the names, or the file of --from.')]
}

async function bytesOf({ admin }: Client, topics: readonly TopicWithSettings[]): Promise<number | null> {
  const dirs = await admin.logDirs.describe().catch(() => null)
  if (dirs === null) return null
  const names = new Set(topics.map(({ name }) => name))
  const largest = new Map<string, number>()
  for (const { topic, partition, bytes } of dirs.flatMap(({ replicas }) => replicas)) {
    const place = `${topic}/${partition}`
    if (names.has(topic)) largest.set(place, Math.max(bytes, largest.get(place) ?? 0))
  }
  return [...largest.values()].reduce((sum, one) => sum + one, 0)
}

async function roomOf({ admin }: Client): Promise<number | null> {
  const dirs = await admin.logDirs.describe(undefined, { partitions: [] }).catch(() => [])
  const free = dirs.flatMap(({ usableBytes }) => usableBytes ?? [])
  return free.length === 0 ? null : free.reduce((sum, one) => sum + one, 0)
}

function withoutRoom(
  bytes: number | null,
  room: number | null,
  topics: readonly TopicWithSettings[],
): readonly PlanNote[] {
  const replicas = mostReplicas(topics)
  if (bytes === null || room === null || bytes * replicas < room) return []
  const needed = Math.ceil((bytes * replicas) / 1e9)
  return [
    blocks(
      `The copies need about ${needed} GB, but the disks here have ${Math.floor(room / 1e9)} GB free.`,
      'Move fewer topics at a time, or add disks.',
    ),
  ]
}

/** Brokers that could not copy. */
async function withoutSource({ admin }: Client, ids: readonly number[]): Promise<readonly PlanNote[]> {
  const lacking: number[] = []
  for (const id of ids) {
    const values = valuesOf(await admin.brokerConfigs(id))
    if ((values.get('migration.source.config') ?? '') === '') lacking.push(id)
  }
  if (lacking.length === 0) return []
  const who = lacking.length === 1 ? `Broker ${lacking[0]} has` : `Brokers ${named(lacking.map(String))} have`
  return [
    blocks(
      `${who} no migration.source.config, so nothing would be copied there.`,
      'Set it to a file of client settings for the source, and restart these brokers.',
    ),
  ]
}

async function takenNames(
  target: Client,
  topics: readonly TopicWithSettings[],
  prefix: string,
): Promise<readonly PlanNote[]> {
  const own = new Set((await target.admin.listTopics()).map(({ name }) => name))
  const copies = new Map((await movedTopics(target)).map(({ name, sourceId }) => [name, sourceId]))
  const taken = topics.filter(({ name, topicId }) => own.has(prefix + name) && copies.get(prefix + name) !== topicId)
  if (taken.length === 0) return []
  const names = named(taken.map(({ name }) => prefix + name))
  return [
    blocks(`Other topics have these names here: ${names}.`, 'Delete them, or give the copies a prefix: --prefix old.'),
  ]
}

/** Reads the first batch of each partition. */
async function oldFormats(source: Client, topics: readonly TopicWithSettings[]): Promise<readonly PlanNote[]> {
  const reader = source.batchReader(USUAL_BATCH_BYTES)
  try {
    const places = topics.flatMap(({ name, topicId, partitions }) =>
      partitions.map(({ partition }) => ({ topic: name, topicId, partition })),
    )
    const starts = await source.admin.partitionOffsets(places, 'earliest')
    const old = await Promise.all(
      places.map(async (place, at) => {
        for (;;) {
          const { bytes, wasFirst } = await reader.read({ ...place, offset: starts[at] ?? 0 })
          // An answer has no room for all partitions.
          if (bytes.length > 0 || wasFirst) return wholeBatchBytes(bytes, 0) === MALFORMED ? [place.topic] : []
        }
      }),
    )
    const names = [...new Set(old.flat())]
    if (names.length === 0) return []
    return [
      blocks(
        `These topics have records from before Kafka 0.11, which cannot be copied as they are: ${named(names)}.`,
        'Copy them with a consumer and a producer.',
      ),
    ]
  } catch (error) {
    return [attend(`The first records could not be read: ${(error as Error).message}`)]
  } finally {
    reader.close()
  }
}

function aboutSettings(
  topics: readonly TopicWithSettings[],
  { seconds, brokers }: { readonly seconds: number; readonly brokers: number },
): readonly PlanNote[] {
  const notes: PlanNote[] = []
  const ignored = new Set<string>()
  const late: string[] = []
  for (const { name, settings } of topics) {
    for (const [setting, value] of settingsOf(settings)) if (!isAccepted(setting, value)) ignored.add(setting)
    const values = valuesOf(settings)
    const isCompacted = (values.get('cleanup.policy') ?? '').includes('compact')
    // Whoever reads longer than that misses deletions, and keeps deleted keys.
    if (isCompacted && Number(values.get('delete.retention.ms') ?? Infinity) < 2_000 * seconds) late.push(name)
  }
  if (ignored.size > 0) notes.push(attend(`These settings mean nothing here and are left out: ${named([...ignored])}.`))
  if (late.length > 0)
    notes.push(
      attend(
        `The copy may take longer than these compacted topics keep deletions, so deleted keys could stay: ${named(late)}.`,
        'Raise their delete.retention.ms at the source until the copy is in step.',
      ),
    )
  const replicas = mostReplicas(topics)
  if (replicas > brokers)
    notes.push(
      attend(
        `Copies get ${brokers === 1 ? '1 replica' : `${brokers} replicas`} instead of ${replicas}, because there are no more brokers here.`,
      ),
    )
  return notes
}

async function aboutAccess(source: Client, target: Client): Promise<readonly PlanNote[]> {
  const refusal = (error: unknown): string | null => (error instanceof KafkaError ? error.codeName : null)
  const rules = await source.admin.acls.list().catch(refusal)
  const own = await target.admin.acls.list().catch(refusal)
  const users = await source.admin.scram.list().catch(() => [])
  return [
    ...(typeof rules !== 'string' && rules !== null && rules.length > 0 && own === 'SECURITY_DISABLED'
      ? [
          attend(
            `The source has ${rules.length} rules of access, but this cluster has no access control.`,
            'Set authorizer.class.name on all nodes.',
          ),
        ]
      : []),
    ...(users.length > 0
      ? [
          attend(
            `The source has ${users.length} users with SCRAM passwords, which no client can read.`,
            'Bring them over from a dump of its metadata log: millrace user import',
          ),
        ]
      : []),
  ]
}

function named(names: readonly string[]): string {
  const more = names.length - MOST_NAMED
  return `${names.slice(0, MOST_NAMED).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
