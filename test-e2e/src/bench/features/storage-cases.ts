import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createClient } from '@millrace/client'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import type { Run, Suite } from './case.ts'
import { orderRecords } from './orders.ts'
import { KCAT_COPYING } from './peers.ts'
import { finished, NODE, type Site, write } from './site.ts'

const SMALL_SEGMENTS = { 'segment.bytes': String(4 << 20), 'segment.ms': '100' }
const PROMPT = [
  'log.cleaner.backoff.ms=100',
  'remote.log.manager.task.interval.ms=100',
  'log.retention.check.interval.ms=100',
]

/** Appends a record that is late enough to close the active segment. */
function roll(site: Site, topic: string): Promise<void> {
  return write(site.client, topic, [{ key: 'last', value: '', timestamp: Date.now() + 60_000 }])
}

const compaction: Run = async ({ site, n, timed }) => {
  const records = orderRecords(n)
  const topic = await site.topic(records, { partitions: 1, configs: SMALL_SEGMENTS })
  await roll(site, topic)
  const keys = new Set(records.map(({ key }) => key)).size + 1
  const bytes = async (): Promise<number> => {
    const replicas = (await site.client.admin.logDirs.describe()).flatMap((directory) => directory.replicas)
    return replicas.find((replica) => replica.topic === topic)?.bytes ?? NaN
  }
  const before = await bytes()
  await timed(async () => {
    await site.client.admin.alterTopicConfigs(topic, { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' })
    await finished('the compaction', async () => (await bytes()) < before / 2 && (await site.count(topic)) === keys)
  })
  return (await site.end(topic)) - 1
}

const tiering: Run = async ({ site, n, timed }) => {
  const topic = await site.topic(site.records(n), { partitions: 1, configs: SMALL_SEGMENTS })
  const { admin } = site.client
  await roll(site, topic)
  return timed(async () => {
    await admin.alterTopicConfigs(topic, { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' })
    await finished('the upload', async () => Number(await admin.topicOffsets(topic, 'earliest-local')) >= n)
    return (await site.count(topic)) - 1
  })
}

const backup: Run = async ({ site, n, timed }) => {
  const topic = await site.topic(site.records(n), { configs: { 'backup.enable': 'true' } })
  const as = site.name()
  await timed(async () => {
    await site.client.admin.backUpCluster()
    await site.client.admin.restoreTopic(topic, { as })
  })
  site.afterTrial(() => site.client.admin.deleteTopic(as))
  return site.count(as)
}

const erasure: Run = async ({ site, n, timed }) => {
  const records = orderRecords(n)
  const keys = [...new Set(records.map(({ key }) => key))].filter((key) => key.endsWith('07') || key === 'c-0')
  const topic = await site.topic(records)
  const { admin } = site.client
  await timed(async () => {
    const { id } = await admin.erase({ topic, keys })
    await finished(
      'the erasure',
      async () => typeof (await admin.describeErasures({ ids: [id] }))[0]?.finishedAt === 'number',
    )
  })
  const erased = new Set(keys)
  return (await site.count(topic)) + records.filter(({ key }) => erased.has(key)).length
}

export const TIERS: Suite = {
  settings: (directory) => [
    ...PROMPT,
    `remote.log.storage.url=file://${mkdtempSync(join(directory, 'bucket'))}`,
    'log.backup.enable=false',
    'backup.interval.ms=3600000',
  ],
  cases: [
    { name: 'backup and restore of a topic', via: 'library', items: 30_000, run: backup, peer: KCAT_COPYING },
    { name: 'tiering, upload and read', via: 'library', items: 10_000, run: tiering, peer: KCAT_COPYING },
  ],
}

/** The properties file of the cluster that the migration copies from. */
let source = { file: '', bootstrap: [] as readonly string[] }

const migration: Run = async ({ site, n, timed }) => {
  await using client = createClient({ bootstrap: source.bootstrap })
  const name = site.name()
  await client.admin.createTopic({ name, partitions: 3 })
  await write(client, name, site.records(n))
  await timed(async () => {
    await site.cli(['migrate', 'start', name, '--from', source.file])
    await finished('the copy', async () => (await site.end(name)) >= n)
  })
  const count = await site.count(name)
  await site.client.admin.deleteTopic(name)
  await client.admin.deleteTopic(name)
  return count
}

export const LOGS: Suite = {
  async settings(directory, stack) {
    const { bootstrap } = stack.adopt(await startCluster(1, [], NODE), (cluster) => cluster.close())
    source = { file: join(directory, 'source.properties'), bootstrap }
    writeFileSync(source.file, `bootstrap.servers=${bootstrap.join()}\n`)
    return [...PROMPT, `migration.source.config=${source.file}`]
  },
  cases: [
    { name: 'compaction', via: 'library', items: 20_000, run: compaction, peer: KCAT_COPYING },
    { name: 'erasure', via: 'library', items: 20_000, run: erasure, peer: KCAT_COPYING },
    { name: 'migration', via: 'CLI', items: 20_000, run: migration, peer: KCAT_COPYING },
  ],
}
