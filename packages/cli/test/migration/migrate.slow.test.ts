import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ZERO_UUID } from '@millrace/base'
import { createTestCluster, freePorts, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { expectIntactReplicas } from '../../../node/testing/test/intact-replicas.ts'
import { connectTo, type Ended, jsonLines, propertiesFile, run } from '../command.ts'

let directory: string
let source: TestCluster
let target: TestCluster
let from: string

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'millrace-migrate-'))
  source = await createTestCluster()
  await source.addApplication({ user: 'mover', kind: 'migration-back', topics: ['*'] })
  from = propertiesFile(await source.addApplication({ user: 'mover', kind: 'migration', topics: ['*'] }))
  if (process.env['MILLRACE_TEST_SECURED'] === '1')
    await source.client.admin.acls.create([
      { principal: 'User:mover', resourceType: 'topic', resourceName: '*', operation: 'alter-configs' },
    ])
  target = await createTestCluster({ http: true, properties: { 'migration.source.config': from } })
})
afterAll(async () => {
  await Promise.all([source.close(), target.close()])
  rmSync(directory, { recursive: true })
})

function without(...args: string[]): Promise<Ended> {
  return run(['migrate', ...args, ...connectTo(target)])
}

function migrate(...args: string[]): Promise<Ended> {
  return without(...args, '--from', from)
}

it.for(['verify', 'promote', 'back'])('%s fails in a cluster without mirror topics', async (command) => {
  expect(await migrate(command)).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('This cluster has no topics copied'),
  })
})

it('moves topics and groups, verifies them, and brings new records back', async () => {
  await source.client.admin.createTopic({ name: 'orders', partitions: 2 })
  await source.client.admin.createTopic({ name: 'prices', configs: { 'cleanup.policy': 'compact' } })
  await source.send(
    'orders',
    Array.from({ length: 40 }, (_, at) => ({ value: `order ${at}`, partition: at % 2 })),
  )
  await source.send('prices', [
    { key: 'apple', value: '1' },
    { key: 'pear', value: '2' },
    { key: 'apple', value: null },
  ])
  await source.client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 5 }])

  expect((await migrate('plan')).stdout).toMatch(/^2 topics, 3 partitions, .*\n/)
  expect((await migrate('plan', '--prefix', 'eu.', 'ord*')).stderr).toBe(
    "Next: millrace migrate start --prefix eu. 'ord*'\n",
  )
  expect((await migrate('plan', '--json', 'orders', 'ordres')).code).toBe(1)
  expect((await migrate('start')).stdout).toBe('2 copies created, 0 there already.\n')
  expect((await migrate('start', 'ord*')).stdout).toBe('0 copies created, 1 there already.\n')
  await expect
    .poll(async () => (await migrate('status')).stdout)
    .toMatch(/orders +orders +2 +0 +\d+ s +in step\nprices .* in step\n\nGROUP +STATE\nbilling +ready/)
  await expect.poll(async () => (await without('status')).stderr).toMatch(/^Move the groups/)
  expect((await migrate('verify')).stdout).toBe('3 partitions with 43 records compared: all are the same.\n')

  expect((await migrate('promote', '--dry-run')).stdout).toBe('Nothing blocks the promotion.\n')
  expect((await migrate('promote')).stdout).toBe('Promoted 2 topics. 1 group can resume here.\n')
  expect((await migrate('promote', 'ord*')).stdout).toBe('1 topic had been promoted before.\n')
  expect((await migrate('status')).stdout).toContain('promoted')
  const read: string[] = []
  for await (const { partition, offset } of target.client.consumer({ group: 'billing', topics: ['orders'] })) {
    read.push(`${partition}/${offset}`)
    if (read.length === 35) break
  }
  expect(read).toContain('0/5')
  expect(read).not.toContain('0/4')

  await target.send('orders', [{ value: 'new', partition: 1 }])
  expect(jsonLines(await migrate('back', '--json'))).toEqual([
    { records: 1, groups: ['billing'], reading: [], problems: [] },
  ])
  expect(await source.client.admin.offsets('orders', 1)).toEqual({ earliest: 0, latest: 21 })
  expect((await migrate('verify', 'orders')).code).toBe(0)
  await expectIntactReplicas(target.client)
})

it('fails to bring a group back that still has a member here', async () => {
  await source.client.admin.createTopic({ name: 'trial' })
  await source.send('trial', [{ value: 'one' }, { value: 'two' }])
  await migrate('start', 'trial')
  const consumer = target.client.consumer({ group: 'testers', topics: ['trial'], from: 'earliest' })
  for await (const _ of consumer) {
    await consumer.commit()
    expect(await migrate('back', 'trial')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('still has members'),
    })
    // The command also fails without a topic argument, even though other topics have been promoted.
    expect((await migrate('back')).code).toBe(1)
    break
  }
  expect((await migrate('back', 'trial')).code).toBe(0)
})

