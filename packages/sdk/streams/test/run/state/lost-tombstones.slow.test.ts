import { text } from '@millrace/client'
import { streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import { LOG } from '../application.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

it.each([
  [0, 'records'],
  [2, 'records'],
  [2, 'transactions'],
])('a table keeps a row that retention removed, after a day with %i unread %s', async (unread, kind) => {
  const users = { records: [{ key: 'ada', value: 'Ada' }] }
  await using cluster = await startCluster({ topics: { users }, timeoutMs: 30_000 })
  const app = streams('shop')
  app.table('users', { value: text }).to('out')
  const options = { stateDir: await stateFolder(), log: LOG }
  await using first = await startWorker(cluster, app, options)
  await cluster.records('out', { count: 1 })
  await first.close()
  await cluster.client.admin.deleteRecords('users', 0, 1)
  await cluster.client.admin.alterTopicConfigs('users', { 'cleanup.policy': 'compact' })
  const bob = { key: 'bob', value: 'Bob', timestamp: Date.now() }
  await using producer = cluster.client.producer({ transactionalId: 'users' })
  for (let sent = 0; sent < unread; sent++)
    if (kind === 'records') await cluster.send('users', [bob])
    else await producer.transaction((transaction) => transaction.send({ topic: 'users', ...bob }))
  const { now } = Date
  using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + 86_400_000)
  await using second = await startWorker(cluster, app, options)
  await expect.poll(() => second.tasks, { timeout: 30_000 }).toMatchObject([{ state: 'running' }])
  await cluster.send('users', [bob])
  const results = await cluster.records('out', { count: unread + 2 })
  expect(results.map(({ value }) => value)).toEqual(['Ada', ...Array<string>(unread + 1).fill('Bob')])
})

it.each(['rewrites', 'keeps'])('deletes no row that retention may have removed, and the user %s them', async (way) => {
  await using cluster = await startCluster({ topics: { users: {} }, properties: { 'log.cleaner.backoff.ms': '100' } })
  const { now } = Date
  await cluster.send(
    'users',
    Object.entries({ expired: 20, kept: 10, deleted: 30 }).map(([key, at]) => ({
      key,
      value: key,
      timestamp: now() - 100 + at,
    })),
  )
  const app = streams('shop')
  app.table('users', { value: text }).to('out')
  const options = { stateDir: await stateFolder(), log: { ...LOG, warn: vi.fn<typeof LOG.warn>() } }
  await using first = await startWorker(cluster, app, options)
  await cluster.records('out', { count: 3 })
  await first.close()
  await cluster.client.admin.deleteRecords('users', 0, 1)
  const eager = { 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '1' }
  await cluster.client.admin.alterTopicConfigs('users', { 'cleanup.policy': 'compact', ...eager })
  await cluster.send('users', [{ key: 'deleted', value: null }])
  const keysAfterAnother = async (): Promise<unknown[]> => {
    await cluster.send('users', [{ key: 'new', value: 'new' }])
    return (await cluster.records('users')).map(({ key }) => key)
  }
  await expect.poll(keysAfterAnother).not.toContain('deleted')
  using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + 86_400_000)
  await cluster.client.admin.alterTopicConfigs('users', { 'delete.retention.ms': '86400000' })
  const problem = /keeps 2 rows .*deleted.*expired.*cannot tell/
  await expect(startWorker(cluster, app, options).then(({ finished }) => finished)).rejects.toThrow(problem)
  if (way === 'rewrites') await cluster.send('users', [{ key: 'expired', value: 'expired', timestamp: now() }])
  else {
    await using _keeping = await startWorker(cluster, app, { ...options, keepRows: ['users'] })
    await cluster.records('out', { count: 4 })
  }
  await cluster.send('users', [{ key: 'deleted', value: null, timestamp: now() }])
  await using last = await startWorker(cluster, app, options)
  const deleted = async (): Promise<unknown[]> =>
    (await cluster.records('out')).filter(({ value }) => value === null).map(({ key }) => key)
  await expect.poll(deleted).toEqual(['deleted'])
  expect(await last.store('users').get('expired')).toBe('expired')
  expect(options.log.warn.mock.calls.some(([, message]) => problem.test(message))).toBe(way === 'keeps')
})
