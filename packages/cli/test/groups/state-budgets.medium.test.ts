import { setTimeout as sleep } from 'node:timers/promises'
import { limitState } from '@millrace/base'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

let cluster: TestCluster

const group = (...args: string[]): Promise<Ended> => run(['group', ...args, ...connectTo(cluster)])
const commit = (groupId: string, offset = 0): Promise<unknown> =>
  cluster.client.admin.groups.alterOffsets(groupId, [{ topic: 't', partition: 0, offset }])
const listed = async (...args: string[]): Promise<string[]> =>
  jsonLines<{ group: string }>(await group(...args, '--json'))
    .map((line) => line.group)
    .toSorted()

async function metric(name: string): Promise<number> {
  const lines = (await (await fetch(`${cluster.http[0]}/metrics`)).text()).split('\n')
  return Number(lines.find((line) => line.startsWith(`millrace_broker_${name} `))?.split(' ')[1])
}

beforeEach(async () => {
  cluster = await createTestCluster({ nodes: 1, http: true })
  await cluster.client.admin.createTopic({ name: 't', partitions: 1 })
})

afterEach(() => cluster.close())

it('a full budget refuses only new groups, until idle ones are pruned', async () => {
  for (const name of ['shop', 'app.1', 'app.2', 'apps']) await commit(name)
  const used = await metric('state_bytes{kind="groups"}')
  using limit = limitState(undefined, { groups: used })
  await expect(commit('new')).rejects.toMatchObject({ fix: expect.stringContaining('group prune') })
  await commit('shop', 1)
  expect(await metric('state_bytes{kind="groups"}')).toBe(used)
  expect(await metric('state_refusals_total{kind="groups"}')).toBe(1)

  expect(await group('prune', '*')).toMatchObject({ code: 0, stdout: '' })
  expect((await group('prune', 'app.*', '--idle-for', '0', '--dry-run')).stdout).toContain('Group app.2 will be')
  expect(await listed('prune', 'app.*', '--idle-for', '0')).toEqual(['app.1', 'app.2'])
  limit[Symbol.dispose]()
  await commit('new')
  expect(await listed('prune', '*', '--idle-for', '0')).toEqual(['apps', 'new', 'shop'])
  expect(await metric('state_bytes{kind="groups"}')).toBe(0)
})

it.each(['consumer', 'classic'] as const)('a full budget refuses a new group of the %s protocol', async (protocol) => {
  await commit('shop')
  using _ = limitState(undefined, { groups: await metric('state_bytes{kind="groups"}') })
  await using consumer = cluster.client.consumer({ group: 'new', topics: ['t'], protocol })
  await expect(consumer.run(() => {})).rejects.toMatchObject({ codeName: 'GROUP_MAX_SIZE_REACHED' })
})

it('lag monitoring leaves out the groups that have been idle longest, and counts them', async () => {
  for (const name of ['a', 'b', 'c', 'd', 'a']) await commit(name).then(() => sleep(5))
  using _ = limitState(80_000)
  expect(await listed('lag')).toEqual(['a', 'd'])
  expect((await group('lag')).stderr).toContain('left out 2 groups')
  expect((await group('lag', 'b')).stderr).toContain('Group b is not monitored')
  expect((await group('lag', 'a')).stderr).not.toContain('not monitored')
  expect(await metric('unmonitored_groups')).toBe(2)
})

it('a new transactional ID waits for room, while a known one restarts', async () => {
  const write = (transactionalId: string): Promise<unknown> =>
    cluster.client
      .producer({ transactionalId })
      .transaction((transaction) => transaction.send({ topic: 't', value: 'x' }))
  await write('known')
  const used = await metric('state_bytes{kind="transactional_ids"}')
  using limit = limitState(8 * used)
  const waiting = write('other')
  await expect
    .poll(() => metric('state_refusals_total{kind="transactional_ids"}'), { timeout: 20_000 })
    .toBeGreaterThan(0)
  await write('known')
  expect(await metric('state_bytes{kind="transactional_ids"}')).toBe(used)
  limit[Symbol.dispose]()
  await waiting
  expect(await metric('state_bytes{kind="transactional_ids"}')).toBe(2 * used)
})
