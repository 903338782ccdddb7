// Builds an aged log directory. First a node creates the topics and is stopped. Then the topics' logs are replaced with
// generated logs, and the metadata is adjusted to match.
import { globSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Done, Entry, RaftStore, RaftStoreState, RaftWrite } from '@millrace/base'
import type { Cluster } from '@millrace/chaos'
import { createClient, type NewTopic } from '@millrace/client'
import { LevelStoreFactory, MemoryLogger, SystemClock, SystemTimers } from '@millrace/runtime'
import { createImage, encodeBatch, type MetadataRecord } from '@millrace/metadata'
import { CLICK_PARTITIONS, CLICKS, type Contents, FIRST_OFFSET, HISTORY, MIB, PAYMENTS, PROFILES } from './contents.ts'
import { LogFiles, writeCheckpoint } from './log-files.ts'
import { LOG_WRITERS } from './logs.ts'

/** Segments that are small enough to roll after a few records. */
const SMALL_SEGMENTS = { 'segment.bytes': String(MIB) }
const TOPICS: readonly NewTopic[] = [
  { name: HISTORY, configs: { ...SMALL_SEGMENTS, 'retention.ms': '-1' } },
  { name: PAYMENTS, configs: SMALL_SEGMENTS },
  { name: PROFILES, configs: { 'cleanup.policy': 'compact' } },
  { name: CLICKS, partitions: CLICK_PARTITIONS.length },
]

/** Builds the directory and leaves the cluster's only node cleanly stopped. Returns each topic's log size. */
export async function buildDirectory(cluster: Cluster, contents: Contents): Promise<Map<string, number>> {
  const node = cluster.node(1)
  await cluster.startAll()
  await createLogs(cluster, contents)
  await node.kill('SIGTERM')
  await ageMetadata(node.data, contents)
  return replaceLogs(node.data, contents)
}

/**
 * Creates the topics and writes one record to each partition, because a partition has no directory until its first
 * write.
 */
async function createLogs({ bootstrap }: Cluster, { partitions }: Contents): Promise<void> {
  await using client = createClient({ bootstrap })
  await client.admin.createTopics(TOPICS)
  await client
    .producer()
    .sendAll(partitions.map(({ topic, partition }) => ({ topic, partition, key: 'k', value: 'v' })))
}

function replaceLogs(data: string, contents: Contents): Map<string, number> {
  const topicBytes = new Map<string, number>()
  const logs = contents.partitions.map(({ topic, partition }) => {
    const directory = join(data, `${topic}-${partition}`)
    for (const name of readdirSync(directory)) if (name !== 'partition.metadata') rmSync(join(directory, name))
    const log = new LogFiles(directory)
    LOG_WRITERS[topic]?.(log, contents, partition)
    topicBytes.set(topic, (topicBytes.get(topic) ?? 0) + log.sizeBytes)
    return { name: `${topic} ${partition}`, log }
  })
  const checkpoint = (file: string, valueOf: (log: LogFiles) => number): void =>
    writeCheckpoint(
      join(data, file),
      logs.map(({ name, log }) => `${name} ${valueOf(log)}`),
    )
  checkpoint('log-start-offset-checkpoint', () => FIRST_OFFSET)
  checkpoint('recovery-point-offset-checkpoint', (log) => log.endOffset)
  checkpoint('replication-offset-checkpoint', (log) => log.endOffset)
  checkpoint('log-size-checkpoint', (log) => log.sizeBytes)
  writeCheckpoint(join(data, 'cleaner-offset-checkpoint'), [`${PROFILES} 0 ${contents.cleanedEnd}`])
  return topicBytes
}

/** Appends a metadata entry that allocates the leader epochs and producer IDs used in the generated logs. */
async function ageMetadata(data: string, contents: Contents): Promise<void> {
  const [state = ''] = globSync(join(data, '__cluster_metadata', '*', 'quorum-state'))
  const stores = new LevelStoreFactory({ timers: new SystemTimers(new SystemClock()), log: new MemoryLogger() })
  const store = await call<RaftStore>((done) => stores.open(dirname(state), done))
  try {
    const { lastIndex, lastTerm: term } = await call<RaftStoreState>((done) => store.load(done))
    const entries = await call<readonly Entry[]>((done) => store.read(1, lastIndex, 16 * MIB, done))
    const payload = encodeBatch(agingRecords(entries, contents))
    const change: RaftWrite = { token: 1, append: [{ index: lastIndex + 1, term, kind: 'data', payload }] }
    await call<void>((done) => store.write(change, done))
  } finally {
    await call<void>((done) => store.close(done))
  }
}

function agingRecords(entries: readonly Entry[], { sizes, clickProducer }: Contents): MetadataRecord[] {
  const image = createImage()
  for (const { index, kind, payload } of entries) if (kind === 'data') image.apply(index, payload)
  const history = [...image.partitionsOf(1)].find(({ topic }) => topic === HISTORY)
  if (history === undefined) throw new Error(`the metadata log lacks the topic ${HISTORY}`)
  const { topicId, partition, leader, partitionEpoch } = history
  const epochs = { leaderEpoch: sizes.leaderEpochs, partitionEpoch: partitionEpoch + sizes.leaderEpochs }
  return [
    { name: 'partitionChange', value: { ...UNCHANGED, topicId, partition, leader, ...epochs } },
    { name: 'producerIds', value: { brokerId: 1, brokerEpoch: -1, nextProducerId: clickProducer + 1 } },
  ]
}

const UNCHANGED = {
  leaderRecovery: 0,
  isr: null,
  elr: null,
  lastKnownElr: null,
  directories: null,
  replicas: null,
  addingReplicas: null,
  removingReplicas: null,
  lastNonIsrElectionEpoch: -1,
  lostFromEpoch: -1,
  lostToEpoch: -1,
  keptEpochs: [],
  staleLeaderEpoch: 0,
  uncompared: [],
  rebuilding: [],
}

function call<T>(begin: (done: Done<T>) => void): Promise<T> {
  return promisify(begin)()
}
