import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import type { SourceConnector } from '../src/connector.ts'
import { NOTHING, type SourceRecord } from '../src/record.ts'
import { STRING } from '../src/schema.ts'
import { create, startCluster, startTestWorker } from './workers.ts'

/** Writes one record for each entry of `keys` to its topic. The key `-` stands for none. */
const changelog: SourceConnector = {
  kind: 'source',
  name: 'changelog',
  version: '1',
  config: { topic: { type: 'STRING', doc: '' }, keys: { type: 'LIST', doc: '' } },
  isChangelog: ({ topic }) => topic !== 'events',
  createTask() {
    let records: SourceRecord[] = []
    return {
      start({ config }) {
        records = (config['keys'] as readonly string[]).map((key, at) => ({
          topic: String(config['topic']),
          key: key === '-' ? NOTHING : { schema: STRING, value: key },
          value: { schema: STRING, value: 'row' },
          sourcePartition: {},
          sourceOffset: { at },
        }))
      },
      poll: () => sleep(50, records.splice(0, 1)),
    }
  },
}

it('a new changelog is compacted while its records have keys, unless the user has decided otherwise', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await using worker = await startTestWorker(cluster, { connectors: [changelog] })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'existing' })
  const hoist = { transforms: 'own', 'transforms.own.type': 'HoistField$Key', 'transforms.own.field': 'id' }
  for (const [topic, keys, settings, policy] of [
    ['rows', 'a', {}, 'compact'],
    ['events', 'a', {}, 'delete'],
    ['existing', 'a', {}, 'delete'],
    ['retained', 'a', { 'topic.creation.default.retention.ms': '3600000' }, 'delete'],
    ['transformed', 'a', hoist, 'delete'],
    ['keyless', '-,a', {}, 'delete'],
    ['unkeyed', 'a,-', {}, 'delete'],
  ] as const) {
    await create(worker, topic, { 'connector.class': 'changelog', topic, keys, ...settings })
    await expect.poll(() => cluster.records(topic)).toHaveLength(keys.split(',').length)
    const found = (await admin.topicConfigs(topic)).find(({ name }) => name === 'cleanup.policy')
    expect([topic, found?.value]).toEqual([topic, policy])
  }
})
