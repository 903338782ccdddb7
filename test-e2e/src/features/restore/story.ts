import assert from 'node:assert/strict'
import type { Client, RestoredPartition, RestoreReport } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { Site } from './site.ts'

const TOPIC = 'orders'
const PARTITIONS = [0, 1, 2]
const PLACES = PARTITIONS.map((partition) => ({ topic: TOPIC, partition }))
const BEHIND = 500
const UNTIERED_RECORDS = 7
const WAIT_MS = 120_000

/** The acknowledged records of each partition, by offset. */
type Ledger = { readonly value: string; readonly ackedAt: number }[][]
type Say = (text: string) => void

export interface RestoreResult {
  readonly acknowledged: number
  readonly restored: number
  /** As the report has it. */
  readonly missing: number
  /** The other lost records, all of which were written after the report's count. */
  readonly uncounted: number
  readonly seconds: number
}

/** Loses a cluster twice. Rejects at the first difference. */
export async function loseAndRestore(records: number, say: Say): Promise<readonly RestoreResult[]> {
  await using site = await Site.prepare()
  await site.cluster.startAll()
  await furnish(site)
  const ledger: Ledger = PARTITIONS.map(() => [])
  const results: RestoreResult[] = []
  for (const round of [1, 2]) {
    say(`round ${round}: writing ${records} records`)
    const before = await live(site, ledger, records)
    say('killing and wiping all nodes')
    await site.wipe()
    say(await site.restore('--dry-run'))
    const startedAt = performance.now()
    const report = JSON.parse(await site.restore('--json')) as RestoreReport
    const seconds = Math.round(performance.now() - startedAt) / 1000
    const result = { ...checkReport(report, ledger), seconds }
    assert.deepEqual(await stateOf(site), before)
    say('ok: topic IDs, settings, ACLs, users, quotas, schemas, group offsets and the compacted topic are the same')
    await checkRecords(site, ledger)
    say('ok: a user logs in, the records are equal, groups continue, and new records follow the restored ones')
    say(
      `ok: of ${result.acknowledged} records, ${result.restored} were restored in ${seconds} s; ${result.missing} are missing as printed, and ${result.uncounted} were written after the count\n`,
    )
    results.push(result)
  }
  site.hasFailed = false
  return results
}

async function furnish(site: Site): Promise<void> {
  await using client = site.client()
  const { admin } = client
  const configs = {
    'remote.storage.enable': 'true',
    'segment.bytes': '1048576',
    'local.retention.bytes': '1',
    'retention.ms': '-1',
  }
  await admin.createTopics([
    { name: TOPIC, partitions: PARTITIONS.length, configs },
    { name: 'prices', partitions: 1, configs: { 'cleanup.policy': 'compact' } },
  ])
  await admin.configs.alter([{ type: 'broker', name: '', changes: { 'message.max.bytes': '900000' } }])
  await admin.scram.set(['ann', 'admin'].map((user) => ({ user, mechanism: 'SCRAM-SHA-256', password: 'secret' })))
  await admin.quotas.alter([{ entity: { user: 'ann' }, quotas: { producer_byte_rate: 1_000_000 } }])
  const reads = { principal: 'User:ann', operation: 'read' } as const
  await admin.acls.create([
    { ...reads, resourceType: 'topic', resourceName: TOPIC },
    { ...reads, resourceType: 'group', resourceName: '*' },
  ])
  for (const type of ['int', 'long'])
    await waitFor('the registry', 40_000, () =>
      site.registry('/subjects/orders-value/versions', { schema: `"${type}"` }),
    )
}

/** Uses the cluster until just before its loss, and returns its state. */
async function live(site: Site, ledger: Ledger, records: number): Promise<unknown> {
  await using client = site.client()
  const { admin } = client
  const starts = ledger.map(({ length }) => length)
  await write(client, ledger, records)
  const producer = client.producer()
  for (let at = 0; at < UNTIERED_RECORDS; at++)
    await producer.send({ topic: 'prices', key: String(at), value: 'price' })
  await admin.groups.alterOffsets(
    'behind',
    PLACES.map((place) => ({ ...place, offset: BEHIND })),
  )
  await admin.groups.alterOffsets(
    'current',
    PLACES.map((place, at) => ({ ...place, offset: ledger[at]?.length ?? 0 })),
  )
  await waitFor('uploads', WAIT_MS, async () => {
    const uploaded = await admin.partitionOffsets(PLACES, 'latest-tiered')
    return uploaded.every((offset, at) => (offset ?? 0) > (starts[at] ?? 0) + BEHIND) ? true : null
  })
  await admin.backUpCluster()
  const state = await stateOf(site)
  await write(client, ledger, 30)
  return state
}

