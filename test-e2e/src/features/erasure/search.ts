import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, createClient, text } from '@millrace/client'
import { range } from '../../harness/batches.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster, replicatedOn } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal } from '../../harness/program.ts'
import { APPLICATION, startWorkers } from './application.ts'
import { erase, millrace } from './command.ts'
import { filesWith } from './files.ts'

const ERASED = 'Ada Lovelace'
const METADATA = '__cluster_metadata'
const WAIT_MS = 120_000
const CONFIGS = {
  plain: {},
  compacted: { 'cleanup.policy': 'compact' },
  tiered: { 'remote.storage.enable': 'true', 'local.retention.ms': '1' },
}
const TOPICS = Object.keys(CONFIGS)
const RECORDS_PER_TOPIC = 1000
const KINDS_OF_FILE = [
  'journal-',
  'plain-',
  'compacted-',
  'remote-log-cache',
  '.pack',
  'days-changelog',
  'moved-repartition',
  'copy-',
  '.ldb',
  'first',
  'second',
  'snapshots',
]
const SETTINGS = [
  ...replicatedOn(3),
  ...FEW_INTERNAL_PARTITIONS,
  'remote.log.owner.lease.ms=10000',
  'remote.log.roll.ms=1000',
  'remote.log.manager.task.interval.ms=200',
  'log.retention.check.interval.ms=200',
  'backup.interval.ms=2000',
]

/** Erases one person from three nodes, two workers and a bucket, and searches all files, also after a restore. */
export async function searchAfterErasure(
  directory: string,
  { isRecovering }: { isRecovering: boolean },
  say: (text: string) => void,
): Promise<boolean> {
  const bucket = join(directory, 'bucket')
  const url = pathToFileURL(bucket).href
  const cluster = await prepareCluster(3, [...SETTINGS, `remote.log.storage.url=${url}`])
  await using _ = { [Symbol.asyncDispose]: () => cluster.close() }
  cleanAtSignal(() => cluster.close())
  await cluster.startAll()
  const disks = cluster.nodes.map(({ data }) => data)
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await fill(client)
  const workerFiles = join(directory, 'workers')
  await using workers = await startWorkers(cluster.bootstrap, workerFiles)
  const keptState = await waitFor('the workers to process all records', WAIT_MS, async () => {
    const entries = await workers.entries().catch(() => [])
    return entries.length === 2 * RECORDS_PER_TOPIC ? entries.filter((entry) => !entry.includes(ERASED)) : null
  })
  await waitFor('a snapshot', WAIT_MS, () => filesWith(ERASED, [join(workerFiles, 'snapshots')]).at(0) ?? null)
  await waitFor('the tiered segments to leave the disks', WAIT_MS, () =>
    filesWith(ERASED, disks).some((path) => /tiered-\d\/\d+\.log$/.test(path)) ? null : true,
  )
  const kept = (await readAll(client)).filter((line) => !line.includes(ERASED))
  const { takenAt } = await client.admin.backUpCluster()
  const before = filesWith(ERASED, [...disks, bucket, workerFiles])
  for (const kind of KINDS_OF_FILE)
    assert(
      before.some((path) => path.includes(kind)),
      `the search finds the person in no file like ${kind}`,
    )
  say(`${before.length} files have the person.`)
  const olderMetadata = join(directory, 'metadata')
  if (isRecovering) cpSync(join(cluster.node(1).data, METADATA), olderMetadata, { recursive: true })

  const named = [...TOPICS.flatMap((topic) => ['--topic', topic]), '--application', APPLICATION]
  say(await erase(cluster.bootstrap, [...named, '--prefix', 'ada/']))
  assert.deepEqual(filesWith(ERASED, [workerFiles]), [])
  // The erasure of an input uploads its packs again, with the records of topics whose erasure is requested later.
  const earlier = [...before, ...filesWith(ERASED, [join(bucket, 'points')])]
  const erasures = (await client.admin.describeErasures()).length
  const check = async (reader: Client): Promise<void> => {
    assert.deepEqual(filesWith(ERASED, disks), [])
    assert.deepEqual(await readAll(reader), kept)
    await using restarted = await startWorkers(cluster.bootstrap, workerFiles)
    assert.deepEqual(await waitFor('the state', WAIT_MS, () => restarted.entries().catch(() => null)), keptState)
    assert.deepEqual(filesWith(ERASED, [...disks, workerFiles]), [])
    const objects = filesWith(ERASED, [bucket])
    assert.deepEqual(
      objects.filter((path) => !earlier.includes(path)),
      [],
    )
    say(
      `No file of a node or worker has the person, and ${objects.length} earlier objects do. ${kept.length} records and ${keptState.length} state entries are unchanged.`,
    )
  }
  await workers[Symbol.asyncDispose]()
  await check(client)
  await client.admin.backUpCluster()

  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
  say(
    isRecovering ? 'Recovering from a node that has missed the erasure' : 'Restoring the point from before the erasure',
  )
  for (const disk of disks.slice(isRecovering ? 1 : 0)) rmSync(disk, { recursive: true })
  if (isRecovering) await recover(cluster.node(1), olderMetadata)
  await cluster.startAll()
  await using restored = createClient({ bootstrap: cluster.bootstrap })
  if (!isRecovering) await restored.admin.restoreCluster(url, { at: takenAt })
  await check(restored)
  await waitFor('the receipts of the restored cluster', WAIT_MS, async () => {
    const finished = (await restored.admin.describeErasures()).filter(({ finishedAt }) => finishedAt !== null)
    return finished.length === erasures ? true : null
  })
  await check(restored)

  say('Letting the earlier restore points expire')
  await expirePoints(cluster, bucket)
  await check(restored)
  return true
}