it('warns of groups that would not resume where they are at the source', async () => {
  const commit = (group: string, offset: number): Promise<void> =>
    source.client.admin.groups.alterOffsets(group, [{ topic: 'late', partition: 0, offset }])
  await source.client.admin.createTopic({ name: 'late' })
  await source.send('late', [{ value: 'one' }, { value: 'two' }])
  for (const group of ['ahead', 'replay']) await commit(group, 1)
  await migrate('start', 'late')
  await expect.poll(async () => (await migrate('promote', 'late')).code).toBe(0)
  await commit('ahead', 2)
  await commit('replay', 0)
  const { stderr } = await migrate('promote', 'late')
  expect(stderr).toContain('Group ahead is further at the source')
  expect(stderr).toContain('Group replay was set back at the source')
})

it('promotes only the named copy when the source is lost, however often the command is repeated', async () => {
  await source.client.admin.createTopics([{ name: 'lost-1' }, { name: 'lost-2' }])
  await migrate('start', 'lost-*')
  for (let times = 0; times < 2; times++) await migrate('promote', '--source-is-lost', '--yes', 'lost-1')
  const { stdout } = await migrate('status')
  expect(stdout).toMatch(/lost-1 .* promoted\n/)
  expect(stdout).toMatch(/lost-2 .* (copying|in step|unknown)\n/)
})

it('prints where the mirror topics end when the source is lost, and does not make up what no node has reported', async () => {
  await source.client.admin.createTopic({ name: 'ends', partitions: 2 })
  await source.send('ends', [{ value: 'one', partition: 1 }])
  await migrate('start', 'ends')
  await expect.poll(async () => (await without('status')).stdout).toMatch(/ends .* in step/)
  await expect.poll(() => target.client.admin.offsets('ends', 1)).toMatchObject({ latest: 1 })
  const lost = ['promote', '--source-is-lost', '--dry-run', 'ends']
  expect(jsonLines(await without(...lost, '--json'))).toEqual([
    {
      topic: 'ends',
      ends: [0, 1],
      logEnds: [0, 1],
      isSettled: true,
      missing: 0,
      since: expect.stringMatching(/^\d{4}-.*Z$/),
    },
  ])
  const [unused] = await freePorts(1)
  expect((await without(...lost, '--http', `127.0.0.1:${unused}`)).stdout).toBe(
    'ends: the nodes do not know how much is missing. The partitions have all records below these offsets: 0:0 1:1\n',
  )
})

it('does not count the records of a transaction that the promotion aborts as present', async () => {
  await source.client.admin.createTopic({ name: 'open' })
  await source.send('open', [{ value: 'kept' }])
  await migrate('start', 'open')
  await source.client.producer({ transactionalId: 'shop' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'open', value: 'aborted here' })
    await expect
      .poll(() => target.client.admin.partitionOffsets([{ topic: 'open', partition: 0 }], 'latest'))
      .toEqual([2])
    const lost = ['promote', '--source-is-lost', '--yes', 'open']
    expect(jsonLines(await without(...lost, '--dry-run', '--json'))).toMatchObject([{ ends: [2], stableEnds: [1] }])
    expect((await without(...lost)).stdout).toMatch(
      /offsets: 0:1\nopen: the promotion aborts open transactions.* up to 0:2,/,
    )
  })
  expect(await target.records('open')).toHaveLength(1)
})

it('shows what the nodes know when the source does not answer', async () => {
  await source.client.admin.createTopic({ name: 'alone' })
  await migrate('start', 'alone')
  const [unused] = await freePorts(1)
  const down = join(directory, 'down.properties')
  writeFileSync(down, `bootstrap.servers=127.0.0.1:${unused}\n`)
  const [status, promote] = await Promise.all([without('status', '--from', down), without('promote', '--from', down)])
  expect(status).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/\nalone [^]*\nThe source at .* does not respond/),
  })
  expect(promote.stderr).toContain('millrace migrate promote --source-is-lost')
})

it('explains what to do with a mirror topic that has diverged from its source', async () => {
  const { admin } = source.client
  await admin.createTopic({ name: 'shorter' })
  await source.send('shorter', [{ value: 'one' }, { value: 'two' }])
  await migrate('start', 'shorter')
  await expect.poll(async () => (await migrate('status')).stdout).toMatch(/shorter .* in step/)
  // Simulate Kafka before 2.8, which has no topic IDs.
  await target.client.admin.alterTopicConfigs('shorter', { 'mirror.source': `${ZERO_UUID}:shorter` })
  await admin.deleteTopic('shorter')
  await admin.createTopic({ name: 'shorter' })
  await expect.poll(async () => (await migrate('status')).stdout).toMatch(/shorter .* stopped/)
  const { code, stdout, stderr } = await migrate('status')
  expect(code).toBe(1)
  expect(stdout).toContain('the source ends at offset 0, but was copied up to 2: it has lost records')
  expect(stdout + stderr).toContain('Delete the copies that have stopped')
})