async function write(client: Client, ledger: Ledger, count: number): Promise<void> {
  const producer = client.producer()
  const send = async (partition: number): Promise<void> => {
    const value = crypto.randomUUID().padEnd(1000, '.')
    const { offset } = await producer.send({ topic: TOPIC, partition, value })
    assert.equal(ledger[partition]?.push({ value, ackedAt: Date.now() }), offset + 1, 'offsets have no gap')
  }
  for (let from = 0; from < count; from += 300)
    await Promise.all(Array.from({ length: Math.min(300, count - from) }, (_, at) => send(at % PARTITIONS.length)))
}

async function stateOf(site: Site): Promise<unknown> {
  await using client = site.client()
  const { admin } = client
  const topics = await admin.describeTopics([TOPIC, 'prices', '_schemas'])
  return {
    topics: topics.map(({ topicId, partitions }) => [topicId, partitions.map(({ replicas }) => replicas.length)]),
    settings: await Promise.all(topics.map(({ name }) => admin.topicConfigs(name))),
    security: [await admin.acls.list(), await admin.scram.list(), await admin.quotas.list()],
    prices: await admin.offsets('prices', 0),
    offsets: await admin.groups.offsetsOfAll(['behind', 'current']),
    schemas: await site.registry('/schemas'),
  }
}

/** Also cuts the ledger where the report says that the partitions end. */
function checkReport(report: RestoreReport, ledger: Ledger): Omit<RestoreResult, 'seconds'> {
  assert.deepEqual(report.damage, [])
  assert.partialDeepStrictEqual(partitionsOf(report, 'prices'), [{ missing: 0 }])
  const result = { acknowledged: ledger.flat().length, restored: 0, missing: 0, uncounted: 0 }
  for (const { partition, endOffset, missing, countedAt } of partitionsOf(report, TOPIC)) {
    const lost = ledger[partition]?.splice(endOffset) ?? []
    assert(
      lost.every(({ ackedAt }) => ackedAt >= (report.pointAt ?? Infinity)),
      'all that was acknowledged before the point is restored',
    )
    assert(missing <= lost.length, 'no more is printed than is missing')
    assert(
      lost.slice(missing).every(({ ackedAt }) => ackedAt >= (countedAt ?? Infinity)),
      'all that was acknowledged before the count is printed',
    )
    result.restored += endOffset
    result.missing += missing
    result.uncounted += lost.length - missing
  }
  return result
}

async function checkRecords(site: Site, ledger: Ledger): Promise<void> {
  await using client = site.client()
  await using ann = site.login('ann', 'secret')
  const ends = ledger.map(({ length }) => length)
  assert.deepEqual(await client.admin.partitionOffsets(PLACES, 'latest'), ends)
  await assert.rejects(ann.admin.describeTopic('prices'), /authoriz/i)
  const committed = await client.admin.groups.offsets('current')
  await write(client, ledger, 300)
  const starts = {
    [crypto.randomUUID()]: ends.map(() => 0),
    behind: ends.map(() => BEHIND),
    current: committed.map(({ offset }) => offset),
  }
  for (const [group, next] of Object.entries(starts)) {
    await using consumer = ann.consumer({
      group,
      topics: [TOPIC],
      from: 'earliest',
      signal: AbortSignal.timeout(WAIT_MS),
    })
    for await (const { partition, offset, value } of consumer) {
      assert.equal(offset, next[partition], `the next offset of group ${group}`)
      assert.equal(Buffer.from(value ?? []).toString(), ledger[partition]?.[offset]?.value)
      next[partition] = offset + 1
      if (ledger.every(({ length }, at) => next[at] === length)) break
    }
    assert.deepEqual(
      next,
      ledger.map(({ length }) => length),
    )
  }
}

function partitionsOf({ topics }: RestoreReport, topic: string): readonly RestoredPartition[] {
  return topics.find(({ name }) => name === topic)?.partitions ?? assert.fail(`the report lacks ${topic}`)
}
