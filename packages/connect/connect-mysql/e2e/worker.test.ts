// Tests the first snapshot in a real worker, because its rows wait for a commit that only the worker can make.
import { HAS_SERVERS } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ask, create, startCluster, startTestWorker, statesOf } from '../../connect/test/workers.ts'
import { mysql } from '../src/connector.ts'
import { useDatabase } from './databases.ts'

const NEVER_MS = '450000'

describe.skipIf(!HAS_SERVERS)('a worker that commits rarely', () => {
  const database = useDatabase('mysql')
  let cluster: Awaited<ReturnType<typeof startCluster>>
  beforeAll(async () => void (cluster = await startCluster()))
  afterAll(() => cluster.close())

  it.each([
    ['disabled', 'poll', 'initial'],
    ['enabled', 'poll', 'when_needed'],
    ['enabled', 'connector', 'initial_only'],
    ['enabled', 'interval', 'initial'],
  ])('takes a first snapshot at once: exactly-once %s, boundary %s, mode %s', async (support, boundary, mode) => {
    const name = `${support}_${boundary}`
    await database.empty(name)
    await database.run(`USE ${name}`, 'CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (1), (2)')
    const properties = {
      'group.id': name,
      'exactly.once.source.support': support,
      'offset.flush.interval.ms': NEVER_MS,
    }
    await using worker = await startTestWorker(cluster, { connectors: [mysql], properties })
    const config = database.config(name, {
      'connector.class': 'mysql',
      'snapshot.mode': mode,
      'snapshot.locking.mode': 'extended',
      'transaction.boundary': boundary,
      'producer.override.transaction.timeout.ms': '900000',
    })
    await create(worker, name, config)
    const status = async () => JSON.stringify(await ask(worker, 'GET', `/connectors/${name}/status`))
    await expect.poll(status, { timeout: 20_000 }).toMatch(/reading changes|the snapshot is complete/)
    await ask(worker, 'PUT', `/connectors/${name}/pause`)
    await expect.poll(() => statesOf(worker, name)).toEqual(['PAUSED', 'PAUSED'])
    await ask(worker, 'PUT', `/connectors/${name}/resume`)
    await expect.poll(status, { timeout: 20_000 }).toMatch(/reading changes|the snapshot is complete/)
    expect(await status()).not.toContain('warning')
    expect(await cluster.records(`shop.${name}.t`, { count: 2 })).toHaveLength(2)
  })
})