async function expirePoints(cluster: Awaited<ReturnType<typeof prepareCluster>>, bucket: string): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGTERM')))
  for (const node of cluster.nodes)
    node.overrides = () => ['backup.retention.ms=1000', 'remote.log.sweep.interval.ms=1000']
  await cluster.startAll()
  await waitFor(
    'the last object with the person to go',
    WAIT_MS,
    () => {
      assert.deepEqual(filesWith(ERASED, [bucket]), [])
      return true
    },
    1_000,
  )
}

async function recover({ data, configFile }: { data: string; configFile: string }, metadata: string): Promise<void> {
  rmSync(join(data, METADATA), { recursive: true })
  cpSync(metadata, join(data, METADATA), { recursive: true })
  await millrace(['cluster', 'recover', '--yes', '--config', configFile])
}

/** Writes with each codec, plainly and in transactions. Keys are unique, so that compaction removes nothing. */
async function fill(client: Client): Promise<void> {
  await client.admin.createTopics(Object.entries(CONFIGS).map(([name, configs]) => ({ name, partitions: 2, configs })))
  let count = 0
  const records = () =>
    TOPICS.flatMap((topic) =>
      range(100).map((at) => {
        const [key, value] = at % 10 === 0 ? ['ada', ERASED] : [`other-${at}`, 'Grace Hopper']
        return { topic, key: `${key}/${count++}`, value: `${value} ${count}` }
      }),
    )
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    await using plain = client.producer({ compression })
    await using transactional = client.producer({ compression, transactionalId: compression })
    await plain.sendAll(records())
    await transactional.transaction((transaction) => transaction.sendAll(records()))
  }
}

/** Returns all records except tombstones, with their offsets. */
async function readAll(client: Client): Promise<string[]> {
  const lines: string[] = []
  const consumer = client.consumer({ assign: TOPICS.map((topic) => ({ topic })), until: 'end', key: text, value: text })
  for await (const { topic, partition, offset, timestamp, key, value } of consumer)
    if (value !== null) lines.push(`${topic}-${partition}@${offset} ${timestamp} ${key}=${value}`)
  return lines.toSorted()
}
