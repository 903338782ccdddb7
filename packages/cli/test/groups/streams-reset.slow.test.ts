import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { count, streams } from '@millrace/streams'
import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

it('previews, confirms and resets a stopped application', async () => {
  const records = ['a', 'a', 'a'].map((key) => ({ key, value: '1' }))
  await using cluster = await createTestCluster({ secured: true, topics: { orders: { records }, counts: {} } })
  const stateDir = await mkdtemp(join(tmpdir(), 'millrace-reset-'))
  onTestFinished(() => rm(stateDir, { recursive: true, force: true }))
  const { admin } = cluster.client
  const login = await cluster.addApplication({ kind: 'streams', name: 'shop', topics: ['orders'], outputs: ['counts'] })
  const reset = (...args: string[]): Promise<Ended> => run(['streams', 'reset', ...args, ...connectTo(login)])
  const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) as string })
  const app = streams('shop')
  app.stream('orders').aggregate('totals', { n: count() }).to('counts')
  expect(await reset('shop', '--yes')).toMatchObject(failure('The streams application shop does not exist'))

  await using worker = await app.run({ ...login.connection, stateDir })
  await cluster.records('counts', { count: 3 })
  expect(await reset('shop', '--yes')).toMatchObject(failure('it has 1 running worker'))
  await worker.close()

  await admin.deleteRecords('orders', 0, 1)
  const deleted = ['shop-topology-offsets', 'shop-totals-changelog', 'shop-topology']
  expect(jsonLines(await reset('shop', '--dry-run', '--json'))).toEqual([
    {
      dryRun: true,
      effects: [
        'shop will lose all its state and offsets. Its group and these topics will be deleted:',
        ...deleted.map((topic) => `  ${topic}`),
        'At its next start, it will read orders again.',
        'orders no longer has its oldest records, so the state from these cannot be computed again. Start with the option from: a worker refuses to replace complete results with incomplete ones.',
        'Its results stay in counts, and will be written there again.',
      ],
    },
  ])
  expect(await reset('shop')).toMatchObject(failure('add --yes'))
  expect(await reset('shop', '--yes')).toMatchObject(failure('--group shop'))
  expect(await admin.groups.offsets('shop')).toMatchObject([{ offset: 3 }])

  const principal = `User:${login.user}`
  await admin.acls.create([{ resourceType: 'group', resourceName: 'shop', principal, operation: 'delete' }])
  expect(jsonLines(await reset('shop', '--yes', '--json'))).toEqual([{ application: 'shop', deleted, kept: [] }])
  await expect(app.run({ ...login.connection, stateDir })).rejects.toThrow('shop was reset')
  await using again = await app.run({ ...login.connection, stateDir, until: 'end', onOutOfRange: 'earliest' })
  await again.finished
  expect((await cluster.records('counts')).slice(3).map(({ value }) => value)).toEqual(['{"n":1}', '{"n":2}'])
})
