import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import { chooseTopics } from '../move/choose-topics.ts'
import {
  type BrokerSettings,
  brokerSettings,
  readClusterId,
  otherSource,
  SAME_CLUSTER,
  SOURCE_OF_BROKER,
} from '../move/identity.ts'
import type { TopicWithSettings } from '../move/moved-topics.ts'
import { maxReplicas, type StartOptions } from '../move/start.ts'
import { differences } from './differences.ts'
import { noteForNames, attentionNote, blockingNote, type PlanNote } from './notes.ts'
import { closedGroups, inspectSource } from './source.ts'
import { checkDelayedDelivery, checkSelection, checkSettings, oldFormats, takenNames } from './topics.ts'

export interface MovePlan {
  readonly topics: number
  readonly partitions: number
  /** The size of the data, counting one replica per partition, or null if the source does not report it. */
  readonly bytes: number | null
  /** The estimated duration of the copy. */
  readonly seconds: number | null
  readonly notes: readonly PlanNote[]
}

/** A conservative estimate of how fast one broker copies records. It was measured on a small, busy machine. */
const BYTES_PER_SECOND = 30_000_000
const NOTHING = { topics: 0, partitions: 0, bytes: null, seconds: null }

/**
 * Plans a migration without changing anything: what will be copied, how long it will take, and what will be missing or
 * behave differently.
 */
export async function planMove(
  source: Client,
  target: Client,
  { topics: patterns, prefix = '' }: StartOptions,
): Promise<MovePlan> {
  const clusterId = await readClusterId(source).catch((error: unknown) => {
    if (error instanceof MillraceError) return blockingNote(error.message, error.fix)
    throw error
  })
  if (typeof clusterId !== 'string') return { ...NOTHING, notes: [clusterId] }
  const chosen = await chooseTopics(source, patterns)
  const { topics } = chosen
  const ids = (await target.admin.describeCluster({ includeFenced: true })).brokers.map(({ id }) => id)
  const brokers = await brokerSettings(target)
  const [here = new Map<string, string>()] = brokers.values()
  const bytes = await readTopicBytes(source, topics)
  const seconds = bytes === null ? null : Math.ceil(bytes / (BYTES_PER_SECOND * Math.max(1, ids.length)))
  const view = await inspectSource(source)
  const notes = [
    ...checkSelection(chosen),
    ...checkBrokers(ids, brokers, clusterId),
    ...(await takenNames(target, topics, { prefix, clusterId })),
    ...(await oldFormats(source, topics)),
    ...checkDiskSpace(bytes, await readFreeBytes(target), topics),
    ...checkReplicas(maxReplicas(topics), ids.length),
    ...checkSettings(topics, { seconds: seconds ?? 0, here }),
    ...(await checkDelayedDelivery(source, topics, typeof view.acls === 'string' ? [] : (view.acls ?? []))),
    ...view.notes,
    ...(await closedGroups(source, view)),
    ...differences({ ...view, here, prefix }),
  ]
  const partitions = topics.reduce((sum, topic) => sum + topic.partitions.length, 0)
  return { topics: topics.length, partitions, bytes, seconds, notes }
}

async function readTopicBytes({ admin }: Client, topics: readonly TopicWithSettings[]): Promise<number | null> {
  const dirs = await admin.logDirs.describe().catch(() => null)
  if (dirs === null) return null
  const names = new Set(topics.map(({ name }) => name))
  const largest = new Map<string, number>()
  for (const { topic, partition, bytes, remote } of dirs.flatMap(({ replicas }) => replicas)) {
    const key = `${topic}/${partition}`
    if (names.has(topic)) largest.set(key, Math.max(remote?.logBytes ?? bytes, largest.get(key) ?? 0))
  }
  return [...largest.values()].reduce((sum, size) => sum + size, 0)
}

async function readFreeBytes({ admin }: Client): Promise<number | null> {
  const dirs = await admin.logDirs.describe(undefined, { partitions: [] }).catch(() => [])
  const free = dirs.flatMap(({ usableBytes }) => usableBytes ?? [])
  return free.length === 0 ? null : free.reduce((sum, size) => sum + size, 0)
}

function checkDiskSpace(
  bytes: number | null,
  freeBytes: number | null,
  topics: readonly TopicWithSettings[],
): readonly PlanNote[] {
  const replicas = maxReplicas(topics)
  if (bytes === null)
    return [
      attentionNote('The source does not report the size of its topics, so the free disk space here was not checked.'),
    ]
  if (freeBytes === null || bytes * replicas < freeBytes) return []
  const needed = Math.ceil((bytes * replicas) / 1e9)
  return [
    blockingNote(
      `The copies need about ${needed} GB, but the disks here have ${Math.floor(freeBytes / 1e9)} GB free.`,
      'Migrate fewer topics at a time, or add disks.',
    ),
  ]
}

/** Reports brokers that cannot mirror, or are configured with another source. */
function checkBrokers(ids: readonly number[], brokers: BrokerSettings, clusterId: string): readonly PlanNote[] {
  const {
    silent = [],
    lacking = [],
    alone = [],
  } = Object.groupBy(ids.map(String), (id) => {
    const settings = brokers.get(Number(id))
    if (settings === undefined) return 'silent'
    if ((settings.get('migration.source.config') ?? '') === '') return 'lacking'
    return settings.has(SOURCE_OF_BROKER) ? 'ready' : 'alone'
  })
  const have = (all: readonly string[], list: string): string =>
    all.length === 1 ? `Broker ${list} has` : `Brokers ${list} have`
  const wrong = otherSource(brokers, clusterId)
  return [
    ...silent.map((id) =>
      attentionNote(
        `Broker ${id} is down or does not show its settings, so these and its disks were not checked.`,
        'Start it, or give this user DescribeConfigs on the cluster.',
      ),
    ),
    ...noteForNames(lacking, (list) =>
      blockingNote(
        `${have(lacking, list)} no migration.source.config, so nothing would be copied there.`,
        'Set it to a file of client settings for the source, and restart these brokers.',
      ),
    ),
    ...noteForNames(alone, (list) =>
      attentionNote(
        `${have(alone, list)} not reported a response from the cluster in migration.source.config.`,
        'Run this again in a few seconds. If this note persists, check that file and the network.',
      ),
    ),
    ...(wrong === null ? [] : [blockingNote(wrong, SAME_CLUSTER)]),
  ]
}

function checkReplicas(replicas: number, brokers: number): readonly PlanNote[] {
  if (replicas <= brokers) return []
  const fewer = brokers === 1 ? '1 replica' : `${brokers} replicas`
  return [attentionNote(`Copies get ${fewer} instead of ${replicas}, because there are no more brokers here.`)]
}
